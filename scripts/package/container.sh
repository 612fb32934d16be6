#!/bin/sh
# The first process of a container with Kontiki. With version 2 of cgroups, groups for pods need a parent without processes, so those that are in it
# move to one of their own. Arguments are those of `kontiki up`.
set -eu
groups=/sys/fs/cgroup
[ -w $groups ] || { echo 'kontiki: this container cannot create cgroups; start it with --privileged' >&2; exit 1; }
if [ -e $groups/cgroup.controllers ]; then
  mkdir -p $groups/init
  # Some end meanwhile.
  for process in $(cat $groups/cgroup.procs); do echo "$process" >$groups/init/cgroup.procs 2>/dev/null || :; done
  sed 's/[^ ]*/+&/g' $groups/cgroup.controllers >$groups/cgroup.subtree_control
fi
# Volumes that are mounted later have to reach the pods that have them.
mount --make-rshared /
KONTIKI_CONTAINER=1 exec tini -- kontiki up "$@"
