/**
 * Graceful node shutdown, as in the kubelet: terminates pods before a poweroff or reboot, critical ones last, all within a
 * deadline. Pods that can run elsewhere move at once, without an eviction that a PodDisruptionBudget could refuse, since the node
 * goes down anyway. The others restart after boot; Kubernetes would leave them Failed.
 */

import { poll } from '../../lib/async/poll.ts';
import { waitAtMost } from '../../lib/async/promises.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { type Clock, timeoutSignal } from '../../lib/time/clock.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { Node, Pod } from '../../machinery/kinds/types.ts';
import { isReady } from '../../machinery/objects/conditions.ts';
import { pods, type Resource, replicaSets } from '../../machinery/resources/resources.ts';
import { ifFound } from '../../machinery/values/status.ts';
import { readOutsideWrite } from '../../machinery/volumes/outside-lookups.ts';
import type { AddressHandover } from '../../network/index.ts';
import type { DriverVolumes } from '../../storage/index.ts';
import type { AgentOptions } from '../agent-options.ts';
import { isCritical } from '../eviction/rank.ts';
import type { NodeStatusUpdater } from '../node-status/node-status-updater.ts';
import type { PodManager } from './pod-manager.ts';
import type { PodWorker } from './worker.ts';

export interface GracefulShutdownParts {
  options: Pick<AgentOptions, 'nodeName' | 'switchOffGrace'>;
  client: Client;
  clock: Clock;
  logger: Logger;
  driverVolumes: Pick<DriverVolumes, 'inUse' | 'detached'>;
}

/** The time after the last SIGKILL: for mounts, addresses and the last status. */
const releaseMs = 3_000;
/** A pod whose deletion the API has not accepted by then stops here, and moves later. */
const apiMs = 3_000;
const pollIntervalMs = 20;
const terminated = {
  reason: 'Terminated',
  message: 'Pod was terminated in response to imminent node shutdown.',
  disruption: true,
} as const;

export class GracefulShutdown {
  readonly #parts: GracefulShutdownParts;
  readonly #nodeStatus: Pick<NodeStatusUpdater, 'node' | 'nodes' | 'refresh'>;
  #ending: Promise<void> | undefined;

  constructor(parts: GracefulShutdownParts, nodeStatus: Pick<NodeStatusUpdater, 'node' | 'nodes' | 'refresh'>) {
    this.#parts = parts;
    this.#nodeStatus = nodeStatus;
  }

  /** Once true, no container starts. */
  get begun(): boolean {
    return this.#ending !== undefined;
  }

  /** Resolves when all pods have stopped, or at the deadline. */
  endPods(manager: Pick<PodManager, 'all'>, handover: AddressHandover): Promise<void> {
    this.#ending ??= this.#endPods(manager, handover);
    return this.#ending;
  }

  async #endPods(manager: Pick<PodManager, 'all'>, handover: AddressHandover): Promise<void> {
    const { options, logger } = this.#parts;
    const { totalMs, criticalMs } = options.switchOffGrace ?? { totalMs: 0, criticalMs: 0 };

    // `begun`, which the Node reports, is true only after this tick.
    await Promise.resolve();
    this.#nodeStatus.refresh();
    const warn = (error: unknown) => logger.warn({ error }, 'failed to hand over the addresses of Ingresses and Gateways');
    await Promise.all([this.#waitForTaint(), handover.release().catch(warn)]);
    const drained = handover.drain(totalMs - criticalMs).catch(warn);

    const running = manager.all().filter(({ record }) => !record.ended);
    const critical = running.filter(({ pod }) => isCritical(pod()));
    const ordinary = running.filter(({ pod }) => !isCritical(pod()));

    logger.info({ pods: running.length }, 'the node is shutting down; stopping its pods');
    await this.#stopGroup(ordinary, totalMs - criticalMs);
    await this.#stopGroup(critical, criticalMs);
    await drained;
  }

  /** Resolves when the scheduler can see the shutdown; otherwise it would schedule replacement pods here again. */
  async #waitForTaint(): Promise<void> {
    const { clock } = this.#parts;
    const isTainted = () => this.#nodeStatus.node.spec?.taints?.some(({ key }) => key === 'node.kubernetes.io/not-ready');
    await poll({ clock, intervalMs: pollIntervalMs, timeoutMs: apiMs }, isTainted);
  }

  async #stopGroup(workers: readonly PodWorker[], ms: number): Promise<void> {
    const { clock, logger } = this.#parts;
    const left = new Set(workers);
    const ends = workers.map(async (worker) => {
      await this.#stopPod(worker, Math.max(1, Math.floor(ms / 1_000)));
      left.delete(worker);
    });

