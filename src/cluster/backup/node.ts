/** Backs up the cluster state when a backup is due and no other node is making it. */

import { hash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { oneChunk } from '../../backup/chunks.ts';
import type { ReadProgress } from '../../backup/points/replacement.ts';
import { locationOf } from '../../backup/repository.ts';
import { keepsFewer } from '../../backup/retention.ts';
import { backupName, backupOf } from '../../backup/state-names.ts';
import { verifyEveryMsDefault } from '../../backup/target.ts';
import type { BackupSettings } from '../../backup/targets/index.ts';
import { attempts } from '../../lib/async/attempts.ts';
import { poll } from '../../lib/async/poll.ts';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { NodeError } from '../../lib/node-error.ts';
import type { Random } from '../../lib/random.ts';
import { destroy } from '../../lib/removal.ts';
import { type Clock, delayUnlessAborted } from '../../lib/time/clock.ts';
import type { DiskPolicy } from '../../machinery/nodes/disk-shares.ts';
import type { BackupInventory, BackupNode, BackupState, LastBackup, PointStatus } from '../../rpc/messages/backup.ts';
import { Reconciler } from '../part.ts';
import { AttemptTimeout } from './attempt-timeout.ts';
import type { ReadInventory } from './calls.ts';
import { stateMemory } from './foreign-states.ts';
import { guardOf, knownTarget } from './known-target.ts';
import { BackupLease } from './lease.ts';
import type { BackupTask, SavedBackup } from './linux/tasks.ts';
import { hasNewVolumes, NewVolumes, newVolumesPollMs } from './new-volumes.ts';
import { refuseRehearsal } from './pause.ts';
import { dueInMs, regularMsOf } from './plan.ts';
import type { PointUpdate, UpdatedPoints } from './point-update.ts';
import type { BackupRecords } from './record.ts';

export interface BackupSchedulerOptions {
  nodeName: string;
  /** The initial settings; see `follow`. Undefined: this node makes no backups. */
  settings: BackupSettings | undefined;
  records: BackupRecords;
  clusterId: (signal: AbortSignal) => Promise<string>;
  snapshot: (signal: AbortSignal) => Promise<AsyncIterable<Uint8Array>>;
  inventory: ReadInventory;
  /** If unset, uploads do not resume. */
  stagingDir?: string;
  diskPolicy?: DiskPolicy;
  run: <T>(task: BackupTask, content: AsyncIterable<Uint8Array> | undefined, signal: AbortSignal) => Promise<T>;
  clock: Clock;
  random: Random;
  logger: Logger;
}

/** The poll intervals while another node may be making a backup. */
const pollMs = { least: 1_000, due: 15_000, most: 600_000 };
/** The node that made the last backup goes first: the target may not exist on the others. */
const othersWaitMs = 30_000;
/** The maximum backoff after a failure; another node tries at once. */
const retryMsMax = 300_000;
/** How long a requested backup waits for another to finish. */
const busyTimeoutMs = 60_000;
/** Between two rounds of pruning, the lease is free for requested backups. */
const roundPauseMs = 30_000;

const digestOf = (...values: unknown[]) => hash('sha256', JSON.stringify(values));
const retentionOf = ({ keep, calendar }: BackupSettings) => ({ keep, ...calendar });

export class BackupScheduler {
  readonly #options: BackupSchedulerOptions;
  readonly #lease: BackupLease;
  readonly #timeout: AttemptTimeout;
  readonly #newVolumes: NewVolumes;
  readonly #stopping = new AbortController();
  #targetChanged = new AbortController();
  #settings: BackupSettings | undefined;
  readonly #task: Reconciler;
  #waitMs = 0;
  /** This node's backup work in progress. */
  #inFlight: Promise<unknown> = Promise.resolve();
  /** This node's registration in the cluster. */
  #maker: BackupNode | undefined;
  /** Monotonic time. */
  #pausedUntilMs = 0;
  /** Until a backup has applied it. */
  #isRetentionLower = false;
  /** Set while pruning needs further rounds. Not in the target, which may be full. */
  #progress: ReadProgress | undefined;
  /** Pruning, or the verification of image archives, needs a further round. */
  #hasRound = false;

  constructor(options: BackupSchedulerOptions) {
    this.#options = options;
    this.#settings = options.settings;
    this.#lease = new BackupLease(options.records, options.nodeName, options.clock, options.random);
    const { clock, logger } = options;
    this.#timeout = new AttemptTimeout(clock);
    this.#newVolumes = new NewVolumes(clock);
    this.#task = new Reconciler({
      name: 'backups',
      clock,
      logger,
      intervalMs: () => Math.min(pollMs.most, Math.max(pollMs.least, this.#waitMs)),
      reconcile: async () => {
        this.#waitMs = pollMs.due;
        this.#waitMs = await this.#reconcile(this.#stopping.signal);
      },
      failure: (error) => logger.debug({ error }, "failed to read the cluster's backup status"),
    });
  }

  /** Applies new settings. A backup in progress continues, unless the target changes: the old one may hang. */
  follow(settings: BackupSettings | undefined): void {
    if (isDeepStrictEqual(settings, this.#settings)) return;
    if (this.#settings && locationOf(this.#settings.place) !== (settings && locationOf(settings.place))) {
      this.#targetChanged.abort(new NodeError('BackupFailed', 'the backup target has changed'));
      this.#targetChanged = new AbortController();
      this.#progress = undefined;
      this.#hasRound = false;
    }

    if (settings && this.#settings && keepsFewer(retentionOf(settings), retentionOf(this.#settings)))
      this.#isRetentionLower = true;

    this.#settings = settings;
    this.#maker = undefined;
    this.#pausedUntilMs = 0;
    this.#task.now();
  }

  start(): void {
    this.#task.start();
  }

  async stop(): Promise<void> {
    this.#stopping.abort(new NodeError('Stopped', 'the daemon is stopping'));
    await this.#task.stop();
  }

  /** Makes a backup now, due or not. Throws NodeError 'BackupFailed'. */
  async now(): Promise<LastBackup> {
    const { records, clock } = this.#options;
    const settings = this.#settings;
    if (!settings)
      throw new NodeError(
        'BackupFailed',
        'backup.to is not set: specify a file, or set a backup target with: kontiki setup backups TARGET',
      );
    const { signal } = this.#stopping;
    const late = delayUnlessAborted(clock, busyTimeoutMs, signal);
    const isFree = await Promise.race([this.#inFlight.then(() => true), late]);
    if (!isFree) throw new NodeError('BackupFailed', 'a backup is already running on this node: try again when it has finished');
    const isLeaseFree = async () => this.#lease.isFree((await records.read(signal)).turn);
    await poll({ clock, intervalMs: pollMs.least, timeoutMs: busyTimeoutMs, signal }, isLeaseFree);

    return this.#exclusively(async () => {
      const { turn, origin } = await records.read(signal);
      refuseRehearsal({ origin });
      const made = this.#lease.isFree(turn)
        ? await this.#lease.hold(turn, (lost, confirm) => this.#make(settings, lost, confirm), signal)
        : undefined;
      if (this.#hasRound) this.#task.now();
      if (made) return made.result;
      throw new NodeError('BackupFailed', `a backup is already running on ${turn?.nodeName ?? 'another node'}`);
    });
  }

  /** The settings that apply now. */
  get settings(): BackupSettings | undefined {
    return this.#settings;
  }

  /** Aborts when the current target is replaced. */
  get targetChanged(): AbortSignal {
    return this.#targetChanged.signal;
  }

  async reportImageProblem(imageProblem: string | undefined, signal: AbortSignal): Promise<void> {
    const { nodeName, records } = this.#options;
    const known = this.#maker;
    if (!known || known.imageProblem === imageProblem) return;

    const maker = { ...known, imageProblem };
    await records.setMaker({ nodeName, maker }, signal);
    if (this.#maker === known) this.#maker = maker;
  }

  /** Serializes local work: the lease excludes only other nodes. */
  #exclusively<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#inFlight.then(work);
    this.#inFlight = Promise.allSettled([done]);
    return done;
  }

  /** Resolves with the delay until the next run. */
  async #reconcile(signal: AbortSignal): Promise<number> {
    const { records, nodeName, clock } = this.#options;
    const settings = this.#settings;
    if (!settings) {
      await records.setMaker({ nodeName }, signal);
      return pollMs.most;
    }
    const backupState = await records.read(signal);
    await this.#register(settings, backupState, signal);
    if (backupState.origin?.pause) return pollMs.due;
    const isNext = (backupState.last?.nodeName ?? nodeName) === nodeName;
    const waitMs = isNext ? 0 : othersWaitMs;
    const nextMs = Math.min(
      this.#dueInMs(backupState.last, settings.everyMs + waitMs),
      this.#newVolumes.dueInMs(backupState, waitMs),
    );
    const dueMs = Math.max(nextMs, this.#pausedUntilMs - clock.monotonicMs());
    if (dueMs > 0 && !this.#hasRound) return isNext ? Math.min(dueMs, newVolumesPollMs) : dueMs;
    if (!this.#lease.isFree(backupState.turn)) return pollMs.due;
    if (dueMs > 0) return Math.min(dueMs, await this.#continuePruning(settings, backupState, signal));

    const makeIfDue = async (lost: AbortSignal, confirm: () => Promise<void>) => {
      // Another node may have made one since.
      const state = await records.read(lost);
      const isExtra = this.#dueInMs(state.last, settings.everyMs) > 0;
      if (!isExtra || hasNewVolumes(state)) await this.#make(settings, lost, confirm, { mayResume: true, isExtra });
    };
    await this.#exclusively(() => this.#lease.hold(backupState.turn, makeIfDue, signal)).catch(() => {
      if (settings === this.#settings) this.#pausedUntilMs = clock.monotonicMs() + Math.min(settings.everyMs, retryMsMax);
    });
    return pollMs.least;
  }

  /** Resolves with the delay until the next round. */
  async #continuePruning({ place, keep, calendar }: BackupSettings, { turn }: BackupState, signal: AbortSignal): Promise<number> {
    const { clusterId, inventory, logger } = this.#options;
    const { targetChanged } = this;
    const round = async (lost: AbortSignal, confirm: () => Promise<void>) => {
      const limited = this.#timeout.start(AbortSignal.any([lost, targetChanged]));
      const task = { place, keep, calendar, clusterId: await clusterId(limited) };
      await this.#prune(task, { inventory: await inventory(limited) }, confirm, limited);
    };

    try {
      await this.#exclusively(() => this.#lease.hold(turn, round, signal));
      return roundPauseMs;
    } catch (error) {
      const problem = errorMessage(error);
      logger.warn({ to: place.to, problem }, 'failed to prune backups; retrying');
      await this.#reportProblem(problem, signal, errorCode(error));
      return retryMsMax;
    }
  }

  /** A lower retention needs a new point at once: the old ones keep their volume backups, and the target may be full. */
  #dueInMs(last: LastBackup | undefined, everyMs: number): number {
    const { nodeName, clock } = this.#options;
    return this.#isRetentionLower && last?.nodeName === nodeName ? 0 : dueInMs(last, everyMs, clock.wallMs());
  }

  /** Registers this node as one that makes backups. */
  async #register({ place, everyMs }: BackupSettings, { makers }: BackupState, signal: AbortSignal): Promise<void> {
    if (this.#maker) return;
    const { nodeName, records, clock } = this.#options;
    const known = makers.find((maker) => maker.nodeName === nodeName);
    const isSame = known?.to === place.to && known.everyMs === everyMs;
    const remembered = known?.repository && { repository: known.repository };
    const maker = isSame ? known : { nodeName, to: place.to, everyMs, sinceMs: clock.wallMs(), ...remembered };
    if (!isSame) await records.setMaker({ nodeName, maker }, signal);
    if (this.#settings?.place === place) this.#maker = maker;
  }

  /** A requested backup must have all earlier writes, so it resumes no upload. */
  async #make(
    settings: BackupSettings,
    signal: AbortSignal,
    confirm: () => Promise<void>,
    { mayResume = false, isExtra = false } = {},
  ): Promise<LastBackup> {
    const { logger } = this.#options;
    const { place, keep, calendar } = settings;
    const limited = this.#timeout.start(AbortSignal.any([signal, this.targetChanged]));
    try {
      const task = { place, keep, calendar, clusterId: await this.#options.clusterId(limited) };
      const steps = attempts();
      // `steps.end` throws the error.
      const attempted = <T>(step: Promise<T>) => steps.attempt(step).then(() => step.catch(() => undefined));
      const inventory = await attempted(this.#options.inventory(limited));
      const { saved, added } = (await attempted(this.#save(task, settings, { inventory, mayResume, isExtra }, limited))) ?? {};

      // Prune even after a failure: the disk may be full, and `keep` lower than before.
      const points = await attempted(this.#prune(task, { added, inventory }, confirm, limited));
      steps.end();

      await this.#reportProblem(undefined, signal);
      return { ...saved!, points };
    } catch (error) {
      this.#timeout.failed();
      const problem = errorMessage(error);
      logger.warn({ to: place.to, problem }, 'cluster backup failed; retrying');
      await this.#reportProblem(problem, signal, errorCode(error)).catch(() => undefined);
      throw error;
    }
  }

  async #save(
    base: BackupTask,
    settings: BackupSettings,
    { inventory, mayResume, isExtra }: { inventory?: BackupInventory; mayResume: boolean; isExtra: boolean },
    signal: AbortSignal,
  ) {
    const { nodeName, snapshot, run, records, stagingDir, clock, logger } = this.#options;
    const { key, origin, ...state } = await records.read(signal);
    const nowMs = clock.wallMs();
    const newName = backupName(nowMs, base.clusterId);
    const task: BackupTask = { ...base, name: newName, place: knownTarget(base.place, state, nodeName) };
    task.check = { guard: guardOf(base.clusterId, state), memory: stateMemory(state.last) };
    if (!key) task.isUndecided = true;
    if (origin && !origin.pause) task.origin = origin;

    // A later backup, another key or a restore makes an interrupted upload obsolete.
    const context = digestOf(locationOf(base.place), base.clusterId, state.last?.name, key, origin);
    const note = digestOf(inventory);
    if (stagingDir) task.staging = { dir: stagingDir, diskPolicy: this.#options.diskPolicy, context, note, mayResume };

    const { bytes, sha256, encrypted, repository, resumed } = await run<SavedBackup>(task, await snapshot(signal), signal);
    const name = resumed?.name ?? newName;
    const savedMs = resumed ? Date.parse(backupOf(name)!.savedAt) : nowMs;
    const saved: LastBackup = {
      name,
      to: task.place.to,
      nodeName,
      savedMs,
      bytes,
      sha256,
      encrypted,
      repositoryId: repository?.id,
    };
    if (state.last?.repositoryId === saved.repositoryId) saved.points = state.last?.points;
    // A resumed upload has an earlier state.
    const { volumeIds } = (resumed ? state.last : state) ?? {};
    if (volumeIds) saved.volumeIds = volumeIds;
    if (isExtra && state.last) saved.regularMs = regularMsOf(state.last);
    await records.setLast(saved, signal);
    await this.#remember(repository, signal);
    if (settings === this.#settings) this.#isRetentionLower = false;
    logger.info({ name, to: saved.to, bytes }, 'cluster backup saved');

    // A changed inventory does not describe the earlier state. Its point is rebuilt from the backups of its time.
    if (resumed && resumed.note !== note) return { saved, added: undefined };

    const imagesExcluded = settings.skipImages === true;
    return { saved, added: { name, state: { bytes, sha256 }, recipient: key?.recipient ?? undefined, imagesExcluded, isExtra } };
  }

  /** Only the confirmed lease holder may remove anything. */
  async #prune(
    task: BackupTask,
    update: PointUpdate,
    confirm: () => Promise<void>,
    signal: AbortSignal,
  ): Promise<PointStatus | undefined> {
    const removal = { reason: { type: 'retention', setting: 'backup.keep' }, logger: this.#options.logger } as const;
    await confirm();
    return destroy(`backups in ${task.place.to} beyond the latest ${task.keep}`, removal, () =>
      this.#updatePoints(task, update, signal),
    );
  }

  async #updatePoints(task: BackupTask, update: PointUpdate, signal: AbortSignal): Promise<PointStatus | undefined> {
    const { nodeName, run, records, clock } = this.#options;
    const state = await records.read(signal);
    const { last } = state;
    const check = { guard: guardOf(task.clusterId, state), memory: stateMemory(last, !update.added) };
    const verification = { everyMs: this.#settings?.verifyEveryMs ?? verifyEveryMsDefault, nowMs: clock.wallMs() };
    const content = oneChunk(Buffer.from(JSON.stringify({ ...update, last, progress: this.#progress, verification })));
    const { status, problem, progress } = await run<UpdatedPoints>({ ...task, check }, content, signal);
    // A worker may write only its own records.
    const isRecorded = status !== undefined && last?.nodeName === nodeName;
    this.#progress = progress;
    this.#hasRound = progress !== undefined || (isRecorded && status.archives?.after !== undefined);

    if (isRecorded) await records.setLast({ ...last, points: status }, signal);
    if (problem) throw new NodeError('BackupFailed', problem);
    return status;
  }

  async #remember(repository: BackupNode['repository'], signal: AbortSignal): Promise<void> {
    const { nodeName, records } = this.#options;
    const known = this.#maker;
    if (!known || isDeepStrictEqual(known.repository, repository)) return;

    const { problem: _, ...maker } = { ...known, repository };
    await records.setMaker({ nodeName, maker }, signal);
    if (this.#maker === known) this.#maker = maker;
  }

  async #reportProblem(message: string | undefined, signal: AbortSignal, code?: string): Promise<void> {
    const { nodeName, records, clock } = this.#options;
    const known = this.#maker;
    if (!known || (!message && !known.problem)) return;
    const { problem: _, ...rest } = known;
    const cause = code === 'NoRepository' && { isRepositoryMissing: true as const };
    const maker = { ...rest, ...(message ? { problem: { message, atMs: clock.wallMs(), ...cause } } : {}) };
    await records.setMaker({ nodeName, maker }, signal);
    if (this.#maker === known) this.#maker = maker;
  }
}
