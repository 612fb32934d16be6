/** One machine of the cluster as its owner knows it: it can be switched off, and has a `kontiki` command and a service manager. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { parse, stringify } from 'yaml';
import { onPeer } from '../../../src/cli/lab/peers.ts';
import { isAlive, type LabPeer, peerOf } from '../../../src/cli/lab-state/state.ts';
import { clearNode } from '../../../src/cluster/membership/linux/reset.ts';
import { type NodeConfig, pathsOf } from '../../../src/config/config.ts';
import { loadConfig } from '../../../src/config/linux/load.ts';
import { systemClock } from '../../../src/lib/clock.ts';
import { execute, type Lab, type Outcome } from '../../support/lab.ts';

/** The pause is as in the unit for systemd. */
const restartMs = 2_000;
const startTimeoutMs = 400_000;

export class Node {
  readonly number: number;
  /** The `kontiki` that is installed here. */
  program: string;
  /** What /etc/default/kontiki adds to `kontiki up`. */
  options: string[] = [];
  /** The environment of the daemon: a test may give it a clock of its own. */
  environment: NodeJS.ProcessEnv = {};
  /** Why its daemon ended at the last attempt to start it. */
  lastFailure = '';
  /** Whether the service manager starts the daemon whenever it has ended. */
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

  /** Changes keys of the configuration's file, and of `agent` there. */
  configure({ agent, ...change }: Record<string, unknown>): void {
    const { configFile } = this.peer;
    const config = parse(readFileSync(configFile, 'utf8'));
    writeFileSync(configFile, stringify({ ...config, ...change, agent: { ...config.agent, ...(agent as object) } }));
  }

  /** `kontiki …`, typed by root on this machine. */
  tries(words: string[]): Promise<Outcome> {
    const command = onPeer(this.#lab.state, this.peer, [this.program, ...words, '--config', this.peer.configFile]);
    // As `kontiki dev shell` has it.
    const env = { KUBECONFIG: pathsOf(this.peer.dataDir).kubeconfig };
    return execute('nsenter', command, { env, timeoutMs: startTimeoutMs });
  }

  /** The same for what must succeed. */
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

  /** `systemctl start kontiki`: returns when the API answers, however often the daemon has to be started. */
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

  /** Types the command that `kontiki member add` has printed, ends it once the machine has joined, and leaves the rest to the service manager. */
  async join(command: string): Promise<void> {
    const [, input, typed = ''] = /^echo (\S+) \| (.*)$/.exec(command.trim()) ?? [];
    const [program, install, ...options] = typed.split(' ');
    if (program !== 'kontiki' || install !== 'install') throw new Error(`this is no command for a new machine: ${command}`);
    this.options = options;
    this.#input = input;
    await this.start();
    this.options = [];
    this.#input = undefined;
    await this.stop();
    await this.start();
  }

  /** One attempt of a daemon to start, of which its end is expected. Returns what it said. */
  async fails(): Promise<string> {
    this.#enabled = false;
    await this.#start();
    if (isAlive(this.peer)) throw new Error(`the daemon of ${this.name} started, although it should not`);
    return this.lastFailure;
  }

  /** The part of the service manager: starts the daemon if it has ended and should run. */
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

  /** The power fails: nothing of it runs any more, its disk stays as it was. */
  async switchOff(): Promise<void> {
    this.#enabled = false;
    await this.#starting;
    if (isAlive(this.peer)) await this.#dev(['kill', this.name]);
    await clearNode(this.config);
  }

  /** Its address becomes another one of the same network, and `nodeIp` with it. */
  async move(host: number): Promise<void> {
    await this.#dev(['move', this.name, this.config.nodeIp.replace(/\d+$/, String(host))]);
  }

  /** Its data folder is gone; what is beside it stays. */
  wipe(): void {
    rmSync(this.config.dataDir, { recursive: true });
  }

  async #dev(words: string[]): Promise<void> {
    const { code, stderr } = await this.#execute(words);
    // To be ended it may end by itself just then.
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
