#!/usr/bin/env bash
# `npm run test:long -- oldest-kernel`: boots the oldest kernel that the manual promises, Debian 11's 5.10, and runs a pod and a Service there.
set -euo pipefail
cd "$(dirname "$0")/../../.."
bash scripts/install.sh qemu-system-x86 kmod
. test/long/emulated-debian.sh
debian=11
base=$cache/oldest-kernel
if [ ! -e "$base/ready" ]; then
  rm -rf "$base" && mkdir -p "$base/root"
  add_kernel "$base" amd64
  touch "$base/ready"
fi
bash scripts/release/ensure-packages.sh amd64
exec node_modules/.bin/node --disable-warning=ExperimentalWarning test/long/oldest-kernel/main.ts "$base/root" packages/amd64/kontiki
