/** Hosts on a switch, with real sshd, sudo, doas and runit: see host.sh. /run/kontiki stands for the downloaded single binary. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { execute, type Outcome } from '../../support/lab.ts';
import { Switch } from '../../support/switch.ts';

/** The password of all users. */
export const password = "it's $ecret";
const commandMs = 300_000;
const environment = ['HOME=/run/home/root', 'PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'];

export class Host {
  readonly #init: string;

  constructor(init: string) {
    this.#init = init;
  }

  /** The arguments of nsenter that run a script as root. */
  entering(script: string): string[] {
    return [
      '--target',
      this.#init,
      '--mount',
      '--net',
      '--pid',
      '--uts',
      'env',
      '-i',
      ...environment,
      'bash',
      '--norc',
      '-ec',
      script,
    ];
  }

  attempt(script: string): Promise<Outcome> {
    return execute('nsenter', this.entering(`exec </dev/null\n${script}`), { timeoutMs: commandMs });
  }

  /** Returns the output. Throws if the script fails. */
  async run(script: string): Promise<string> {
    const { code, stdout, stderr } = await this.attempt(script);
    if (code !== 0) throw new Error(`${script}\nended with ${code}: ${stdout}${stderr}`);
    return stdout;
  }

  /** Returns the error output. Throws if the script succeeds. */
  async refusal(script: string): Promise<string> {
    const { code, stdout, stderr } = await this.attempt(script);
    if (code === 0) throw new Error(`${script}\nsucceeded: ${stdout}`);
    return stderr;
  }

  /** Everything that an installation leaves, apart from data and logs. */
  traces(): Promise<string> {
    return this.run(`find /usr/local/bin /var/cache /etc/service /etc/default /etc/sv /run /tmp -maxdepth 1 -name 'kontiki*' | sort
      cat /etc/kontiki/config.yaml /etc/default/kontiki 2>&1 || :`);
  }

  /** The address of its API server in a new kubeconfig. */
  async server(): Promise<string | undefined> {
    return /server: (\S+)/.exec(await this.run('sh /run/kontiki kubeconfig'))?.[1];
  }
}

export class Hosts {
  /** Not in /tmp, which may be in memory: overlays need a real disk. */
  readonly directory = mkdtempSync('/var/tmp/ktk-hosts-');
  readonly #name = basename(this.directory);
  readonly #switch = new Switch(this.#name);
  readonly #started: { outside: ChildProcess; init: number }[] = [];

  constructor() {
    execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', join(this.directory, 'key')]);
  }

  /** The Nth host has the address 10.0.0.N on eth0. */
  async add(hostname: string): Promise<Host> {
    const namespace = this.#switch.connect();
    const script = [join(import.meta.dirname, 'host.sh'), hostname, join(this.directory, namespace), namespace];
    const unshare = [
      'unshare',
      '--mount',
      '--pid',
      '--fork',
      '--mount-proc',
      '--uts',
      'env',
      '-i',
      ...environment,
      'bash',
      '--norc',
    ];
    const outside = spawn('nsenter', [`--net=/run/netns/${namespace}`, ...unshare, ...script], {
      stdio: 'pipe',
      // Linux shares the CPU between sessions. In one session, a joining daemon would miss its timeouts on a busy computer.
      detached: true,
    });
    let errors = '';
    outside.stderr.on('data', (text) => {
      errors += text;
    });
    await Promise.race([once(outside.stdout, 'data'), once(outside, 'exit')]);
    if (outside.exitCode !== null) throw new Error(`the host ${hostname} does not start: ${errors}`);
    const init = Number.parseInt(readFileSync(`/proc/${outside.pid}/task/${outside.pid}/children`, 'utf8'), 10);
    this.#started.push({ outside, init });
    return new Host(String(init));
  }

  async close(): Promise<void> {
    for (const { outside, init } of this.#started) {
      // Killing PID 1 ends all other processes of the host.
      process.kill(init, 'SIGKILL');
      await once(outside, 'exit');
    }
    for (const cgroup of globSync(`/sys/fs/cgroup/{,*/}${this.#name}-*`))
      execFileSync('find', [cgroup, '-depth', '-type', 'd', '-exec', 'rmdir', '{}', '+']);
    this.#switch.close();
    rmSync(this.directory, { recursive: true });
  }
}
