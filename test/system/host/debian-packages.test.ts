/**
 * scripts/install.sh with the real apt and dpkg. They run in a throwaway overlay of this host's root, with a package database and a repository of
 * stand-ins, and a systemctl that records what it is asked.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { suite } from '../../support/uvu.ts';

const test = suite('Debian packages');

const enter = `mount -t tmpfs tmpfs "$1"; mkdir "$1/upper" "$1/work" "$1/root"
  mount -t overlay overlay -o "lowerdir=/,upperdir=$1/upper,workdir=$1/work" "$1/root"
  mkdir -p "$1/root/checkout/scripts"; mount --bind -o ro scripts "$1/root/checkout/scripts"
  mount --rbind /dev "$1/root/dev"; mount -t proc proc "$1/root/proc"
  exec chroot "$1/root" env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin bash -ec "$2"`;

const host = String.raw`
  for directory in /var/lib/dpkg /var/lib/apt /var/cache/apt /var/lib/systemd /etc/apt /etc/systemd /etc/dpkg /run /tmp; do
    mkdir -p $directory; mount -t tmpfs -o mode=755 tmpfs $directory
  done
  mkdir -p /var/lib/dpkg/{info,updates} /etc/apt/{apt.conf.d,preferences.d} /run/systemd/system /tmp/repository /etc/rc2.d
  rm -rf /usr/sbin/policy-rc.d /{usr/,}{s,}bin/{runc,systemctl} /var/cache/kontiki-busybox
  echo 'deb [trusted=yes] file:/tmp/repository ./' >/etc/apt/sources.list
  touch /tmp/actions
  cat >/usr/bin/systemctl <<'END'
#!/bin/sh
for unit; do :; done
case " $* " in
  *' is-enabled '*) echo enabled ;;
  *' preset '* | *' enable '*) mkdir -p /etc/systemd/system/multi-user.target.wants; ln -s "/lib/systemd/system/$unit" /etc/systemd/system/multi-user.target.wants ;;
  *start' '* | *' stop '*) echo "$unit" >>/tmp/actions ;;
esac
END
  chmod +x /usr/bin/systemctl
  control() { printf 'Package: %s\nVersion: %s\nArchitecture: all\nMaintainer: nobody\n%bDescription: stand-in\n' "$@"; }
  # has NAME [FIELDS]: it is installed.
  has() { { control "$1" 1 "Status: install ok installed\n$2"; echo; } >>/var/lib/dpkg/status; touch "/var/lib/dpkg/info/$1.list"; }
  has_all_but() {
    for name in perl-base crun runc conmon iproute2 nftables conntrack tar zstd util-linux e2fsprogs busybox-static golang-github-containers-common; do
      [ $name = "$1" ] || has $name
    done
  }
  # offer NAME VERSION [FIELDS]: the repository gets what is in /tmp/NAME.
  offer() {
    mkdir -p "/tmp/$1/DEBIAN"; control "$@" >"/tmp/$1/DEBIAN/control"
    local file=/tmp/repository/$1_$2.deb
    dpkg-deb -Znone --build "/tmp/$1" $file >/dev/null
    { control "$@"; printf 'Filename: ./%s\nSize: %s\nSHA256: %s\n\n' $1_$2.deb $(stat -c %s $file) $(sha256sum $file | cut -c -64); } >>/tmp/repository/Packages
  }
  # service NAME [FIRST]: the files of a service, with a postinst as debhelper writes it.
  service() {
    mkdir -p /tmp/$1/{DEBIAN,usr/lib/systemd/system,etc/init.d}
    printf '[Install]\nWantedBy=multi-user.target\n' >/tmp/$1/usr/lib/systemd/system/$1.service
    printf '#!/bin/sh\n### BEGIN INIT INFO\n# Default-Start: 2\n# Default-Stop: 0\n### END INIT INFO\n' >/tmp/$1/etc/init.d/$1
    echo /etc/init.d/$1 >/tmp/$1/DEBIAN/conffiles
    printf '%s\n' '#!/bin/sh -e' "$2" "update-rc.d $1 defaults" "invoke-rc.d $1 start" \
      "if deb-systemd-helper --quiet was-enabled $1.service; then deb-systemd-helper enable $1.service; fi" \
      "deb-systemd-invoke restart $1.service" >/tmp/$1/DEBIAN/postinst
    chmod +x /tmp/$1/DEBIAN/postinst /tmp/$1/etc/init.d/$1
  }
  install_sh() { bash /checkout/scripts/install.sh --debian "$@" >/tmp/said 2>&1; }
  versions() { dpkg-query -W -f '${'$'}{Package}=${'$'}{Version}:${'$'}{db:Status-Status} ' "$@"; }
  enabled() { find /etc/systemd /etc/rc2.d -name 'demo-*.service' -printf '%f\n' -o -name 'S??demo-*' -printf '%f\n' | sort | xargs; }
`;

/** The lines that `script` prints. */
function onHost(script: string): string[] {
  const directory = mkdtempSync(join(tmpdir(), 'kontiki-apt-'));
  try {
    const all = `trap 'cat /tmp/said >&2' EXIT\n${host}\n${script}`;
    const namespaces = ['--mount', '--net', '--pid', '--fork'];
    const { status, stdout, stderr } = spawnSync('unshare', [...namespaces, 'sh', '-ec', enter, 'sh', directory, all], {
      encoding: 'utf8',
    });
    assert.is(status, 0, stderr);
    return stdout.split('\n').map((line) => line.trim());
  } finally {
    rmdirSync(directory);
  }
}

