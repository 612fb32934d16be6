/** A single node for tests: a daemon in its own network namespace, driven by its CLI and stock kubectl. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { callDaemon } from '../../src/cli/client/control-client.ts';
import { pathsOf } from '../../src/config/config.ts';
import { delay, systemClock } from '../../src/lib/time/clock.ts';
import { execute, type Outcome } from './lab.ts';
import { requireRemovalReport } from './log-lines.ts';

/** Generous, for busy hosts. */
const startMs = 240_000;

const hasEnded = ({ exitCode, signalCode }: ChildProcess) => exitCode !== null || signalCode !== null;

export class SoloNode {
  readonly dir = mkdtempSync(join(tmpdir(), 'ktk-solo-'));
  readonly dataDir = join(this.dir, 'data');
  /** The arguments of nsenter that run Kontiki, without the network. */
  readonly #command: string[];
  readonly configFile = join(this.dir, 'kontiki.yaml');
  readonly #kubeconfig = join(this.dir, 'kubeconfig');
  readonly #log = join(this.dir, 'log');
  readonly namespace: string;
  #daemon: ChildProcess | undefined;

  /**
   * `command` is the launcher of a checkout or of an installed package. `agent` adds to that section of the configuration.
   * `namespaces` are further arguments of nsenter.
   */
  constructor(command: string, agent: object = {}, namespaces: string[] = []) {
    this.#command = [...namespaces, resolve(command)];
    const name = this.dir.slice(-6);
    this.namespace = `ktk-solo-${name}`;
    writeFileSync(
      this.configFile,
      JSON.stringify({
        nodeName: 'solo',
        dataDir: this.dataDir,
        agent: { cgroupRoot: `ktk-solo-${name}`, ...agent },
      }),
    );
    const ip = (...words: string[]) => execFileSync('ip', words);
    const inside = (words: string) => ip('-n', this.namespace, ...words.split(' '));
    ip('netns', 'add', this.namespace);
    inside('link set lo up');
    inside('link add eth0 type veth peer name eth0-peer');
    inside('address add 10.99.0.1/24 dev eth0');
    for (const device of ['eth0', 'eth0-peer']) inside(`link set ${device} up`);
    inside('route add default via 10.99.0.2');
  }

  /** The server in its kubeconfig. */
  readonly server = 'https://10.99.0.1:6443';

  /** `kontiki WORDS`, with the node's configuration. */
  kontiki(...words: string[]): Promise<Outcome> {
    return this.#run(...this.#command, ...words, '--config', this.configFile);
  }

  /** Runs kubectl as administrator. Throws its error output. */
  async kubectl(...words: string[]): Promise<string> {
    const { code, stdout, stderr } = await execute('nsenter', [...this.kubectlArgs, ...words]);
    if (code !== 0) throw new Error(stderr);
    return stdout;
  }

  /** Resolves when the API responds. Throws the daemon's output if it exits instead. */
  async start(variables: Record<string, string> = {}): Promise<void> {
    mkdirSync(this.dataDir, { recursive: true, mode: 0o700 });
    const log = openSync(this.#log, 'w');
    const words = [this.network, ...this.#command, 'up', '--config', this.configFile];
    const daemon = spawn('nsenter', words, { stdio: ['ignore', log, log], env: { ...process.env, ...variables } });
    this.#daemon = daemon;
    const timeout = AbortSignal.timeout(startMs);
    for (;;) {
      if (hasEnded(daemon) || timeout.aborted) throw new Error(`the daemon does not answer: ${this.log()}`);
      const kubeconfig = await this.#newKubeconfig();
      if (kubeconfig) {
        writeFileSync(this.#kubeconfig, kubeconfig);
        const responses = await this.kubectl('get', 'namespaces').catch(() => undefined);
        if (responses !== undefined) return;
      }
      await delay(systemClock, 100);
    }
  }

  /**
   * The kubeconfig that the command would print; starting it would take CPU from the starting daemon. Undefined before the daemon
   * is up.
   */
  #newKubeconfig(): Promise<string | undefined> {
    return callDaemon(pathsOf(this.dataDir).controlSocket, 'POST /kubeconfig', {}).then(
      (response) => response.kubeconfig,
      () => undefined,
    );
  }

  /** The argument of nsenter for the node's network. */
  get network(): string {
    return `--net=/run/netns/${this.namespace}`;
  }

  /** The arguments of nsenter that run kubectl as administrator. */
  get kubectlArgs(): string[] {
    return [this.network, 'kubectl', '--kubeconfig', this.#kubeconfig];
  }

  log(): string {
    return readFileSync(this.#log, 'utf8');
  }

  /** Resolves when the daemon has ended by itself. */
  async exited(): Promise<void> {
    if (this.#daemon && !hasEnded(this.#daemon)) await once(this.#daemon, 'exit', { signal: AbortSignal.timeout(startMs) });
  }

  async stop(): Promise<void> {
    const daemon = this.#daemon;
    this.#daemon = undefined;
    if (!daemon || hasEnded(daemon)) return;
    daemon.kill();
    await once(daemon, 'exit');
  }

  /** Leaves nothing behind. */
  async close(): Promise<void> {
    await this.stop();
    const { code, stderr } = await this.kontiki('reset', '--yes');
    const links = execFileSync('ip', ['-n', this.namespace, '-j', 'link'], { encoding: 'utf8' });
    const left = (JSON.parse(links) as { ifname: string }[]).filter(({ ifname }) => /^(kontiki|ktk)/.test(ifname));
    execFileSync('ip', ['netns', 'delete', this.namespace]);
    rmSync(this.dir, { recursive: true });
    if (code !== 0 || left.length > 0) throw new Error(`the node was not cleaned up: ${stderr}${JSON.stringify(left)}`);
    requireRemovalReport(stderr, this.dataDir);
  }

  #run(...words: string[]): Promise<Outcome> {
    return execute('nsenter', [this.network, ...words]);
  }
}
