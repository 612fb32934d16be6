/** The running backups and prunings of this node's volumes. */
import { locationOf } from '../../backup/repository.ts';
import type { BackupSettings } from '../../backup/target.ts';
import { waitAtMost } from '../../lib/async/promises.ts';
import { RepeatingTask } from '../../lib/async/repeating-task.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';

export interface BackupJobsOptions {
  /** Undefined when no backup target is configured. Rejects while backups are paused. */
  settings: (signal: AbortSignal) => Promise<BackupSettings | undefined>;
  clock: Clock;
  logger: Logger;
}

interface Job {
  volumes: readonly string[];
  /** It may run beside other small jobs. */
  isSmall: boolean;
  stop: AbortController;
  ended: Promise<void>;
  /** When its turn began to count (monotonic time). */
  turnSinceMs: number;
}

/** A job runs alone for this long. Then the next starts beside it, so that a large or hung volume does not block the others. */
const aloneMs = 120_000;
/** Each is a process. The last slot is shared in turns, and the jobs in the others always run to their end. */
const jobsMax = 3;
/** Small jobs mostly wait for the target. Each needs about 50 MB. A further one waits. */
const smallJobsMax = 10;
/** After this long, the job in the last slot is preempted if another is due. It resumes in its next turn. */
const turnMs = 900_000;
/** A turn ends after this long, even if its backup is still reading what an earlier attempt has read. */
const extendedTurnMsMax = 4 * 3_600_000;
const checkTargetMs = 10_000;

/** The reasons with which a job's signal aborts. */
export const targetChanged = new Error('the backup target has changed');
export const preempted = new Error('another volume has its turn');

export class BackupJobs {
  readonly #options: BackupJobsOptions;
  readonly #running = new Set<Job>();
  readonly #onEnded: (volumes: readonly string[], wasCancelled: boolean) => void;

  constructor(options: BackupJobsOptions, onEnded: (volumes: readonly string[], wasCancelled: boolean) => void) {
    this.#options = options;
    this.#onEnded = onEnded;
  }

  has(volume: string): boolean {
    return this.#jobOf(volume) !== undefined;
  }

  cancel(volume: string, reason: Error): void {
    this.#jobOf(volume)?.stop.abort(reason);
  }

  /** Lets the turn of the volume's job count from now. */
  extendTurn(volume: string): void {
    const job = this.#jobOf(volume);
    if (job) job.turnSinceMs = this.#options.clock.monotonicMs();
  }

  /** Resolves when the next job may start. Small jobs start beside each other. Any other job first waits for them. */
  async start(
    volumes: readonly string[],
    settings: BackupSettings | undefined,
    work: (cancelled: AbortSignal) => Promise<void>,
    mayOverlap = false,
  ): Promise<void> {
    const { clock } = this.#options;
    const others = this.#active();
    const isSmall = mayOverlap && others.length < smallJobsMax && others.every((each) => each.isSmall);
    const turn = isSmall ? Promise.resolve() : this.#freeSlot(others);

    const stop = new AbortController();
    const ended = turn
      .then(() => this.#run(settings, stop, work))
      .finally(() => {
        this.#running.delete(job);
        this.#onEnded(volumes, stop.signal.aborted);
      });
    const job: Job = { volumes, isSmall, stop, ended, turnSinceMs: clock.monotonicMs() };
    this.#running.add(job);
    await turn;

    if (!isSmall) await this.#awaitEndOfTurn(job);
    else if (others.length + 1 === smallJobsMax)
      await waitAtMost(clock, aloneMs, Promise.race([job, ...others].map((each) => each.ended)));
  }

  async ended(): Promise<void> {
    await Promise.all([...this.#running].map(({ ended }) => ended));
  }

  /** A small job that outlasts `aloneMs` counts as a large one from then on. */
  async #freeSlot(others: readonly Job[]): Promise<void> {
    const small = others.filter(({ isSmall }) => isSmall);
    await waitAtMost(this.#options.clock, aloneMs, Promise.all(small.map(({ ended }) => ended)));
    for (const job of small) job.isSmall = false;

    const left = this.#active().filter((job) => others.includes(job));
    for (const { stop } of left.slice(jobsMax - 1)) stop.abort(preempted);
  }

  async #awaitEndOfTurn(job: Job): Promise<void> {
    const { clock } = this.#options;
    const startedMs = clock.monotonicMs();
    job.turnSinceMs = startedMs;

    await waitAtMost(clock, aloneMs, job.ended);
    const active = this.#active();
    const leftMs = () => Math.min(job.turnSinceMs + turnMs, startedMs + extendedTurnMsMax) - clock.monotonicMs();
    while (active.length >= jobsMax && active.every((each) => this.#running.has(each)) && leftMs() > 0)
      await waitAtMost(clock, leftMs(), Promise.race(active.map((each) => each.ended)));
  }

  async #run(
    settings: BackupSettings | undefined,
    stop: AbortController,
    work: (cancelled: AbortSignal) => Promise<void>,
  ): Promise<void> {
    const { clock, logger } = this.#options;
    const location = (of: BackupSettings | undefined) => of && locationOf(of.place);
    const watch = new RepeatingTask({
      health: undefined,
      clock,
      intervalMs: checkTargetMs,
      run: async (signal) => {
        if (location(await this.#options.settings(signal)) !== location(settings)) stop.abort(targetChanged);
      },
      onError: (error) => logger.debug({ error }, 'failed to read the backup settings'),
    });

    watch.start();
    await work(stop.signal).catch((error: unknown) => logger.debug({ error }, 'failed to record the result of a volume backup'));
    await watch.stop();
  }

  /** Oldest first. */
  #active(): Job[] {
    return [...this.#running].filter(({ stop }) => !stop.signal.aborted);
  }

  #jobOf(volume: string): Job | undefined {
    return [...this.#running].find(({ volumes }) => volumes.includes(volume));
  }
}
