#!/bin/bash
# Runs in the VM. Runs each script that vm.ts puts into /shared, and leaves its output and exit code there.
export PATH=/shared/bin:$PATH
mkfifo /run/silent
while true; do
  if [ -e /shared/script ]; then
    # With SELinux, mv would try to keep the file's label.
    cp /shared/script /run/script && rm /shared/script
    bash -e /run/script >/shared/output 2>&1
    echo $? >/shared/status
  fi
  # Unlike sleep, this starts no process, which is expensive here.
  read -r -t 0.2 <>/run/silent
done
