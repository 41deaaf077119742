#!/usr/bin/env bash
# Builds a Dockerfile without Docker or a registry. In the place of python:3.15-slim it uses a base
# image that it makes from Debian's packages and the Python of .venv. Needs root and Debian.
# In the place of a Dockerfile's `ARG NODE=node:VERSION-slim` it uses conda-forge's Node.js, which needs
# micromamba.
#
#   images.sh FOLDER NAME:TAG ARCHIVE [OPTION...]    builds FOLDER/Dockerfile into an OCI archive
#
# That Python must be Debian's, conda-forge's, or compiled on this Debian as by pyenv. Layers are
# kept in .tools/cluster/images.
set -euo pipefail
(($# >= 3)) || { echo "usage: images.sh FOLDER NAME:TAG ARCHIVE [OPTION...]" >&2; exit 2; }
# In a mount namespace of its own, so that its mounts end with it.
[[ ${IN_MOUNT_NAMESPACE:-} ]] || IN_MOUNT_NAMESPACE=1 exec unshare --mount bash "$0" "$@"

CHECKOUT=$(realpath "$(dirname "$0")/../..")
STORE=$(realpath -m "$CHECKOUT/.tools/cluster/images")
PYTHON=$CHECKOUT/.venv/bin/python
PREFIX=$("$PYTHON" -c 'import sys; print(sys.base_prefix)')
BASE=localhost/python:$("$PYTHON" -c 'import platform; print(platform.python_version())')
PACKAGES=ca-certificates,netbase,tzdata,libssl3,libsqlite3-0,libffi8,libbz2-1.0,liblzma5,libreadline8,libncursesw6,libexpat1
export PATH=$PATH:/usr/sbin:/sbin

# shellcheck source=tools/cluster/debian.sh
source "$CHECKOUT/tools/cluster/debian.sh"

buildah() { command buildah --root "$STORE/layers" --runroot "$STORE/run" --storage-driver overlay "$@"; }

build_base() {
  local root=$STORE/base mirror suite container
  # shellcheck disable=SC2016  # apt's own syntax
  read -r mirror suite < <(apt-get indextargets --format '$(REPO_URI) $(CODENAME)' 'Label: Debian')
  rm -rf --one-file-system "$root"
  [[ $PREFIX != /usr ]] || PACKAGES+=,python3-venv
  debootstrap --variant=minbase --include="$PACKAGES" "$suite" "$root" "$mirror"
  if [[ $PREFIX == /usr ]]; then
    chroot "$root" /usr/bin/python3 -m venv /usr/local
  else
    # As in the official image, which has no tests and no compiled standard library.
    tar -C "$PREFIX" -c --exclude={__pycache__,test,'*.a','site-packages/*'} --exclude='lib2to3/tests' bin lib |
      tar -C "$root/usr/local" -x
    if [[ $("$PYTHON" -VV) == *conda-forge* ]]; then
      # It finds its own libraries beside it, and Debian's programs must not load them.
      rm "$root/etc/ld.so.conf.d/libc.conf"
      # It looks for CAs and time zones where it was installed.
      local installed
      installed=$root$(realpath "$PREFIX")
      mkdir -p "$installed/"{ssl,share}
      ln -s /etc/ssl/certs/ca-certificates.crt "$installed/ssl/cert.pem"
      ln -s /usr/share/zoneinfo "$installed/share/zoneinfo"
    fi
    chroot "$root" sh -c 'ldconfig && /usr/local/bin/python3 -Bm ensurepip --default-pip'
    ln -sf python3 "$root/usr/local/bin/python"
    find "$root/usr/local" -name __pycache__ -prune -exec rm -rf {} +
  fi
  # Also as there: installing a server doesn't start it.
  printf '#!/bin/sh\nexit 101\n' >"$root/usr/sbin/policy-rc.d"
  chmod +x "$root/usr/sbin/policy-rc.d"
  echo force-unsafe-io >"$root/etc/dpkg/dpkg.cfg.d/speedup"
  rm -rf "$root"/var/{cache/apt,lib/apt/lists}/* "$root"/usr/share/{doc,locale,man}/* "$root/etc/resolv.conf"
  container=$(buildah from scratch)
  buildah copy -q "$container" "$root" /
  buildah config --env PATH=/usr/local/bin:/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin --cmd python3 "$container"
  buildah commit -q --rm "$container" "$BASE"
  rm -rf --one-file-system "$root"
}

build_node() {  # VERSION: only what runs `node`, in /usr/local as in the official image
  local root=$STORE/node container
  rm -rf "$root"
  micromamba create -qy -p "$root" --override-channels -c conda-forge "nodejs=$1"
  rm -rf "$root/lib/node_modules"
  container=$(buildah from scratch)
  buildah copy -q "$container" "$root/bin/node" /usr/local/bin/
  buildah copy -q "$container" "$root/lib" /usr/local/lib
  buildah commit -q --rm "$container" "localhost/node:$1"
  rm -rf "$root"
}

install_debian buildah debootstrap
mkdir -p "$STORE"
exec 9>"$STORE/lock"
flock 9
buildah inspect --type image "$BASE" &>/dev/null || build_base
stand_ins=(--build-arg "BASE=$BASE")
node=$(sed -n 's/^ARG NODE=node:\([0-9.]*\)-slim.*/\1/p' "$1/Dockerfile")
if [[ -n $node ]]; then
  buildah inspect --type image "localhost/node:$node" &>/dev/null || build_node "$node"
  stand_ins+=(--build-arg "NODE=localhost/node:$node")
fi

# pip in RUN steps gets this machine's index and CAs by mounts, which leave nothing in the image.
settings=$(mktemp)
trap 'rm -f "$settings"' EXIT
{
  echo '[global]'
  "$PYTHON" -m pip config list |
    sed -n "s/^\(global\|:env:\)\.\(cert\|index-url\|proxy\)='\(.*\)'/\2 = \3/p" | sort -ut= -k1,1
} >"$settings"
mounts=(--volume "$settings:/etc/pip.conf:ro")
authorities=$(sed -n 's/^cert = //p' "$settings")
[[ -z $authorities ]] || mounts+=(--volume "$authorities:$authorities:ro")

buildah build --layers="${BUILDAH_LAYERS:-true}" --isolation chroot --pull-never "${mounts[@]}" \
  "${stand_ins[@]}" "${@:4}" --tag "$2" "$1"
buildah push -q --disable-compression "$2" "oci-archive:$3:$2"
