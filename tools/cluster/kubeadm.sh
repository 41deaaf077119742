# shellcheck shell=bash
# For namespaces.sh to source: the control plane of E2E_KUBEADM=1. Three nodes run the static pods that
# kubeadm writes, with stacked etcd and TLS, behind HAProxy on the hub.
#
# kubeadm makes the certificates, kubeconfigs and manifests. It doesn't start or join the kubelets, which
# needs systemd. Its images can't be pulled, so the programs are mounted into the pause image.

CONTROL_NODES=(4 5 6)
COMPONENTS=(etcd kube-apiserver kube-controller-manager kube-scheduler)

is_control_node() { [[ -n ${E2E_KUBEADM:-} && " ${CONTROL_NODES[*]} " == *" $1 "* ]]; }

kubeadm_install() {
  [[ $(uname -m) == x86_64 ]] || die "E2E_KUBEADM needs x86-64"
  install_debian haproxy
}

kubeadm_prepare() {  # what the control plane nodes share: programs, and the keys that `kubeadm join` would copy
  local name shared=$PKI/shared
  mkdir -p "$RUN/components" "$shared/etcd"
  # conda-forge's programs need the loader, but no library.
  cp "$BUILT/etcd" "$PROGRAMS"/bin/kube-{apiserver,controller-manager,scheduler} \
    /lib64/ld-linux-x86-64.so.2 "$RUN/components"
  cp "$PKI"/ca.{crt,key} "$shared"
  for name in etcd/ca front-proxy-ca; do authority "$shared/$name" "/CN=${name/\//-}"; done
  cp "$PKI/api.key" "$shared/sa.key"
  openssl pkey -in "$shared/sa.key" -pubout -out "$shared/sa.pub"
}

kubeadm_balancer() {  # on the hub
  local n
  cat >"$RUN/hub/haproxy.cfg" <<END
global
  maxconn 500
listen api
  bind $HUB:6443
  mode tcp
  balance roundrobin
  timeout connect 5s
  timeout client 1h
  timeout server 1h
  option redispatch
  option httpchk GET /healthz
  default-server check check-ssl verify none
$(for n in "${CONTROL_NODES[@]}"; do echo "  server node$n $NET.1$n:6443"; done)
END
  daemon haproxy -db -f "$RUN/hub/haproxy.cfg"
  wait_for "the API server" kubectl get --raw /readyz
}

kubeadm_configuration() {  # N. All members start at once, where `kubeadm join` would add one at a time.
  local n members=
  for n in "${CONTROL_NODES[@]}"; do members+=,node$n=https://$NET.1$n:2380; done
  cat <<END
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: $NET.1$1}
nodeRegistration: {name: node$1, criSocket: "unix:///run/containerd/containerd.sock"}
patches: {directory: $RUN/node$1/patches}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v$KUBERNETES
encryptionAlgorithm: ECDSA-P256
controlPlaneEndpoint: $HUB:6443
networking: {serviceSubnet: $SERVICES.0/24}
etcd: {local: {extraArgs: [{name: initial-cluster, value: "${members#,}"}]}}
# The usual folder would be made in the host's /usr.
controllerManager: {extraArgs: [{name: flex-volume-plugin-dir, value: /var/lib/flex}]}
END
}

kubeadm_patch() {  # COMPONENT
  cat <<END
spec:
  volumes: [{name: programs, hostPath: {path: $RUN/components}}]
  containers:
    - name: $1
      securityContext: {runAsUser: 0}
      volumeMounts:
        - {name: programs, mountPath: /usr/local/bin, readOnly: true}
        - {name: programs, mountPath: /lib64, readOnly: true}
END
}

kubeadm_node() {  # N: on that node, before its kubelet starts
  local n=$1 home=$RUN/node$1 component phase image
  mkdir -p "$home"/etc/{upper,work} "$home/patches" /var/lib/etcd
  mount -t tmpfs -o mode=700 tmpfs /var/lib/etcd  # on a busy disk, fsync causes elections
  # kubeadm writes to /etc, which would be the host's.
  mount -t overlay -o "lowerdir=/etc,upperdir=$home/etc/upper,workdir=$home/etc/work" overlay /etc
  cp --remove-destination "$RUN/resolv.conf" /etc/resolv.conf
  mkdir -p /etc/kubernetes
  mount -t tmpfs tmpfs /etc/kubernetes
  cp -R "$PKI/shared" /etc/kubernetes/pki
  ln -s "$home/manifests" /etc/kubernetes/manifests
  for component in "${COMPONENTS[@]}"; do kubeadm_patch "$component" >"$home/patches/$component.yaml"; done
  kubeadm_configuration "$n" >"$home/kubeadm.yaml"
  for phase in certs/all kubeconfig/{admin,controller-manager,scheduler} etcd/local control-plane/all; do
    kubeadm init phase "${phase%/*}" "${phase#*/}" --config "$home/kubeadm.yaml"
  done
  sed -n 's/^ *image: //p' "$home"/manifests/* | while read -r image; do
    ctr -n k8s.io images tag "$PAUSE" "$image"
  done
  sed -i "s/$HUB:6443/$NET.1$n:6443/" "$PKI/node$n.conf"  # from 1.33 on, such a kubelet uses its own API server
}

kubeadm_finish() {  # once the nodes are Ready
  local n role=node-role.kubernetes.io/control-plane pods=()
  in_net hub kubectl label node "${CONTROL_NODES[@]/#/node}" $role=
  in_net hub kubectl taint node "${CONTROL_NODES[@]/#/node}" $role:NoSchedule
  in_net hub kubectl create clusterrolebinding kubeadm:cluster-admins \
    --clusterrole cluster-admin --group kubeadm:cluster-admins
  for n in "${CONTROL_NODES[@]}"; do pods+=("${COMPONENTS[@]/%/-node$n}"); done
  wait_for "the static pods" in_net hub kubectl -n kube-system wait --for=condition=Ready --timeout=10s pod "${pods[@]}"
}
