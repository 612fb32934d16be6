#!/usr/bin/env bash
# npm runs this in its clone for `npm install git+…`, before packing it. npm also runs it in a checkout, where it does nothing.
set -euo pipefail
case $PWD in */_cacache/tmp/*) ;; *) exit 0 ;; esac

# npm passes --global on to its installation of the clone's dependencies. They are then missing here, and the package's location is a
# link to the clone, through which npm would unpack the package into a directory that it is about to delete.
if [ "${npm_config_global:-}" = true ]; then
  link=$(npm root --global)/kontiki
  [ "$(readlink -f "$link")" != "$(readlink -f .)" ] || { rm "$link" && mkdir "$link"; }
fi
# Npm runs this more than once.
[ ! -e dist/main.js ] || exit 0
npm_config_global=false npm_config_location=project npm ci --ignore-scripts --include=dev --no-progress --loglevel=error
node=(node_modules/node-linux-*/bin/node)
# A host with a haproxy may serve Ingresses. It must keep its installation, rather than get one that cannot serve them.
"$node" scripts/fetch-haproxy.ts || ! PATH=$PATH:/usr/sbin command -v haproxy >/dev/null
"$node" --disable-warning=ExperimentalWarning scripts/build.ts
