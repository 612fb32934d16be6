/** The agent as a child process of the daemon: the real supervisor, and the counterpart of src/agent/main.ts. */
import type { ChildProcess } from 'node:child_process';
import { EventEmitter } from 'node:events';
import { mkdir } from 'node:fs/promises';
import type { Agent } from '../../../../src/agent/agent.ts';
import { type AgentMessage, type AgentOptions, type DaemonMessage, podsEnded } from '../../../../src/agent/agent-options.ts';
import { AgentProcess } from '../../../../src/daemon/linux/agent-process.ts';
import type { AgentHandle } from '../../../../src/daemon/platform.ts';
import { errorCode } from '../../../../src/lib/errors.ts';
import type { SimProcess } from '../kernel/index.ts';
import type { CreateClaimVolumes } from './claim-volumes.ts';
import { composeAgent } from './compose.ts';
import { takes } from './runtime.ts';

const loadMs = 500;
const stopMsMax = 8_000;

/** Its process is named `HOST/agent`. It is restarted when it is killed, and stops when `daemon` has ended. */
export function createAgent(daemon: SimProcess, options: AgentOptions, createVolumes: CreateClaimVolumes): AgentHandle {
  const processes = { spawn: (given: AgentOptions) => spawn(daemon, given, createVolumes), describe: () => 'simulated' };
  return new AgentProcess({ agent: options, clock: daemon.host.clock, logger: daemon.logger, processes });
}

function spawn(daemon: SimProcess, options: AgentOptions, createVolumes: CreateClaimVolumes): ChildProcess {
  const process = daemon.computer.spawn('agent');
  const child = new EventEmitter();
  const main = new AgentMain(process, (message) => daemon.post(() => child.emit('message', message)));
  const orphaned = () => void process.post(() => void main.stop(false));
  daemon.onEnd.add(orphaned);
  process.onEnd.add(() => {
    daemon.onEnd.delete(orphaned);
    daemon.post(() => child.emit('exit', null, 'SIGKILL'));
  });
  process.post(() => void main.run(options, createVolumes));
  return Object.assign(child, {
    pid: process.pid,
    send: (message: DaemonMessage) => process.post(() => main.receive(message)),
    kill: (signal: string) => (signal === 'SIGTERM' ? process.post(() => void main.stop(true)) : process.kill()),
  }) as unknown as ChildProcess;
}

class AgentMain {
  readonly #process: SimProcess;
  readonly #send: (message: AgentMessage) => void;
  readonly #exiting = new AbortController();
  readonly #begun = Promise.withResolvers<void>();
  readonly #started = Promise.withResolvers<Agent>();
  #agent: Agent | undefined;
  #tokenKey: string | undefined;
  #isStopping = false;

  constructor(process: SimProcess, send: (message: AgentMessage) => void) {
    this.#process = process;
    this.#send = send;
  }

  async run(options: AgentOptions, createVolumes: CreateClaimVolumes): Promise<void> {
    try {
      await takes(this.#process, loadMs);
      await mkdir(options.dataDir, { recursive: true });
      // As `succeedAgent`.
      const { computer, name, pid } = this.#process;
      for (const other of computer.processes) if (other.name === name && other.pid < pid) other.kill();
      const agent = await composeAgent(this.#process, options, this.#exiting.signal, createVolumes);
      if (options.waits) await this.#begun.promise;
      this.#agent = agent;
      if (this.#tokenKey) agent.signTokensWith(this.#tokenKey);
      await agent.start();
      this.#started.resolve(agent);
    } catch (error) {
      // The real agent exits at any error here. Only a full disk is a good reason.
      if (errorCode(error) !== 'ENOSPC' && !this.#isStopping) throw error;
      this.#exit();
    }
  }

  receive(message: DaemonMessage): void {
    if (message === 'how are you') this.#send({ executorSilentMs: 0, debugged: false });
    else if (message === 'begin') this.#begun.resolve();
    else if (message === 'end your pods')
      void this.#started.promise.then((agent) => agent.endPods()).then(() => this.#send(podsEnded));
    // The simulated runtime cannot import the trial pod's image.
    else if (message === 'try a pod') void this.#started.promise.then(() => this.#send({ trialPod: {} }));
    else if ('tokenKey' in message) {
      this.#tokenKey = message.tokenKey;
      this.#agent?.signTokensWith(message.tokenKey);
    }
  }

  async stop(hasApi: boolean): Promise<void> {
    if (this.#isStopping) return;
    this.#isStopping = true;
    if (hasApi) await this.#agent?.withdraw();
    this.#exiting.abort(new Error('the agent is exiting'));
    this.#process.host.clock.setTimer(stopMsMax, () => this.#exit());
    await this.#agent?.stop();
    this.#exit();
  }

  #exit(): void {
    this.#process.post(() => this.#process.kill());
  }
}
