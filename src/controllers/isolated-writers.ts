/**
 * Finds replicated volumes that cannot fail over, because all their replicas are cut off with the writer. Their pods may be serving on
 * the replica lease, and ending the term or evicting them would only restart them later. Safety does not depend on this (ADR 37).
 */
import type { Informer } from '../machinery/client/informer.ts';
import type { PersistentVolume } from '../machinery/kinds/kind-types.ts';
import type { Pod } from '../machinery/kinds/types.ts';
import type { NodeHealthView } from '../machinery/nodes/node-health.ts';
import { persistentVolumes } from '../machinery/resources/resources.ts';
import { volumesNaming } from '../machinery/volumes/by-claim.ts';
import { claimKeysOf, outlivesPod } from '../machinery/volumes/pod-claims.ts';
import { type ReplicaRecord, replicaNodesOf, replicaRecordOf } from '../machinery/volumes/replica-record.ts';
import type { ControllerContext } from './context.ts';

/** When a partition heals for a follower first, its writer has this long to reach the quorum too. Then the volume fails over. */
const writerReconnectMs = 20_000;
/** How often a controller queries again while it waits for an isolated writer. */
export const isolationRecheckMs = 500;

/** The last time that a node was dead (monotonic). `endMs` is missing while it lasts. */
interface Outage {
  startMs: number;
  endMs?: number;
  incarnation: number | undefined;
}

export class IsolatedWriters {
  readonly #context: ControllerContext;
  readonly #volumes: Informer<PersistentVolume>;
  readonly #outages = new Map<string, Outage>();

  constructor(context: ControllerContext) {
    this.#context = context;
    this.#volumes = context.informer(persistentVolumes);
    context.nodes.onChange(({ type, object }) => type === 'deleted' && this.#outages.delete(object.metadata.name));
  }

  /** Calls the listener after each change of a node's health. Returns the unsubscribe function. */
  watch(listener?: (view: NodeHealthView) => void): () => void {
    const { nodeHealth } = this.#context;
    for (const view of nodeHealth.list()) this.#note(view);
    return nodeHealth.onChange((view) => {
      this.#note(view);
      listener?.(view);
    });
  }

  /** Whether the term must go on although the writer's node is dead. */
  isIsolated(record: ReplicaRecord): boolean {
    const { writer, current } = record;
    if (writer === undefined) return false;

    const isUnreachable = (node: string) =>
      !this.#isAlive(node) || (current.includes(node) && this.#returnedAheadOf(node, writer));
    return replicaNodesOf(record).every((node) => node === writer || isUnreachable(node));
  }

  /** Whether a volume that the pod's replacement would need stays on the pod's node. A node is alive before its taints are removed. */
  holds(pod: Pod): boolean {
    const node = pod.spec?.nodeName ?? '';
    return claimKeysOf(pod)
      .flatMap((claim) => volumesNaming(this.#volumes, claim))
      .filter((volume) => outlivesPod(volume, pod))
      .map(replicaRecordOf)
      .some((record) => record?.writer === node && (this.#isAlive(node) || this.isIsolated(record)));
  }

  #isAlive(node: string): boolean {
    return (this.#context.nodeHealth.get(node)?.verdict ?? 'dead') !== 'dead';
  }

  /** Both were dead together, and the follower has only just returned. */
  #returnedAheadOf(follower: string, writer: string): boolean {
    const returnedMs = this.#outages.get(follower)?.endMs;
    const lostMs = this.#outages.get(writer)?.startMs;
    if (returnedMs === undefined || lostMs === undefined) return false;
    return lostMs <= returnedMs && this.#context.clock.monotonicMs() - returnedMs < writerReconnectMs;
  }

  #note({ nodeName, verdict, incarnation }: NodeHealthView): void {
    const nowMs = this.#context.clock.monotonicMs();
    const outage = this.#outages.get(nodeName);
    if (!outage || outage.endMs !== undefined) {
      if (verdict === 'dead') this.#outages.set(nodeName, { startMs: nowMs, incarnation });
      return;
    }
    if (verdict === 'dead') return;

    // A node whose daemon has restarted was down, not partitioned.
    const hasRestarted = outage.incarnation !== undefined && outage.incarnation !== incarnation;
    if (hasRestarted) this.#outages.delete(nodeName);
    else outage.endMs = nowMs;
  }
}
