/**
 * The agent's side of the executor: see Executor in types.ts and executor.pl. Limits: 32 concurrent commands, 1,000 queued ones; further
 * ones fail with 'ExecutorBusy'. If the executor process dies, its commands are killed and fail with 'ExecutorLost', and a new process
 * starts at once for the queued ones. A process that no longer responds is killed.
 */
import type { ChildProcess } from 'node:child_process';
import { BoundedQueue } from '../../../lib/async/bounded-queue.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import { activityOf, describeProcess } from '../../../lib/process/process-state.ts';
import { Watchdog } from '../../../lib/process/watchdog.ts';
import { FrameReader } from '../../../lib/streams/frames.ts';
import { type Clock, systemClock, type Timer } from '../../../lib/time/clock.ts';
import { HostError } from '../../errors.ts';
import type { CommandOptions, CommandResult, DetachOptions, Executor } from '../../executor.ts';
import { namedArguments, perlProgram } from '../perl/programs.ts';
import { namedCalls } from '../perl/system-call-table.ts';
import { spawn } from '../processes/spawn.ts';
import { type DetachRequest, type ExecutorReply, encodeRequest, type RunRequest, replyOf } from './executor-protocol.ts';

export interface ExecutorOptions {
  logger: Logger;
  /** Concurrent commands. Default 32. */
  concurrency?: number;
  /** Queued commands. Default 1,000. Further ones are refused, and tried again later. */
  queueLength?: number;
  /** Called with each new executor process before its first command. Must end all leftovers of the previous one. */
  prepare?: (pid: number) => Promise<void>;
  /** The clock for detecting an unresponsive executor. Default: the system clock. */
  clock?: Clock;
}

type Ended = Extract<ExecutorReply, { kind: 'ended' }>;
type Detached = Extract<ExecutorReply, { kind: 'detached' }>;

interface Job {
  request: RunRequest | DetachRequest;
  outcome: PromiseWithResolvers<Ended | Detached>;
  /** Known once the command runs. */
  pid?: number;
  state: 'waiting' | 'running' | 'done';
}

const newJob = (request: Job['request']): Job => ({ request, outcome: Promise.withResolvers(), state: 'waiting' });

/** A command that runs longer is killed with its process group. */
const timeoutMsDefault = 60_000;
/** When all slots are taken and no command ends for this long, the commands give up their slots: they may wait for a hung mount. */
const slotMs = 2_000;
/** Commands with or without a slot. Further ones stay queued. */
const runningMax = 512;
/** The shortest time between two starts of an executor that keeps dying. */
const restartIntervalMs = 1_000;

/** The program is beside this file in the sources, beside the bundle in a build. */
const program = perlProgram('executor.pl');

/** Resolves when the executor process runs. */
export async function createExecutor(options: ExecutorOptions): Promise<ExecutorClient> {
  const executor = new ExecutorClient(options);
  await executor.start();
  return executor;
}

export class ExecutorClient implements Executor {
  readonly #logger: Logger;
  readonly #concurrency: number;
  readonly #queue: BoundedQueue<Job>;
  readonly #prepare: ExecutorOptions['prepare'];
  readonly #jobs = new Map<number, Job>();
  /** The jobs that count against the concurrency. */
  readonly #slots = new Set<number>();
  #slotTimer: Timer | undefined;
  readonly #clock: Clock;
  #watch: Watchdog | undefined;
  #pong: PromiseWithResolvers<void> = Promise.withResolvers();
  #child: ChildProcess | undefined;
  /** The process is ready for commands. */
  #ready = false;
  #startedMs = 0;
  #restartTimer: NodeJS.Timeout | undefined;
  #nextId = 1;
  #closed = false;
  #exited: Promise<void> = Promise.resolve();

  constructor({ logger, concurrency = 32, queueLength = 1_000, prepare, clock = systemClock }: ExecutorOptions) {
    this.#clock = clock;
    this.#logger = logger;
    this.#prepare = prepare;
    this.#concurrency = concurrency;
    this.#queue = new BoundedQueue(queueLength);
  }

  get pid(): number | undefined {
    return this.#child?.pid;
  }

  /** How long the executor has been unresponsive. */
  get silentMs(): number {
    return this.#watch?.silentMs ?? 0;
  }

