#!/usr/bin/env bash
# `npm run test:long -- package [--arch arm64] [--debian 13]`, otherwise on Debian 12 and 13: three bare machines become a cluster by the words of
# docs/user/install.md; then the Debian package on an emulated machine: installed, rebooted, removed; and the image in a container there. Another
# processor has only what is emulated.
# Not part of `npm test`: it brings an emulator and a Debian of its own, and takes from several minutes on.
set -euo pipefail
cd "$(dirname "$0")/.."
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
. scripts/emulated-debian.sh
run() { "$node" --disable-warning=ExperimentalWarning "$@"; }
packages+=,apparmor,openssh-server
run scripts/package.ts --arch "$arch"
for debian in $releases; do
  make_root "$arch"
  base=$cache/debian-$debian-$arch
  [ "$arch" != "$own" ] || run test/system/package/manual.ts "$base/root"
  run test/system/package/main.ts "$arch" "$base"
  run test/system/package/container.ts "$arch" "$base"
done
