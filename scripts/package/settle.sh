#!/bin/sh
# settle TREE PLACE: writes the loader and library paths into the binaries in TREE, for PLACE as TREE's final location. Each line of
# tools/places has the path's offset in a binary, the binary, and the path below PLACE.
set -eu
cd "$1"
while read -r start program path; do
  printf '%s\0' "$2/$path" | dd of="$program" bs=1 seek="$start" conv=notrunc 2>/dev/null
  # unpack.sh checks the mtime.
  touch -r LICENSE "$program"
done <tools/places
