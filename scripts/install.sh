#!/usr/bin/env bash
# Installs missing Debian packages (arguments name additional ones), the npm packages of the lock file, and haproxy. After --debian it
# installs only the first; with --npm only the second, without root.
set -euo pipefail
cd "$(dirname "$0")/.."

fail() { echo "kontiki: $*" >&2; exit 1; }
case $(uname -sm) in
  'Linux x86_64' | 'Linux aarch64') ;;
  *) fail "unsupported platform $(uname -sm): Linux on x86_64 or arm64 is required.
Clone the repository in a Linux VM, and run this there as root. To get a VM:
  macOS:    brew install lima && limactl start template://debian-12 && limactl shell debian-12
  Windows:  wsl --install -d Debian
kubectl on this computer can use a cluster on any Linux host: see docs/user/install.md" ;;
esac
command -v npm >/dev/null || fail "npm is missing; install Node.js 26 or newer with npm"

. scripts/debian-packages.sh
case "${1:-}" in
  --npm) ;;
  --debian)
    install_debian_packages "${@:2}"
    exit
    ;;
  *) install_debian_packages "$@" ;;
esac

# npm ci would delete everything in the link's target.
[ ! -L node_modules ] || fail "node_modules is a link; remove it, then try again"
stamp=node_modules/.kontiki-installed
if [ ! -e "$stamp" ] || [ package-lock.json -nt "$stamp" ]; then
  version=$(node -p process.versions.node)
  [ "${version%%.*}" -ge 26 ] || fail "Node.js 26 or newer is required, but this is $version"
  if [ ! -e node_modules/.package-lock.json ] || ! node scripts/is-installed.js; then
    echo "== installing npm packages"
    npm ci --no-progress --loglevel=error
  fi
  # The checkout may belong to another user.
  [ ! -w node_modules ] || touch "$stamp"
fi

[ "${1:-}" = --npm ] || node_modules/.bin/node scripts/fetch-haproxy.ts
