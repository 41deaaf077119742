#!/usr/bin/env bash
# A real Kubernetes cluster on one Linux machine, without Docker, VMs or an image registry: three
# nodes with kubelet, containerd, a CNI bridge and kube-proxy, and a control plane with DNS beside
# them, as in a managed cluster. Needs root, Debian, micromamba, Go and cgroup v1.
#
#   namespaces.sh DIR install           install the programs that are missing
#   namespaces.sh DIR up                start, and wait until the nodes are Ready
#   namespaces.sh DIR load IMAGE.tar    import an OCI or Docker archive on each node
#   namespaces.sh DIR exec COMMAND...   run kubectl, helm or anything else in the cluster's network
#   namespaces.sh DIR node N COMMAND... run a command on node N
#   namespaces.sh DIR power-off N       let node N die silently (see power.sh)
#   namespaces.sh DIR power-on N        boot it again, without a network
#   namespaces.sh DIR plug-in N         give it its network back
#   namespaces.sh DIR down              end it all, and remove DIR/run
#
# With E2E_VM=1, node3 is the virtual machine of vm.sh, and Go builds the newer Kubernetes of tools/go.mod.
# `namespaces.sh DIR start-vm` starts that node, after the last `load`.
# With E2E_KUBEADM=1, the control plane is that of kubeadm.sh, on three more nodes.
#
# Kubernetes and CoreDNS come from conda-forge, and are kept in .tools/cluster. tools/build.sh builds etcd
# and Helm into .tools/bin. With E2E_MINIMAL=1, conda-forge's older Helm saves the minutes of that build,
# and the nodes keep their images in memory. Clusters with different DIRs share nothing else.
#
# Each "machine" (hub, node1...) is a set of namespaces that one process holds. No link leads to the
# host's network, so nothing can get out or pull an image, and the host's routes and firewall stay as
# they are. When that process ends, the kernel takes its processes, mounts, links and rules with it.
set -euo pipefail

NODES=(1 2 3)
[[ -z ${E2E_VM:-} ]] || NODES=(1 2)
# These networks exist only inside the namespaces.
NET=10.200.0
PODS=10.244
SERVICES=10.96.0
HUB=$NET.1
PAUSE=localhost/pause:1
DEBIAN=(containerd runc containernetworking-plugins catatonit iproute2 iptables conntrack openssl)
KUBERNETES=1.34.3  # older than that of tools/go.mod, because many users lag
CONDA=(kubernetes-{server,node,client}"=$KUBERNETES" coredns=1.8.4 kubernetes-helm=4.2.0)