  start(): Promise<void> {
    // The output of commands is parsed and shown, so it must not depend on the user's language.
    const env = { ...process.env, LC_ALL: 'C', LD_BIND_NOW: '1' };
    const calls = namedCalls('exit_group', 'setsid', 'dup3', 'clock_gettime', 'rt_sigprocmask', 'signalfd4');
    const child = spawn('perl', [program, ...namedArguments(calls)], { stdio: ['pipe', 'pipe', 'inherit'], env });
    this.#child = child;
    this.#startedMs = performance.now();
    const reader = new FrameReader(Number.POSITIVE_INFINITY, (message) => this.#receive(replyOf(message)));
    child.stdout.on('data', (chunk: Buffer) => reader.push(chunk));
    // A request that cannot be sent means that the process is ending; its exit settles the job.
    child.stdin.on('error', () => {});
    // Starting or killing failed; 'exit' reports the rest.
    child.on('error', (error) => this.#logger.warn({ error }, 'executor process error'));
    // The commands that it started are known only once its last messages are read.
    const read = new Promise<void>((resolve) => child.stdout.once('close', resolve));
    this.#exited = new Promise<void>((resolve) => {
      child.once('exit', async (exitCode, signal) => {
        await read;
        this.#lost(child, `exit code ${exitCode}, signal ${signal}`);
        resolve();
      });
    });
    this.#watchOver(child);
    const spawned = new Promise<void>((resolve, reject) => {
      child.once('spawn', () => resolve());
      child.once('error', (error) => {
        // There is no 'exit' event for a process that never started.
        if (child.pid === undefined) this.#lost(child, error.message);
        reject(new HostError('ExecutorLost', `failed to start the executor process: ${error.message}`, {}, error));
      });
    });
    return spawned.then(() => this.#prepared(child));
  }

  #watchOver(child: ChildProcess): void {
    const watch = new Watchdog({
      clock: this.#clock,
      request: () => {
        this.#pong = Promise.withResolvers();
        child.stdin?.write(encodeRequest({ kind: 'ping', id: 0 }));
        return this.#pong.promise;
      },
      activity: () => activityOf(child.pid),
      onSilent: () => {
        if (child.pid === undefined) return;
        const commands = [...this.#jobs.values()].map(({ request: { command, args } }) =>
          `${command} ${args[0] ?? ''}`.trimEnd(),
        );
        const fields = { pid: child.pid, state: describeProcess(child.pid), commands };
        this.#logger.error(fields, `the executor process has not responded for ${watch.silentMs / 1000} s; killing it`);
        child.kill('SIGKILL');
      },
    });
    this.#watch = watch;
    watch.start();
    child.once('exit', () => watch.stop());
  }

  async #prepared(child: ChildProcess): Promise<void> {
    try {
      await this.#prepare?.(child.pid!);
    } catch (error) {
      // When the executor exits, a new process is started.
      child.kill('SIGKILL');
      throw error;
    }
    if (this.#child !== child) return;
    this.#ready = true;
    this.#pump();
  }

