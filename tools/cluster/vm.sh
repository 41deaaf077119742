# shellcheck shell=bash
# For namespaces.sh to source: node3 as most real nodes are, with its own kernel, systemd, cgroup v2,
# AppArmor, seccomp by default, and kube-proxy on nftables. QEMU emulates it, so it needs no KVM, but an
# x86-64 host with an idle core and 4 GiB of memory. Its only link leads to the hub.

VM_SUITE=trixie
VM_PACKAGES=(systemd systemd-sysv dbus kmod apparmor iproute2 iptables nftables procps catatonit
  containernetworking-plugins containerd runc)
VM_CACHE=$(dirname "$PROGRAMS")/vm
VM_ROOT=$RUN/node3/root
VM_IP=$NET.13

in_root() {  # ROOT SCRIPT [OPTION of unshare]: its mounts and processes end with it
  # shellcheck disable=SC2016
  unshare --fork --pid --mount ${3:+"$3"} bash -ec 'mount --bind "$1" "$1"; mount -t proc proc "$1/proc"
    mount -t tmpfs tmpfs "$1/run"; exec chroot "$1" bash -ec "$2"' - "$1" "$2"
}

vm_install() (
  local root=$VM_CACHE/root pins="$VM_SUITE ${VM_PACKAGES[*]}" mirror
  [[ $(uname -m) == x86_64 ]] || die "the virtual machine needs an x86-64 host"
  install_debian debootstrap debian-archive-keyring e2fsprogs
  exec 9>"$VM_CACHE.lock"
  flock 9
  [[ $(cat "$VM_CACHE/.pins" 2>/dev/null) != "$pins" ]] || exit 0
  rm -rf --one-file-system "$VM_CACHE"
  mkdir "$VM_CACHE"
  # shellcheck disable=SC2016  # apt's own syntax
  read -r mirror < <(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian')
  unshare --mount debootstrap --variant=minbase "$VM_SUITE" "$root" "$mirror"
  echo force-unsafe-io >"$root/etc/dpkg/dpkg.cfg.d/speedup"
  printf '#!/bin/sh\nexit 101\n' >"$root/usr/sbin/policy-rc.d"
  chmod +x "$root/usr/sbin/policy-rc.d"
  # The cloud kernel has NVMe and ext4 built in. So it needs no initramfs, and is only unpacked.
  in_root "$root" "export DEBIAN_FRONTEND=noninteractive
    apt-get update -qq; apt-get install -qq --no-install-recommends ${VM_PACKAGES[*]}
    cd /tmp; apt-get download -qq \$(apt-cache depends linux-image-cloud-amd64 | awk '/Depends: linux-image/ {print \$2}')
    dpkg-deb --fsys-tarfile linux-image*.deb | tar -x --keep-directory-symlink -C /
    depmod \$(ls /usr/lib/modules); apt-get clean
    apt-get install -qq --download-only --no-install-recommends qemu-system-x86
    for package in /var/cache/apt/archives/*.deb; do dpkg-deb -x \$package /qemu; done
    rm -rf linux-image*.deb /var/cache/apt/* /var/lib/apt/lists/*"
  mv "$root/qemu" "$VM_CACHE/qemu"  # the host's own may be much older
  mv "$root"/boot/vmlinuz-* "$VM_CACHE/vmlinuz"
  echo "$pins" >"$VM_CACHE/.pins"
)

vm_put() { mkdir -p "$(dirname "$VM_ROOT/$1")" && cat >"$VM_ROOT/$1"; }

vm_service() {  # NAME AFTER COMMAND
  printf '[Unit]\nAfter=%s\n[Service]\nExecStart=%s\nRestart=always\n[Install]\nWantedBy=multi-user.target\n' "$2" "$3" |
    vm_put "etc/systemd/system/$1.service"
}

vm_system() {
  echo node3 | vm_put etc/hostname
  echo '127.0.0.1 localhost' | vm_put etc/hosts
  rm -f "$VM_ROOT/etc/resolv.conf" && : | vm_put etc/resolv.conf
  # Compiling the profiles of a hundred desktop programs would take minutes.
  find "$VM_ROOT/etc/apparmor.d" -maxdepth 1 -type f ! -name runc -delete
  rm -f "$VM_ROOT"/usr/lib/systemd/system-generators/*
  printf '%s\n' virtio_net overlay br_netfilter | vm_put etc/modules-load.d/node.conf
  echo 'net.ipv4.ip_forward = 1' | vm_put etc/sysctl.d/node.conf
  printf '[Manager]\nDefaultTimeoutStartSec=15min\n' | vm_put etc/systemd/system.conf.d/slow.conf
  printf '[Service]\nWatchdogSec=0\n' | vm_put etc/systemd/system/service.d/slow.conf
  vm_put etc/wire <<END
addr add $VM_IP/24 dev eth0
link set eth0 up
route add $SERVICES.0/24 dev eth0
route add $PODS.1.0/24 via $NET.11
route add $PODS.2.0/24 via $NET.12
END
  vm_put etc/systemd/system/wire.service <<END
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=ip -batch /etc/wire
[Install]
WantedBy=multi-user.target
END
  # A shell without a login, for the hub's address alone: SSH is slow under emulation.
  vm_put etc/systemd/system/shell.socket <<END
[Socket]
ListenStream=$VM_IP:2323
FreeBind=yes
Accept=yes
IPAddressDeny=any
IPAddressAllow=$HUB
[Install]
WantedBy=sockets.target
END
  vm_put etc/systemd/system/shell@.service <<'END'
[Unit]
CollectMode=inactive-or-failed
[Service]
ExecStart=bash -c 'read -r line; eval "$$line" </dev/null'
StandardInput=socket
END
}

vm_kubernetes() {
  local etc=/etc/kubernetes
  mkdir -p "$VM_ROOT$etc"
  cp "$PKI"/{ca.crt,node3.*,proxy.*} "$VM_ROOT$etc"
  sed -i "s|$PKI|$etc|g" "$VM_ROOT$etc"/*.conf
  cp "$RUN"/bin/{kubelet,kube-proxy} "$VM_ROOT/usr/local/bin"
  vm_service kubelet "wire.service containerd.service apparmor.service" \
    "kubelet --housekeeping-interval=60s --config $etc/kubelet.yaml --kubeconfig $etc/node3.conf --node-ip $VM_IP"
  vm_service kube-proxy wire.service "kube-proxy --kubeconfig $etc/proxy.conf --proxy-mode nftables --cluster-cidr $PODS.0.0/16"
  pod_network 3 | vm_put etc/cni/net.d/10-pods.conflist
  vm_put etc/containerd/config.toml <<END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "$PAUSE"
cni = {bin_dir = "/usr/lib/cni"}
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
options = {SystemdCgroup = true}
END
  vm_put "$etc/kubelet.yaml" <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {x509: {clientCAFile: $etc/ca.crt}}
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
clusterDNS: [$HUB]
clusterDomain: cluster.local
cgroupDriver: systemd
seccompDefault: true
runtimeRequestTimeout: 10m
imageGCHighThresholdPercent: 100
END
}

vm_prepare() {
  mkdir -p "$RUN/node3"
  cp -a "$VM_CACHE/root" "$VM_ROOT"
  certificate node3 /O=system:nodes/CN=system:node:node3
  vm_system
  vm_kubernetes
  in_root "$VM_ROOT" 'systemctl -q enable wire shell.socket containerd kubelet kube-proxy apparmor
    systemctl -q mask getty.target serial-getty@ttyS0.service apt-daily.timer apt-daily-upgrade.timer
    systemd-machine-id-setup' --net
  vm_load "$RUN/pause.tar"
}

vm_load() {  # ARCHIVE: before the boot, when the node's containerd can still unpack it without emulation
  [[ -d $VM_ROOT ]] || die "the virtual machine takes images only before it starts"
  # shellcheck disable=SC2016
  in_root "$VM_ROOT" 'printf "version = 2\ndisabled_plugins = [\"io.containerd.grpc.v1.cri\"]\n" >/run/plain.toml
    containerd --config /run/plain.toml &>/run/log </dev/null &
    until [[ -S /run/containerd/containerd.sock ]]; do kill -0 $!; sleep 0.5; done
    export CONTAINERD_NAMESPACE=k8s.io
    ctr images import -
    ctr images list | while read -r name _ digest _; do
      [[ $name != */*:* || $name == *@* ]] || ctr images tag --force "$name" "${name%:*}@$digest"
    done
    kill $!; wait' --net <"$1"
}

