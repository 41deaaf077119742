#!/usr/bin/env bash
# Builds what tests against a real Kubernetes need into .tools/bin. Nothing of it is shipped.
#
#   tools/build.sh               the control plane: go.mod beside this file
#   tools/build.sh node          that, with a kubelet and kube-proxy
#   tools/build.sh etcd          only etcd and etcdctl
#   tools/build.sh deploy        what checks the chart and the workflows: deploy/go.mod
#   tools/build.sh neighbours    the descheduler, and Karpenter's kwok provider: neighbours/go.mod
#   tools/build.sh prometheus    Prometheus 3 and promtool: prometheus/go.mod
#
# What is there already, newer than its go.mod, is left alone; so is what KUBEBUILDER_ASSETS has.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
mkdir -p ../.tools/bin
bin=$(cd ../.tools/bin && pwd)
compile=""
tags=""

case ${1:-} in
"")
  wanted="etcd etcdctl etcdutl kube-apiserver kube-controller-manager kube-scheduler kubectl kwok"
  ;;
node)
  wanted="etcd kube-apiserver kube-controller-manager kube-scheduler kubectl kubelet kube-proxy"
  ;;
etcd)
  wanted="etcd etcdctl"
  ;;
deploy)
  cd deploy
  wanted="actionlint helm"
  ;;
neighbours)
  cd neighbours
  wanted="descheduler karpenter"
  # They need newer libraries than the control plane, so little of its build can be reused.
  # Without optimisation they compile faster.
  compile="all=-N -l -dwarf=false"
  ;;
prometheus)
  cd prometheus
  wanted="prometheus promtool"
  # The clients of the clouds would be most of the build, and no test discovers targets there.
  tags="remove_all_sd,enable_kubernetes_sd"
  ;;
*)
  echo "usage: tools/build.sh [node | etcd | deploy | neighbours | prometheus]" >&2
  exit 2
  ;;
esac

package() {
  case $1 in
  etcd) echo go.etcd.io/etcd/server/v3 ;;
  etcdctl | etcdutl) echo "go.etcd.io/etcd/$1/v3" ;;
  kwok) echo sigs.k8s.io/kwok/cmd/kwok ;;
  actionlint) echo github.com/rhysd/actionlint/cmd/actionlint ;;
  helm) echo helm.sh/helm/v4/cmd/helm ;;
  descheduler) echo sigs.k8s.io/descheduler/cmd/descheduler ;;
  karpenter) echo sigs.k8s.io/karpenter/kwok ;;
  prometheus | promtool) echo "github.com/prometheus/prometheus/cmd/$1" ;;
  *) echo "k8s.io/kubernetes/cmd/$1" ;;
  esac
}

missing=()
for name in $wanted; do
  [ -x "${KUBEBUILDER_ASSETS:-/nowhere}/$name" ] && continue
  [ -x "$bin/$name" ] && [ ! go.mod -nt "$bin/$name" ] && [ ! go.sum -nt "$bin/$name" ] && continue
  missing+=("$name")
done
if [ ${#missing[@]} -eq 0 ]; then
  exit 0
fi
if ! command -v go >/dev/null; then
  echo "Go is missing (https://go.dev/dl/), and so are: ${missing[*]}" >&2
  exit 1
fi

flags="-s -w"
if kube=$(go list -m -f '{{.Version}}' k8s.io/kubernetes 2>/dev/null); then
  # Kubernetes' own build writes its version in; without, the server says v0.0.0.
  minor=${kube#v1.}
  at=k8s.io/component-base/version
  flags+=" -X $at.gitVersion=$kube -X $at.gitMajor=1 -X $at.gitMinor=${minor%%.*}"
fi
if [ "${1:-}" = prometheus ]; then
  version=$(cat "$(go mod download github.com/prometheus/prometheus &&
    go list -m -f '{{.Dir}}' github.com/prometheus/prometheus)/VERSION")
  flags+=" -X github.com/prometheus/common/version.Version=$version"
fi

packages=()
for name in "${missing[@]}"; do
  packages+=("$(package "$name")")
done
echo "Building ${missing[*]} (some minutes the first time) ..."
new=$(mktemp -d "$bin.XXXXXX")
trap 'rm -rf "$new"' EXIT
# Without cgo no C compiler is needed.
CGO_ENABLED=0 go build -trimpath -buildvcs=false ${compile:+-gcflags "$compile"} -tags "$tags" \
  -ldflags "$flags" -o "$new/" "${packages[@]}"
# Go names a program after its folder.
[ ! -e "$new/server" ] || mv "$new/server" "$new/etcd"
[ "${1:-}" != neighbours ] || [ ! -e "$new/kwok" ] || mv "$new/kwok" "$new/karpenter"
touch "$new"/*
mv -f "$new"/* "$bin/"
