#!/usr/bin/env bash
# Runs a command beside a new cluster that has chaosd's image and that of the tests' workloads, and
# removes the cluster afterwards.
#
#   tools/cluster/run.sh .venv/bin/pytest --e2e tests/e2e
#   tools/cluster/run.sh bash                                to look around
#   tools/cluster/run.sh --build FOLDER                      only builds the images, as archives
#
# E2E_EXTRA_IMAGES="truth stores" adds the images of tests/e2e/truth/image and so on.
# With E2E_ARCHIVES=FOLDER it loads those archives, and builds nothing.
# E2E_MINIMAL=1 builds only chaosd's image, and namespaces.sh takes conda-forge's Helm instead of building it.
# E2E_AWS=1 builds chaosd's image with what `action: terminate` needs.
# E2E_VM=1 makes the third node a virtual machine, which only namespaces.sh can do.
# E2E_KUBEADM=1 gives that script's cluster three control plane nodes, as kubeadm sets them up.
# The cluster is kind's where Docker runs, else that of namespaces.sh; E2E_CLUSTER=kind or
# E2E_CLUSTER=namespaces chooses. The command gets the variables of docs/maintainers/testing.md.
set -euo pipefail
(($#)) || { echo "usage: tools/cluster/run.sh COMMAND..." >&2; exit 2; }
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

if [[ -z ${E2E_CLUSTER:-} ]]; then
  if [[ -z ${E2E_VM:-}${E2E_KUBEADM:-} ]] && docker info &>/dev/null; then
    E2E_CLUSTER=kind
  elif [[ $(id -u) == 0 && -d /sys/fs/cgroup/memory && -e /etc/debian_version ]]; then
    E2E_CLUSTER=namespaces
  else
    echo "NO CLUSTER CAN BE STARTED: that needs Docker (without E2E_VM and E2E_KUBEADM), or root on Debian with cgroup v1." >&2
    [[ -z ${CI:-} ]] || exit 1
    echo "THE END-TO-END TESTS ARE SKIPPED." >&2
    exit 0
  fi
fi
[[ $E2E_CLUSTER =~ ^(kind|namespaces)$ ]] || { echo "E2E_CLUSTER must be kind or namespaces" >&2; exit 2; }
[[ -z ${E2E_VM:-} || "$E2E_VM $E2E_CLUSTER" == "1 namespaces" ]] ||
  { echo "E2E_VM must be empty, or 1 with E2E_CLUSTER=namespaces" >&2; exit 2; }
[[ -z ${E2E_KUBEADM:-} || "$E2E_KUBEADM $E2E_CLUSTER${E2E_VM:-}" == "1 namespaces" ]] ||
  { echo "E2E_KUBEADM must be empty, or 1 with E2E_CLUSTER=namespaces and without E2E_VM" >&2; exit 2; }

export E2E_CLUSTER
version=$(sed -n 's/^appVersion: *"\{0,1\}\([^"]*\)"\{0,1\}$/\1/p' deploy/chart/Chart.yaml)
export E2E_IMAGE=registry.example/chaosd:$version
export E2E_WORKLOAD_IMAGE=registry.example/workloads:e2e
export E2E_EXTRA_IMAGES=${E2E_EXTRA_IMAGES:-}
# The releases, by commit, that the tests upgrade from. Empty saves building the image.
last_release=$(sed -n 's/^LATEST = "\(.*\)"$/\1/p' tests/support/releases.py)
export E2E_RELEASES=${E2E_RELEASES-${last_release:?is missing in tests/support/releases.py}}
[[ -z ${E2E_MINIMAL:-} ]] || E2E_RELEASES=
work=$(mktemp -d "${TMPDIR:-/tmp}/e2e-XXXXXX")
archives=${E2E_ARCHIVES:-$work}
cluster=(tools/cluster/"$E2E_CLUSTER".sh "$work")
export E2E_KUBECONFIG=$work/run/pki/admin.conf

build() {  # FOLDER NAME:TAG ARCHIVE [OPTION...]
  if [[ $E2E_CLUSTER == kind ]]; then
    docker build "${@:4}" --tag "$2" "$1" && docker save --output "$3" "$2"
  else
    tools/cluster/images.sh "$@"
  fi
}

build_release() {  # COMMIT
  mkdir "$work/$1"
  git archive "$1" | tar -x -C "$work/$1" && build "$work/$1" "${E2E_IMAGE%:*}:$1" "$archives/$1.tar"
}

# Programs from conda-forge and Go are put into a copy of the folder by its prepare.sh, on this
# machine: a build has neither their tools nor this machine's settings for them.
build_extra() {  # NAME
  cp -R "tests/e2e/$1/image" "$work/$1" || return 1
  [[ ! -e $work/$1/prepare.sh ]] || (cd "$work/$1" && bash prepare.sh) || return 1
  build "$work/$1" "${E2E_WORKLOAD_IMAGE%/*}/$1:e2e" "$archives/$1.tar"
}

step() {  # WHAT COMMAND...: prints the command's output only if it fails
  local log started=$SECONDS
  log=$(mktemp "$work/log-XXXXXX")
  "${@:2}" &>"$log" || { cat "$log" >&2; echo "Failed: $1" >&2; return 1; }
  echo "$1: $((SECONDS - started)) s"
}

build_images() {
  local release name
  step "build $E2E_IMAGE" build . "$E2E_IMAGE" "$archives/chaosd.tar" \
    ${E2E_AWS:+--build-arg REQUIREMENTS=requirements-aws.txt} || return 1
  [[ -n ${E2E_MINIMAL:-} ]] ||
    step "build $E2E_WORKLOAD_IMAGE" build tests/e2e/workloads "$E2E_WORKLOAD_IMAGE" "$archives/workloads.tar" ||
    return 1
  for release in $E2E_RELEASES; do
    step "build release $release" build_release "$release" || return 1
  done
  for name in $E2E_EXTRA_IMAGES; do
    step "build image $name" build_extra "$name" || return 1
  done
}

if [[ $1 == --build ]]; then
  trap 'rm -rf "$work"' EXIT
  archives=${2:?into which folder?}
  # Each layer that is kept for a later build costs seconds, and here no later build follows.
  BUILDAH_LAYERS=false build_images
  exit
fi

echo "Starting a cluster ($E2E_CLUSTER) and building the images: some minutes the first time ..."
{ step "start the cluster" "${cluster[@]}" up && touch "$work/started"; } &
starting=$!

remove_cluster() {
  # A start that is under way would leave behind what it makes afterwards.
  while kill -0 "$starting" 2>/dev/null && [[ ! -e $work/started ]]; do sleep 1; done
  "${cluster[@]}" down
  rm -rf "$work"
}
trap remove_cluster EXIT
trap 'exit 130' INT
trap 'exit 143' TERM HUP
# No trap runs after SIGKILL. A process outside our process group then removes the cluster.
set -m
(
  trap '' HUP
  while kill -0 $$ && [[ -d $work ]]; do sleep 2; done
  [[ ! -d $work ]] || remove_cluster
) </dev/null &>/dev/null &
set +m

built=yes
[[ -n ${E2E_ARCHIVES:-} ]] || build_images || built=no
wait "$starting"
[[ $built == yes ]]
step "load $E2E_IMAGE" "${cluster[@]}" load "$archives/chaosd.tar"
[[ -n ${E2E_MINIMAL:-} ]] || step "load $E2E_WORKLOAD_IMAGE" "${cluster[@]}" load "$archives/workloads.tar"
for name in $E2E_RELEASES $E2E_EXTRA_IMAGES; do
  step "load image $name" "${cluster[@]}" load "$archives/$name.tar"
done
rm -f "$work"/*.tar
[[ -z ${E2E_VM:-} ]] || step "start the virtual machine" "${cluster[@]}" start-vm

"${cluster[@]}" exec "$@"