    await waitAtMost(clock, ms + releaseMs, Promise.all(ends));
    if (left.size > 0) {
      const names = [...left].map(({ pod }) => pod().metadata.name);
      logger.warn({ pods: names }, 'pods did not stop within the shutdown grace period');
    }
  }

  async #stopPod(worker: PodWorker, secondsMax: number): Promise<void> {
    const { clock } = this.#parts;
    const pod = worker.pod();
    const graceSeconds = Math.min(Number(pod.spec?.terminationGracePeriodSeconds ?? 30), secondsMax);

    const gone = worker.start();
    if (worker.terminating) return gone;

    const action = worker.record.static ? 'returns' : await this.#actionOf(pod);
    if (action === 'movesOnceStopped') return this.#stopThenMove(worker, graceSeconds, secondsMax);
    if (action === 'fails') await worker.evict({ ...terminated, graceSeconds });

    const moved = action === 'moves' && this.#move(pod, graceSeconds, secondsMax);
    if (moved && (await waitAtMost(clock, apiMs, moved))) return gone;

    if (action !== 'fails') worker.stopForNodeShutdown(graceSeconds);
    await Promise.race([worker.stopped, gone]);
    if (moved && (await waitAtMost(clock, apiMs, moved))) await gone;
  }

  /**
   * A ReplicaSet replaces a pod as soon as its deletion begins, which would give outside storage a second writer. The data of a host
   * path would stay behind.
   */
  async #actionOf(pod: Pod): Promise<ReturnType<typeof shutdownActionOf> | 'movesOnceStopped'> {
    const { options, client, clock, logger } = this.#parts;
    const action = shutdownActionOf(pod, this.#nodeStatus.nodes.list().some(canTakePods(options.nodeName)));
    if (action !== 'moves') return action;

    const signal = timeoutSignal(clock, apiMs);
    // A node may not read ReplicaSets.
    const read = async (resource: Resource, namespace: string | undefined, name: string) =>
      resource === replicaSets ? undefined : ifFound(client.get(resource, name, { namespace, signal }));
    try {
      const write = await readOutsideWrite(pod, read);
      if (write?.hostPath) return 'returns';
      return write ? 'movesOnceStopped' : 'moves';
    } catch (error) {
      logger.warn({ error, pod: pod.metadata.name }, 'failed to read the volumes of a pod during node shutdown; it stays here');
      return 'returns';
    }
  }

  /** The pod fails once its volumes are unmounted, as in Kubernetes. The leader detaches them only if this node still responds. */
  async #stopThenMove(worker: PodWorker, graceSeconds: number, secondsMax: number): Promise<void> {
    const { driverVolumes, clock, logger } = this.#parts;
    const pod = worker.pod();
    const volumes = (await driverVolumes.inUse()).filter(({ podUid }) => podUid === worker.uid);

    if (!(await worker.evict({ ...terminated, graceSeconds }))) worker.stopForNodeShutdown(graceSeconds);
    await worker.stopped;

    await driverVolumes.detached(volumes, timeoutSignal(clock, apiMs)).catch((error: unknown) => {
      logger.warn({ error, pod: pod.metadata.name }, 'the volumes of a pod are still attached at node shutdown');
    });
    if (await waitAtMost(clock, apiMs, this.#move(pod, graceSeconds, secondsMax))) await worker.start();
  }

  /** False when the API does not accept it. */
  async #move({ metadata }: Pod, graceSeconds: number, seconds: number): Promise<boolean> {
    const { client, logger } = this.#parts;
    const { name, namespace, uid } = metadata;
    const signal = timeoutSignal(this.#parts.clock, seconds * 1_000);
    // Zero would force the deletion, and the replacement could start while this pod still runs.
    const gracePeriodSeconds = Math.max(1, graceSeconds);

    try {
      await client.delete(pods, name, { namespace, gracePeriodSeconds, preconditions: { uid: uid! }, signal });
      return true;
    } catch (error) {
      logger.warn({ error, pod: `${namespace}/${name}` }, 'failed to delete a pod for rescheduling during node shutdown');
      return false;
    }
  }
}

/** What happens to a pod on node shutdown. Pure. */
export function shutdownActionOf(
  { metadata, spec }: Pick<Pod, 'metadata' | 'spec'>,
  othersTakePods: boolean,
): 'moves' | 'fails' | 'returns' {
  // It must not run twice. A Job creates a replacement.
  if (spec?.restartPolicy === 'Never') return 'fails';
  const owner = metadata.ownerReferences?.find(({ controller }) => controller);
  return othersTakePods && owner && owner.kind !== 'DaemonSet' ? 'moves' : 'returns';
}

const canTakePods =
  (exceptFor: string) =>
  ({ metadata, spec, status }: Node): boolean =>
    metadata.name !== exceptFor && !spec?.unschedulable && isReady({ status });