die() { echo "namespaces.sh: $*" >&2; exit 1; }
(($# >= 2)) || die "usage: namespaces.sh DIR install | up | down | load IMAGE.tar | exec COMMAND... | node N COMMAND..."
SELF=$(realpath "$0")
DIR=$(realpath -m "$1")
RUN=$DIR/run
PKI=$RUN/pki
PROGRAMS=$(realpath -m "$(dirname "$SELF")/../../.tools/cluster/programs")
BUILT=$(realpath -m "$(dirname "$SELF")/../../.tools/bin")
export PATH=$RUN/bin:$PROGRAMS/bin:$PATH:/usr/sbin:/sbin
export KUBECONFIG=$PKI/admin.conf

# shellcheck source=tools/cluster/debian.sh
source "$(dirname "$SELF")/debian.sh"
# shellcheck source=tools/cluster/vm.sh
source "$(dirname "$SELF")/vm.sh"
# shellcheck source=tools/cluster/kubeadm.sh
source "$(dirname "$SELF")/kubeadm.sh"
# shellcheck source=tools/cluster/power.sh
source "$(dirname "$SELF")/power.sh"
[[ -z ${E2E_KUBEADM:-} ]] || NODES+=("${CONTROL_NODES[@]}")

# ---- machines

pid_of() {  # of a machine's first process. Its start time tells it from a later one with that number.
  local pid started
  [[ -s $RUN/$1/pid ]] && read -r pid started <"$RUN/$1/pid" &&
    [[ $(cut -d' ' -f22 "/proc/$pid/stat" 2>/dev/null) == "$started" ]] && echo "$pid"
}
in_net() { local pid; pid=$(pid_of "$1") || die "$1 isn't running"; nsenter -t "$pid" --net "${@:2}"; }
on() { local pid; pid=$(pid_of "$1") || die "$1 isn't running"; nsenter -t "$pid" --all "${@:2}"; }

wait_for() {  # WHAT COMMAND...
  local end=$((SECONDS + 180))
  until "${@:2}" &>/dev/null; do
    ((SECONDS < end)) || die "gave up waiting for $1; logs are in $RUN/*/"
    sleep 0.5
  done
}

boot() {  # NAME: its cgroups lie below our own, so whatever limits us limits the cluster
  local name=$1 group groups=()
  mkdir -p "$RUN/$name"
  while read -r group; do
    mkdir "$group/$name" && groups+=("$group/$name")
    inherit_cpuset "$group/$name"
  done <"$RUN/cgroups"
  (
    for group in "${groups[@]}"; do echo "$BASHPID" >"$group/cgroup.procs"; done
    # In a cgroup namespace each kubelet has a /kubepods of its own, and can't see the others'.
    exec setsid env -i PATH="$PATH" E2E_KUBEADM="${E2E_KUBEADM:-}" E2E_MINIMAL="${E2E_MINIMAL:-}" \
      unshare --fork --pid --mount --net --uts --ipc --cgroup bash "$SELF" "$DIR" _init "$name"
  ) </dev/null &>"$RUN/$name/init.log" &
  wait_for "$name" pid_of "$name"
}

inherit_cpuset() {  # a new cpuset is empty, and takes no process until it has CPUs and memory
  local file
  for file in cpuset.cpus cpuset.mems; do
    [[ ! -e $1/$file ]] || cat "$1/../$file" >"$1/$file"
  done
}

init() {  # the first process of a machine
  local name=$1 home=$RUN/$1 stat
  read -ra stat </proc/self/stat  # /proc still is the host's, so this is our pid out there
  mount -t proc proc /proc
  hostname "$name"
  ip link set lo up
  # Only the settings of this network namespace can be written; all others would be the host's.
  mount --bind /proc/sys /proc/sys
  mount --bind /proc/sys/net /proc/sys/net
  mount -o remount,bind,ro /proc/sys
  mount --bind "$RUN/resolv.conf" /etc/resolv.conf
  echo "${stat[0]} ${stat[21]}" >"$home/pid"
  wait_for "the network" test -e "$RUN/wired"
  if [[ $name == hub ]]; then hub; else node "$name"; fi
  wait  # bash also reaps orphans, such as containerd's shims
}

daemon() {  # COMMAND...: started again when it ends, as systemd would
  while :; do "$@" &>>"$RUN/$(hostname)/$1.log" || true; sleep 1; done &
}

control_plane() {
  mkdir "$RUN/hub/etcd"
  mount -t tmpfs tmpfs "$RUN/hub/etcd"  # on a busy disk, fsync makes the API server time out
  daemon etcd --data-dir "$RUN/hub/etcd/data"
  # It has no default route to find its address by, and node names don't resolve.
  daemon kube-apiserver --etcd-servers=http://127.0.0.1:2379 --advertise-address=$HUB \
    --kubelet-preferred-address-types=InternalIP --service-cluster-ip-range=$SERVICES.0/24 \
    --authorization-mode=Node,RBAC --enable-admission-plugins=NodeRestriction --allow-privileged \
    --client-ca-file="$PKI/ca.crt" --tls-cert-file="$PKI/api.crt" --tls-private-key-file="$PKI/api.key" \
    --kubelet-client-certificate="$PKI/admin.crt" --kubelet-client-key="$PKI/admin.key" \
    --service-account-issuer=https://kubernetes.default.svc \
    --service-account-key-file="$PKI/api.crt" --service-account-signing-key-file="$PKI/api.key"
  wait_for "the API server" kubectl get --raw /readyz
  daemon kube-controller-manager --kubeconfig="$KUBECONFIG" --leader-elect=false --secure-port=0 \
    --root-ca-file="$PKI/ca.crt" --service-account-private-key-file="$PKI/api.key" \
    --use-service-account-credentials --flex-volume-plugin-dir="$RUN/hub/flex"
  daemon kube-scheduler --kubeconfig="$KUBECONFIG" --leader-elect=false --secure-port=0
}

hub() {
  if [[ -n ${E2E_KUBEADM:-} ]]; then kubeadm_balancer; else control_plane; fi
  printf 'cluster.local {\n kubernetes {\n  kubeconfig %s admin\n }\n}\n' "$KUBECONFIG" >"$RUN/hub/Corefile"
  daemon coredns -conf "$RUN/hub/Corefile"
}

pod_network() {  # N: a node's CNI configuration
  cat <<END
{"cniVersion": "0.4.0", "name": "pods", "plugins": [{
  "type": "bridge", "bridge": "cni0", "isDefaultGateway": true, "hairpinMode": true,
  "ipam": {"type": "host-local", "subnet": "$PODS.$1.0/24", "dataDir": "/run/cni-ipam"}}]}
END
}

node() {
  local name=$1 n=${1#node} home=$RUN/$1 place setting controller
  # Programs come from the host's file system; the places where they write are the node's own.
  for place in var/lib var/log; do mkdir -p "$home/$place"; mount --bind "$home/$place" "/$place"; done
  if [[ -n ${E2E_MINIMAL:-} ]]; then  # on some disks, unpacking and removing an image takes minutes
    mkdir -p /var/lib/containerd && mount -t tmpfs tmpfs /var/lib/containerd
  fi
  mount -t tmpfs tmpfs /run
  mount -t sysfs -o ro sysfs /sys  # shows this node's links, and keeps kube-proxy from module settings
  mount -t tmpfs tmpfs /sys/fs/cgroup
  for controller in $(controllers); do  # mounted again, they begin at the root of our cgroup namespace
    place=/sys/fs/cgroup/${controller#name=}
    mkdir "$place" && mount -t cgroup -o "$controller" cgroup "$place"
  done
  # The kubelet insists on these values, which are the whole kernel's. It gets files that have them.
  for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    place=$(mktemp -p /run) && echo "${setting#*=}" >"$place"
    mount --bind "$place" "/proc/sys/${setting%=*}"
  done
  mount --make-rshared /  # for volumes; unshare has already cut the propagation to the host
  echo 1 >/proc/sys/net/ipv4/ip_forward
  echo 1 >/proc/sys/net/bridge/bridge-nf-call-iptables  # or a Service's pod on this node answers unNATed

  mkdir -p "$home"/{cni,manifests}
  pod_network "$n" >"$home/cni/10-pods.conflist"
  cat >"$home/containerd.toml" <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]  # would make a folder in the host's /opt
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "$PAUSE"
restrict_oom_score_adj = true  # no pod is safer from the OOM killer than the host's own processes
cni = {bin_dir = "/usr/lib/cni", conf_dir = "$home/cni"}
END
  cat >"$home/kubelet.yaml" <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {x509: {clientCAFile: $PKI/ca.crt}}
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
staticPodPath: $home/manifests
volumePluginDir: $home/flex
clusterDNS: [$HUB]
clusterDomain: cluster.local
cgroupDriver: cgroupfs
failCgroupV1: false  # from 1.35 on, a kubelet would refuse to start
failSwapOn: false
oomScoreAdj: 0
# The disk is the host's, however full, and an image that was collected could not be pulled again.
evictionHard: {nodefs.available: 0%, nodefs.inodesFree: 0%, imagefs.available: 0%}
imageGCHighThresholdPercent: 100
END
  daemon containerd --config "$home/containerd.toml"
  wait_for containerd ctr version
  ctr -n k8s.io images import "$RUN/pause.tar"
  if is_control_node "$n"; then kubeadm_node "$n"; else wait_for "the API server" kubectl get --raw /readyz; fi
  daemon kubelet --config "$home/kubelet.yaml" --kubeconfig "$PKI/$name.conf" --node-ip "$NET.1$n"
  # The size of the conntrack table is the whole kernel's: 0 leaves it alone.
  daemon kube-proxy --kubeconfig "$PKI/proxy.conf" --proxy-mode iptables --cluster-cidr $PODS.0.0/16 \
    --conntrack-max-per-core 0 --oom-score-adj 0
}

controllers() { awk -F: '$2 != "" {print $2}' /proc/self/cgroup; }

# ---- what is made before they start

build() { KUBEBUILDER_ASSETS='' "$(dirname "$SELF")/../build.sh" "$1"; }  # always into $BUILT

install() {
  install_debian "${DEBIAN[@]}"
  mkdir -p "$(dirname "$PROGRAMS")"
  (
    flock 9
    [[ $(cat "$PROGRAMS/.pins" 2>/dev/null) != "${CONDA[*]}" ]] || exit 0
    command -v micromamba >/dev/null || die "micromamba is missing: it installs Kubernetes from conda-forge"
    rm -rf "$PROGRAMS"
    micromamba create -qy -p "$PROGRAMS" --override-channels -c conda-forge "${CONDA[@]}"
    echo "${CONDA[*]}" >"$PROGRAMS/.pins"
  ) 9>"$PROGRAMS.lock"
  build etcd
  [[ -n ${E2E_MINIMAL:-} ]] || build deploy
  [[ -z ${E2E_KUBEADM:-} ]] || kubeadm_install
  [[ -n ${E2E_VM:-} ]] || return 0
  vm_install
  build node
}

authority() {  # PATH SUBJECT: writes PATH.crt and PATH.key
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30 -subj "$2" \
    -addext keyUsage=critical,keyCertSign,digitalSignature -keyout "$1.key" -out "$1.crt" 2>/dev/null
}

certificate() {  # NAME SUBJECT [ADDRESSES]: also writes NAME.conf, a kubeconfig
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30 -subj "$2" \
    -CA "$PKI/ca.crt" -CAkey "$PKI/ca.key" -keyout "$PKI/$1.key" -out "$PKI/$1.crt" \
    -addext basicConstraints=CA:FALSE ${3:+-addext "subjectAltName=$3"} 2>/dev/null
  cat >"$PKI/$1.conf" <<END
apiVersion: v1
kind: Config
clusters: [{name: lab, cluster: {server: "https://$HUB:6443", certificate-authority: $PKI/ca.crt}}]
users: [{name: $1, user: {client-certificate: $PKI/$1.crt, client-key: $PKI/$1.key}}]
contexts: [{name: $1, context: {cluster: lab, user: $1}}]
current-context: $1
END
}

certificates() {
  local n
  mkdir -m 700 "$PKI"
  authority "$PKI/ca" /CN=lab
  certificate api /CN=kube-apiserver "IP:$HUB,IP:$SERVICES.1,DNS:kubernetes.default.svc"
  certificate admin /O=system:masters/CN=admin
  certificate proxy /CN=system:kube-proxy
  for n in "${NODES[@]}"; do certificate "node$n" "/O=system:nodes/CN=system:node:node$n"; done
}

pause_image() {  # each pod needs one; catatonit -P does what Kubernetes' own does
  local box=$RUN/pause layer
  mkdir "$box" && cp "$(command -v catatonit)" "$box/pause"
  tar -C "$box" -cf "$box/layer.tar" pause
  layer=$(sha256sum <"$box/layer.tar" | cut -d' ' -f1)
  cat >"$box/config.json" <<END
{"os": "linux", "architecture": "$(dpkg --print-architecture)",
 "config": {"Entrypoint": ["/pause", "-P"], "User": "65535:65535"},
 "rootfs": {"type": "layers", "diff_ids": ["sha256:$layer"]}}
END
  echo "[{\"Config\": \"config.json\", \"RepoTags\": [\"$PAUSE\"], \"Layers\": [\"layer.tar\"]}]" >"$box/manifest.json"
  tar -C "$box" -cf "$RUN/pause.tar" manifest.json config.json layer.tar
}

wire() {  # a switch in the hub, and on each node a route to the pods of the others
  local n
  in_net hub ip -batch - <<<"link add lan address $(mac_of 0) type bridge
    addr add $HUB/24 dev lan
    link set lan up"
  for n in "${NODES[@]}"; do
    plug_in "$n"
    in_net hub ip route add "$PODS.$n.0/24" via "$NET.1$n"
  done
  touch "$RUN/wired"
}

mac_of() { echo "02:00:00:00:00:1$1"; }  # N, or 0 for the hub. A node keeps it when it boots again.

plug_in() {  # N
  local n=$1 m
  in_net hub ip -batch - <<<"link add node$n type veth peer eth0 address $(mac_of "$n") netns $(pid_of "node$n")
    link set node$n master lan up"
  # A packet to a Service needs some route before kube-proxy's rules see it.
  in_net "node$n" ip -batch - <<<"addr add $NET.1$n/24 dev eth0
    link set eth0 up
    route add $SERVICES.0/24 dev eth0"
  for m in "${NODES[@]}"; do
    ((m == n)) || in_net "node$n" ip route add "$PODS.$m.0/24" via "$NET.1$m"
  done
}

# ---- commands

up() {
  local n controller own group program place
  [[ ! -e $RUN ]] || die "$RUN exists: run down first"
  [[ -d /sys/fs/cgroup/memory ]] || die "this needs cgroup v1"
  for place in "$DIR" "$PROGRAMS"; do
    [[ ! $place =~ ^/(run|var/lib|var/log)/ ]] || die "$place would be hidden on the nodes"
  done
  install
  mkdir -p "$RUN/bin"
  : >"$RUN/resolv.conf"  # nobody asks the host's name server
  for program in ip{,6}tables{,-save,-restore}; do  # small kernels lack what iptables-nft needs
    ln -s "$(command -v xtables-legacy-multi)" "$RUN/bin/$program"
  done
  ln -s "$BUILT"/{etcd,etcdctl} "$RUN/bin"
  [[ -n ${E2E_MINIMAL:-} ]] || ln -s "$BUILT/helm" "$RUN/bin"
  certificates
  pause_image
  [[ -z ${E2E_KUBEADM:-} ]] || kubeadm_prepare
  if [[ -n ${E2E_VM:-} ]]; then
    ln -s "$BUILT"/kube* "$RUN/bin"
    vm_prepare
  fi
  while IFS=: read -r _ controller own; do
    [[ $controller ]] || continue
    group=/sys/fs/cgroup/${controller#name=}${own%/}/chaosd-e2e-$(basename "$DIR")-$$
    mkdir "$group" && echo "$group" >>"$RUN/cgroups"
    inherit_cpuset "$group"
    # A cgroup weighs as much as one process. On a busy machine, a dozen daemons would starve on that.
    [[ ! -e $group/cpu.shares ]] || echo $((8 * 1024)) >"$group/cpu.shares"
  done </proc/self/cgroup
  boot hub
  for n in "${NODES[@]}"; do boot "node$n"; done
  wire
  for n in "${NODES[@]}"; do
    wait_for "node$n" in_net hub kubectl wait --for=condition=Ready "node/node$n" --timeout=10s
  done
  wait_for "service accounts" in_net hub kubectl get serviceaccount default
  [[ -z ${E2E_KUBEADM:-} ]] || kubeadm_finish
  in_net hub kubectl get nodes
}

load_on() {  # NODE ARCHIVE
  local name digest output
  output=$(on "$1" ctr -n k8s.io images import - <"$2") || die "can't import $2"
  read -r _ name digest _ <<<"$output"
  digest=${digest#(}
  digest=${digest%%)*}
  # A pull would also store it by its digest, which is how chaosd's helper pod names it.
  on "$1" ctr -n k8s.io images tag --force "$name" "${name%:*}@$digest" >/dev/null
}

load() {
  local n import imports=()
  for n in "${NODES[@]}"; do
    load_on "node$n" "$1" &
    imports+=($!)
  done
  [[ -z ${E2E_VM:-} ]] || vm_load "$1"
  for import in "${imports[@]}"; do wait "$import"; done
}

down() {
  local home pid group
  for home in "$RUN"/node* "$RUN/hub"; do
    if pid=$(pid_of "${home##*/}"); then kill -KILL "$pid"; fi
  done
  if [[ -e $RUN/cgroups ]]; then
    while read -r group; do  # a cgroup can only be removed once its last process has ended
      [[ ! -d $group ]] || wait_for "$group to empty" find "$group" -depth -type d -delete
    done <"$RUN/cgroups"
  fi
  rm -rf --one-file-system "$RUN"
}

case $2 in
  install | up | down) "$2" ;;
  load) load "${3:?which archive?}" ;;
  exec) HELM_CACHE_HOME=$RUN/helm KUBECACHEDIR=$RUN/kubectl in_net hub "${@:3}" ;;
  node) on "node${3:?which node?}" "${@:4}" ;;
  power-off | power-on | plug-in) "${2/-/_}" "${3:?which node?}" ;;
  start-vm) vm_start ;;
  _init) init "$3" ;;
  *) die "unknown command: $2" ;;
esac
