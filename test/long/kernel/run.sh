#!/usr/bin/env bash
# `npm run test:long -- kernel [SUITE…]`: runs tests on Debian's kernel: features that this host's kernel may lack
# (test/long/kernel), suites of test/system, or single files of them (network/services.test.ts). Uses Debian's user-mode Linux, with
# one CPU, since an emulated VM is too slow for many of these tests. Not part of `npm test`: the first run builds a Debian root, which
# takes at least ten minutes.
set -euo pipefail
cd "$(dirname "$0")/../../.."
bash scripts/install.sh debootstrap kmod xz-utils gcc make libc6-dev flex bison bc dpkg-dev patchelf
. test/long/emulated-debian.sh
packages+=,nfs-kernel-server,wireguard-tools,iputils-ping,procps

kernel=$(bash test/system/vm/support/kernel.sh)
add_kernel() {
  cp "$kernel/linux" "$1"
  cp -a "$kernel/root/usr/lib/modules" "$1/root/usr/lib"
}
make_root "$own" kernel
base=$cache/debian-kernel
exec node_modules/.bin/node --disable-warning=ExperimentalWarning test/long/kernel/main.ts "$base/linux" "$base/disk" "$@"
