#!/bin/sh
# observe NAME: writes what this process sees to /reports/NAME, once. A line "== SECTION" begins a section; facts.ts reads them.
report=/reports/$1
[ -e "$report" ] && exit

show() {
  echo "== $1"
  shift
  "$@"
}

descriptors=$(ls /proc/self/fd)
streams=$(for fd in 0 1 2; do
  [ -r /proc/$$/fd/$fd ] && [ -w /proc/$$/fd/$fd ] && access=accessible || access=denied
  echo "$fd $(stat -L -c %F /proc/$$/fd/$fd), $access"
done)
{
  show stream echo "$streams"
  show env tr '\0' '\n' </proc/$$/environ
  show status grep -E '^(Umask|Uid|Gid|Groups|Cap...|NoNewPrivs|Seccomp|Cpus_allowed_list|THP_enabled):' /proc/self/status
  show signals grep -E '^Sig(Blk|Ign):' /proc/self/status
  show limit cat /proc/self/limits
  show mount cat /proc/self/mountinfo
  show call /bin/system-calls

  echo '== process'
  echo "directory $PWD"
  echo descriptors $descriptors
  echo "oom_score_adj $(cat /proc/self/oom_score_adj)"
  echo "is-first $(($$ == 1))"
  awk '{ print "nice", $19; print "policy", $41; print "leads-session", $1 == $6 }' /proc/$$/stat
  echo "cgroup $(grep -E ':memory:|^0::' /proc/self/cgroup | head -n 1)"
  show namespace stat -L -c '%n %i' /proc/self/ns/cgroup /proc/self/ns/ipc /proc/self/ns/net /proc/self/ns/uts

  # Other tests add and remove block devices of the host.
  echo '== file'
  stat -c '%n %A %u:%g' / /etc/* /tmp "$PWD"
  find /dev /image /volumes /var/run/secrets ! -type b ! -path '/dev/shm/*' ! -path '/dev/mqueue/*' -exec stat -c '%n %A %u:%g %t,%T' {} +
  show text grep -H '' /etc/hosts /etc/hostname /etc/resolv.conf /volumes/*/key /image/*/file

  cd /proc/sys
  show sysctl grep -r '' kernel/hostname kernel/domainname kernel/shm* kernel/msgm* kernel/sem fs/mqueue net/unix \
    net/core/somaxconn net/ipv4/ip_* net/ipv4/ping_* net/ipv4/tcp_keep* net/ipv4/tcp_syn*

  cd /sys/fs/cgroup
  show cgroup grep -H '' cpu/cpu.shares cpu/cpu.cfs_*_us cpuset/cpuset.cpus pids/pids.max devices/devices.list \
    memory/memory.limit_in_bytes memory/memory.memsw.limit_in_bytes memory/memory.soft_limit_in_bytes memory/memory.swappiness \
    cpu.weight cpu.max pids.max memory.max memory.high memory.low memory.min memory.swap.max memory.oom.group
} >"$report.part" 2>/dev/null # What is missing or unreadable on one node shows as a difference.
mv "$report.part" "$report"
