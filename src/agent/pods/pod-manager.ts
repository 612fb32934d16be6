/**
 * The pods of this node, with one worker each. Pods are read from disk after a restart, and an API watch reports changes.
 * Orphaned resources are removed, but only once the API has listed the pods.
 */

import type { ImageUser } from '../../images/index.ts';
import { succeeds } from '../../lib/async/promises.ts';
import { StoredFileError } from '../../lib/files/stored-file.ts';
import type { Random } from '../../lib/random.ts';
import { Informer } from '../../machinery/client/informer.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { isMirrorPod, withApiSource } from '../../machinery/pods/mirror-pods.ts';
import { pods } from '../../machinery/resources/resources.ts';
import { preempt } from '../eviction/preemption.ts';
import { type PodRecord, podPaths } from '../pod-facts/record.ts';
import { imageVolumeId, imageVolumesOf } from './containers/image-volumes.ts';
import { type StaticPodParts, StaticPods } from './static/static-pods.ts';
import { PodWorker, type PodWorkerParts } from './worker.ts';

/** Recently removed pods, which a late event must not bring back. */
const finishedMax = 1_000;
const leftoverRetryMs = 10_000;

interface StoredPods {
  listPods(dataDir: string): Promise<string[]>;
  /** StoredFileError when the file is not a valid record; undefined when it does not exist. */
  readRecord(file: string): Promise<PodRecord | undefined>;
  /** Stops a pod without a usable record, and removes everything but its volumes and logs. */
  releaseLeftover(uid: string): Promise<void>;
}

/** Composed in ../composition/pods.ts. */
export type PodManagerParts = Omit<PodWorkerParts, 'preempt'> & StaticPodParts & StoredPods;

export class PodManager {
  readonly #parts: PodWorkerParts & PodManagerParts;
  readonly #informer: Informer<Pod>;
  readonly #workers = new Map<string, PodWorker>();
  readonly #finished = new Set<string>();
  readonly #static: StaticPods;
  readonly #stop = new AbortController();
  /** The API has listed the pods. */
  #hasSynced = false;
  readonly #listed = Promise.withResolvers<void>();
  #unknownEnded: Promise<void> | undefined;
  #running: Promise<void>[] = [];
  #trial: PodWorker | undefined;

  constructor(parts: PodManagerParts, random: Random) {
    this.#parts = { ...parts, preempt: (pod, shortage, signal) => preempt(this.all(), pod, shortage, signal) };
    const { client, clock, logger, options } = parts;
    const fieldSelector = `spec.nodeName=${options.nodeName}`;
    this.#informer = new Informer({ client, clock, random, logger, resource: pods, fieldSelector });
    this.#static = new StaticPods(parts, {
      workers: () => [...this.#workers.values()].filter((worker) => worker.record.static && worker !== this.#trial),
      add: (pod) => this.#add(new PodWorker({ pod, static: true, parts: this.#parts })),
      seen: () => (this.#hasSynced ? this.#informer.list() : undefined),
    });
  }

