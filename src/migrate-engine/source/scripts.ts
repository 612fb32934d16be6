/**
 * The scripts that read a volume in the source. Its content is one stream: the device, or a tar archive that is the same for
 * the same files. Both scripts get the volume's path and the size of a part.
 */

/** SELinux labels belong to the source's pods. */
export const tar = 'tar --numeric-owner --acls --xattrs --xattrs-include="*" --xattrs-exclude=security.selinux';

/** Otherwise the archive would contain access times and tar's process ID. */
const reproducible = '--sort=name --sparse-version=0.0 --pax-option=exthdr.name=%d/PaxHeaders/%f,delete=atime,delete=ctime';

/** A user other than root cannot read the lost+found that mkfs has made. */
const ofDirectory = `
  cd "$1";
  hidden=; [ -r lost+found ] || [ ! -d lost+found ] || hidden=./lost+found;
  list() { find . \${hidden:+-path $hidden -prune -o} -printf "$1"; };
  content() { ${tar} --format=posix --sparse ${reproducible} \${hidden:+--anchored --exclude=$hidden} -cf - .; };`;

const ofDevice = `
  device=$1;
  list() { :; };
  content() { cat "$device"; };`;

/** `each_part COMMAND` pipes each part to the command, with its number in FILE. Not every sh has pipefail. */
const common = `
  export LC_ALL=C SHELL=/bin/sh; part_bytes=$2; exec 4>&1;
  each_part() {
    failed=$({ { content || echo yes >&5; } | split -b "$part_bytes" -a 8 --numeric-suffixes=1 --filter="$1" - "" >&4; } 5>&1);
    [ -z "$failed" ];
  };`;

/**
 * Prints two lines for each part, its size and its checksum, and then `files COUNT`. If no inode changes meanwhile, the checksums
 * show one moment, as after a power failure. tar alone would miss a change to a file that it has already read.
 */
const checksums = `
  for program in tar find split; do
    case $($program --version 2>&1) in *GNU*) ;; *) echo "GNU $program is missing" >&2; exit 1;; esac;
  done;
  state() { list "%i %s %C@ " | cksum; };
  before=$(state);
  each_part '{ tee /dev/fd/3 | wc -c >&4; } 3>&1 | sha256sum';
  [ "$before" = "$(state)" ] || { echo "files changed during the copy: stop the pods that write them" >&2; exit 1; };
  echo files $(list x | wc -c)`;

/**
 * Prints the parts that have a 1 in the third argument. Container runtimes may drop the end of a command's output when the reader
 * is slow, so padding follows.
 */
const send = `
  export wanted=$3;
  each_part '[ "$(echo $wanted | cut -c $FILE)" = 1 ] || exec >/dev/null; cat';
  head -c 33554432 /dev/zero`;

export function scriptsFor(isDevice: boolean): { checksums: string; send: string } {
  // Some login shells refuse a line break in an argument.
  const script = (body: string) => `set -e; ${isDevice ? ofDevice : ofDirectory} ${common} ${body}`.replaceAll(/\n */g, ' ');
  return { checksums: script(checksums), send: script(send) };
}
