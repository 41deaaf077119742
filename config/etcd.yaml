# etcd: twice a week one member of the cluster "main" is killed in office hours, and on Fridays
# leadership is moved. This starts as a dry run: `chaosd explain --file etcd.yaml` shows every member,
# and every reason why none can be taken down now. docs/etcd.md describes what each action does.
#
# Naming a cluster in a policy opts it in. The label chaosd.io/enabled=false on a member's pod,
# workload, namespace or node is a veto.

dryRun: true                # false is live; the quorum guard applies either way
timezone: Europe/Berlin     # the time zone of all times below
cluster: prod-eu            # the cluster's name in metrics and messages

windows:
  allow:                    # only while someone can respond
    - name: office hours
      weekly: {days: Mon-Fri, from: "09:30", to: "16:00"}
  deny:
    - name: holidays
      holidays: {country: DE, subdivision: BE}

limits: {perHour: 1, perDay: 2, concurrent: 1}

prometheus:                 # nothing is killed while a serious alert is firing there
  url: http://prometheus.monitoring:9090
  # tls: {ca: /etc/chaosd/etcd/prometheus/ca.crt}         # for https
  # bearerTokenFile: /etc/chaosd/etcd/prometheus/token    # if it requires a token

# Members that are static pods, or processes on nodes (systemd), are killed by the helper pod. It
# runs as root on the node, in its own namespace. Without this key, only pods with a
# PersistentVolumeClaim can be killed. The chart sets the image; otherwise set it here, with a digest.
#
# helper: {namespace: chaosd-helper, image: registry.example.com/chaosd@sha256:...}

etcd:                       # no policy may break the quorum of a declared cluster
  - name: main
    pods: {namespace: kube-system, labels: component=etcd}      # all members, and no others
    tls:                    # in the chart: etcdSecrets: [etcd-client], from cert-manager or kubectl
      ca: /etc/chaosd/etcd/etcd-client/ca.crt       # without it the system's CAs are trusted
      cert: /etc/chaosd/etcd/etcd-client/tls.crt    # a client certificate, read again when
      key: /etc/chaosd/etcd/etcd-client/tls.key     # it changes
    # auth:                 # if etcd's own authentication is on: a user with the root role
    #   username: root
    #   passwordFile: /etc/chaosd/etcd/etcd-user/password     # etcdSecrets: [etcd-client, etcd-user]
    backup:                 # no member is killed while the newest backup is too old
      maxAge: 24h           # an unknown age counts as too old
      prometheus: http://prometheus.monitoring:9090
      query: time() - max(etcd_backup_last_success_timestamp)   # its age in seconds
      # file: /backups      # in place of prometheus and query: a folder in chaosd's container
    snapshotCheck: 24h      # read a snapshot this often and check its hash; nothing is kept

  # - name: events          # by their client URLs; those on nodes can be killed by the helper
  #   endpoints: ["https://10.0.0.11:2381", "https://10.0.0.12:2381", "https://10.0.0.13:2381"]
  #   tls: {ca: /etc/chaosd/etcd/etcd-events/ca.crt}

policies:
  - name: member            # one at a time, and only while the others are all healthy
    target: etcd
    action: kill            # evicts its pod; the helper kills a static pod or a process
    clusters: [main]        # names from `etcd` above
    member: any             # or leader, or follower; learners are never chosen
    schedule: {cron: "0 10 * * TUE,THU"}    # on Tuesdays and Thursdays at ten
    pdb: respect            # for members that are pods
    deadline: 10m           # until all voters are healthy, have caught up and agree on a leader
    cooldown: 1d            # a cluster that has recovered is skipped for this long

  - name: leader            # no election: leadership moves within milliseconds
    target: etcd
    action: moveLeader
    clusters: [main]
    schedule: {cron: "0 11 * * FRI"}
