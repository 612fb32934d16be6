/** One simulation run: pods leave their nodes, and the scheduler places them again. `undo` restores the cache. */

import type { TimeSlicer } from '../lib/async/time-slicer.ts';
import type { Random } from '../lib/random.ts';
import type { Unplaced } from '../machinery/diagnosis/decisions.ts';
import type { PodDisruptionBudget } from '../machinery/kinds/kind-types.ts';
import type { Pod } from '../machinery/kinds/types.ts';
import type { Allowances } from './allowances.ts';
import type { ClusterCache } from './cluster-cache.ts';
import type { DevicePlan } from './devices/device-binder.ts';
import type { FreedDevices } from './freed-claims.ts';
import { placementOf } from './placements.ts';
import { needsOf, priorityOf } from './pod-needs.ts';
import { preempt } from './preemption.ts';
import { replicaSites } from './replica-sites.ts';
import { schedule } from './schedule.ts';
import type { ClusterChange, Decision } from './types.ts';
import { filtersAffectedBy } from './wake-ups.ts';

export interface UnschedulablePod {
  pod: Pod;
  decision: Unplaced;
}

export interface Outcome {
  /** Pods that would run on another node. */
  moved: { pod: Pod; node: string }[];
  /** Those of them that would start only after replicas of their volumes were built there. */
  delayed: Pod[];
  homeless: UnschedulablePod[];
  /** Pods that would end without a replacement. */
  gone: Pod[];
  /** Pods whose eviction is blocked by budgets. */
  kept: { pod: Pod; budgets: PodDisruptionBudget[] }[];
}

export interface TrialOptions {
  readonly cache: ClusterCache;
  readonly devices: FreedDevices;
  /** The budgets that preemption spares. */
  readonly budgets: readonly PodDisruptionBudget[];
  /** Displaced pods (uids). */
  readonly lost: Set<string>;
  /** The node being vacated, if any. It is not counted in failure reasons. */
  readonly away?: string;
  readonly random: Random;
  readonly turns: TimeSlicer;
}

/** Rounds allowed beyond one per pod. Each round evicts pods, or places some that waited for others. */
const roundsMax = 8;

export class Trial {
  readonly #options: TrialOptions;
  /** The pods that have left, as they are in the cluster. */
  readonly #left = new Set<Pod>();
  readonly #moved = new Map<Pod, { node: string; plan: DevicePlan | undefined }>();
  readonly #delayed = new Set<Pod>();
  readonly #unschedulable = new Map<Pod, Decision>();
  /** Changes so far that may help unschedulable pods. */
  readonly #changes = new Set<ClusterChange>();
  #placements = 0;

  constructor(options: TrialOptions) {
    this.#options = options;
  }

