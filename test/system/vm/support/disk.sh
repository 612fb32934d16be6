#!/usr/bin/env bash
# disk.sh [PACKAGE…]: prints the path of a disk image with a Debian 13 server. Builds it on first use. Needs debootstrap.
set -euo pipefail
packages=(systemd-sysv udev dbus kmod apparmor iproute2 procps netbase libatomic1 nftables fail2ban python3-systemd multipath-tools "$@")
cache=/var/cache/kontiki-emulator
target=$cache/disk-$({ echo "$@"; cat "$0"; } | sha256sum | cut -c 1-12)
root=$target.work/root

install_packages() {
  debootstrap --variant=minbase trixie "$root" "$(apt-get indextargets --format '$(SITE)' 'Created-By: Packages' | head -1)"
  # In a container debootstrap makes it a symlink.
  [ ! -L "$root/proc" ] || { rm "$root/proc" && mkdir "$root/proc"; }
  printf '#!/bin/sh\nexit 101\n' | install /dev/stdin "$root/usr/sbin/policy-rc.d"

  DEBIAN_FRONTEND=noninteractive LC_ALL=C unshare --mount --pid --fork --root "$root" --mount-proc sh -ec '
    apt-get update -q
    apt-get install -y -q --no-install-recommends -o Dpkg::Options::=--force-unsafe-io "$@"
    apt-get clean' sh "${packages[@]}"
  rm "$root/usr/sbin/policy-rc.d"
}

build() {
  rm -rf "$target.work"
  mkdir -p "$root"
  install_packages >"$target.work/log" 2>&1 || {
    tail -n 40 "$target.work/log"
    return 1
  }

  echo vm >"$root/etc/hostname"
  echo '127.0.0.1 localhost vm' >"$root/etc/hosts"
  echo 'nameserver 10.99.0.2' >"$root/etc/resolv.conf"

  truncate -s 12G "$target.work/disk"
  mke2fs -q -t ext4 -E assume_storage_prezeroed=1 -d "$root" "$target.work/disk"
  mv "$target.work/disk" "$target"
  rm -r "$target.work"
}

mkdir -p $cache
exec 9>$cache/disk.lock
flock 9
[ -e "$target" ] || build >&2
echo "$target"
