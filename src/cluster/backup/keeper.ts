/** Makes a backup of the cluster's state whenever one is due and no other machine does. */

import { isDeepStrictEqual } from 'node:util';
import type { BackupSettings } from '../../backup/targets/index.ts';
import { attempts } from '../../lib/attempts.ts';
import { type Clock, delay } from '../../lib/clock.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { NodeError } from '../../lib/node-error.ts';
import { destroy } from '../../lib/removal.ts';
import type { BackupNews, LastBackup, Maker } from '../../rpc/messages/backup.ts';
import type { BackupBook } from './book.ts';
import { backupName } from './names.ts';
import { dueInMs } from './plan.ts';
import type { BackupTask, SavedBackup } from './tasks.ts';
import { BackupTurn } from './turn.ts';

export interface BackupKeeperOptions {
  nodeName: string;
  /** The settings at the start; see `follow`. Undefined: this machine makes none. */
  settings: BackupSettings | undefined;
  book: BackupBook;
  clusterId: (signal: AbortSignal) => Promise<string>;
  snapshot: (signal: AbortSignal) => Promise<AsyncIterable<Uint8Array>>;
  run: <T>(task: BackupTask, content: AsyncIterable<Uint8Array> | undefined, signal: AbortSignal) => Promise<T>;
  clock: Clock;
  logger: Logger;
}

/** The pauses while another machine may be making one. */
const lookMs = { least: 1_000, due: 15_000, most: 600_000 };
/** The machine that made the last one goes first: the place may not be there on all others. */
const othersWaitMs = 30_000;
/** The longest wait after a failure; another machine tries at once. */
const retryMsMax = 300_000;
const saveMsMax = 3_600_000;
/** How long somebody who asks for a backup waits until this machine has ended another. */
const ownPatienceMs = 60_000;

export class BackupKeeper {
  readonly #options: BackupKeeperOptions;
  readonly #turn: BackupTurn;
  readonly #stopping = new AbortController();
  #settings: BackupSettings | undefined;
  /** Aborts when there are other settings. */
  #changed = new AbortController();
  #loop: Promise<void> | undefined;
  /** This machine's own work on backups. */
  #underWay: Promise<void> = Promise.resolve();
  /** This machine as the cluster knows it. */
  #maker: Maker | undefined;
  /** Monotonic time. */
  #pausedUntilMs = 0;

  constructor(options: BackupKeeperOptions) {
    this.#options = options;
    this.#settings = options.settings;
    this.#turn = new BackupTurn(options.book, options.nodeName, options.clock);
  }

  /** Takes other settings. A backup that is being made goes on. */
  follow(settings: BackupSettings | undefined): void {
    if (isDeepStrictEqual(settings, this.#settings)) return;
    this.#settings = settings;
    this.#maker = undefined;
    this.#pausedUntilMs = 0;
    this.#changed.abort(new Error('the settings changed'));
    this.#changed = new AbortController();
  }

  start(): void {
    this.#loop = this.#keep(this.#stopping.signal);
  }

  async stop(): Promise<void> {
    this.#stopping.abort(new NodeError('Stopped', 'the daemon is stopping'));
    await this.#loop;
  }

  /** Makes one now, due or not. NodeError 'BackupFailed' says why not. */
  async now(): Promise<LastBackup> {
    const { book, clock } = this.#options;
    const settings = this.#settings;
    if (!settings)
      throw new NodeError(
        'BackupFailed',
        'backup.to is not set: specify a file, or set a backup target with: kubectl edit clustersettings',
      );
    const { signal } = this.#stopping;
    const isFree = await Promise.race([
      this.#underWay.then(() => true),
      delay(clock, ownPatienceMs, signal).then(
        () => false,
        () => false,
      ),
    ]);
    if (!isFree) throw new NodeError('BackupFailed', 'a backup is already running on this node: try again when it has finished');
    return this.#alone(async () => {
      const { turn } = await book.read(signal);
      const made = this.#turn.isFree(turn)
        ? await this.#turn.hold(turn, (lost, confirm) => this.#make(settings, lost, confirm), signal)
        : undefined;
      if (made) return made.result;
      throw new NodeError('BackupFailed', `a backup is already running on ${turn?.nodeName ?? 'another node'}`);
    });
  }

