#!/usr/bin/env bash
# `npm run test:long`: installs the npm packages if they are missing, since they include the Node.js that runs scripts/test-long.ts.
set -euo pipefail
cd "$(dirname "$0")/.."
bash scripts/install.sh --npm </dev/null
exec node_modules/.bin/node --disable-warning=ExperimentalWarning scripts/test-long.ts "$@"