  /** Adopts the pods on disk, stops those without a usable record, then watches the API. Resolves when the adopted workers run. */
  async start(): Promise<void> {
    const unusable = await this.#adoptAll();
    // Before the API is read: otherwise a new pod could find its own leftovers, or be mistaken for some.
    const orphans = (await this.#parts.cgroups.list()).filter((uid) => !this.#workers.has(uid));
    for (const uid of new Set([...unusable, ...orphans])) await this.#removeLeftover(uid);
    this.#informer.onChange(({ type, object, previous }) => {
      if (type === 'deleted' || isMirrorPod(object)) this.#static.kick();
      if (previous && previous.metadata.uid !== object.metadata.uid) this.#workers.get(previous.metadata.uid!)?.deletedFromApi();
      if (type === 'deleted') this.#workers.get(object.metadata.uid!)?.deletedFromApi();
      else if (!isMirrorPod(object)) this.#seen(withApiSource(object));
    });
    this.#unknownEnded = this.#endUnknown();
    this.#running = [this.#informer.start(this.#stop.signal), this.#unknownEnded];
    this.#static.start();
  }

  /** Stops all workers; containers keep running. */
  async stop(): Promise<void> {
    this.#stop.abort(new Error('the agent is stopping'));
    await this.#static.stop();
    await Promise.all([...this.#workers.values()].map((worker) => worker.detach()));
    await Promise.all(this.#running);
  }

  /** Starts a static pod that has no mirror pod and preempts nothing. The caller ends it; after a crash, the next agent does. */
  startTrial(pod: Pod): PodWorker {
    this.#stop.signal.throwIfAborted();
    this.#trial = new PodWorker({ pod, static: true, parts: { ...this.#parts, preempt: async () => 'the node is full' } });
    this.#add(this.#trial);
    return this.#trial;
  }

  /** Finds a worker by pod name. If a terminating pod and a newer one share the name, returns the newer. */
  find(namespace: string, name: string): PodWorker | undefined {
    return this.#named(namespace, name).at(-1);
  }

  #named(namespace: string | undefined, name: string): PodWorker[] {
    return this.all().filter(({ pod }) => pod().metadata.namespace === namespace && pod().metadata.name === name);
  }

  get(uid: string): PodWorker | undefined {
    return this.#workers.get(uid);
  }

  /** The images and containers of pods that have not ended. */
  imageUsers(): ImageUser[] {
    return [...this.#workers.values()].filter(({ record }) => !record.ended).map(imageUserOf);
  }

  /** The workers in order of arrival. */
  all(): PodWorker[] {
    return [...this.#workers.values()];
  }

  /** Resolves when all pods deleted from the API so far are terminating. Rejects when the agent stops. */
  async catchUp(): Promise<void> {
    await this.#informer.renew(this.#stop.signal);
    await this.#unknownEnded;
  }

  leaseChanged(): void {
    for (const worker of this.#workers.values()) worker.leaseChanged();
  }

  #seen(pod: Pod): void {
    const uid = pod.metadata.uid!;
    if (this.#finished.has(uid) || this.#stop.signal.aborted) return;
    const worker = this.#workers.get(uid);
    if (worker) worker.update(pod);
    else this.#add(new PodWorker({ pod, after: this.#endOfOlder(pod), parts: this.#parts }));
  }

  /**
   * A force-deleted pod may still run here. Its successor of the same name may use the same volumes, and two databases that write
   * to the same files corrupt them. Undefined when there is nothing to wait for.
   */
  #endOfOlder({ metadata: { namespace, name } }: Pod): Promise<unknown> | undefined {
    const older = this.#named(namespace, name).filter(({ record }) => !record.static && !record.ended);
    return older.length > 0 ? Promise.all(older.map((worker) => Promise.race([worker.stopped, worker.start()]))) : undefined;
  }

  #add(worker: PodWorker): void {
    this.#workers.set(worker.uid, worker);
    void worker.start().then(() => {
      if (this.#stop.signal.aborted) return;
      this.#workers.delete(worker.uid);
      if (worker.record.static) return this.#static.kick();
      this.#finished.add(worker.uid);
      if (this.#finished.size > finishedMax) this.#finished.delete(this.#finished.values().next().value!);
    });
  }

  /** Returns the UIDs of directories with an unusable record. */
  async #adoptAll(): Promise<string[]> {
    const { options, logger } = this.#parts;
    const unusable: string[] = [];
    for (const uid of await this.#parts.listPods(options.dataDir)) {
      try {
        const record = await this.#parts.readRecord(podPaths(options.dataDir, uid).state);
        if (record?.pod.metadata.uid === uid) this.#add(new PodWorker({ pod: record.pod, record, parts: this.#parts }));
        else unusable.push(uid);
      } catch (error) {
        if (!(error instanceof StoredFileError)) throw error;
        logger.error(
          { error, uid },
          "failed to read a pod's state file; stopping the pod, which restarts if it is still assigned to this node",
        );
        unusable.push(uid);
      }
    }
    return unusable;
  }

  /** Terminates pods that ran here but that the API does not list. */
  async #endUnknown(): Promise<void> {
    // Only agent shutdown cancels the wait.
    if (!(await succeeds(this.#informer.synced(this.#stop.signal)))) return;
    const known = new Set(this.#informer.list().map(({ metadata }) => metadata.uid!));
    for (const worker of this.#workers.values()) if (!known.has(worker.uid) && !worker.record.static) worker.deletedFromApi();
    this.#hasSynced = true;
    this.#listed.resolve();
    this.#static.kick();
  }

  /** The pod's emptyDirs and logs stay until both the API and the directory of static pods are known not to have it. */
  async #removeLeftover(uid: string): Promise<void> {
    const { logger, clock, options } = this.#parts;
    const isLeft = () => !this.#stop.signal.aborted && !this.#workers.has(uid);
    const retry = (error: unknown) => {
      logger.warn({ error, uid }, 'failed to clean up an orphaned pod; retrying');
      clock.setTimer(leftoverRetryMs, () => {
        if (isLeft()) void this.#removeLeftover(uid);
      });
    };
    logger.info({ uid }, 'cleaning up an orphaned pod');
    try {
      await this.#parts.releaseLeftover(uid);
    } catch (error) {
      return retry(error);
    }
    Promise.all([this.#listed.promise, this.#static.started])
      .then(() => (isLeft() ? this.#parts.removePodDirectory(podPaths(options.dataDir, uid), { isOrphan: true }) : undefined))
      .catch(retry);
  }
}

function imageUserOf({ pod, record }: PodWorker): ImageUser {
  const { metadata, spec = { containers: [] } } = pod();
  const runs = Object.values(record.containers).flatMap(({ current, last }) =>
    [current, last].filter((run) => run !== undefined),
  );
  const wanted = [...spec.containers, ...(spec.initContainers ?? []), ...(spec.ephemeralContainers ?? [])];
  const volumes = imageVolumesOf(pod());
  return {
    name: `pod ${metadata.namespace}/${metadata.name}`,
    containers: [...runs.map(({ id }) => id), ...volumes.map(({ name }) => imageVolumeId(metadata.uid!, name))],
    images: [
      ...wanted.flatMap(({ image }) => image ?? []),
      ...volumes.flatMap(({ image }) => image.reference ?? []),
      ...runs.flatMap(({ imageId }) => imageId || []),
    ],
  };
}
