#!/usr/bin/env bash
# `npm test`: installs the npm packages if they are missing, since they include the Node.js that runs scripts/test.ts.
set -euo pipefail
cd "$(dirname "$0")/.."
export TESTS_BEGAN=$EPOCHSECONDS
bash scripts/install.sh --npm </dev/null
exec node_modules/.bin/node --disable-warning=ExperimentalWarning scripts/test.ts "$@"
