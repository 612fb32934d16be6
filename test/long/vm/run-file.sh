#!/bin/bash
# run-file.sh FILE: runs a test file in the VM. Its timeout is less than the VM's own, so that the next file still runs.
# Debian 13 has /tmp in memory, and tests need a disk.
export NODE_COMPILE_CACHE=/var/cache/node TMPDIR=/var/tmp
exec 3< <(exec timeout --kill-after 10 39m node --single-threaded-gc --disable-warning=ExperimentalWarning "$1" 2>&1)
pid=$!

# After uvu's last line, a process that lingers is terminated. It then names its leaked handles (test/support/uvu.ts).
sed --unbuffered '/^ *Duration: /q' <&3
timeout 10 cat <&3 || { kill $pid; timeout 10 cat <&3; }
wait $pid
