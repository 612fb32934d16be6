#!/usr/bin/env bash
# `npm run test:long -- anywhere`: one cluster of hosts with only musl and busybox, Debian 11 and unstable, Debian 13 with OpenRC, a
# read-only /usr, and a witness; then a failing and a successful upgrade under application traffic. Not part of `npm test`, which has
# two busybox hosts.
set -euo pipefail
cd "$(dirname "$0")/../../.."
bash scripts/install.sh patchelf debootstrap musl-tools gcc make bzip2
bash scripts/release/ensure-packages.sh amd64
mirror=$(apt-get indextargets --format '$(SITE)' 'Created-By: Packages' 'Origin: Debian' | head -1)
cache=/var/cache/kontiki-anywhere
for release in bullseye trixie sid; do
  [ ! -e "$cache/$release/ready" ] || continue
  rm -rf "${cache:?}/$release" && mkdir -p "$cache"
  debootstrap --variant=minbase "$release" "$cache/$release/root" "$mirror"
  touch "$cache/$release/ready"
done

# Debian ships no binaries for musl, so this builds busybox for it from Debian's source.
if [ ! -e "$cache/musl/ready" ]; then
  echo '== busybox with musl'
  rm -rf "$cache/musl" && mkdir -p "$cache"/musl/{apt/lists/partial,apt/preferences.d,headers,source}
  cd "$cache/musl"
  echo "deb-src [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror bookworm main" >apt/sources.list
  options=(-q -o APT::Sandbox::User=root -o "Dir::State::lists=$PWD/apt/lists" -o "Dir::Etc=$PWD/apt" -o "Dir::Cache=$PWD/apt")
  apt-get "${options[@]}" update >/dev/null
  apt-get "${options[@]}" source --download-only busybox >/dev/null
  tar -xf busybox_*.orig.tar.* -C source --strip-components 1
  # The kernel's headers, and none of glibc's.
  ln -s /usr/include/{linux,asm-generic,mtd,scsi} /usr/include/x86_64-linux-gnu/asm headers
  make -s -C source defconfig >/dev/null
  make -s -C source -j2 CC="musl-gcc -idirafter $PWD/headers" CONFIG_PREFIX="$PWD/root" install >log 2>&1 || { tail -20 log >&2; exit 1; }
  mkdir -p root/{etc,lib,root,var}
  cp -L /lib/ld-musl-x86_64.so.1 root/lib
  echo 'root:x:0:0:root:/root:/bin/sh' >root/etc/passwd
  rm -r apt busybox_* headers source
  touch ready
  cd - >/dev/null
fi
exec node_modules/.bin/node --disable-warning=ExperimentalWarning test/long/anywhere/main.ts "$cache"
