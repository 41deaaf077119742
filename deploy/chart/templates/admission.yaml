{{- $helper := (include "chaosd.config" . | fromYaml).helper | default dict }}
{{- if and $helper.namespace (semverCompare ">=1.30-0" .Capabilities.KubeVersion.Version) }}
{{- $name := include "chaosd.awayName" . }}
{{- /* Annotations by which a kubelet, a runtime or a network plug-in gives a pod more than its spec does. */}}
{{- $privileging := join "|" (list
  "^kubernetes[.]io/config[.]"
  "seccomp[.]security[.]alpha[.]kubernetes[.]io/"
  "cri-o[.]" "crio[.]io" "containerd[.]" "nri[.]io" "^cdi[.]k8s[.]io/"
  "^(io[.](kubernetes[.]cri|containers|katacontainers)|dev[.]gvisor|run[.]oci|org[.]systemd)[.]"
  "^k8s[.]v1[.]cni[.]cncf[.]io/networks$" "^v1[.]multus-cni[.]io/default-network$"
  "^cni[.]projectcalico[.]org/(allowedSourcePrefixes|floatingIPs|ipAddrsNoIpam)$"
) }}
{{- /*
Admission plug-ins may add pull secrets, a node selector, tolerations, the default PriorityClass, LimitRange defaults,
RuntimeDefault seccomp, DNS options, and the pod's fsGroup and SELinux options. Anything else is rejected.
The policy doesn't see writes to pods/status.
A policy that kills etcd members needs the order `crash`, and also `kill` if the cluster has `endpoints`.
*/}}
# Anyone who can create a pod like the helper is root on every node, so its namespace admits no other pods.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels:
    {{- include "chaosd.labels" (list .) | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: {{ toYaml $helper.namespace }}
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE, UPDATE, CONNECT]
        resources: [pods, pods/ephemeralcontainers, pods/exec, pods/attach, pods/resize]
  # Network plug-ins such as Kube-OVN and the AWS VPC CNI annotate each pod before it can start.
  # RBAC decides who may. An update that changes anything else meets the validations.
  matchConditions:
    - name: more-than-harmless-annotations
      expression: >-
        !(request.operation == "UPDATE" && !has(request.subResource) && object.spec == oldObject.spec
        {{- range list "labels" "ownerReferences" "finalizers" }}
        && dyn(object.metadata).?{{ . }} == dyn(oldObject.metadata).?{{ . }}
        {{- end }}
        {{- range list "object" "oldObject" }}
        && {{ . }}.metadata.?annotations.orValue({}).all(key,
        object.metadata.?annotations[?key] == oldObject.metadata.?annotations[?key]
        || !key.startsWith("chaosd.io/") && !key.matches({{ quote $privileging }}))
        {{- end }})
  variables:
    - name: isPod
      expression: "!has(request.subResource)"
    - name: container
      expression: object.spec.containers[0]
    - name: order
      expression: "has(variables.container.args) ? variables.container.args[0] : ''"
    - name: security
      expression: variables.container.securityContext
  # These see a pod after defaults and mutating admission, so they allow what Kubernetes itself adds.
  # They list the fields that they forbid: a new field with a default must not prevent a thaw.
  validations:
    # Admission plug-ins may record the default seccomp profile in an annotation.
    - message: a helper pod has no annotation that asks for devices, networks or other privileges
      expression: >-
        !variables.isPod || object.metadata.?annotations.orValue({}).all(key,
        !key.matches({{ quote $privileging }})
        || key.contains("seccomp.security.alpha.kubernetes.io/") && object.metadata.annotations[key] == "runtime/default")
    # A person must be able to thaw with `chaosd undo` while chaosd is down. RBAC still applies.
    - message: only chaosd may create helper pods, except for a thaw, and nobody may resize them or run commands in them; others may change only harmless annotations
      expression: >-
        variables.isPod && (request.userInfo.username ==
        "system:serviceaccount:{{ .Release.Namespace }}:{{ include "chaosd.serviceAccount" . }}"
        || request.operation == "CREATE" && variables.order == "thaw")
    - message: a helper pod has one container, which runs the helper program of chaosd's own image
      expression: >-
        !variables.isPod || object.spec.containers.size() == 1
        && !has(object.spec.initContainers)
        && variables.container.image == {{ $helper.image | default (include "chaosd.image" .) | quote }}
        && has(variables.container.command) && variables.container.command == ["python", "-m", "chaosd.helper"]
        && !has(variables.container.env) && !has(variables.container.envFrom)
        && !has(variables.container.workingDir) && !has(variables.container.lifecycle)
        && !has(variables.container.startupProbe) && !has(variables.container.livenessProbe)
    {{- $orders := include "chaosd.helperOrders" . | fromJsonArray }}
    - message: "a helper pod has only an order that the chart's live policies need: {{ join ", " $orders }}"
      expression: >-
        !variables.isPod || variables.order in {{ toJson $orders }}
    - message: a helper pod runs once, for six minutes at most
      expression: >-
        !variables.isPod || object.spec.restartPolicy == "Never"
        && has(object.spec.activeDeadlineSeconds) && object.spec.activeDeadlineSeconds <= 360
        && object.spec.terminationGracePeriodSeconds <= 5
        && !has(variables.container.restartPolicy) && !has(variables.container.restartPolicyRules)
    - message: a helper pod has no readiness probe, except that of a freeze or a cut on its own port
      expression: >-
        !variables.isPod || !has(variables.container.readinessProbe)
        || (variables.order == "freeze" || variables.order == "cut")
        && has(variables.container.readinessProbe.tcpSocket)
        && !has(variables.container.readinessProbe.tcpSocket.host)
        && variables.container.readinessProbe.tcpSocket.port == 8077
    - message: a helper pod has no volumes, no devices, and no host network or host IPC
      expression: >-
        !variables.isPod || !has(object.spec.volumes) && !has(object.spec.resourceClaims)
        && !(has(object.spec.hostNetwork) && object.spec.hostNetwork)
        && !(has(object.spec.hostIPC) && object.spec.hostIPC)
    - message: a helper pod is not privileged, and has only the capabilities that it needs
      expression: >-
        !variables.isPod
        || !(has(variables.container.securityContext.privileged) && variables.container.securityContext.privileged)
        && !has(variables.container.securityContext.procMount)
        && has(variables.container.securityContext.capabilities.drop)
        && variables.container.securityContext.capabilities.drop == ["ALL"]
        && variables.container.securityContext.capabilities.add.all(capability,
        capability == "KILL" && variables.order != "cut"
        || capability in ["NET_ADMIN", "SYS_ADMIN", "SYS_PTRACE"] && variables.order == "cut"
        || capability == "SYS_BOOT" && variables.order == "reboot"
        || capability in ["SYS_PTRACE", "DAC_READ_SEARCH"] && variables.order == "kill")
    - message: a helper pod has only the security settings that chaosd gives it
      expression: >-
        !variables.isPod
        || has(variables.security.allowPrivilegeEscalation) && !variables.security.allowPrivilegeEscalation
        && has(variables.security.readOnlyRootFilesystem) && variables.security.readOnlyRootFilesystem
        && !has(variables.security.windowsOptions)
        && (!has(variables.security.seLinuxOptions) || variables.security.seLinuxOptions.type == "spc_t")
        && (!has(variables.security.seccompProfile) || variables.security.seccompProfile.type == "RuntimeDefault")
        && (!has(object.spec.securityContext.seccompProfile)
        || object.spec.securityContext.seccompProfile.type == "RuntimeDefault")
        {{- range list "appArmorProfile" "fsGroupChangePolicy" "runAsGroup" "runAsNonRoot" "runAsUser" "seLinuxChangePolicy" "supplementalGroups" "supplementalGroupsPolicy" "sysctls" "windowsOptions" }}
        && !has(dyn(object.spec.securityContext).{{ . }})
        {{- end }}
    # A LimitRange may add a limit for CPU, and ephemeral storage.
    - message: a helper pod requests at most 10m of CPU and 32Mi of memory, and is limited to 64Mi
      expression: >-
        !variables.isPod || !has(dyn(object.spec).resources) && !has(variables.container.resources.claims)
        && has(variables.container.resources.limits) && "memory" in variables.container.resources.limits
        && has(variables.container.resources.requests) && "cpu" in variables.container.resources.requests
        && variables.container.resources.requests.all(name, name in ["cpu", "memory", "ephemeral-storage"])
        && variables.container.resources.limits.all(name, name in ["cpu", "memory", "ephemeral-storage"])
        && !quantity(variables.container.resources.requests["cpu"]).isGreaterThan(quantity("10m"))
        && !quantity(variables.container.resources.requests["memory"]).isGreaterThan(quantity("32Mi"))
        && !quantity(variables.container.resources.limits["memory"]).isGreaterThan(quantity("64Mi"))
    # The cluster's default PriorityClass is set on each pod. A kubelet preempts only for the system's
    # classes, and the scheduler only for a pod without a node. chaosd's trial pod is never stored.
    - message: a helper pod has no priority by which it could displace other pods
      expression: >-
        !variables.isPod || !has(object.spec.priority) || object.spec.priority <= 0
        || object.spec.priority <= 1000000000 && (has(object.spec.nodeName)
        || request.dryRun && request.name == "chaosd-helper-trial")
    - message: a helper pod has no ports, no terminal, and no other field that chaosd doesn't set
      expression: >-
        !variables.isPod || object.spec.dnsPolicy == "ClusterFirst"
        && object.spec.schedulerName == "default-scheduler"
        && (!has(object.spec.serviceAccountName) || object.spec.serviceAccountName == "default")
        && has(object.spec.automountServiceAccountToken) && !object.spec.automountServiceAccountToken
        && !object.spec.enableServiceLinks
        && variables.container.terminationMessagePath == "/dev/termination-log"
        && (!has(object.spec.dnsConfig)
        || !has(object.spec.dnsConfig.nameservers) && !has(object.spec.dnsConfig.searches))
        {{- range list "affinity" "evictionResponders" "hostAliases" "hostUsers" "hostname" "hostnameOverride" "os" "overhead" "readinessGates" "runtimeClassName" "schedulingGates" "schedulingGroup" "setHostnameAsFQDN" "shareProcessNamespace" "subdomain" "topologySpreadConstraints" "workloadRef" }}
        && !has(dyn(object.spec).{{ . }})
        {{- end }}
        {{- range list "ports" "stdin" "stdinOnce" "tty" "volumeDevices" "volumeMounts" }}
        && !has(variables.container.{{ . }})
        {{- end }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "chaosd.labels" (list .) | nindent 4 }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
{{- end }}
