# shellcheck shell=bash
# Part of namespaces.sh: a node dies as a machine does in a power cut, and boots again.
# Nothing here reboots anything. These nodes share the host's kernel.

IPAM=/run/cni-ipam/pods

power_off() {  # N
  local n=$1 m pid
  # As in a cloud, where the hypervisor answers ARP: no "host unreachable" tells of the death.
  in_net hub ip neigh replace "$NET.1$n" lladdr "$(mac_of "$n")" dev lan nud permanent
  for m in "${NODES[@]}"; do
    ((m == n)) || in_net "node$m" ip neigh replace "$NET.1$n" lladdr "$(mac_of "$n")" dev eth0 nud permanent
  done
  pid=$(pid_of "node$n") || die "node$n isn't running"
  in_net hub ip link set "node$n" down  # first, so that no FIN or RST gets out
  on "node$n" cat "$IPAM/last_reserved_ip.0" >"$RUN/node$n/last-ip" 2>/dev/null || true
  kill -KILL "$pid"
}

power_on() {  # N: it has the same disk, an empty /run, and a new boot ID
  local name=node$1 group
  ! pid_of "$name" >/dev/null || die "$name is running"
  while read -r group; do
    [[ ! -d $group/$name ]] || wait_for "$group/$name to empty" find "$group/$name" -depth -type d -delete
  done <"$RUN/cgroups"
  in_net hub ip link del "$name" 2>/dev/null || true
  boot "$name"
  wait_for containerd on "$name" test -S /run/containerd/containerd.sock
  # Its kubelet waits for the network, for up to three minutes. Until then, nobody reads these.
  # Real nodes keep the last address on their disk, so that new pods don't get those of dead ones.
  on "$name" sh -c "mkdir -p $IPAM && cp $RUN/$name/last-ip $IPAM/last_reserved_ip.0 &&
    cat /proc/sys/kernel/random/uuid >/run/boot_id && mount --bind /run/boot_id /proc/sys/kernel/random/boot_id"
}
