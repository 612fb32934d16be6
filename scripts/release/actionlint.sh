#!/usr/bin/env bash
# Checks .github/workflows with actionlint. If it is not on PATH, micromamba installs it from conda-forge, since Debian 12 has none.
set -euo pipefail
cd "$(dirname "$0")/../.."
if ! command -v actionlint >/dev/null; then
  tools=$PWD/node_modules/.cache/actionlint
  if [ ! -x "$tools/bin/actionlint" ]; then
    command -v micromamba >/dev/null || {
      echo 'kontiki: actionlint is missing; install it, or micromamba, which then installs it' >&2
      exit 1
    }
    micromamba create --quiet --yes --prefix "$tools" --channel conda-forge actionlint shellcheck
  fi
  PATH=$tools/bin:$PATH
fi
actionlint -verbose .github/workflows/*.yml
