#!/bin/sh
# PID 1 of the VM, on the host's read-only root. Completes the root on the VM's disk, and starts systemd there. vm.ts passes the
# variables on the kernel's command line.
set -eu
export PATH=/usr/sbin:/usr/bin
support=$(dirname "$0")
mount -n -t ext4 /dev/ubda /mnt
cd /mnt

mkdir -p host shared checkout changes/upper changes/work
cp "$support/commands.service" etc/systemd/system
cp "$support/ubuntu.conf" etc/sysctl.d
[ -d "usr/lib/modules/$(uname -r)" ] || cp -r "$MODULES" usr/lib
LIBMOUNT_FORCE_MOUNT2=always mount -n -t hostfs -o "$SHARED" shared shared

mount -n -t proc proc proc
insmod "$MODULES"/*/kernel/drivers/net/interrupted-fork.ko "address=0x$(sed -n 's/ [tT] flush_tlb_mm$//p' proc/kallsyms)"
insmod "$MODULES"/*/kernel/fs/overlayfs/overlay.ko
mount -n -t overlay -o "lowerdir=$CHECKOUT,upperdir=changes/upper,workdir=changes/work" overlay checkout

pivot_root . host
exec /usr/lib/systemd/systemd
