#!/bin/sh
# observe-host NAME UID NETNS_INODE...: writes what a node agent sees of these pods to /reports/NAME.host. The host's paths are below /host.
cd /host

while [ $# -gt 0 ]; do
  {
    echo '== host-file'
    find var/log/pods/*_"$2"/ var/lib/kubelet/pods/"$2"/ -exec stat -c '/%n %F' {} +
    echo '== host-log-mode'
    find var/log/pods/*_"$2"/ -exec stat -c '/%n %a %u:%g' {} +
    echo '== host-log'
    for link in var/log/containers/"$1"_default_*; do
      target=$(readlink "$link") && echo "/$link $target $(head -n 1 "/host$target")"
    done
    echo '== host-network'
    echo "namespaces $(stat -c %i var/run/netns/cni-* | grep -cx "$3")"
    echo '== host-cgroup'
    for cgroup in $(find sys/fs/cgroup -maxdepth 5 -type d -name "*$2"); do
      (
        cd "$cgroup"
        grep -H '' cpu.shares cpu.cfs_quota_us memory.limit_in_bytes pids.max cpu.weight cpu.max memory.max
        [ -e memory.stat ] && echo "path:$cgroup"
      )
    done
  } >/reports/part 2>/dev/null # What is missing on one node shows as a difference.
  mv /reports/part "/reports/$1.host"
  shift 3
done
