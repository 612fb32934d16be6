#!/bin/bash
# Loads the file `profiles`, and prints a line of exit codes for each label.
apparmor_parser --skip-cache --replace profiles || exit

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
  )
}

try 'changeprofile kontiki-default'
try 'stack kontiki-default'
try 'changeprofile crun' 'stack kontiki-default'