  /** The turn keeps only other machines away. */
  #alone<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#underWay.then(work);
    this.#underWay = done.then(
      () => undefined,
      () => undefined,
    );
    return done;
  }

  async #keep(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#options;
    while (!signal.aborted) {
      const until = AbortSignal.any([signal, this.#changed.signal]);
      let waitMs: number = lookMs.due;
      try {
        waitMs = await this.#look(signal);
      } catch (error) {
        if (!signal.aborted) logger.debug({ error }, "failed to read the cluster's backup status");
      }
      await delay(clock, Math.min(lookMs.most, Math.max(lookMs.least, waitMs)), until).catch(() => undefined);
    }
  }

  /** Resolves with when to look again. */
  async #look(signal: AbortSignal): Promise<number> {
    const { book, nodeName, clock } = this.#options;
    const settings = this.#settings;
    if (!settings) {
      await book.setMaker({ nodeName }, signal);
      return lookMs.most;
    }
    const news = await book.read(signal);
    await this.#enter(settings, news, signal);
    const isNext = (news.last?.nodeName ?? nodeName) === nodeName;
    const everyMs = settings.everyMs + (isNext ? 0 : othersWaitMs);
    const dueMs = Math.max(dueInMs(news.last, everyMs, clock.wallMs()), this.#pausedUntilMs - clock.monotonicMs());
    if (dueMs > 0) return dueMs;
    if (!this.#turn.isFree(news.turn)) return lookMs.due;
    const makeIfDue = async (lost: AbortSignal, confirm: () => Promise<void>) => {
      // Another machine may have made one since.
      const { last } = await book.read(lost);
      if (dueInMs(last, settings.everyMs, clock.wallMs()) === 0) await this.#make(settings, lost, confirm);
    };
    await this.#alone(() => this.#turn.hold(news.turn, makeIfDue, signal)).catch(() => {
      this.#pausedUntilMs = clock.monotonicMs() + Math.min(settings.everyMs, retryMsMax);
    });
    return lookMs.least;
  }

  /** Tells the cluster that this machine makes backups. */
  async #enter({ place, everyMs }: BackupSettings, { makers }: BackupNews, signal: AbortSignal): Promise<void> {
    if (this.#maker) return;
    const { nodeName, book, clock } = this.#options;
    const known = makers.find((maker) => maker.nodeName === nodeName);
    const isSame = known?.to === place.to && known.everyMs === everyMs;
    const maker = isSame ? known : { nodeName, to: place.to, everyMs, sinceMs: clock.wallMs() };
    if (!isSame) await book.setMaker({ nodeName, maker }, signal);
    if (this.#settings?.place === place) this.#maker = maker;
  }

  async #make(settings: BackupSettings, signal: AbortSignal, confirm: () => Promise<void>): Promise<LastBackup> {
    const { clock, logger, run } = this.#options;
    const { place, keep } = settings;
    const limited = AbortSignal.any([signal, AbortSignal.timeout(saveMsMax)]);
    let saved: LastBackup | undefined;
    try {
      const clusterId = await this.#options.clusterId(limited);
      const steps = attempts();
      const save = async () => {
        const { key } = await this.#options.book.read(limited);
        const savedMs = clock.wallMs();
        const task = {
          place,
          clusterId,
          keep,
          name: backupName(savedMs, clusterId),
          ...(key ? {} : { isUndecided: true as const }),
        };
        saved = await this.#save(task, savedMs, limited);
      };
      await steps.attempt(save());
      // Old backups go even after a failure: the disk may be full, and `keep` lower than before. Only who surely has the turn may remove anything.
      const removal = { reason: { type: 'retention', setting: 'backup.keep' }, logger } as const;
      const removeOld = () => run({ place, clusterId, keep }, undefined, limited);
      await steps.attempt(confirm().then(() => destroy(`backups in ${place.to} beyond the latest ${keep}`, removal, removeOld)));
      steps.end();
      await this.#tell(undefined, signal);
      return saved!;
    } catch (error) {
      const problem = saved ? `failed to delete old backups: ${errorMessage(error)}` : errorMessage(error);
      logger.warn({ to: place.to, problem }, 'cluster backup failed; retrying');
      await this.#tell(problem, signal).catch(() => undefined);
      throw error;
    }
  }

  async #save(task: BackupTask & { name: string }, savedMs: number, signal: AbortSignal): Promise<LastBackup> {
    const { nodeName, snapshot, run, book, logger } = this.#options;
    const { bytes, encrypted } = await run<SavedBackup>(task, await snapshot(signal), signal);
    const saved = { name: task.name, to: task.place.to, nodeName, savedMs, bytes, encrypted };
    await book.setLast(saved, signal);
    logger.info({ name: task.name, to: saved.to, bytes }, 'cluster backup saved');
    return saved;
  }

  async #tell(message: string | undefined, signal: AbortSignal): Promise<void> {
    const { nodeName, book, clock } = this.#options;
    const known = this.#maker;
    if (!known || (!message && !known.problem)) return;
    const { problem: _, ...rest } = known;
    const maker = { ...rest, ...(message ? { problem: { message, atMs: clock.wallMs() } } : {}) };
    await book.setMaker({ nodeName, maker }, signal);
    if (this.#maker === known) this.#maker = maker;
  }
}
