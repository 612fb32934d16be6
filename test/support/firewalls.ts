/** The real ufw and firewalld for one network namespace. They see private copies of their files, and firewalld has a D-Bus of its own. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';

const execute = promisify(execFile);

export class Firewalls {
  readonly #netnsFile: () => string;
  readonly #directory: string;
  readonly #daemons: ChildProcess[] = [];

  /** `parent` holds the files. The namespace may be created later. */
  constructor(netnsFile: () => string, parent: string) {
    this.#netnsFile = netnsFile;
    this.#directory = mkdtempSync(join(parent, 'firewalls-'));
    for (const name of ['ufw', 'firewalld']) cpSync(`/etc/${name}`, join(this.#directory, name), { recursive: true });
    mkdirSync(join(this.#directory, 'run'));
  }

  /** What firewall-cmd needs to find this firewalld. */
  get env(): Record<string, string> {
    return { DBUS_SYSTEM_BUS_ADDRESS: `unix:path=${this.#directory}/bus` };
  }

  /** Runs a command such as `ufw` or `firewall-cmd`. */
  async run(...command: string[]): Promise<string> {
    return (await execute('nsenter', this.#inside(command), { env: { ...process.env, ...this.env } })).stdout;
  }

  async startFirewalld(): Promise<void> {
    const config = join(this.#directory, 'bus.conf');
    const policy = '<policy context="default"><allow own="*"/><allow send_destination="*"/><allow receive_sender="*"/></policy>';
    writeFileSync(config, `<busconfig><listen>${this.env.DBUS_SYSTEM_BUS_ADDRESS}</listen>${policy}</busconfig>`);
    const bus = spawn('dbus-daemon', [`--config-file=${config}`, '--print-address'], { stdio: ['ignore', 'pipe', 'inherit'] });
    await once(bus.stdout, 'data');
    const command = this.#inside(['firewalld', '--nofork', '--nopid', '--log-file=/run/firewalld.log', '--log-target=file']);
    const firewalld = spawn('nsenter', command, { stdio: 'inherit', env: { ...process.env, ...this.env } });
    this.#daemons.push(firewalld, bus);
    while (!(await this.run('firewall-cmd', '--state').catch(() => ''))) {
      if (firewalld.exitCode !== null) throw new Error(`firewalld exited with code ${firewalld.exitCode}`);
    }
  }

  async stop(): Promise<void> {
    for (const daemon of this.#daemons.splice(0)) if (daemon.kill()) await once(daemon, 'exit');
  }

  #inside(command: readonly string[]): string[] {
    // The last mount hides the namespace files, so the namespace is entered first.
    const mounts = 'mount --bind "$0/ufw" /etc/ufw && mount --bind "$0/firewalld" /etc/firewalld && mount --bind "$0/run" /run';
    return [
      `--net=${this.#netnsFile()}`,
      'unshare',
      '--mount',
      'sh',
      '-c',
      `${mounts} && exec "$@"`,
      this.#directory,
      ...command,
    ];
  }
}
