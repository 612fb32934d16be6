#!/bin/bash
# own-mounts.sh PROGRAM: prepares a new mount namespace for the Kontiki node, prints a line, and holds it until the input ends.
set -eu
. "$(dirname "$0")/drop-mounts.sh"

mkdir -p /run/netns
mount -t tmpfs tmpfs /run/netns
mount --make-rshared /
echo ready
exec cat
