# Sourced by the first process of new network, mount and PID namespaces: makes them a host for one node, which can write only to
# the working directory. $1 is a program that must stay reachable.
[ $$ = 1 ]
dir=$PWD

. "$(dirname "${BASH_SOURCE[0]}")/drop-mounts.sh"

# The programs have these paths built in. All else of the root file system is read-only.
mkdir lib log tmp
mount --bind "$dir" "$dir"
cd "$dir"
mount --bind lib /var/lib
mount --bind log /var/log
mount -t tmpfs tmpfs /run
mount -o remount,bind,ro /
mount --make-rshared /
export TMPDIR=$dir/tmp

# The kubelet insists on these host-wide settings, so it sees files with its values.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
  kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  file=$(mktemp)
  echo "${setting#*=}" >"$file"
  mount --bind "$file" "/proc/sys/${setting%=*}"
done

ip link set lo up
ip link add eth0 type veth peer name eth0-peer
ip address add 10.99.0.1/24 dev eth0
ip link set eth0 up
ip link set eth0-peer up
ip route add default via 10.99.0.2
# The CNI plugin would do this only for its first pod, after a pod on the host network may have looked.
echo 1 >/proc/sys/net/ipv4/ip_forward
