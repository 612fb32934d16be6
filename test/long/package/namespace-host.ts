/**
 * Hosts with another distribution, and its systemd if any, in namespaces of this host: as bare as emulated VMs (vm.ts), but
 * at native speed.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, copyFileSync, existsSync, globSync, mkdirSync, mkdtempSync, openSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { readIfExists } from '../../../src/host/linux/durable-file.ts';
import { tolerating } from '../../../src/lib/errors.ts';
import { delay, systemClock } from '../../../src/lib/time/clock.ts';
import { execute, type Outcome } from '../../support/lab.ts';
import { Switch } from '../../support/switch.ts';

const pollMs = 50;
const startMs = 60_000;
const commandMs = 300_000;
/** The minimal environment that any program may expect. */
const environment = [
  'HOME=/root',
  'PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/opt/bin',
  'TERM=xterm',
  'DEBIAN_FRONTEND=noninteractive',
];

/** Hosts on a switch. */
export class NamespaceHosts {
  /** Not below /tmp, which may be in memory: overlays need a real disk. */
  readonly #dir = mkdtempSync('/var/tmp/ktk-room-');
  readonly #switch = new Switch(basename(this.#dir));
  readonly hosts: NamespaceHost[] = [];

  /** `root`: a distribution's files, which are not modified. Several directories are separated by `:`; the first takes precedence. */
  async add(name: string, root: string): Promise<NamespaceHost> {
    const node = new NamespaceHost(name, this.#switch.connect(), join(this.#dir, name));
    this.hosts.push(node);
    await node.start(root);
    return node;
  }

  addressOf = (node: NamespaceHost) => `10.0.0.${this.hosts.indexOf(node) + 1}`;

  async close(): Promise<void> {
    for (const node of this.hosts) await node.close();
    this.#switch.close();
    rmSync(this.#dir, { recursive: true });
  }
}

export class NamespaceHost {
  readonly name: string;
  readonly #namespace: string;
  readonly #dir: string;
  #outside: ChildProcess | undefined;
  /** The pid of its init process, as seen from outside. */
  #init = 0;
  #shell = 'bash';

  constructor(name: string, namespace: string, dir: string) {
    this.name = name;
    this.#namespace = namespace;
    this.#dir = dir;
    mkdirSync(dir);
  }

  async start(root: string): Promise<void> {
    const has = (path: string) =>
      root.split(':').some((dir) => existsSync(join(dir, path)) || existsSync(join(dir, 'usr', path)));
    const hasSystemd = has('lib/systemd/systemd');
    if (!has('bin/bash')) this.#shell = 'sh';
    const first = hasSystemd ? 'systemd' : 'sh';
    const ready = hasSystemd ? 'systemctl is-system-running --wait' : 'echo running';
    const script = join(import.meta.dirname, 'namespace-host.sh');
    const words = ['bash', script, this.name, root, this.#dir, this.#namespace];
    const console = openSync(join(this.#dir, 'console'), 'a');
    const command = [`--net=/run/netns/${this.#namespace}`, ...words];
    const outside = spawn('nsenter', command, { stdio: ['ignore', console, console] });
    closeSync(console);
    this.#outside = outside;
    this.#init = 0;
    const timeout = AbortSignal.timeout(startMs);
    for (;;) {
      if (outside.exitCode !== null || timeout.aborted)
        throw new Error(`the node ${this.name} does not start: ${contentOf(join(this.#dir, 'console'))}`);
      // Other children precede init for a moment.
      const child = Number.parseInt(contentOf(`/proc/${outside.pid}/task/${outside.pid}/children`), 10);
      if (contentOf(`/proc/${child}/comm`) === `${first}\n`) this.#init = child;
      if (this.#init > 0 && (await this.execute(ready)).stdout === 'running\n') return;
      await delay(systemClock, pollMs);
    }
  }

  /** Puts a file into root's home. */
  give(file: string, name = basename(file)): void {
    copyFileSync(file, `/proc/${this.#init}/root/root/${name}`);
  }

  /** Runs a script as root, in root's home, and returns its output. Throws when a command fails. */
  async run(script: string): Promise<string> {
    const { code, stdout, stderr } = await this.execute(script);
    if (code !== 0) throw new Error(`${this.name}: ${script}\nended with ${code}: ${stdout}${stderr}`);
    return stdout;
  }

  /** Like `run`, but returns a failure too. */
  execute(script: string): Promise<Outcome> {
    const inside = ['--target', String(this.#init), '--all', 'env', '-i', ...environment, this.#shell, '-ec', `cd\n${script}`];
    return execute('nsenter', inside, { timeoutMs: commandMs });
  }

  get #runs(): boolean {
    return this.#outside !== undefined && this.#outside.exitCode === null && this.#outside.signalCode === null;
  }

  /** Resolves when the host is off. */
  async switchOff(): Promise<void> {
    await this.execute('systemctl poweroff');
    await this.untilOff();
  }

  /** A reboot ends the host too, since the kernel then only kills the init of its PID namespace. */
  async untilOff(): Promise<void> {
    while (this.#runs) await delay(systemClock, pollMs);
  }

  /** Reads a file of the host, also while it is off. */
  read(path: string): string {
    return contentOf(join(this.#dir, 'changes', path));
  }

  async close(): Promise<void> {
    // Killing PID 1 ends all other processes of the host.
    if (this.#init > 0 && this.#runs) process.kill(this.#init, 'SIGKILL');
    await this.untilOff();
    for (const cgroup of globSync(`/sys/fs/cgroup/*/${this.#namespace}`)) await removeCgroup(cgroup);
  }
}

/** '' when the process is gone, or ends during the read. */
const contentOf = (file: string) => tolerating(['ESRCH'], () => readIfExists(file)) ?? '';

/** The kernel releases exited processes a moment later. */
export async function removeCgroup(dir: string): Promise<void> {
  const timeout = AbortSignal.timeout(startMs);
  while (existsSync(dir)) {
    await execute('find', [dir, '-depth', '-type', 'd', '-exec', 'rmdir', '{}', '+']);
    if (timeout.aborted) throw new Error(`${dir} cannot be removed`);
    await delay(systemClock, pollMs);
  }
}
