#!/usr/bin/env bash
# `npm run test:long -- arm64`, at a release: makes all packages for arm64, and has an emulated processor run unit tests, and the one file with a pod.
# Not part of `npm test`, as emulation takes ten times as long.
set -euo pipefail
cd "$(dirname "$0")/.."
bash scripts/install.sh patchelf qemu-user-static
bash scripts/package.sh --arch arm64
exec node_modules/.bin/node --disable-warning=ExperimentalWarning test/system/arm64/main.ts
