/**
 * Supervises the agent as a child process. Containers survive its death. It is restarted with backoff, and killed when it stops
 * responding.
 */

import type { ChildProcess } from 'node:child_process';
import { isDeepStrictEqual } from 'node:util';
import {
  type AgentMessage,
  type AgentOptions,
  type AgentResponse,
  type DaemonMessage,
  podsEnded,
} from '../../agent/agent-options.ts';
import { spawn } from '../../host/linux/processes/spawn.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { entryFile } from '../../lib/process/entry-points.ts';
import { activityOf, describeProcess } from '../../lib/process/process-state.ts';
import { Watchdog } from '../../lib/process/watchdog.ts';
import { backoffMs } from '../../lib/time/backoff.ts';
import { type Clock, delayUnlessAborted } from '../../lib/time/clock.ts';
import type { TlsFiles } from '../../machinery/access/credentials.ts';
import type { BuiltIn } from '../../machinery/settings/built-ins.ts';
import type { AgentHandle } from '../platform.ts';

const pauseMs = { first: 200, most: 10_000, resetAfter: 60_000 };
const stopTimeoutMs = 10_000;
/** How long an unresponsive agent gets to dump its stack. */
const stackDumpTimeoutMs = 2_000;
/** Added to the pods' grace period: an agent that dies meanwhile is restarted and continues. */
const podsEndedMs = 15_000;

/** The built-ins that an agent runs. */
const agentBuiltIns: readonly BuiltIn[] = [
  'acme',
  'dns',
  'gateway',
  'ingress',
  'load-balancer',
  'mdns',
  'network-policy',
  'service-proxy',
];

const noResponse: AgentResponse = { executorSilentMs: 0, debugged: false };

export interface AgentProcesses {
  spawn(options: AgentOptions): ChildProcess;
  describe(pid: number): unknown;
}

function linuxProcesses(entry = entryFile('agent')): AgentProcesses {
  // On SIGINT the agent dumps its stack, even in an endless loop, and exits. It has its own session, so that it does not get the
  // terminal's SIGINT.
  const flags = [
    '--trace-sigint',
    '--max-semi-space-size=2',
    // A terminated pod takes 30 KB or more, and one node may have all 12,500 that a cluster keeps.
    '--max-old-space-size=1024',
    '--disable-warning=ExperimentalWarning',
  ];
  return {
    spawn: (options) =>
      spawn(process.execPath, [...flags, entry, JSON.stringify(options)], {
        stdio: ['pipe', 'inherit', 'inherit', 'ipc'],
        detached: true,
      }),
    describe: describeProcess,
  };
}

export interface AgentProcessOptions {
  agent: AgentOptions;
  /** Default: the agent of this build. */
  entry?: string;
  /** Default: Linux processes. */
  processes?: AgentProcesses;
  clock: Clock;
  logger: Logger;
}

export class AgentProcess implements AgentHandle {
  readonly #options: AgentProcessOptions;
  readonly #processes: AgentProcesses;
  readonly #abort = new AbortController();
  #child: ChildProcess | undefined;
  #loop: Promise<void> | undefined;
  #begun = false;
  #watch: Watchdog | undefined;
  #lastResponse: AgentResponse = noResponse;
  #tls: TlsFiles | undefined;
  #tokenKey: string | undefined;
  #balancerAddresses: readonly string[] | undefined;
  #trustedProxies: readonly string[] | undefined;
  #disabled: readonly BuiltIn[];
  #trialPod: PromiseWithResolvers<string | undefined> | undefined;
  /** Resolves when the pods have stopped. Undefined until the host shuts down. */
  #podsEnded: PromiseWithResolvers<void> | undefined;

  constructor(options: AgentProcessOptions) {
    this.#options = options;
    this.#disabled = options.agent.disabled ?? [];
    this.#processes = options.processes ?? linuxProcesses(options.entry);
  }

  get pid(): number | undefined {
    return this.#child?.pid;
  }

  get silentMs(): number {
    return this.#watch?.silentMs ?? 0;
  }

  get executorSilentMs(): number {
    return this.#lastResponse.executorSilentMs;
  }

  get failures(): AgentResponse['failures'] {
    return this.#lastResponse.failures;
  }

  prepare(): void {
    this.#loop ??= this.#keepRunning();
  }

