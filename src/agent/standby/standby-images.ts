/**
 * Fetches the images that the leader lists for the pods of other nodes, one at a time and as those pods would pull them. A fetch
 * gives way to the pulls of this node's pods, and to all other users of the disk.
 */
import {
  type Image,
  ImageError,
  type ImageStore,
  isImageError,
  parseReference,
  repositoryName,
  type StandbySpace,
} from '../../images/index.ts';
import { LoopHealth } from '../../lib/async/loop-health.ts';
import { poll } from '../../lib/async/poll.ts';
import { RepeatingTask } from '../../lib/async/repeating-task.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { ImageState, StandbyImage, StandbyReport } from '../../machinery/pods/standby-images.ts';
import { type BackOff, backOffMaxMs, backOffRemainingMs, raiseBackOff } from '../pod-facts/back-off.ts';
import { foreignImageError, type Standby } from '../pods/containers/image-puller.ts';
import { pullCredentials } from '../pods/containers/pull-secrets.ts';

export interface StandbyImagesOptions {
  images: Pick<ImageStore, 'find' | 'pull' | 'isOpenTo' | 'progress' | 'removeLeftovers'>;
  space: Pick<StandbySpace, 'reserve' | 'check'>;
  onFetched(): void;
  clock: Clock;
  logger: Logger;
}

/** During a failover the leader lists no pod. So an image counts as kept, and its fetch goes on, this long after it was last listed. */
const lingerMs = 2 * 60_000;
/** A pod's pull interrupts a fetch after this time. Most only check a tag, and end sooner. */
const yieldAfterMs = 1_000;
const watchMs = 100;

interface Entry {
  namespace: string;
  reference: string;
  /** Unset once the leader no longer lists it, so that its secrets are forgotten. */
  wanted: StandbyImage | undefined;
  droppedAtMs?: number | undefined;
  /** The ids of the stored images that it needs. Empty while one is missing. */
  ids: string[];
  failure?: (BackOff & { atMs: number; message: string }) | undefined;
}

export class StandbyImages implements Standby {
  readonly #options: StandbyImagesOptions;
  readonly #entries = new Map<string, Entry>();
  readonly #podPulls = new Set<{ reference: string; sinceMs: number }>();
  readonly #task: RepeatingTask;