vm_start() {
  local home=$RUN/node3 qemu=$VM_CACHE/qemu lib=usr/lib/x86_64-linux-gnu khz n
  mke2fs -q -t ext4 -E lazy_itable_init=0 -d "$VM_ROOT" "$home/disk.img" 8G
  rm -rf --one-file-system "$VM_ROOT"
  in_net hub ip -batch - <<<"tuntap add node3 mode tap
    link set node3 address fe:ff:ff:ff:ff:ff master lan up
    route add $PODS.3.0/24 via $VM_IP"  # with a lower address, it would change the bridge's
  for n in "${NODES[@]}"; do in_net "node$n" ip route add "$PODS.3.0/24" via "$VM_IP"; done
  # On a busy host the guest can't calibrate its clock, and a helper pod acts only in a time window.
  khz=$(awk '/^cpu MHz/ {printf "%d", $4 * 1000; exit}' /proc/cpuinfo)
  # As a process of the hub, it ends with that.
  on hub setsid --fork "$VM_CACHE/root/usr/lib64/ld-linux-x86-64.so.2" --library-path "$qemu/$lib:$VM_CACHE/root/$lib" \
    "$qemu/usr/bin/qemu-system-x86_64" -L "$qemu/usr/share/qemu" -L "$qemu/usr/share/seabios" \
    -nodefaults -display none -machine q35 -accel tcg,tb-size=1024 -cpu Nehalem -smp 1 -m 3G -kernel "$VM_CACHE/vmlinuz" \
    -append "root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet mitigations=off nowatchdog init_on_alloc=0 \
no_timer_check tsc=reliable tsc_early_khz=$khz cryptomgr.notests norandmaps" \
    -drive "file=$home/disk.img,format=raw,if=none,id=disk,cache=unsafe" -device nvme,serial=1,drive=disk \
    -netdev tap,id=lan,ifname=node3,script=no,downscript=no -device virtio-net-pci,netdev=lan,romfile= \
    -device virtio-rng-pci -chardev "file,id=log,path=$home/console.log,append=on" -serial chardev:log \
    </dev/null &>"$home/qemu.log"
  if ! in_net hub kubectl wait --for=create node/node3 --timeout=10m; then
    tail -n 30 "$home"/*.log >&2
    die "the virtual machine has not joined the cluster"
  fi
  in_net hub kubectl wait --for=condition=Ready node/node3 --timeout=5m
}
