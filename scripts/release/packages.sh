#!/usr/bin/env bash
# Builds the packages of both architectures into packages/, then builds them again in a clean clone. Fails unless the bytes are the same.
set -euo pipefail
cd "$(dirname "$0")/../.."

build() { for architecture in amd64 arm64; do bash scripts/release/ensure-packages.sh $architecture; done; }

clone=$(mktemp -d)
is_reproduced=
# Without checksums, the packages of a failed run cannot be mistaken for a release.
trap 'rm -rf "$clone"; [ -n "$is_reproduced" ] || rm -f packages/SHA256SUMS' EXIT

build
echo '== building again in a clean clone'
git clone --quiet --no-checkout . "$clone"
git -C "$clone" checkout --quiet --detach "$(git rev-parse HEAD)"
(cd "$clone" && build)
# A later step adds the archive of sources, so a resumed release may have it already.
if ! grep -v -e '-sources\.tar$' packages/SHA256SUMS | diff - "$clone/packages/SHA256SUMS"; then
  echo 'kontiki: the build is not reproducible: the checksums above differ between this checkout (<) and a clean clone (>)' >&2
  exit 1
fi
(cd packages && sha256sum --check --strict SHA256SUMS)
is_reproduced=1