  constructor(options: StandbyImagesOptions) {
    this.#options = options;
    const { clock, logger } = options;
    this.#task = new RepeatingTask({
      health: new LoopHealth('standby images', logger),
      clock,
      // Each list starts a run too.
      intervalMs: backOffMaxMs,
      run: (signal) => this.#fetchMissing(signal),
      onError: (error) => logger.warn({ error }, 'failed to fetch standby images'),
    });
  }

  start(): void {
    this.#task.start();
  }

  stop(): Promise<void> {
    return this.#task.stop();
  }

  /** Replaces the list, and returns what is stored now. */
  async keep(list: readonly StandbyImage[]): Promise<StandbyReport> {
    const listed = new Set(list.map(({ key }) => key));
    for (const [key, entry] of this.#entries) {
      if (this.#hasExpired(entry)) this.#entries.delete(key);
      if (listed.has(key)) continue;
      entry.wanted = undefined;
      entry.droppedAtMs ??= this.#options.clock.monotonicMs();
    }

    const report: StandbyReport = {};
    for (const wanted of list) {
      const { key, namespace, reference } = wanted;
      const entry = this.#entries.get(key) ?? { namespace, reference, wanted, ids: [] };
      entry.wanted = wanted;
      entry.droppedAtMs = undefined;
      report[key] = await this.#stateOf(entry, wanted);
      // Only now, or a running loop would fetch an image that is stored.
      this.#entries.set(key, entry);
    }
    this.#task.now();
    return report;
  }

  /** Whether the image with this id is a standby image. */
  keeps(id: string): boolean {
    return this.namespacesOf(id).length > 0;
  }

  /** The namespaces for whose pods the image with this id is kept. */
  namespacesOf(id: string): string[] {
    const keeping = this.#entries.values().filter((entry) => entry.ids.includes(id) && !this.#hasExpired(entry));
    return [...new Set(keeping.map(({ namespace }) => namespace))];
  }

  isKeptFor(namespace: string | undefined, reference: string): boolean {
    return this.#entries
      .values()
      .some(
        (entry) =>
          entry.namespace === namespace && entry.reference === reference && entry.ids.length > 0 && !this.#hasExpired(entry),
      );
  }

  async yieldTo<T>(reference: string, pulling: Promise<T>): Promise<T> {
    const pull = { reference, sinceMs: this.#options.clock.monotonicMs() };
    this.#podPulls.add(pull);
    return pulling.finally(() => this.#podPulls.delete(pull));
  }

  #hasExpired({ droppedAtMs }: Entry): boolean {
    return droppedAtMs !== undefined && this.#options.clock.monotonicMs() - droppedAtMs > lingerMs;
  }

  async #stateOf(entry: Entry, wanted: StandbyImage): Promise<ImageState> {
    try {
      entry.ids = await this.#storedIds(wanted);
    } catch (error) {
      return { state: 'failed', message: errorMessage(error) };
    }
    if (entry.ids.length > 0) return { state: 'ready' };
    return entry.failure ? { state: 'failed', message: entry.failure.message } : { state: 'pending' };
  }

  /** Empty unless the pod could start without a download. */
  async #storedIds(wanted: StandbyImage): Promise<string[]> {
    const { namespace, reference, requiredDigest } = wanted;
    if (foreignImageError(namespace, reference)) return [];

    const named = await this.#usable(wanted, reference);
    const runningDigest = runningDigestOf(wanted);
    const running = runningDigest === undefined ? named : await this.#usable(wanted, runningDigest);
    const isStored = named && running && (requiredDigest === undefined || named.digests.includes(requiredDigest));
    return isStored ? [named.id, running.id] : [];
  }

  async #usable({ secrets }: StandbyImage, reference: string): Promise<Image | undefined> {
    const { images } = this.#options;
    const image = await images.find(reference);
    return image && images.isOpenTo(image, reference, pullCredentials(secrets, parseReference(reference))) ? image : undefined;
  }

  async #fetchMissing(signal: AbortSignal): Promise<void> {
    const { clock, logger, onFetched } = this.#options;
    for (const entry of this.#entries.values()) {
      const { wanted, failure } = entry;
      if (!wanted || entry.ids.length > 0 || (failure && backOffRemainingMs(failure, failure.atMs, clock.wallMs()) > 0)) continue;

      try {
        // Each round keeps the layers that the previous one has completed.
        while (entry.ids.length === 0 && !this.#hasExpired(entry)) {
          await poll({ clock, intervalMs: watchMs, signal }, () => !this.#mustYield(entry));
          await this.#fetch(entry, wanted, signal);
          entry.ids = await this.#storedIds(wanted);
        }
        entry.failure = undefined;
        onFetched();
      } catch (error) {
        signal.throwIfAborted();
        const nowMs = clock.wallMs();
        entry.failure = { ...raiseBackOff(failure ?? {}, nowMs, nowMs), atMs: nowMs, message: errorMessage(error) };
        logger.info({ reference: wanted.reference, error: errorMessage(error) }, 'failed to fetch a standby image');
      }
    }
  }

  /** Resolves when the image is stored, or the fetch has given way. */
  async #fetch(entry: Entry, wanted: StandbyImage, signal: AbortSignal): Promise<void> {
    const { images, space, clock } = this.#options;
    if (wanted.policy === 'Never') throw new ImageError('ImagePull', 'the image is missing, and its pull policy is Never');
    const refusal = foreignImageError(wanted.namespace, wanted.reference);
    if (refusal) throw refusal;
    await space.reserve(wanted.sizeBytes);

    const ended = new AbortController();
    const running = AbortSignal.any([signal, ended.signal]);
    const watching = poll({ clock, intervalMs: watchMs, signal: running }, async () => {
      await space.check();
      return this.#mustYield(entry) || this.#hasExpired(entry);
    });
    try {
      await Promise.race([this.#pull(wanted, running), watching]).finally(() => ended.abort());
    } catch (error) {
      if (isImageError(error, 'ImageSpace')) await images.removeLeftovers?.();
      throw error;
    }
  }

  async #pull(wanted: StandbyImage, signal: AbortSignal): Promise<void> {
    const { reference, secrets, requiredDigest } = wanted;
    const runningDigest = runningDigestOf(wanted);
    const pull = (name: string, options = {}) =>
      this.#options.images.pull(name, pullCredentials(secrets, parseReference(name)), signal, options);

    await pull(reference, requiredDigest ? { pointsTo: requiredDigest } : {});
    // The tag may have moved since the pod started. While the registry is unavailable, its replacement needs the same image.
    if (runningDigest && !(await this.#usable(wanted, runningDigest))) await pull(runningDigest);
    if ((await this.#storedIds(wanted)).length === 0)
      throw new ImageError('ImagePull', `the registry has not confirmed that ${reference} is the image that the pod requires`);
  }

  /** A pod that pulls the same image gains from the fetch. One that waits for a silent registry loses nothing. */
  #mustYield({ reference }: Entry): boolean {
    const { images, clock } = this.#options;
    const pulls = [...this.#podPulls];
    if (pulls.some((pull) => pull.reference === reference)) return false;
    return pulls.some(
      (pull) => clock.monotonicMs() - pull.sinceMs > yieldAfterMs && images.progress(pull.reference)?.arrivedBytes !== 0,
    );
  }
}

/** The pod's node reports it, and must not make this node fetch from another repository. */
const runningDigestOf = ({ reference, runningDigest }: StandbyImage) =>
  runningDigest?.startsWith(`${repositoryName(parseReference(reference))}@`) ? runningDigest : undefined;
