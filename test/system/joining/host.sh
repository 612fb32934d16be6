#!/bin/bash
# host.sh NAME DIRECTORY CGROUP: the first process of a host, in new mount, PID and UTS namespaces. It has this computer's programs, but its own
# users, configuration and data, which are in DIRECTORY. runit is its service manager, and sshd listens on ports 22 and 2222.
set -e
name=$1 directory=$2 cgroup=$3
mkdir -p "$directory"/{etc,work,lib,bin,cache,log}
# The checkout may be below a directory that gets covered.
mount --rbind . /mnt
mount -t overlay overlay -o "lowerdir=/etc,upperdir=$directory/etc,workdir=$directory/work" /etc
for place in /var/lib /usr/local/bin /var/cache /var/log; do mount --bind "$directory/${place##*/}" $place; done
mount -t tmpfs -o mode=755 tmpfs /run
mount -t tmpfs tmpfs /tmp
mkdir -p /run/sshd /run/home/{root/.ssh,sue,dora,rita,nora}
hostname "$name"

cd /etc
rm -rf kontiki default/kontiki service sv/kontiki ssh sudoers.d
mkdir kontiki service ssh
echo "agent: {cgroupRoot: $cgroup}" >kontiki/config.yaml
echo "127.0.0.1 localhost $name" >hosts
: >resolv.conf
cat >passwd <<USERS
root:x:0:0::/run/home/root:/bin/bash
sshd:x:100:65534::/run/sshd:/usr/sbin/nologin
sue:x:2001:2000::/run/home/sue:/usr/bin/fish
dora:x:2002:2000::/run/home/dora:/usr/bin/tcsh
rita:x:2003:2000::/run/home/rita:/bin/bash
nora:x:2004:2000::/run/home/nora:/bin/bash
USERS
printf 'root:x:0:\npeople:x:2000:\n' >group
hash=$(perl -e 'print crypt($ARGV[0], q($6$kontiki))' "it's \$ecret")
for user in root sue dora rita nora; do echo "$user:$hash:20000:0:99999:7:::"; done >shadow
printf 'Defaults timestamp_timeout=0\nDefaults:rita requiretty, use_pty\nsue,rita ALL=(ALL) ALL\n' >sudoers
echo 'permit dora' >doas.conf
echo 'echo "*** Authorized use only ***"' | tee /run/home/{root,rita}/.bashrc >/run/home/dora/.tcshrc
install -m 600 "$directory/../key" ssh/key
install -m 644 "$directory/../key.pub" ssh/authorized
printf 'Port 22\nPort 2222\nHostKey /etc/ssh/key\nAuthorizedKeysFile /etc/ssh/authorized\nStrictModes no\n' >ssh/sshd_config
printf 'IdentityFile /etc/ssh/key\nStrictHostKeyChecking no\nUserKnownHostsFile /dev/null\nLogLevel error\n' >ssh/ssh_config

# It starts the checkout as the single binary starts what it has unpacked. A terminal that is not raw would damage the bytes after the script.
echo "KONTIKI_BUILT=1 KONTIKI_FILE=\$0 exec /mnt/kontiki \"\$@\"" | cat <(echo '#!/bin/sh') - >/run/kontiki
perl -e 'print "\n~.\r~.", map { chr($_ % 256) } 1 .. 300000' >>/run/kontiki
/usr/sbin/sshd
runsvdir /etc/service &
echo started
# The host ends with its test, also with one that is killed.
while read -r; do :; done
