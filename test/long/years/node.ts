/** A node as its administrator sees it: it can be powered off, and has a `kontiki` command and a service manager. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { parse, stringify } from 'yaml';
import { clearNode } from '../../../src/cluster/membership/linux/reset.ts';
import { type NodeConfig, pathsOf } from '../../../src/config/config.ts';
import { loadConfig } from '../../../src/config/linux/load.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { onPeer } from '../../../src/local-cluster/peers.ts';
import { isAlive, type LabPeer, peerOf } from '../../../src/local-cluster/state/state.ts';
import { execute, type Lab, type Outcome } from '../../support/lab.ts';

/** The restart delay of the systemd unit. */
const restartMs = 2_000;
const startTimeoutMs = 400_000;

export class Node {
  readonly number: number;
  /** The `kontiki` installed on this node. */
  readonly program: string;
  /** What /etc/default/kontiki adds to `kontiki up`. */
  options: string[] = [];
  /** The daemon's environment: a test may give it its own clock. */
  environment: NodeJS.ProcessEnv = {};
  /** Why the daemon exited at the last start attempt. */
  lastFailure = '';
  /** Whether the service manager restarts the daemon when it exits. */
  #enabled = true;
  #starting: Promise<void> | undefined;
  /** Standard input of the daemon's first start. */
  #input: string | undefined;
  readonly #lab: Lab;

  constructor(lab: Lab, number: number, program: string) {
    this.#lab = lab;
    this.number = number;
    this.program = program;
  }

  get peer(): LabPeer {
    return peerOf(this.#lab.state, String(this.number));
  }

  get name(): string {
    return this.peer.name;
  }

  get config(): NodeConfig {
    return loadConfig(this.peer.configFile);
  }

  /** Changes keys of the configuration file, including those under `agent`. */
  configure({ agent, ...change }: Record<string, unknown>): void {
    const { configFile } = this.peer;
    const config = parse(readFileSync(configFile, 'utf8'));
    writeFileSync(configFile, stringify({ ...config, ...change, agent: { ...config.agent, ...(agent as object) } }));
  }

  /** Runs `kontiki …` as root on this node. */
  tries(words: string[]): Promise<Outcome> {
    const command = onPeer(this.#lab.state, this.peer, [this.program, ...words, '--config', this.peer.configFile]);
    // As in `kontiki dev shell`.
    const env = { KUBECONFIG: pathsOf(this.peer.dataDir).kubeconfig };
    return execute('nsenter', command, { env, timeoutMs: startTimeoutMs });
  }

  /** Runs a `kontiki` command that must succeed. */
  async kontiki(words: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.tries(words);
    if (code !== 0) throw new Error(`${this.name}# kontiki ${words.join(' ')} → ${code}: ${stderr}${stdout}`);
    return stdout;
  }

  /** `systemctl stop kontiki` */
  async stop(): Promise<void> {
    this.#enabled = false;
    await this.#starting;
    if (isAlive(this.peer)) await this.#dev(['stop', this.name]);
  }

  /** `systemctl start kontiki`: returns when the API responds, however many starts that takes. */
  async start(): Promise<void> {
    this.#enabled = true;
    await this.#lab.eventually(
      `the start of ${this.name}`,
      async () => {
        await this.keep();
        if (!isAlive(this.peer)) throw new Error(this.lastFailure);
        return true;
      },
      startTimeoutMs,
    );
  }

  /**
   * Runs the command that `kontiki member add` printed, stops it once the node has joined, and leaves the rest to the service
   * manager.
   */
  async join(command: string): Promise<void> {
    const [, input, typed = ''] = /^echo (\S+) \| (.*)$/.exec(command.trim()) ?? [];
    const [program, install, ...options] = typed.split(' ');
    if (program !== 'kontiki' || install !== 'install') throw new Error(`this is no command for a new node: ${command}`);
    this.options = options;
    this.#input = input;
    await this.start();
    this.options = [];
    this.#input = undefined;
    await this.stop();
    await this.start();
  }

  /** Starts the daemon once, expects it to exit, and returns its output. */
  async fails(): Promise<string> {
    this.#enabled = false;
    await this.#start();
    if (isAlive(this.peer)) throw new Error(`the daemon of ${this.name} started, although it should not`);
    return this.lastFailure;
  }

  /** Acts as the service manager: starts the daemon if it has exited and should run. */
  async keep(): Promise<void> {
    if (!this.#enabled || isAlive(this.peer)) return this.#starting;
    this.#starting ??= this.#start().finally(() => {
      this.#starting = undefined;
    });
    await this.#starting;
  }

  async #start(): Promise<void> {
    const { code, stderr } = await this.#execute(['start', this.name, ...this.options], this.#input);
    this.lastFailure = code === 0 ? '' : stderr;
    if (code !== 0) await new Promise((resolve) => systemClock.setTimer(restartMs, () => resolve(undefined)));
  }

  /** Simulates a power failure: all its processes end, and its disk is unchanged. */
  async switchOff(): Promise<void> {
    this.#enabled = false;
    await this.#starting;
    if (isAlive(this.peer)) await this.#dev(['kill', this.name]);
    await clearNode(this.config);
  }

  /** Changes its address, and `nodeIp`, within the same subnet. */
  async move(host: number): Promise<void> {
    await this.#dev(['move', this.name, this.config.nodeIp.replace(/\d+$/, String(host))]);
  }

  /** Deletes its data directory; files beside it stay. */
  wipe(): void {
    rmSync(this.config.dataDir, { recursive: true });
  }

  async #dev(words: string[]): Promise<void> {
    const { code, stderr } = await this.#execute(words);
    // A daemon that is being stopped may exit by itself just then.
    if (code !== 0 && (isAlive(this.peer) || words[0] === 'move')) throw new Error(`kontiki dev ${words.join(' ')}: ${stderr}`);
  }

  #execute(words: string[], input?: string): Promise<Outcome> {
    return execute(this.program, ['dev', ...words, '--dir', this.#lab.dir], {
      env: this.environment,
      timeoutMs: startTimeoutMs,
      ...(input === undefined ? {} : { input }),
    });
  }
}
