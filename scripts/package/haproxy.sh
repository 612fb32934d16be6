#!/bin/sh
# Starts haproxy with its own C library. $0.d/haproxy is that library's loader, under the name that the process should have.
# For a reload, haproxy starts its argument 0.
exec "$0.d/haproxy" --library-path "$0.d" --argv0 "$0" "$0.d/program" "$@"
