# Sourced in a new, private mount namespace. The working directory and the program $1 stay reachable.
# Copies of other tests' mounts would keep their devices busy.
for target in $(cut -d ' ' -f 5 /proc/self/mountinfo | sort -r); do
  case $target in / | /proc* | /sys* | /dev* | /usr* | /etc* | /var) continue ;; esac
  # Its test may have removed it by now.
  [[ " $PWD $(realpath "$1") $1" == *" $target/"* ]] || umount --lazy --no-mtab "$target" || true
done