  start(): void {
    this.#begun = true;
    if (this.#child) send(this.#child, 'begin');
    this.prepare();
  }

  renewTls(tls: TlsFiles): void {
    this.#tls = tls;
    if (this.#child) send(this.#child, { tls });
  }

  signTokensWith(tokenKey: string): void {
    if (tokenKey === this.#tokenKey) return;
    this.#tokenKey = tokenKey;
    if (this.#child) send(this.#child, { tokenKey });
  }

  balanceAt(balancerAddresses: readonly string[]): void {
    if (isDeepStrictEqual(balancerAddresses, this.#balancerAddresses ?? this.#options.agent.balancerAddresses ?? [])) return;
    this.#balancerAddresses = balancerAddresses;
    if (this.#child) send(this.#child, { balancerAddresses });
  }

  trustProxies(trustedProxies: readonly string[]): void {
    if (isDeepStrictEqual(trustedProxies, this.#trustedProxies)) return;
    this.#trustedProxies = trustedProxies;
    if (this.#child) send(this.#child, { trustedProxies });
  }

  disable(builtIns: readonly BuiltIn[]): void {
    const ofAgent = (names: readonly BuiltIn[]) => names.filter((name) => agentBuiltIns.includes(name));
    if (isDeepStrictEqual(ofAgent(builtIns), ofAgent(this.#disabled))) return;

    this.#disabled = builtIns;
    this.#options.logger.info({ disabled: builtIns }, 'restarting the agent with other built-ins; containers keep running');
    this.#child?.kill('SIGTERM');
  }

  async tryPod(): Promise<string | undefined> {
    this.#trialPod = Promise.withResolvers();
    if (this.#child) send(this.#child, 'try a pod');

    const problem = await this.#trialPod.promise;
    this.#trialPod = undefined;
    return problem;
  }

  async endPods(): Promise<void> {
    const { clock, agent } = this.#options;
    const graceMs = agent.switchOffGrace?.totalMs ?? 0;
    if (graceMs === 0) return;
    this.#podsEnded ??= Promise.withResolvers();
    if (this.#child) send(this.#child, 'end your pods');
    const done = new AbortController();
    const over = delayUnlessAborted(clock, graceMs + podsEndedMs, done.signal);
    await Promise.race([this.#podsEnded.promise, over]);
    done.abort();
  }

  /** Sends SIGTERM, and SIGKILL after a while. Containers keep running in either case. */
  async stop(): Promise<void> {
    this.#abort.abort(new Error('stopped'));
    const child = this.#child;
    child?.kill('SIGTERM');
    const timer = this.#options.clock.setTimer(stopTimeoutMs, () => child?.kill('SIGKILL'));
    await this.#loop;
    timer.cancel();
  }

  async #keepRunning(): Promise<void> {
    const { clock, logger, agent } = this.#options;
    const { signal } = this.#abort;
    let waitMs = pauseMs.first;
    while (!signal.aborted) {
      const startedMs = clock.monotonicMs();
      const disabled = this.#disabled;
      const outcome = await this.#runOnce({ ...agent, disabled });
      if (signal.aborted) return;
      if (disabled !== this.#disabled) continue;

      waitMs = clock.monotonicMs() - startedMs > pauseMs.resetAfter ? pauseMs.first : backoffMs(1, waitMs, pauseMs.most);
      logger.warn({ code: 'AgentExited', outcome, waitMs }, 'the agent exited and will be restarted');
      await delayUnlessAborted(clock, waitMs, signal);
    }
  }

  /** Resolves with how the agent exited. Its stdin is a pipe from this process, so it notices when this process dies. */
  #runOnce(agent: AgentOptions): Promise<string> {
    return new Promise((resolve) => {
      const child = this.#processes.spawn(this.#begun ? agent : { ...agent, waits: true });
      this.#child = child;
      if (this.#tls) send(child, { tls: this.#tls });
      if (this.#tokenKey !== undefined) send(child, { tokenKey: this.#tokenKey });
      if (this.#balancerAddresses) send(child, { balancerAddresses: this.#balancerAddresses });
      if (this.#trustedProxies) send(child, { trustedProxies: this.#trustedProxies });
      if (this.#podsEnded) send(child, 'end your pods');
      if (this.#trialPod) send(child, 'try a pod');
      const watch = this.#startWatchdog(child);
      const end = (outcome: string) => {
        watch.stop();
        resolve(outcome);
      };
      child.once('error', (error) => end(error.message));
      child.once('exit', (code, signal) => end(signal ?? `exit code ${code}`));
    });
  }

  #startWatchdog(child: ChildProcess): Watchdog {
    const { clock, logger } = this.#options;
    let response = Promise.withResolvers<void>();
    this.#lastResponse = noResponse;
    child.on('message', (message: AgentMessage) => {
      if (message === podsEnded) return this.#podsEnded?.resolve();
      if ('trialPod' in message) return this.#trialPod?.resolve(message.trialPod.problem);
      this.#lastResponse = message;
      response.resolve();
    });
    const watch = new Watchdog({
      clock,
      request: () => {
        response = Promise.withResolvers();
        send(child, 'how are you');
        return response.promise;
      },
      activity: () => activityOf(child.pid),
      onSilent: () => {
        if (this.#lastResponse.debugged || child.pid === undefined) return;
        const fields = {
          code: 'AgentUnresponsive',
          silentMs: watch.silentMs,
          pid: child.pid,
          state: this.#processes.describe(child.pid),
        };
        logger.error(
          fields,
          `killing the agent: unresponsive for ${watch.silentMs / 1000} s; the next lines may show where it hung`,
        );
        child.kill('SIGINT');
        const timer = clock.setTimer(stackDumpTimeoutMs, () => child.kill('SIGKILL'));
        child.once('exit', () => timer.cancel());
      },
    });
    this.#watch = watch;
    watch.start();
    return watch;
  }
}

/** When the message cannot be sent, the agent is exiting; its exit event follows. */
function send(agent: ChildProcess, message: DaemonMessage): void {
  agent.send(message, () => undefined);
}