  async run(command: string, args: readonly string[], options: CommandOptions = {}): Promise<CommandResult> {
    const { stdin, env, cwd, timeoutMs = timeoutMsDefault, signal } = options;
    signal?.throwIfAborted();
    const job = newJob({ kind: 'run', id: this.#nextId++, command, args, stdin, env, cwd, timeoutMs });
    const abort = () => this.#abort(job, signal?.reason);
    signal?.addEventListener('abort', abort, { once: true });
    try {
      const ended = (await this.#submit(job)) as Ended;
      // The command has ended by now, so an aborted caller never races with what it left running.
      signal?.throwIfAborted();
      const details = { command, args, exitCode: ended.exitCode, stderr: ended.stderr };
      if (ended.timedOut) {
        const why = `timed out after ${timeoutMs} ms`;
        throw new HostError('CommandFailed', `${command}: ${why}`, { ...details, why, timeoutMs });
      }
      return { exitCode: ended.exitCode, signal: ended.signal, stdout: ended.stdout, stderr: ended.stderr };
    } finally {
      signal?.removeEventListener('abort', abort);
    }
  }

  async check(command: string, args: readonly string[], options?: CommandOptions): Promise<string> {
    const { exitCode, signal, stdout, stderr } = await this.run(command, args, options);
    if (exitCode === 0) return stdout;
    const why = stderr.trim().slice(-2_000) || stdout.trim().slice(-2_000) || 'no output';
    const how = signal ? `signal ${signal}` : `exit code ${exitCode}`;
    const message = `${command} ${args[0] ?? ''}: ${how}: ${why}`;
    throw new HostError('CommandFailed', message, { command, args, exitCode, signal, stderr });
  }

  async detach(command: string, args: readonly string[], options: DetachOptions): Promise<{ pid: number; line: string }> {
    const { cwd, syncPipe = false } = options;
    const env = { ...(syncPipe ? { _OCI_SYNCPIPE: '3' } : {}), ...options.env };
    const job = newJob({ kind: 'detach', id: this.#nextId++, command, args, env, cwd, syncPipe });
    const { pid, line } = (await this.#submit(job)) as Detached;
    return { pid, line };
  }

  async close(): Promise<void> {
    this.#closed = true;
    clearTimeout(this.#restartTimer);
    for (const job of this.#queue.drain()) this.#settle(job, new HostError('ExecutorLost', 'the executor is closed'));
    this.#child?.stdin?.end();
    await this.#exited;
  }

  #submit(job: Job): Promise<Ended | Detached> {
    if (this.#closed) throw new HostError('ExecutorLost', 'the executor is closed');
    if (!this.#queue.push(job)) {
      throw new HostError('ExecutorBusy', `the executor queue is full: ${this.#queue.size} commands are waiting`, {
        command: job.request.command,
      });
    }
    this.#pump();
    return job.outcome.promise;
  }

  #pump(): void {
    const child = this.#child;
    while (this.#ready && child && this.#slots.size < this.#concurrency && this.#jobs.size < runningMax) {
      const job = this.#queue.shift();
      if (!job) return;
      if (job.state === 'done') continue;
      job.state = 'running';
      this.#jobs.set(job.request.id, job);
      this.#slots.add(job.request.id);
      child.stdin?.write(encodeRequest(job.request));
    }

    if (this.#queue.size === 0 || this.#slots.size === 0) return;
    this.#slotTimer ??= this.#clock.setTimer(slotMs, () => {
      this.#freeSlots(...this.#slots);
      this.#pump();
    });
  }

  #freeSlots(...ids: number[]): void {
    for (const id of ids) this.#slots.delete(id);
    this.#slotTimer?.cancel();
    this.#slotTimer = undefined;
  }

  #abort(job: Job, reason: unknown): void {
    if (job.state === 'waiting') this.#settle(job, reason);
    else if (job.state === 'running') this.#child?.stdin?.write(encodeRequest({ kind: 'kill', id: job.request.id }));
  }

  #receive(message: ExecutorReply): void {
    if (message.kind === 'pong') {
      this.#pong.resolve();
      return;
    }
    const job = this.#jobs.get(message.id);
    if (!job) return;
    if (message.kind === 'started') {
      job.pid = message.pid;
      return;
    }
    this.#jobs.delete(message.id);
    if (this.#slots.has(message.id)) this.#freeSlots(message.id);
    if (message.kind === 'failed') {
      const { command, args } = job.request;
      const why = message.message;
      this.#settle(job, new HostError('CommandFailed', `${command}: ${why}`, { command, args, why }));
    } else {
      job.state = 'done';
      job.outcome.resolve(message);
    }
    this.#pump();
  }

  #settle(job: Job, error: unknown): void {
    job.state = 'done';
    job.outcome.reject(error);
  }

  #lost(child: ChildProcess, why: string): void {
    if (this.#child !== child) return;
    this.#child = undefined;
    this.#ready = false;
    const jobs = [...this.#jobs.values()];
    this.#jobs.clear();
    this.#freeSlots(...this.#slots);
    for (const job of jobs) {
      if (job.pid !== undefined) killGroup(job.pid);
      this.#settle(job, new HostError('ExecutorLost', `the executor process exited (${why})`, { command: job.request.command }));
    }
    if (this.#closed) return;
    this.#logger.warn({ why, commands: jobs.length }, 'executor process exited; restarting it');
    const waitMs = Math.max(0, this.#startedMs + restartIntervalMs - performance.now());
    this.#restartTimer = setTimeout(() => this.#restart(), waitMs);
  }

  #restart(): void {
    this.start().catch((error) => this.#logger.error({ error }, 'failed to start the executor process'));
  }
}

function killGroup(pid: number): void {
  try {
    process.kill(-pid, 'SIGKILL');
  } catch {
    // The group has already ended with the executor.
  }
}