  /** `coming`: new pods. */
  async run(leaving: readonly Pod[], allowances: Allowances, coming: readonly Pod[] = []): Promise<Outcome> {
    let staying = [...leaving];
    for (let round = 0; round < roundsMax + leaving.length; round++) {
      const affected = filtersAffectedBy([...this.#changes]);
      const mayFitNow = ({ nodes }: Decision) => nodes.some(({ failure }) => failure && affected.has(failure.filter));
      const waiting = [...this.#unschedulable].filter(([, decision]) => mayFitNow(decision)).map(([pod]) => pod);
      if (round === 0) waiting.push(...coming);
      const before = staying;
      staying = [];
      for (const pod of before) {
        if (allowances.keeping(pod).length > 0) staying.push(pod);
        else {
          this.#leave(pod, allowances);
          if (isReplaced(pod)) waiting.push(pod);
        }
        await this.#pause();
      }
      const placements = this.#placements;
      await this.#schedule(waiting, allowances);
      if (this.#placements === placements && staying.length === before.length) break;
      if (this.#unschedulable.size === 0 && staying.length === 0) break;
    }
    return {
      moved: [...this.#moved].map(([pod, { node }]) => ({ pod, node })),
      delayed: [...this.#delayed].filter((pod) => this.#moved.has(pod)),
      homeless: [...this.#unschedulable].map(([pod, decision]) => ({ pod, decision: this.#reasons(decision) })),
      gone: [...this.#left].filter((pod) => !controllerOf(pod) && !pod.metadata.deletionTimestamp),
      kept: staying.map((pod) => ({ pod, budgets: allowances.keeping(pod) })),
    };
  }

  async undo(): Promise<void> {
    const { cache, devices, lost } = this.#options;
    for (const { plan } of this.#moved.values()) if (plan) devices.withdraw(plan);
    for (const { metadata } of [...this.#left, ...this.#moved.keys()]) cache.removePod(metadata.uid ?? '');
    lost.clear();
    for (const pod of this.#left) {
      cache.setPod(pod);
      await this.#pause();
    }
  }

  #leave(pod: Pod, allowances: Allowances): void {
    const { cache, lost } = this.#options;
    cache.removePod(pod.metadata.uid ?? '');
    lost.add(pod.metadata.uid ?? '');
    this.#left.add(pod);
    allowances.gone(pod);
  }

  /** Highest priority first. */
  async #schedule(waiting: Pod[], allowances: Allowances): Promise<void> {
    const { cache, devices, budgets, random } = this.#options;
    waiting.sort(byPriority);
    for (let pod = waiting.shift(); pod; pod = waiting.shift()) {
      await this.#pause();
      const needs = needsOf(successorOf(pod));
      const decision = schedule(needs, cache.snapshot(), () => 0);
      const outcome = decision.node ? undefined : preempt(needs, cache.snapshot(), decision, () => budgets, random);
      const victimPlan = outcome && 'victims' in outcome ? outcome : undefined;
      for (const found of victimPlan?.victims ?? []) {
        // The cache knows a pod that has moved here as its successor.
        const victim = [...this.#moved.keys()].find(({ metadata }) => metadata.uid === found.metadata.uid) ?? found;
        const plan = this.#moved.get(victim)?.plan;
        if (plan) devices.withdraw(plan);
        this.#moved.delete(victim);
        this.#leave(victim, allowances);
        this.#changes.add('pod-gone');
        if (isReplaced(victim)) waiting.push(victim);
      }
      // Victims have a lower priority than their preemptor, so this terminates.
      if (victimPlan) waiting.sort(byPriority);
      const direct = decision.node ?? victimPlan?.node;
      // Terminating pods count as staying, as everywhere in a trial.
      const sites = direct ? undefined : replicaSites(needs, cache.snapshot(), decision, Number.POSITIVE_INFINITY);
      const node = direct ?? (sites?.inSync === false ? sites.nodes[0] : undefined);
      if (direct === undefined && node !== undefined) this.#delayed.add(pod);
      if (node === undefined) {
        this.#unschedulable.set(pod, decision);
        continue;
      }
      this.#unschedulable.delete(pod);
      this.#placements++;
      this.#changes.add('pod-placed');
      allowances.back(pod);
      const found = cache.snapshot().byName.get(node)?.node;
      this.#moved.set(pod, { node, plan: found && devices.assume(needs.pod, found) });
      cache.assume(needs, node);
    }
  }

  #reasons(decision: Decision): Unplaced {
    const nodes = decision.nodes.filter(({ node }) => node !== this.#options.away);
    return placementOf({ ...decision, nodes }) as Unplaced;
  }

  /** Yields to the event loop. */
  #pause(): Promise<void> | undefined {
    const { turns } = this.#options;
    return turns.over() ? turns.next() : undefined;
  }
}

const byPriority = (a: Pod, b: Pod) => priorityOf(b) - priorityOf(a);

export const controllerOf = ({ metadata }: Pod) => metadata.ownerReferences?.find(({ controller }) => controller);

/** Whether a controller would create a replacement, which may run elsewhere. */
export function isReplaced(pod: Pod): boolean {
  return controllerOf(pod) !== undefined && !belongsToNode(pod) && !pod.metadata.deletionTimestamp;
}

/** Whether it is a DaemonSet or static pod, and so runs only on this node. */
export function belongsToNode(pod: Pod): boolean {
  const { kind } = controllerOf(pod) ?? {};
  return kind === 'DaemonSet' || kind === 'Node';
}

/** The replacement pod. It keeps the uid, which its claims reference. */
export function successorOf({ apiVersion, kind, metadata, spec, status }: Pod): Pod {
  const { nodeName: _, ...rest } = spec!;
  const { resourceClaimStatuses } = status ?? {};
  return { apiVersion, kind, metadata, spec: rest, ...(resourceClaimStatuses && { status: { resourceClaimStatuses } }) } as Pod;
}
