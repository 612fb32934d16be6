#!/bin/sh
# PID 1 of a Kontiki container. With cgroup v2, pod cgroups need a parent without processes, so its processes move to their own cgroup.
# Arguments are those of `kontiki up`.
set -eu
groups=/sys/fs/cgroup
[ -w $groups ] || { echo 'kontiki: this container cannot create cgroups; start it with --privileged' >&2; exit 1; }
if [ -e $groups/cgroup.controllers ]; then
  mkdir -p $groups/init
  # Some exit meanwhile.
  for process in $(cat $groups/cgroup.procs); do echo "$process" >$groups/init/cgroup.procs 2>/dev/null || :; done
  sed 's/[^ ]*/+&/g' $groups/cgroup.controllers >$groups/cgroup.subtree_control
fi
# Volumes that are mounted later must propagate to their pods.
mount --make-rshared /
KONTIKI_CONTAINER=1 exec tini -- kontiki up "$@"
