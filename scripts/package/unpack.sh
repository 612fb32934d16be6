#!/bin/sh
# Kontiki @VERSION@ for @ARCHITECTURE@: this script, followed by a compressed archive. The first start unpacks it into a directory per
# build, so a running daemon keeps its files when this one is replaced. Works with any shell and busybox.
set -eu
fail() { echo "kontiki: $*" >&2; exit 1; }
has() { command -v "$1" >/dev/null; }
need() { has "$1" || fail "$1 is missing; install the package $2"; }
need find findutils
user=$(id -u)

# Every file exists, is not empty, belongs to root or this user, and is unmodified: none is newer than the license.
whole() {
  [ -d "$1/@NAME@" ] || return
  files=$(find "$1/@NAME@" ! -user 0 ! -user "$user" -prune -o -type f -size +0c ! -newer "$1/@NAME@/LICENSE" -print 2>/dev/null | wc -l)
  [ "$files" -eq @FILES@ ]
}
# Whether files can be written and executed there.
usable() (
  umask 022
  try=$1/.kontiki-try.$$
  trap 'rm -f "$try"' EXIT
  mkdir -p "$1" && printf '#!/bin/sh\n' >"$try" && chmod +x "$try" && "$try"
) 2>/dev/null
archive() { tail -n +@FIRST_LINE@ "$0"; }
verify() { [ "$(archive | sha256sum)" = '@DIGEST@  -' ] || fail "$0 is corrupt (checksum mismatch); download it again"; }
# Not every sync can be limited to one file system.
flush() { if sync -f /proc 2>/dev/null; then sync -f "$1"; else sync; fi; }
matches() { echo "${1##*/}" | grep -Eq "$2"; }

# The cache may also hold users' files. Kontiki's have a build's name, and mtime 0 in a finished build. Earlier releases unpacked into
# new.PID. src/cli/install/unpacked-builds.ts has the same rule.
is_unused() {
  [ -d "$1" ] && [ ! -L "$1" ] || return
  case $running in *"$1/"*) return 1 ;; esac
  # The process that created it is still running.
  ! matches "$1" '(new|damaged)\.[0-9]+$' || [ ! -d "/proc/${1##*.}" ] || [ "${1##*.}" = $$ ] || return
  if matches "$1" '[-][0-9a-f]{12}\.(new|damaged)\.[0-9]+$'; then true
  elif [ "${1##*/}" = @NAME@ ]; then ! whole "${1%/*}"
  else matches "$1" '[-][0-9a-f]{12}$|^new\.[0-9]+$' && [ "$(date -r "$1/LICENSE" +%s 2>/dev/null)" = 0 ]; fi
}
remove_unused() {
  # Busybox's readlink takes one argument at a time.
  running=$(for program in /proc/[0-9]*/exe; do readlink "$program" || true; done 2>/dev/null)
  for other in "$1"/*; do
    # Renamed first, so that an interrupted removal is recognized and finished later.
    if is_unused "$other" && mv "$other" "$new"; then rm -rf "$new"; fi
  done
}
# A minimal RHEL has no tar. The archive's own busybox is then cut out of it.
untar() {
  if has tar; then tar "$@"; return; fi
  archive | gzip -d | tail -c +@BUSYBOX_START@ | head -c @BUSYBOX_BYTES@ >"$new/busybox" &&
    chmod +x "$new/busybox" && "$new/busybox" tar "$@"
}
extract() {
  tree=$new/@NAME@
  mkdir -m 755 "$new" "$tree" && archive | gzip -d | untar -xf - -C "$tree" || return
  [ ! -d "$tree/tools" ] || sh "$tree/tools/settle" "$tree" "$1/@NAME@" || return
  [ ! -e "$tree/programs/helm.xz" ] ||
    "$tree"/tools/lib/ld-linux-* --library-path "$tree/tools/lib" "$tree/tools/bin/xz" -d "$tree/programs/helm.xz" || return
  # The content must be on disk before the name that declares it complete.
  flush "$tree"
}
# Concurrent first starts all unpack, and one wins: not every host has a locking tool.
unpack() {
  need gzip gzip
  [ @BUSYBOX_BYTES@ != 0 ] || need tar tar
  verify
  new=$1/@NAME@.new.$$
  trap 'rm -rf "$new"; [ -z "$created" ] || rmdir "${new%/*}" 2>/dev/null' EXIT
  trap 'exit 1' HUP INT TERM
  rm -rf "$new"
  remove_unused "$1"
  errors=$(export LC_ALL=C && extract "$1" 2>&1) || case $errors in
    *'No space left'* | *'quota exceeded'* | *'Wrote only'*) fail "unpacking needs 400 MB of free space in $1; free some, or set KONTIKI_CACHE" ;;
    *) fail "cannot unpack 400 MB into $1: $(echo "$errors" | head -n 1)" ;;
  esac
  # Processes that run from a damaged directory keep what is left of it.
  if [ -e "$1/@NAME@" ] && ! whole "$1"; then mv "$1/@NAME@" "$1/@NAME@.damaged.$$"; fi
  # This fails if another start has won. With the build's directory as its target, mv would put this copy inside it.
  errors=$(mv "$new/@NAME@" "$1" 2>&1) || whole "$1" || fail "cannot unpack into $1: $errors"
  flush "$1"
  rm -rf "$new"
  trap - EXIT HUP INT TERM
}

if [ -n "${KONTIKI_CACHE:-}" ]; then cache=$KONTIKI_CACHE
elif [ -O / ]; then
  # Another owner could replace what root runs. Only the first directory is certainly Kontiki's, and may be reclaimed.
  is_foreign() { [ -e "$1" ] && [ ! -O "$1" ]; }
  ! is_foreign /var/cache/kontiki || chown -h 0:0 /var/cache/kontiki 2>/dev/null || true
  for cache in /var/cache/kontiki /opt/kontiki /run/kontiki-program; do
    if ! is_foreign "$cache" && { whole "$cache" || usable "$cache"; }; then break; fi
  done
else cache=${XDG_CACHE_HOME:-${HOME:?}/.cache}/kontiki; fi
if ! whole "$cache"; then
  if [ -d "$cache" ]; then created=; else created=1; fi
  usable "$cache" || fail "$cache is full, read-only or mounted noexec; free space, or set KONTIKI_CACHE"
  # /proc names running programs by their real paths.
  unpack "$(CDPATH='' cd -P -- "$cache" && pwd)"
elif [ "${0##*.} ${1:-}" = 'next --version' ]; then
  # A daemon is about to install this file, and the cache may have come from another copy.
  verify
fi
KONTIKI_FILE=$0 KONTIKI_BUILD=@NAME@ exec "$cache/@NAME@/kontiki" "$@"
