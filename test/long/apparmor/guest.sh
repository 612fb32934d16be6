#!/bin/bash
# The first process of the VM. For each label, it writes a line of exit codes into $WORK/results.
export PATH=/usr/sbin:/usr/bin
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t securityfs security /sys/kernel/security
mount -t hostfs -o "$WORK" work /mnt
cd /mnt || exit
sbin/apparmor_parser --config-file=/dev/null --base etc/apparmor.d --skip-cache --replace profiles

# try REQUEST…: these requests to AppArmor make the label.
try() {
  local confine='for request; do printf %s "$request" >/proc/self/attr/current; done'
  unshare --pid --fork --mount-proc sh -ec "$confine; exec ./trial" sh "$@"
  local trial=$?

  (
    eval "$confine"
    read -r label _ </proc/self/attr/current
    kill -WINCH 1 2>/dev/null
    signal=$?
    readlink /proc/1/exe >/dev/null
    echo "$label trial=$trial signal-host=$signal inspect-host=$?"
  ) >>results
}

try 'changeprofile kontiki-default'
try 'stack kontiki-default'
try 'changeprofile crun' 'stack kontiki-default'
busybox poweroff -f
