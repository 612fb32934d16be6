#!/usr/bin/env bash
# `npm run test:long -- package [--arch arm64] [--debian 13]`, by default on Debian 12 and 13: three bare hosts form a cluster by
# following docs/user/install.md, and the other packages each run a pod; then the Debian package is installed, rebooted and removed on
# an emulated VM, and the image runs in a container there. Another architecture gets only the emulated part. Not part of `npm test`: it
# needs an emulator and its own Debian root, and takes at least several minutes.
set -euo pipefail
cd "$(dirname "$0")/../../.."
arch=amd64 releases='12 13'
while [ $# -gt 0 ]; do
  case "$1 ${2:-}" in
    '--arch amd64' | '--arch arm64') arch=$2 ;;
    '--debian 12' | '--debian 13') releases=$2 ;;
    *) echo 'kontiki: usage: npm run test:long -- package [--arch amd64|arm64] [--debian 12|13]' >&2 && exit 2 ;;
  esac
  shift 2
done
case $arch in amd64) emulator=qemu-system-x86 ;; arm64) emulator=qemu-system-arm ;; esac
bash scripts/install.sh "$emulator" debootstrap kmod
node=node_modules/.bin/node
. test/long/emulated-debian.sh
run() { "$node" --disable-warning=ExperimentalWarning "$@"; }
packages+=,apparmor,openssh-server
bash scripts/release/ensure-packages.sh "$arch"
for debian in $releases; do
  make_root "$arch"
  base=$cache/debian-$debian-$arch
  if [ "$arch" = "$own" ]; then
    run test/long/package/manual.ts "$base/root"
    run test/long/package/first-pod.ts "$base/root"
  fi
  run test/long/package/main.ts "$arch" "$base"
  run test/long/package/container.ts "$arch" "$base"
done
