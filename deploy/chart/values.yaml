# Values of the chaosd chart. Helm checks them against values.schema.json.

# The image, built from the Dockerfile of the repository.
image:
  registry: ""              # comes before the repository, or replaces the host of a published image
  repository: ""            # required; without a tag
  tag: ""                   # empty: the chart's appVersion
  digest: ""                # sha256:...: pins the image and overrides the tag
  pullPolicy: IfNotPresent  # Always, IfNotPresent or Never
imagePullSecrets: []        # for example [{name: registry}]

replicaCount: 1             # 2 adds a standby that takes over from the leader

# The configuration, with the keys of docs/configuration.md. It is a dry run until you set
# `dryRun: false`. `halted: true` stops everything. Running pods read a change within about two
# minutes, without a restart. chaosd gets only the permissions that its configuration needs, so a
# dry run can't kill anything. Quote words that YAML 1.1 reads as booleans: country: "NO".
config:
  policies:                 # your list replaces this one
    - name: first           # every half hour, evict a pod of a workload
      target: pod           # with the label chaosd.io/enabled=true
      action: evict
      schedule: {every: 30m}

# Instead of `config`: the text of a configuration file, which `chaosd check` can read too.
# helm upgrade ... --set-file configFile=chaosd.yaml
# config.halted=true and config.dryRun=true still work; other keys of `config` are refused.
configFile: ""

# Secrets (of the release's namespace) with TLS files and passwords for etcd, and tokens for
# Prometheus. Each is mounted as a folder, /etc/chaosd/etcd/NAME, and read again when it changes:
# tls: {ca: /etc/chaosd/etcd/NAME/ca.crt, cert: .../tls.crt, key: .../tls.key}.
etcdSecrets: []             # such as [etcd-client]

# A Secret with addresses for messages (docs/monitoring.md#messages): a key for each owner of workloads, and
# `platform` for the team that runs chaosd. If empty, no messages are sent.
messagesSecret: ""          # such as chaosd-messages

# Where metrics and health are served, to the whole cluster.
http:
  host: 0.0.0.0             # "::" in a cluster that has only IPv6
  port: 8080

# The status page and its API have no login, so only people who can forward ports reach them:
# kubectl port-forward deployment/chaosd 8081
page:
  port: 8081
  names: []                 # opens the page to the cluster, for an Ingress with a login and one of
                            # these names: [chaosd.example.com]

serviceAccount:
  create: true              # false: use an existing one, `name`
  name: ""                  # empty: the name of the release
  annotations: {}           # for example a cloud identity: eks.amazonaws.com/role-arn

# Roles and bindings, with exactly what the configuration needs: a ClusterRole, or with
# `config.namespaces` only a Role in each of them.
rbac:
  create: true              # false: grant the permissions that `chaosd check --cluster` lists
  risks: false              # true: add the list permissions that the nightly risk scan needs
  customResources: []       # grants get and list for the custom kinds in `select.kinds`, each as
                            # plural.group: [rollouts.argoproj.io, clusters.postgresql.cnpg.io]

# With node, freeze or cut policies, `helm uninstall` first halts chaosd and restores all nodes and pods.
undoOnDelete: true          # false: run `chaosd undo --all` yourself

# A CronJob that restores the newest etcd backup, and checks that it is this cluster's and recent
# (docs/etcd-backups.md#restore-drill). It needs Kubernetes 1.29. `config.restoreDrill` says how long a result counts.
restoreDrill:
  enabled: false
  etcdImage: ""             # required: the image that your cluster's etcd runs, with its tag
  volume: {}                # required: the backups, such as {persistentVolumeClaim: {claimName: backups}}
  path: ""                  # a folder or file in that volume; empty: its top folder
  pattern: "*"              # in a folder, the newest file with such a name is checked
  schedule: "0 5 * * *"     # choose a time at which no backup is being written
  timeZone: Etc/UTC
  maxDataAge: 26h           # a backup with older data fails; empty: any age passes
  prefix: /registry         # the API server's --etcd-prefix
  allowUnverified: false    # true: pass where encryption hides the backup's cluster or age
  timeoutSeconds: 600
  workVolume: {}            # holds twice the snapshot's size and 128 MiB; empty: an emptyDir
  resources:                # etcd's memory grows with the number of keys
    requests:
      cpu: 100m
      memory: 256Mi
    limits:
      memory: 2Gi
  podSecurityContext: {}    # who may read the backups, such as {supplementalGroups: [1000]}
  serviceAccountAnnotations: {}   # for example a cloud identity for the volume's driver
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}

service:
  enabled: true             # not needed by a PodMonitor
  annotations: {}

# One of these two for the Prometheus operator.
podMonitor:
  enabled: false
  namespace: ""             # where your Prometheus looks for it; empty: the release's
  interval: 30s
  labels: {}                # the labels that your Prometheus selects
  relabelings: []
  metricRelabelings: []
serviceMonitor:
  enabled: false
  namespace: ""             # empty: the release's
  interval: 30s
  labels: {}
  relabelings: []
  metricRelabelings: []

# Alerts for the Prometheus operator (docs/monitoring.md).
prometheusRule:
  enabled: false
  namespace: ""             # empty: the release's
  labels: {}                # the labels that your Prometheus selects
  runbookUrl: ""            # the URL where your team can read docs/runbooks
  overrides: {}             # changes to single alerts, by name: enabled, for, labels and annotations,
                            # such as {ChaosdHaltedLong: {enabled: false}, ChaosdAbsent: {for: 30m}}

# ConfigMaps with the Grafana dashboards, for Grafana's sidecar (kube-prometheus has it).
dashboard:
  enabled: false
  namespace: ""             # empty: the release's
  labels:
    grafana_dashboard: "1"  # what the sidecar looks for
  annotations: {}           # for example grafana_folder

# Allows connections from readers of metrics, and to the API server, DNS, etcd, Prometheus and probes.
networkPolicy:
  enabled: false
  ingressFrom: []           # NetworkPolicyPeers that may read metrics; empty: everybody
  apiServerPorts: [443, 6443]   # the ports of the Service `kubernetes` and of its endpoints
  extraEgress: []           # more NetworkPolicyEgressRules, with the ports of pods, not of Services

# The daemon needs about 100 MiB. The rest of the limit is for commands that you run in its pod.
resources:
  requests:
    cpu: 250m               # a measurement takes 20m or more, and must not fall behind on a busy node
    memory: 128Mi
  limits:
    memory: 768Mi           # no CPU limit, because a throttled leader renews its lease late

runAsUser: 65532            # user and group; null where the platform assigns them (OpenShift)
podSecurityContext: {}      # added to the chart's own, for example {fsGroup: 65532}
priorityClassName: ""       # an existing PriorityClass
topologySpreadConstraints: []   # empty: replicas on different nodes where that is possible
nodeSelector: {}
tolerations: []
affinity: {}

commonLabels: {}            # labels of all objects
podAnnotations: {}
podLabels: {}
extraEnv: []                # CHAOSD_* override `config`, but add no permissions
extraVolumes: []            # for example files for probes
extraVolumeMounts: []

nameOverride: ""            # replaces `chaosd` in the names of objects
fullnameOverride: ""        # replaces the whole name
global: {}                  # set by Helm in dependencies
enabled: true               # for the `condition` of a chart that depends on this one
