#!/usr/bin/env bash
# `npm run test:long -- readme`: runs the README's two commands on a fresh clone of HEAD, on a Debian 13 that has only git, Node.js and
# npm besides a server's packages. It has this host's Node.js, npm, kernel and network, so no local cluster may be running.
set -euo pipefail
cd "$(dirname "$0")/../../.."
bash scripts/install.sh --debian debootstrap

work=$(mktemp -d /var/tmp/ktk-readme-XXXXXX)
trap 'rm -f "$work/disk"; rmdir "$work/root" "$work"' EXIT
mkdir "$work/root"
cp --sparse=always "$(bash test/system/vm/support/disk.sh git libatomic1 ca-certificates)" "$work/disk"

commands='cd /root/kontiki; trap "./kontiki dev down" EXIT; npm start --silent; npm test --silent'

# The host's name servers and CAs lead to its package mirrors.
unshare --mount --pid --kill-child bash -ec '
  mount -o loop "$1/disk" "$1/root"
  git clone --quiet . "$1/root/root/kontiki"
  cp "$(command -v node)" "$1/root/usr/bin/node"
  cp -r "$(dirname "$(readlink -f "$(command -v npm)")")/.." "$1/root/usr/lib/npm"
  cd "$1/root"
  ln -s ../lib/npm/bin/npm-cli.js usr/bin/npm
  for file in /etc/resolv.conf /etc/hosts /etc/ssl/certs/ca-certificates.crt; do cp "$file" ".$file"; done
  for dir in dev sys; do mount --rbind "/$dir" "$dir"; done
  mount -t proc proc proc
  for dir in run tmp; do mount -t tmpfs tmpfs "$dir"; done
  pivot_root . mnt
  umount --lazy /mnt
  env -i HOME=/root PATH=/usr/sbin:/usr/bin NODE_EXTRA_CA_CERTS=/etc/ssl/certs/ca-certificates.crt \
    "npm_config_registry=$2" bash -ec "$3"' bash "$work" "$(npm config get registry)" "$commands"
