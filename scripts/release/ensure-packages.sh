#!/usr/bin/env bash
# ensure-packages.sh ARCH: builds the packages, unless packages/ has intact ones of this commit and its tags. So a release tests the
# files that it publishes. With uncommitted changes it always builds.
set -euo pipefail
cd "$(dirname "$0")/../.."
architecture=$1
stamp=packages/$architecture.stamp

is_clean() { [ -e .git ] && [ -z "$(git status --porcelain)" ]; }
describe() { git rev-parse HEAD && git tag --points-at HEAD && grep "$architecture" packages/SHA256SUMS; }
is_current() { [ -e "$stamp" ] && is_clean && [ "$(describe)" = "$(cat "$stamp")" ]; }
is_intact() { [ -e packages/SHA256SUMS ] && (cd packages && sha256sum --check --status SHA256SUMS); }

if is_intact && is_current; then
  echo "== the $architecture packages of this commit exist"
  exit
fi

rm -f "$stamp"
npm run package -- --arch "$architecture" --locked
if is_clean; then describe >"$stamp"; fi
