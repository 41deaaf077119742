# The control plane: on Tuesdays one API server is crashed, and on Thursdays the scheduler or the
# controller manager that leads. This starts as a dry run: `chaosd explain --file control-plane.yaml`
# shows every reason why nothing can be crashed now. docs/etcd.md#crash-the-control-plane describes the checks.
#
# The components must run as static pods, on two or more nodes. A node opts in with:
#
#   kubectl label node NAME chaosd.io/enabled=true
#
# Where etcd runs in pods, nothing is crashed until it is declared. The key `etcd` below does that for
# kubeadm, with the Secret of docs/etcd.md#get-a-first-result. If etcd runs elsewhere, change or
# remove that key: a declared cluster that chaosd can't read stops every crash.

dryRun: true                # false is live
timezone: Europe/Berlin     # the time zone of all times below
cluster: prod-eu            # the cluster's name in metrics and messages

windows:
  allow:                    # only while someone can respond
    - name: office hours
      weekly: {days: Mon-Fri, from: "09:30", to: "16:00"}

limits: {perHour: 1, perDay: 2, concurrent: 1}    # a crash in the control plane always runs alone

helper:                     # the helper pod sends the SIGKILL, as root on the node
  namespace: chaosd-helper  # it must allow privileged pods
  # chaosd's own image, by its digest. With the chart, remove this line and set image.digest.
  image: registry.example.com/chaosd@sha256:0000000000000000000000000000000000000000000000000000000000000000

etcd:                       # a member can hang while its pod is Ready, so chaosd asks etcd itself
  - name: main
    pods: {namespace: kube-system, labels: component=etcd}
    tls:                    # in the chart: etcdSecrets: [etcd-client]
      ca: /etc/chaosd/etcd/etcd-client/ca.crt
      cert: /etc/chaosd/etcd/etcd-client/tls.crt
      key: /etc/chaosd/etcd/etcd-client/tls.key

policies:
  - name: api-server        # shows the clients that don't cope without their API server
    target: controlPlane    # static pods in kube-system
    action: crash           # SIGKILL; the kubelet starts it again
    components: [kube-apiserver]        # by default all three
    schedule: {cron: "0 10 * * TUE"}    # on Tuesdays at ten
    select: {minAge: 1h}    # no pod of the control plane has started within the last hour
    deadline: 5m            # until it runs again, and all its instances are Ready
    cooldown: 1d            # a component that has recovered is skipped for this long

  - name: leaders           # measures how long another instance needs to take over
    target: controlPlane
    action: crash
    components: [kube-scheduler, kube-controller-manager]   # always the one that holds the Lease
    schedule: {cron: "0 10 * * THU"}    # on Thursdays, one of the two
    select: {minAge: 1h}
    deadline: 5m            # until it is back, and an instance leads
