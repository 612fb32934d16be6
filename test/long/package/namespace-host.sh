#!/bin/bash
# namespace-host.sh NAME ROOT DIRECTORY CGROUP: becomes a separate host with the distribution in ROOT, and its systemd if it has one. DIRECTORY
# holds its changes. Must be started in that host's network namespace. It sees no other files of the outer host.
set -e
name=$1 root=$2 dir=$3 cgroup=$4

if [ -z "$5" ]; then
  for hierarchy in /sys/fs/cgroup/*/; do
    mkdir -p "$hierarchy$cgroup"
    # Without these no process can join the cgroup.
    for file in cpuset.cpus cpuset.mems; do [ ! -e "$hierarchy$file" ] || cat "$hierarchy$file" >"$hierarchy$cgroup/$file"; done
    echo $$ >"$hierarchy$cgroup/cgroup.procs"
  done
  exec unshare --mount --pid --fork --uts --ipc --cgroup bash "$0" "$@" inside
fi

mount --make-rprivate /
new=$dir/root
mkdir -p "$dir"/{changes,work,data,root}
mount -t overlay overlay -o "lowerdir=$root,upperdir=$dir/changes,workdir=$dir/work" "$new"
# Container file systems are overlays too, and cannot be stacked on this one.
mkdir -p "$new/var/lib/kontiki" "$new/proc" "$new/sys" "$new/dev" "$new/run" "$new/tmp"
mount --bind "$dir/data" "$new/var/lib/kontiki"
mount -t proc proc "$new/proc"
mount -t sysfs sysfs "$new/sys"
for place in dev run tmp; do mount -t tmpfs -o mode=755 "$place" "$new/$place"; done
chmod 1777 "$new/tmp"
mkdir "$new/dev/pts" "$new/dev/shm"
mount -t devpts -o newinstance,ptmxmode=666 devpts "$new/dev/pts"
ln -s pts/ptmx "$new/dev/ptmx"
for device in null zero full random urandom tty fuse; do
  [ -e /dev/$device ] && touch "$new/dev/$device" && mount --bind /dev/$device "$new/dev/$device"
done
mknod "$new/dev/loop-control" c 10 237
for number in {0..255}; do mknod "$new/dev/loop$number" b 7 "$number"; done
mount -t tmpfs -o mode=755 cgroup "$new/sys/fs/cgroup"
for hierarchy in /sys/fs/cgroup/*/; do
  hierarchy=$(basename "$hierarchy")
  mkdir "$new/sys/fs/cgroup/$hierarchy"
  case $hierarchy in
    unified) mount -t cgroup2 cgroup "$new/sys/fs/cgroup/$hierarchy" ;;
    systemd) mount -t cgroup -o none,name=systemd cgroup "$new/sys/fs/cgroup/$hierarchy" ;;
    *) mount -t cgroup -o "$hierarchy" cgroup "$new/sys/fs/cgroup/$hierarchy" ;;
  esac
done
hostname "$name"
echo "$name" >"$new/etc/hostname"
mkdir -p "$new/old"
if [ ! -e "$new/lib/systemd/systemd" ]; then
  cd "$new"
  pivot_root . old
  umount -l /old
  # PID 1 must reap orphans.
  exec env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin /bin/sh -c 'while :; do sleep 1 & wait; done'
fi
# The devices and the kernel belong to the outer host.
for unit in e2scrub_reap.service systemd-udevd.service systemd-udev-trigger.service systemd-udevd-control.socket systemd-udevd-kernel.socket uplink.service checks.service \
  systemd-{sysctl,binfmt,modules-load,pstore}.service systemd-journald-audit.socket {e2scrub_all,fstrim}.timer {console-getty,getty-static}.service; do
  ln -sf /dev/null "$new/etc/systemd/system/$unit"
done
cd "$new"
pivot_root . old
umount -l /old
# Since Debian 13 systemd must be forced to accept cgroup v1, which the outer host may have.
exec env -i container=test PATH=/usr/sbin:/usr/bin:/sbin:/bin /sbin/init --show-status=no SYSTEMD_CGROUP_ENABLE_LEGACY_FORCE=1
