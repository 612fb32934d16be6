#!/bin/sh
# Starts the bundled iptables where there is none, as in the container image. Debian has compiled the path of its extensions into it.
tools=${0%/fallback/*}
XTABLES_LIBDIR="$tools/share/xtables" exec "$tools/libexec/${0##*/}" "$@"
