#!/usr/bin/env bash
# `npm start`: installs what is missing, then starts a local cluster of three peers with a workload.
set -euo pipefail
cd "$(dirname "$0")/.."
bash scripts/install.sh
exec node_modules/.bin/node --disable-warning=ExperimentalWarning scripts/start.ts "$@"
