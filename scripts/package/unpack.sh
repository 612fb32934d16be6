#!/bin/sh
# Kontiki @VERSION@ for @ARCHITECTURE@: this script, followed by a compressed archive. The first start unpacks it into a directory per
# build, so a running daemon keeps its files when this one is replaced. Works with any shell and busybox.
set -eu
fail() { echo "kontiki: $*" >&2; exit 1; }
has() { command -v "$1" >/dev/null; }
need() { has "$1" || fail "$1 is missing; install the package $2"; }
# Daemons look for this line in the first 8 KiB.
run() { KONTIKI_FILE=$0 KONTIKI_BUILD=@NAME@ exec "$cache/@NAME@/kontiki" "$@"; }
unpacked_kib=@UNPACKED_KIB@
need find findutils
user=$(id -u)
command=$*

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
# The size and the free space, in KiB, of the disk on which this path is or would be.
space_at() (
  path=$1
  until [ -e "$path" ]; do path=$(dirname "$path"); done
  df -Pk "$path" | awk 'NR == 2 { for (i = 2; i <= NF; i++) if ($i ~ /^[0-9]+%$/) { print $(i - 3), $(i - 1); exit } }'
)
# The words of a configuration file, one per line, whether it is in YAML's block or flow style. None if the caller may not read it.
words_of() { [ ! -f "$1" ] || [ ! -r "$1" ] || sed "s/#.*//; s/[{}:,\"']/ /g" "$1" | tr -s ' \t\r' '\n\n\n'; }
# threshold CONFIG RELEASE SIGNAL SIZE: the KiB below which a node has DiskPressure. src/machinery/settings/eviction.ts has the same rule.
threshold() {
  words_of "$1" | awk -v release="$2" -v signal="$3" -v size="$4" '
    function min(a, b) { return a < b ? a : b }
    function max(a, b) { return a > b ? a : b }
    function kib(text,  amount, unit, power) {
      amount = unit = text; sub(/[^0-9.]+$/, "", amount); sub(/^[0-9.]+/, "", unit)
      if (unit == "%") return amount + 0 < 100 ? size * amount / 100 : 0
      # Not every awk has the operator for powers.
      for (power = unit ? index("KMGT", toupper(substr(unit, 1, 1))) : 0; power > 0; power--) amount *= unit ~ /i$/ ? 1024 : 1000
      return amount / 1024
    }
    BEGIN {
      of["hard"] = size * (signal == "nodefs" ? 0.1 : 0.15)
      # Up to 1.2.0, the defaults had no bounds.
      if (release !~ /^(0|1\.[012])\./) of["hard"] = min(min(of["hard"], size / 8), min(10485760, max(1048576, size * 0.05)))
    }
    /^(hard|soft|softGracePeriodSeconds|minimumReclaim)$/ { group = $0 }
    previous == signal ".available" && /^[0-9]/ { of[group] = kib($0) }
    { previous = $0 }
    END { printf "%.0f\n", max(of["hard"], of["soft"]) }'
}
# count_missing CACHE KIB CONFIG RELEASE: raises `missing` to what such a node lacks to stay without DiskPressure, with KIB more in the cache.
count_missing() {
  data=$(words_of "$3" | awk 'previous == "dataDir" { print; exit } { previous = $0 }')
  agent=${data:-/var/lib/kontiki}/agent
  for signal in imagefs nodefs; do
    if [ $signal = nodefs ]; then disk=$(space_at "$agent"); else disk=$(space_at "$agent/images"); fi
    ours=$(space_at "$1")
    [ -n "$disk" ] && [ -n "$ours" ] || continue
    size=${disk% *} free=${disk#* } apart=$((${ours#* } - ${disk#* }))
    # Device names differ for overlays, subvolumes and datasets that share their space. src/machinery/nodes/upgrade-space.ts has the same rule.
    [ ${apart#-} -le 65536 ] || continue
    floor=$(threshold "$3" "$4" $signal "$size")
    # The upgrade ends a pressure that only the earlier release's default causes.
    [ "$free" -ge "$floor" ] || floor=$(threshold "$3" @VERSION@ $signal "$size")
    [ "$floor" -eq 0 ] || [ $((floor + $2 - free)) -le "$missing" ] || missing=$((floor + $2 - free))
  done
}
# check_space CACHE KIB: fails if that much more, and the command's copies of this file, would cause DiskPressure.
check_space() {
  has awk && has df || return 0
  missing=0 kib=$2 file_kib=$(($(wc -c <"$0") / 1024))
  case "$command " in
    # Nothing may keep a daemon from starting, and a witness has no pods.
    'up '* | 'install '*'--witness '*) return 0 ;;
    'install '*) kib=$((kib + file_kib)) && count_missing "$1" $kib "${KONTIKI_CONFIG:-/etc/kontiki/config.yaml}" @VERSION@ ;;
    'upgrade '*) kib=$((kib + 2 * file_kib)) ;;
  esac
  for arguments in $(grep -ls 'dist/main\.js' /proc/[0-9]*/cmdline); do
    [ -n "$(find "${arguments%/*}" -prune -user 0 2>/dev/null)" ] || continue
    # A process may end at any time.
    words=$(tr '\0' '\n' 2>/dev/null <"$arguments") || continue
    main=$(echo "$words" | awk 'previous ~ /\/dist\/main\.js$/ && $0 == "up" { print previous } { previous = $0 }')
    manifest=${main%/dist/main.js}/package.json
    [ -n "$main" ] && [ -f "$manifest" ] || continue
    config=$(echo "$words" | awk 'previous == "--config" || sub(/^--config=/, "") { print; exit } { previous = $0 }')
    case $config in '') config=/etc/kontiki/config.yaml ;; [!/]*) config=${arguments%/*}/cwd/$config ;; esac
    count_missing "$1" $kib "$config" "$(words_of "$manifest" | awk 'previous == "version" { print; exit } { previous = $0 }')"
  done
  [ "$missing" -eq 0 ] ||
    fail "this would cause DiskPressure: free $((missing / 1024 + 1)) MiB on the disk of $1, or set KONTIKI_CACHE to another disk"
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
  check_space "$1" $unpacked_kib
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

# The check reads the metadata of all files, so a start does not repeat it.
checked=
is_unpacked() { [ "$checked" = "$cache" ] || { whole "$cache" && checked=$cache; }; }

if [ -n "${KONTIKI_CACHE:-}" ]; then cache=$KONTIKI_CACHE
elif [ -O / ]; then
  # Another owner could replace what root runs. Only the first directory is certainly Kontiki's, and may be reclaimed.
  is_foreign() { [ -e "$1" ] && [ ! -O "$1" ]; }
  ! is_foreign /var/cache/kontiki || chown -h 0:0 /var/cache/kontiki 2>/dev/null || true
  for cache in /var/cache/kontiki /opt/kontiki /run/kontiki-program; do
    if ! is_foreign "$cache" && { is_unpacked || usable "$cache"; }; then break; fi
  done
else cache=${XDG_CACHE_HOME:-${HOME:?}/.cache}/kontiki; fi
if ! is_unpacked; then
  if [ -d "$cache" ]; then created=; else created=1; fi
  usable "$cache" || fail "$cache is full, read-only or mounted noexec; free space, or set KONTIKI_CACHE"
  # /proc names running programs by their real paths.
  unpack "$(CDPATH='' cd -P -- "$cache" && pwd)"
elif [ "${0##*.} ${1:-}" = 'next --version' ]; then
  # A daemon is about to install this file, and the cache may have come from another copy.
  verify
elif [ "${1:-}" = install ] && [ ! "$0" -ef "$(command -v kontiki)" ]; then check_space "$cache" 0
fi
run "$@"
