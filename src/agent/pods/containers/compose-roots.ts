/**
 * Keeps the root of a Compose container from one run to the next, as Docker does, and passes it to the pod that continues its pod
 * (src/machinery/pods/compose-kept-files.ts). Between runs, a root is unmounted and has its `keptId`.
 */
import type { Image, ImageStore } from '../../../images/index.ts';
import { LoopHealth } from '../../../lib/async/loop-health.ts';
import { RepeatingTask } from '../../../lib/async/repeating-task.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import { destroy, type RemovalReason, routinely } from '../../../lib/removal.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import type { Client } from '../../../machinery/client/client.ts';
import type { Container, Pod, Service } from '../../../machinery/kinds/types.ts';
import { composeProjectLabel, composeServiceLabel } from '../../../machinery/pods/anonymous-volumes.ts';
import { composeKeyOf, keptFilesOf, predecessorsOf } from '../../../machinery/pods/compose-kept-files.ts';
import * as r from '../../../machinery/resources/resources.ts';
import { keepsRoot, keptId, keptRootsIn } from '../../pod-facts/kept-roots.ts';
import type { ContainerRun, PodRecord } from '../../pod-facts/record.ts';
import { ContainerWaiting } from './container-waiting.ts';

interface LocalPod {
  pod(): Pod;
  record: Pick<PodRecord, 'ended' | 'failed'>;
  terminating: boolean;
}

export interface ComposeRootsOptions {
  images: Pick<ImageStore, 'roots' | 'removeRoot' | 'find'>;
  client: Client;
  clock: Clock;
  logger: Logger;
  /** The pods of this node. `catchUp` resolves when the API has listed them. */
  pods(): { get(uid: string): LocalPod | undefined; all(): LocalPod[]; catchUp(): Promise<void> };
  cachedServices(namespace: string): readonly Service[];
}

export interface Launch {
  pod: Pod;
  container: Container;
  /** Of the run that begins. */
  id: string;
  previous: ContainerRun | undefined;
  /** Gets the image that the container's spec names now. */
  pull(): Promise<Image>;
  signal: AbortSignal;
}

const sweepMs = 5_000;
/** Without kept roots. Each new one starts a sweep. */
const idleMs = 3_600_000;
const predecessorRetryMs = 500;

const isListed = (uid: string, services: readonly Service[]) =>
  services.some((service) => keptFilesOf(service)?.pods.some((one) => one.uid === uid));

export class ComposeRoots {
  readonly #options: ComposeRootsOptions;
  readonly sweeper: RepeatingTask;
  #hasKeptRoots = true;
  #knowsAllPods = false;

  constructor(options: ComposeRootsOptions) {
    const { clock, logger } = options;
    this.#options = options;
    this.sweeper = new RepeatingTask({
      health: new LoopHealth('removal of Compose containers', logger),
      clock,
      intervalMs: () => (this.#hasKeptRoots ? sweepMs : idleMs),
      run: (signal) => this.sweep(signal),
      onError: (error) => logger.warn({ error }, 'failed to remove the files of former Compose containers'),
    });
  }

  /** Keeps or removes the root of a run that has ended, or never began. Idempotent. */
  async release(podUid: string, container: string, id: string): Promise<void> {
    const { images, pods } = this.#options;
    const local = pods().get(podUid);
    if (!images.roots || !local || !keepsRoot(local.pod(), container)) return images.removeRoot(id);

    const own = keptId(local.pod(), container);
    await images.roots.move(id, own);
    // An eviction must free the disk.
    if (local.record.failed) await this.#remove(own, { type: 'retention', setting: 'an evicted pod keeps no files' });
    else this.sweeper.now();
  }

  /** Gives the run the root that its container had, if any, and returns the image to run. Rejects with ContainerWaiting. */
  async restore(launch: Launch): Promise<Image> {
    const { pod, container, id, previous, pull } = launch;
    const { images } = this.#options;
    const { roots } = images;
    if (!roots || !keepsRoot(pod, container.name)) return pull();

    const own = keptId(pod, container.name);
    // Its release may still be in progress.
    if (previous?.state === 'exited') await roots.move(previous.id, own);
    if (previous && previous.wantedImage !== container.image) {
      await this.#remove(own, { type: 'command', command: "a change of the pod's image" });
      return pull();
    }

    await roots.move(own, id);
    const pulled = previous?.state === 'exited' || roots.records.has(id) ? undefined : await this.#inherit(launch);
    const imageId = roots.records.get(id)?.imageId;
    return pulled ?? (imageId === undefined ? undefined : await images.find(imageId)) ?? pull();
  }

  /** Takes the root of a predecessor. Returns the image if it had to be pulled for that. */
  async #inherit({ pod, container, id, pull, signal }: Launch): Promise<Image | undefined> {
    const { images, pods, clock } = this.#options;
    const roots = images.roots!;
    const idOf = (uid: string | undefined) => keptId(pod, container.name, uid);
    const isStopping = (other: LocalPod) =>
      other.terminating && !other.record.ended && composeKeyOf(other.pod()) === composeKeyOf(pod);

    // In this order, since a stopping pod's root is kept before the pod ends. A failover thus needs no request.
    const stopping = pods().all().filter(isStopping);
    const kept = keptRootsIn(await roots.list()).filter((one) => one.id === idOf(one.uid));
    if (stopping.length + kept.length === 0) return undefined;

    const { namespace, labels } = pod.metadata;
    const ofService = `${composeServiceLabel}=${labels?.[composeServiceLabel]}`;
    const found = predecessorsOf(pod, await this.#readServices(namespace!, ofService, signal));
    let image: Image | undefined;
    for (const { uid, name } of found?.pods ?? []) {
      const local = pods().get(uid);
      if (local && isStopping(local))
        throw new ContainerWaiting(
          'ContainerCreating',
          `waiting for the files of pod ${name}`,
          clock.wallMs() + predecessorRetryMs,
        );
      if (local && !local.record.ended) continue;

      const imageId = roots.records.get(idOf(uid))?.imageId;
      if (found!.followsTag && imageId !== undefined) {
        image ??= await pull();
        if (image.id !== imageId) continue;
      }
      if (await roots.move(idOf(uid), id)) break;
    }
    return image;
  }

  /** A command writes its record just before it deletes pods, so the cache may lack it. */
  async #readServices(namespace: string, labelSelector: string, signal: AbortSignal): Promise<Service[]> {
    return (await this.#options.client.list(r.services, { namespace, labelSelector, signal })).items;
  }

  /** Removes the roots of deleted pods that no Service lists. */
  async sweep(signal: AbortSignal): Promise<void> {
    const { images, pods, cachedServices } = this.#options;
    const kept = keptRootsIn((await images.roots?.list()) ?? []);
    this.#hasKeptRoots = kept.length > 0;
    if (!this.#hasKeptRoots) return;

    if (!this.#knowsAllPods) await pods().catchUp();
    this.#knowsAllPods = true;

    const unclaimed = kept.filter(({ namespace, uid }) => !pods().get(uid) && !isListed(uid, cachedServices(namespace)));
    for (const [namespace, roots] of Map.groupBy(unclaimed, (one) => one.namespace)) {
      const services = await this.#readServices(namespace, composeProjectLabel, signal);
      for (const { id, uid } of roots)
        if (!isListed(uid, services)) await this.#remove(id, { type: 'object-deleted', kind: 'Pod', name: uid });
    }
  }

  #remove(id: string, reason: RemovalReason): Promise<void> {
    const { images, logger } = this.#options;
    return destroy(id, { reason, logger: routinely(logger) }, () => images.removeRoot(id));
  }
}