test("Docker's runc counts, and Docker stays", () => {
  const [versions] = onHost(String.raw`has_all_but runc
    has containerd.io 'Provides: containerd, runc (= 1)\nConflicts: containerd, runc\n'; has docker-ce 'Depends: containerd.io\n'
    offer runc 1; offer containerd 1; offer demo-tool 1
    install_sh containerd demo-tool; versions containerd.io demo-tool docker-ce`);
  assert.is(versions, 'containerd.io=1:installed demo-tool=1:installed docker-ce=1:installed');
});

test('a runc that no package has brought counts', () => {
  const [packages] = onHost(`has_all_but runc; offer runc 1; ln -s /bin/true /usr/bin/runc
    install_sh; grep -c '^Package: runc' /var/lib/dpkg/status || true`);
  assert.is(packages, '0');
});

test('a conflict is an error and removes nothing', () => {
  const lines = onHost(String.raw`has_all_but; has theirs; offer demo-tool 1 'Conflicts: theirs\n'
    install_sh demo-tool || echo $?; versions theirs`);
  assert.equal(lines, ['1', 'theirs=1:installed']);
});

test("Debian's usual busybox stays, and the static one is unpacked beside it", () => {
  const lines = onHost(String.raw`has_all_but busybox-static; has busybox
    mkdir -p /tmp/busybox-static/usr/bin; echo static >/tmp/busybox-static/usr/bin/busybox; offer busybox-static 1 'Conflicts: busybox\n'
    install_sh; cat /var/cache/kontiki-busybox/busybox; versions busybox`);
  assert.equal(lines, ['static', 'busybox=1:installed']);
});

test('new services are announced with their dependencies, and neither started nor enabled', () => {
  const lines = onHost(String.raw`has_all_but; service demo-web 'cp /tmp/said /tmp/announced'; service demo-helper
    offer demo-helper 1; offer demo-web 1 'Depends: demo-helper\n'
    install_sh demo-web; versions 'demo-*'; echo; xargs </tmp/actions; enabled
    grep -o 'demo-[a-z]*' /tmp/announced | sort -u | xargs; ls /usr/sbin | grep -c policy-rc.d || true`);
  assert.equal(lines, ['demo-helper=1:installed demo-web=1:installed', '', '', 'demo-helper demo-web', '0', '']);
});

test("a service that was there stays enabled and is not restarted, and the user's policy-rc.d stays", () => {
  const lines =
    onHost(String.raw`has_all_but; service demo-theirs; offer demo-theirs 1; dpkg -i /tmp/repository/*.deb >&2; : >/tmp/actions
    echo 'exit 0' >/usr/sbin/policy-rc.d; chmod +x /usr/sbin/policy-rc.d
    offer demo-theirs 2; service demo-web; offer demo-web 1 'Depends: demo-theirs (>= 2)\n'
    install_sh demo-web; versions demo-theirs; echo; xargs </tmp/actions; enabled; cat /usr/sbin/policy-rc.d`);
  assert.equal(lines, ['demo-theirs=2:installed', '', 'S01demo-theirs demo-theirs.service', 'exit 0', '']);
});

test('a service that was removed but not purged does not come back enabled', () => {
  const lines = onHost(`has_all_but; service demo-web; offer demo-web 1; dpkg -i /tmp/repository/*.deb >&2; dpkg -r demo-web >&2
    enabled; install_sh demo-web; enabled`);
  assert.equal(lines, ['S01demo-web demo-web.service', '', '']);
});

for (const signal of ['INT', 'KILL'])
  test(`after SIG${signal} the packages are installed to the end, still without their services`, () => {
    const lines = onHost(`has_all_but; mkfifo /tmp/reached /tmp/resume
      service demo-web 'echo >/tmp/reached; read -r _ </tmp/resume'; offer demo-web 1
      set -m; install_sh demo-web &
      read -r _ </tmp/reached; kill -${signal} -- -$!; timeout 60 sh -c 'echo >/tmp/resume'
      apt-get install -o DPkg::Lock::Timeout=300 >&2; versions demo-web; echo; xargs </tmp/actions; enabled`);
    assert.equal(lines, ['demo-web=1:installed', '', '', '']);
  });

test('an installation that a power failure has interrupted is finished without its services', () => {
  const lines =
    onHost(`has_all_but; service demo-web '[ -e /tmp/once ] || { touch /tmp/once; kill -KILL $PPID; exit 1; }'; offer demo-web 1
    install_sh demo-web || echo $?; install_sh demo-web; versions demo-web; echo; xargs </tmp/actions; enabled`);
  assert.equal(lines, ['1', 'demo-web=1:installed', '', '', '']);
});

test.run();
