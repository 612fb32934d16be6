#!/usr/bin/env bash
# Prints a directory with Debian 13's user-mode Linux (linux) and its modules (root/usr/lib/modules). Builds it on first use. Needs gcc,
# make, libc6-dev, flex, bison, bc, kmod, dpkg-dev, patchelf and xz-utils.
set -euo pipefail
cache=/var/cache/kontiki-emulator
here=$(realpath "$(dirname "$0")")
target=$cache/user-mode-$(cat "$0" "$here"/*.c | sha256sum | cut -c 1-12)

# The package leaves out nftables for IP and WireGuard, so these modules are built from its own source.
options='NF_TABLES_INET=y NF_TABLES_IPV4=y NF_TABLES_IPV6=y NFT_NAT=m NFT_REJECT_IPV4=m NFT_REJECT_IPV6=m NFT_FIB_IPV4=m NFT_FIB_IPV6=m
  NFT_FIB_INET=m WIREGUARD=m DEBUG_INFO_NONE=y LOCALVERSION_AUTO=n'
modules=(drivers/net/interrupted-fork drivers/net/wireguard/wireguard lib/crypto/lib{chacha20poly1305,curve25519,curve25519-generic}
  net/ipv4/netfilter/nft_{fib,reject}_ipv4 net/ipv6/netfilter/nft_{fib,reject}_ipv6
  net/netfilter/{nf_nat,nf_tables} net/netfilter/nft_{chain_nat,fib,fib_inet,masq,nat,redir,reject_inet,socket,tproxy})

# With package lists of its own, since the host may have another release.
apt_get() {
  apt-get -qq -o APT::Sandbox::User=root -o "Dir::State=$PWD/apt" -o "Dir::State::status=$PWD/apt/status" -o "Dir::Cache=$PWD/apt" \
    -o "Dir::Etc::SourceList=$PWD/apt/sources.list" -o "Dir::Etc::SourceParts=$PWD/apt/none" "$@"
}

download() {
  local mirror
  mirror=$(apt-get indextargets --format '$(SITE)' 'Created-By: Packages' | head -1)
  mkdir -p apt/lists/partial apt/none
  touch apt/status
  printf "%s [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror trixie main\n" deb deb-src >apt/sources.list

  apt_get update
  apt_get download user-mode-linux libc6
  apt_get source --download-only --only-source "linux=$(dpkg-deb --field user-mode-linux_*.deb Built-Using | sed 's/^linux (= \(.*\))$/\1/')"
}

build_modules() {
  dpkg-source --no-check --no-copy --extract linux_*.dsc source >log
  cp "$here/interrupted-fork.c" source/drivers/net
  echo 'obj-m += interrupted-fork.o' >>source/drivers/net/Makefile
  { zcat package/usr/share/doc/user-mode-linux/config.gz && printf 'CONFIG_%s\n' $options; } >source/.config

  # It warns about every symbol of the kernel, which is not built here.
  { make -C source ARCH=um olddefconfig && make -C source -j"$(nproc)" ARCH=um KBUILD_MODPOST_WARN=1 "${modules[@]/%/.ko}"; } >log 2>&1 || {
    tail -n 40 log
    return 1
  }
}

build() {
  rm -rf "$target.work"
  mkdir -p "$target.work/result/root/usr/lib"
  cd "$target.work"
  local root=$PWD/result/root release

  download
  dpkg-deb -x user-mode-linux_*.deb package
  dpkg-deb -x libc6_*.deb package
  mv package/usr/bin/linux.uml result/linux
  mv package/usr/lib/uml/modules "$root/usr/lib"

  # The host's C library may be too old for it.
  mv package/usr/lib/x86_64-linux-gnu/{ld-linux-x86-64.so.2,libc.so.6} result
  patchelf --set-interpreter "$target/ld-linux-x86-64.so.2" --set-rpath "$target" result/linux
  gcc -O2 -Wall -shared -fPIC -o result/whole-registers.so "$here/whole-registers.c"
  patchelf --add-needed whole-registers.so result/linux

  build_modules
  release=$(ls "$root/usr/lib/modules")
  (cd source && cp --parents "${modules[@]/%/.ko}" "$root/usr/lib/modules/$release/kernel")
  depmod -b "$root/usr" "$release"

  mv result "$target"
  rm -r "$target.work"
}

mkdir -p $cache
exec 9>$cache/user-mode.lock
flock 9
[ -d "$target" ] || build >&2
echo "$target"
