# The first process of the VM: a one-node cluster on a host that has only busybox. main.ts counts the lines `ok` and `FAIL`.
export PATH=/opt/kontiki:/bin:/sbin HOME=/root NO_COLOR=1
/bin/busybox --install -s /bin
mkdir -p /proc /sys /dev /run /tmp /sbin /etc/kontiki /root /var/lib
ln -s /bin/busybox /sbin/modprobe
ln -s /run /var/run
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
mkdir /dev/pts /dev/shm
mount -t devpts devpts /dev/pts
mount -t tmpfs shm /dev/shm
mount -t securityfs securityfs /sys/kernel/security
# An init system would make these links.
ln -s /proc/self/fd /dev/fd
ln -s fd/0 /dev/stdin
ln -s fd/1 /dev/stdout
ln -s fd/2 /dev/stderr
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mount -t tmpfs -o size=20g data /var/lib
mount --make-rshared /
# The kernel looks for its helper in the initramfs, which is hidden now.
echo /bin/modprobe >/proc/sys/kernel/modprobe
echo 'root:x:0:0:root:/root:/bin/sh' >/etc/passwd
echo 'nameserver 10.99.0.254' >/etc/resolv.conf
echo '127.0.0.1 localhost' >/etc/hosts
hostname oldest
for module in veth overlay; do modprobe $module; done
ip link set lo up
# Busybox's ip cannot name the peer.
/opt/kontiki/tools/bin/ip link add eth0 type veth peer name cable
ip address add 10.99.0.1/24 dev eth0
for device in eth0 cable; do ip link set $device up; done
ip route add default via 10.99.0.254

failed=0
seconds() { cut -d. -f1 /proc/uptime; }

# check NAME COMMAND: repeats the command until it succeeds, for up to 3 minutes. After a failure the other checks are skipped.
check() {
  [ $failed = 0 ] || return 0
  deadline=$(($(seconds) + 180))
  while [ "$(seconds)" -lt $deadline ]; do
    if output=$(sh -c "$2" 2>&1); then echo "ok   $1 (at $(seconds) s)" && return; fi
    echo "     waiting at $(seconds) s: $(echo "$output" | tail -n 1)"
    sleep 10
  done
  failed=1
  printf 'FAIL %s\n%s\n' "$1" "$output"
  dmesg | tail -n 30
  kubectl describe nodes,pods
  kontiki doctor
}

check "the kernel is $(uname -r)" 'uname -r | grep -q "^5\.10\."'
tools='PATH=/opt/kontiki/tools/bin:$PATH MKE2FS_CONFIG=/opt/kontiki/tools/share/mke2fs.conf; export MKE2FS_CONFIG'
check 'haproxy starts' "$tools; haproxy -v"
# The copy of a mounted image is what a crash leaves.
check 'a volume is writable after a crash' "$tools; modprobe loop; cd \$(mktemp -d) && mkdir before after &&
  mkfs.ext4 -q -O $(cat /ext4-features) disk 40M && mount -o loop disk before && echo kept >before/file && sync &&
  cp disk crashed && mount -o loop crashed after && grep kept after/file && touch after/new"
# The log goes to the console at once, so that a run that times out still shows why.
kontiki up 2>&1 | cat &
export KUBECONFIG=/var/lib/kontiki/admin.kubeconfig
check 'the node is Ready' "[ -e $KUBECONFIG ] && kubectl wait --for=condition=Ready node/oldest --timeout=60s"
check 'an image is imported' 'kontiki image import /image.tar'
# kubectl reads a file that starts with a brace as JSON.
cat >/tmp/web.yaml <<END
---
{apiVersion: v1, kind: Pod, metadata: {name: web, labels: {app: web}},
  spec: {containers: [{name: web, image: "test:1", command: [/bin/busybox, httpd, -f, -p, "80", -h, /etc]}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {type: NodePort, selector: {app: web}, ports: [{port: 80, nodePort: 30080}]}}
END
check 'a pod runs' 'kubectl apply --validate=false -f /tmp/web.yaml && kubectl wait --for=condition=Ready pod/web --timeout=60s'
check 'its node port answers' 'timeout 10 wget -qO- http://10.99.0.1:30080/hosts | grep web'
check 'a pod reaches the Service by name' 'kubectl exec web -- /bin/busybox timeout 20 /bin/busybox wget -qO- http://web/hosts | grep web'
check 'doctor accepts the kernel' 'kontiki doctor | grep "all required features are available"'
echo "guest ended with $failed"
poweroff -f
