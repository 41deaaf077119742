# chaosd for a whole cluster.
# A dry run: it removes nothing, and has no permission to.
#
# Rendered from deploy/chart by `make manifests`; do not edit. Push the image of the Dockerfile to
# your registry and name it below. For a configuration of your own, also a live one, render again, as
# the permissions follow the configuration:
#   helm template chaosd deploy/chart --no-hooks --namespace chaosd --set image.repository=... \
#     --set-file configFile=chaosd.yaml
---
apiVersion: v1
kind: Namespace
metadata:
  name: chaosd
  labels:
    pod-security.kubernetes.io/enforce: restricted
---
# Source: chaosd/templates/serviceaccount.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: chaosd
  namespace: chaosd
  labels:
    app.kubernetes.io/instance: chaosd
    app.kubernetes.io/name: chaosd
    app.kubernetes.io/version: 0.6.0
# Only chaosd's own pods get a token, by requesting it in their spec.
automountServiceAccountToken: false

---
# Source: chaosd/templates/configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: chaosd-config
  namespace: chaosd
  labels:
    app.kubernetes.io/instance: chaosd
    app.kubernetes.io/name: chaosd
    app.kubernetes.io/version: 0.6.0
data:
  chaosd.yaml: |
    policies:
    - action: evict
      name: first
      schedule:
        every: 30m
      target: pod

---
# Source: chaosd/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: chaosd.chaosd
  labels:
    app.kubernetes.io/instance: chaosd
    app.kubernetes.io/name: chaosd
    app.kubernetes.io/version: 0.6.0
rules:
  # For opt-in and veto by namespace.
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [get, list]
  # For sparing pods on nodes that are not Ready.
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list]
  # For finding victims and seeing them recover.
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list]
  # For finding out what pods belong to.
  - apiGroups: ["apps"]
    resources: [deployments]
    verbs: [get, list]
  # For finding out what pods belong to.
  - apiGroups: ["apps"]
    resources: [statefulsets]
    verbs: [get, list]
  # For finding out what pods belong to.
  - apiGroups: ["apps"]
    resources: [daemonsets]
    verbs: [get, list]
  # For finding out what pods belong to.
  - apiGroups: ["apps"]
    resources: [replicasets]
    verbs: [get, list]
  # For finding out what pods belong to.
  - apiGroups: ["batch"]
    resources: [jobs]
    verbs: [get, list]
  # For finding out what pods belong to.
  - apiGroups: ["batch"]
    resources: [cronjobs]
    verbs: [get, list]
  # For checking disruption budgets.
  - apiGroups: ["policy"]
    resources: [poddisruptionbudgets]
    verbs: [list]
  # For learning why a workload gets no new pod.
  - apiGroups: [""]
    resources: [events]
    verbs: [list]
  # For showing in kubectl describe who killed a pod.
  - apiGroups: [""]
    resources: [events]
    verbs: [create]
  # For measuring how a victim's Service loses it and gets its successor (shutdownProbe).
  - apiGroups: ["discovery.k8s.io"]
    resources: [endpointslices]
    verbs: [list]
  # For finding the cluster IP for the Service check (shutdownProbe).
  - apiGroups: [""]
    resources: [services]
    verbs: [list]
  # For naming the NetworkPolicy that blocks the Service check (shutdownProbe).
  - apiGroups: ["networking.k8s.io"]
    resources: [networkpolicies]
    verbs: [list]
  # For finding a workload's witness, and sparing a pod that a Service selects by name.
  - apiGroups: [""]
    resources: [services]
    verbs: [list]
  # For finding the port that users call.
  - apiGroups: ["networking.k8s.io"]
    resources: [ingresses]
    verbs: [list]
  # For finding the port that users call.
  - apiGroups: ["gateway.networking.k8s.io"]
    resources: [httproutes]
    verbs: [list]

---
# Source: chaosd/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: chaosd.chaosd
  labels:
    app.kubernetes.io/instance: chaosd
    app.kubernetes.io/name: chaosd
    app.kubernetes.io/version: 0.6.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: chaosd.chaosd
subjects:
  - kind: ServiceAccount
    name: chaosd
    namespace: chaosd

---
# Source: chaosd/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: chaosd-own
  namespace: chaosd
  labels:
    app.kubernetes.io/instance: chaosd
    app.kubernetes.io/name: chaosd
    app.kubernetes.io/version: 0.6.0
