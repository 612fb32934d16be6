#!/usr/bin/env bash
# `npm run test:long -- arm64`, for a release: runs our machine code and the patched nft in a VM. Then builds all arm64 packages, and
# runs unit tests, and the single binary with a pod, under emulation. Not part of `npm test`, as emulation is ten times slower.
set -euo pipefail
cd "$(dirname "$0")/../../.."
bash scripts/install.sh patchelf qemu-user-static qemu-system-arm
node_modules/.bin/node test/long/arm64/machine-code.ts
bash scripts/release/ensure-packages.sh arm64
exec node_modules/.bin/node --disable-warning=ExperimentalWarning test/long/arm64/main.ts
