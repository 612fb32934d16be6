#!/usr/bin/env bash
# `npm run bench -- NAME`: runs a benchmark of bench/, after installing the programs for its comparisons. Passes further arguments on.
set -euo pipefail
cd "$(dirname "$0")/.."
if [ ! -f "bench/${1:-}.ts" ]; then
  echo "kontiki: ${1:+unknown benchmark \"$1\"; }usage: npm run bench -- NAME [ARGUMENT…]. bench/README.md lists the names" >&2
  exit 2
fi
# In memory, an fsync would cost nothing.
[ "$(stat --file-system --format %T "${TMPDIR:-/tmp}")" != tmpfs ] || export TMPDIR=/var/tmp

bash scripts/install.sh crun strace
PATH=$PWD/programs:$PATH
[ "$1" != network ] || bash scripts/install.sh iperf3 dnsperf unbound
[ "$1" != ingress ] || bash scripts/install.sh nginx-light wrk

[[ $1 != one-node && $1 != wide ]] || { bash scripts/install.sh containerd containernetworking-plugins iptables && npm run --silent build; }
[ "$1" != pulls ] || bash scripts/install.sh containerd docker-registry ca-certificates openssl zstd
[[ $1 != ui && $1 != wide ]] || bash scripts/install.sh chromium-headless-shell

[ "$1" != volumes ] || bash scripts/install.sh fio postgresql-15
[ "$1" != mirrored-resync ] || bash scripts/install.sh postgresql-15
[ "$1" != failover ] || bash scripts/install.sh postgresql-15 docker-registry skopeo

[[ $1 != lived-in && $1 != volume* && $1 != mirrored-resync ]] || npm run --silent build
if [ "$1" = volume-backups ] && ! command -v restic >/dev/null; then
  restic=$PWD/node_modules/.cache/restic
  [ -x "$restic/bin/restic" ] || micromamba create --quiet --yes --prefix "$restic" --channel conda-forge restic
  PATH=$restic/bin:$PATH
fi

# It shapes and cuts the loopback interface.
[ "$1" != mirrored-resync ] || exec unshare --mount --net node_modules/.bin/node "bench/$1.ts" "${@:2}"

# These do not need Debian's etcd.
if [ "$1" = audit ] || [ "$1" = lived-in ] || [ "$1" = pulls ] || [[ $1 = *-backups ]] || [ "$1" = ui ] || [ "$1" = history-reach ] || [[ $1 = ingress* ]] || [ "$1" = dns-cost ] || [ "$1" = overload ] || [ "$1" = readers ] || [ "$1" = log-search ] || [ "$1" = volumes ] || [ "$1" = failover ] || [ "$1" = wide ]; then
  exec node_modules/.bin/node --disable-warning=ExperimentalWarning "bench/$1.ts" "${@:2}"
fi

# Unpack the package instead of installing it, which would start an etcd server.
etcd=$PWD/node_modules/.cache/etcd
if [ ! -x "$etcd/usr/bin/etcd" ]; then
  echo '== fetching etcd'
  mkdir -p "$etcd"
  fetch() { (cd "$etcd" && apt-get download -q etcd-server); }
  # The package list may be missing or old.
  fetch >/dev/null 2>&1 || { apt-get update -q >/dev/null && fetch >/dev/null; }
  dpkg-deb -x "$etcd"/*.deb "$etcd"
  rm "$etcd"/*.deb
fi

PATH=$etcd/usr/bin:$PATH exec node_modules/.bin/node --disable-warning=ExperimentalWarning "bench/$1.ts" "${@:2}"
