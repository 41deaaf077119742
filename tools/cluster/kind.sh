#!/usr/bin/env bash
# A kind cluster with three workers, by the same commands as namespaces.sh. Needs Docker, kubectl
# and Go.
#
#   kind.sh DIR up | down | load IMAGE.tar | exec COMMAND...
set -euo pipefail
KIND=sigs.k8s.io/kind@v0.33.0
# That release's default (pkg/apis/config/defaults/image.go). Change both together.
NODE_IMAGE=kindest/node:v1.37.0@sha256:a1ed56cfb0e7b93589bdf97c8cd566405a265939e3620fc4f5de89adff580ae5

(($# >= 2)) || { echo "usage: kind.sh DIR up | down | load IMAGE.tar | exec COMMAND..." >&2; exit 2; }
CHECKOUT=$(cd "$(dirname "$0")/../.." && pwd)
NAME=chaosd-$(basename "$1" | tr '[:upper:]' '[:lower:]')
export PATH=$CHECKOUT/.tools/bin:$PATH
export KUBECONFIG=$1/run/pki/admin.conf

up() {
  # An older kind may be unable to run this image.
  [[ $(kind version 2>/dev/null) == "kind ${KIND#*@} "* ]] || GOBIN=$CHECKOUT/.tools/bin go install "$KIND"
  KUBEBUILDER_ASSETS='' "$CHECKOUT/tools/build.sh" deploy
  mkdir -p "$(dirname "$KUBECONFIG")"
  kind create cluster --name "$NAME" --image "$NODE_IMAGE" --wait 5m --config - <<END
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
nodes: [{role: control-plane}, {role: worker}, {role: worker}, {role: worker}]
END
  # kind waits only for the control plane.
  kubectl wait --for=condition=Ready nodes --all --timeout=5m
  # Tests drain a worker, and expect only their own pods there.
  move_to_control_plane kube-system coredns
  move_to_control_plane local-path-storage local-path-provisioner
}

move_to_control_plane() {  # NAMESPACE DEPLOYMENT
  kubectl -n "$1" patch deployment "$2" \
    -p '{"spec": {"template": {"spec": {"nodeSelector": {"node-role.kubernetes.io/control-plane": ""}}}}}'
  kubectl -n "$1" rollout status deployment "$2" --timeout=5m
}

load() {
  local node name digest
  kind load image-archive --name "$NAME" "$1"
  for node in $(kind get nodes --name "$NAME"); do
    # A pull would also store it by its digest, which is how chaosd's helper pod names it.
    docker exec "$node" ctr -n k8s.io images list | awk '$1 ~ /^registry.example[^@]*$/ {print $1, $3}' |
      while read -r name digest; do
        docker exec "$node" ctr -n k8s.io images tag --force "$name" "${name%:*}@$digest"
      done
  done
}

case $2 in
  up) up ;;
  down) if command -v kind >/dev/null; then kind delete cluster --name "$NAME"; fi ;;
  load) load "${3:?which archive?}" ;;
  exec) "${@:3}" ;;
  *) echo "kind.sh: unknown command: $2" >&2; exit 2 ;;
esac