rules:
  # For the ledger.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [chaosd-ledger]
    verbs: [get, patch]
  # For creating the ledger at the first start.
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [create]
  # For leading.
  - apiGroups: ["coordination.k8s.io"]
    resources: [leases]
    resourceNames: [chaosd]
    verbs: [get, patch]
  # For creating the lease at the first start.
  - apiGroups: ["coordination.k8s.io"]
    resources: [leases]
    verbs: [create]
  # For remembering which kills did harm.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [chaosd-history-0, chaosd-history-1, chaosd-history-2, chaosd-history-3, chaosd-history-4, chaosd-history-5, chaosd-history-6, chaosd-history-sums]
    verbs: [get, patch]
  # For remembering risks and messages.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [chaosd-risks, chaosd-messages]
    verbs: [get, patch]
  # For checking that its configuration is up to date.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [chaosd-config]
    verbs: [get]
  # For saying that the configuration is invalid.
  - apiGroups: [""]
    resources: [events]
    verbs: [create]
  # For seeing whether chaosd is in a mesh (shutdownProbe).
  - apiGroups: [""]
    resources: [pods]
    verbs: [get]

---
# Source: chaosd/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: chaosd-own
  namespace: chaosd
  labels:
    app.kubernetes.io/instance: chaosd
    app.kubernetes.io/name: chaosd
    app.kubernetes.io/version: 0.6.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: chaosd-own
subjects:
  - kind: ServiceAccount
    name: chaosd
    namespace: chaosd

---
# Source: chaosd/templates/service.yaml
apiVersion: v1
kind: Service
metadata:
  name: chaosd
  namespace: chaosd
  labels:
    app.kubernetes.io/instance: chaosd
    app.kubernetes.io/name: chaosd
    app.kubernetes.io/version: 0.6.0
spec:
  selector:
    app.kubernetes.io/name: chaosd
    app.kubernetes.io/instance: chaosd
  ports:
    - name: http
      port: 8080
      targetPort: http
      protocol: TCP

---
# Source: chaosd/templates/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: chaosd
  namespace: chaosd
  labels:
    app.kubernetes.io/instance: chaosd
    app.kubernetes.io/name: chaosd
    app.kubernetes.io/version: 0.6.0
  annotations:
    # A gap is safe: nothing is killed while chaosd is down.
    chaosd.io/ignore-risks: one-replica,no-budget
spec:
  replicas: 1
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      app.kubernetes.io/name: chaosd
      app.kubernetes.io/instance: chaosd
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: chaosd
        app.kubernetes.io/name: chaosd
        app.kubernetes.io/version: 0.6.0
    spec:
      serviceAccountName: chaosd
      automountServiceAccountToken: true
      # A Service whose name begins with chaosd would put CHAOSD_* variables into the pod.
      enableServiceLinks: false
      securityContext:
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      # chaosd needs up to 25 s to settle actions in progress and release its Lease.
      terminationGracePeriodSeconds: 30
      containers:
        - name: chaosd
          image: chaosd:0.6.0
          imagePullPolicy: IfNotPresent
          args:
            - run
            - /etc/chaosd/chaosd.yaml
            - --listen=0.0.0.0:8080
            - --page-port=8081
          env:
            # Nothing is killed while the file differs from this ConfigMap.
            - name: POD_CONFIG_MAP
              value: chaosd-config
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
          ports:
            - name: http
              containerPort: 8080
              protocol: TCP
            - name: page
              containerPort: 8081
              protocol: TCP
          # Startup can take minutes if the API server doesn't respond.
          startupProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 3
            timeoutSeconds: 3
            failureThreshold: 100
          livenessProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 3
          resources:
            limits:
              memory: 768Mi
            requests:
              cpu: 250m
              memory: 128Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            # Mount the whole folder: a subPath mount would never see a change.
            - name: config
              mountPath: /etc/chaosd
              readOnly: true
      # All optional: a missing Secret would keep the pod from starting, and it may have a node to return
      # to service. chaosd reports what is missing.
      volumes:
        - name: config
          configMap:
            name: chaosd-config
            optional: true
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: chaosd
              app.kubernetes.io/instance: chaosd
      nodeSelector:
        kubernetes.io/os: linux
