/** A test host that runs avahi, as many desktops do, with its own bus and directories, from unpacked Debian packages. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import type { TestNode } from './test-hosts.ts';

const packages = [
  ...['avahi-daemon', 'avahi-utils', 'libavahi-common3', 'libavahi-core7', 'libavahi-client3', 'libdaemon0'],
  ...['dbus-daemon', 'libdbus-1-3', 'libexpat1', 'libapparmor1', 'libaudit1', 'libcap-ng0'],
];

/** Nothing is installed: the packages' services would announce the real host. */
export function unpackAvahi(dir: string): void {
  mkdirSync(dir, { recursive: true });
  const fetch = `apt-get download -q -o APT::Sandbox::User=root ${packages.join(' ')}`;
  const unpack = 'for archive in *.deb; do dpkg-deb -x "$archive" root; done';
  execFileSync('sh', ['-ec', `${fetch} || { apt-get update -q; ${fetch}; }; ${unpack}`], { cwd: dir, stdio: 'ignore' });
}

const bus = `<busconfig><type>system</type><listen>unix:path=/run/dbus/system_bus_socket</listen><auth>EXTERNAL</auth>
<policy context="default"><allow user="*"/><allow own="*"/>
<allow send_type="method_call"/><allow send_type="method_return"/><allow send_type="signal"/><allow send_type="error"/>
<allow receive_type="method_call"/><allow receive_type="method_return"/><allow receive_type="signal"/><allow receive_type="error"/></policy></busconfig>`;

/** Runs one command per input line, and prints a marker line after its output. Its children exit with it. */
const script = (dir: string) => `
mount -t tmpfs tmpfs /run
mkdir -p /run/dbus /run/avahi-daemon
for file in passwd group; do
  { cat /etc/$file; [ $file = group ] && echo avahi:x:990: || echo avahi:x:990:990::/:/bin/false; } > /run/$file
  mount --bind /run/$file /etc/$file
done
export LD_LIBRARY_PATH=${dir}/root/usr/lib/$(uname -m)-linux-gnu:${dir}/root/lib/$(uname -m)-linux-gnu PATH=$PATH:${dir}/root/usr/bin
dbus-daemon --config-file=${dir}/bus.conf --nofork --nopidfile > /run/bus.log 2>&1 &
until [ -e /run/dbus/system_bus_socket ]; do sleep 0.1; done
${dir}/root/usr/sbin/avahi-daemon -f ${dir}/avahi.conf --no-drop-root --no-chroot --no-rlimits > /run/avahi.log 2>&1 &
until grep -q 'startup complete' /run/avahi.log; do sleep 0.1; done
while read -r command; do sh -c "$command" 2>&1 < /dev/null; echo '=done='; done`;

export class AvahiNode {
  readonly #child;
  readonly #lines: AsyncIterator<string>;

  /** `dir`: see unpackAvahi. */
  constructor({ name, netnsFile }: Pick<TestNode, 'name' | 'netnsFile'>, dir: string) {
    writeFileSync(`${dir}/bus.conf`, bus);
    writeFileSync(`${dir}/avahi.conf`, `[server]\nhost-name=${name}\nuse-ipv6=yes\n`);
    const own = ['unshare', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc', 'bash', '-c', script(dir)];
    this.#child = spawn('nsenter', [`--net=${netnsFile}`, ...own], { stdio: ['pipe', 'pipe', 'inherit'] });
    this.#lines = createInterface(this.#child.stdout)[Symbol.asyncIterator]();
  }

  /** Returns the command's output. One command at a time. */
  async run(command: string): Promise<string> {
    this.#child.stdin.write(`${command}\n`);
    const outputLines: string[] = [];
    for (;;) {
      const { value, done } = await this.#lines.next();
      if (done) throw new Error(`avahi's node has ended: ${outputLines.join('\n')}`);
      if (value === '=done=') return outputLines.join('\n');
      outputLines.push(value);
    }
  }

  async end(): Promise<void> {
    this.#child.kill('SIGKILL');
    if (this.#child.exitCode === null && this.#child.signalCode === null) await once(this.#child, 'exit');
  }
}
