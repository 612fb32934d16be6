/** One trial of a rehearsal: pods leave their machines, and the scheduler's own decisions find them others. `undo` restores the cache. */
import type { Random } from '../lib/random.ts';
import type { Turns } from '../lib/turns.ts';
import type { Unplaced } from '../machinery/decisions.ts';
import type { PodDisruptionBudget } from '../machinery/kind-types.ts';
import type { Pod } from '../machinery/types.ts';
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
import { curedBy } from './wake-ups.ts';

/** A pod that would find no machine. */
export interface Homeless {
  pod: Pod;
  decision: Unplaced;
}

export interface Outcome {
  /** Pods that would run on another machine. */
  moved: { pod: Pod; node: string }[];
  /** Those of them that would start only after replicas of their volumes were built there. */
  delayed: Pod[];
  homeless: Homeless[];
  /** Pods that would end, and that nobody replaces. */
  gone: Pod[];
  /** Pods that budgets keep where they are. */
  kept: { pod: Pod; budgets: PodDisruptionBudget[] }[];
}

export interface TrialOptions {
  readonly cache: ClusterCache;
  readonly devices: FreedDevices;
  /** The budgets that preemption spares. */
  readonly budgets: readonly PodDisruptionBudget[];
  /** The pods (uids) that have lost their place. */
  readonly lost: Set<string>;
  /** The machine that they leave. Reasons do not count it. Undefined: none. */
  readonly away?: string;
  readonly random: Random;
  readonly turns: Turns;
}

/** Each round evicts pods, or places some that waited for others; besides as many rounds as pods. */
const roundsMax = 8;

export class Trial {
  readonly #options: TrialOptions;
  /** The pods that have left, as they are in the cluster. */
  readonly #left = new Set<Pod>();
  readonly #moved = new Map<Pod, { node: string; plan: DevicePlan | undefined }>();
  readonly #delayed = new Set<Pod>();
  readonly #homeless = new Map<Pod, Decision>();
  /** What has happened since all began, as far as it may help pods that fit nowhere. */
  readonly #changes = new Set<ClusterChange>();
  #placements = 0;

  constructor(options: TrialOptions) {
    this.#options = options;
  }

  /** `coming`: pods that are new. */
  async run(leaving: readonly Pod[], allowances: Allowances, coming: readonly Pod[] = []): Promise<Outcome> {
    let staying = [...leaving];
    for (let round = 0; round < roundsMax + leaving.length; round++) {
      const cured = curedBy([...this.#changes]);
      const isCured = ({ nodes }: Decision) => nodes.some(({ failure }) => failure && cured.has(failure.filter));
      const waiting = [...this.#homeless].filter(([, decision]) => isCured(decision)).map(([pod]) => pod);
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
      await this.#place(waiting, allowances);
      if (this.#placements === placements && staying.length === before.length) break;
      if (this.#homeless.size === 0 && staying.length === 0) break;
    }
    return {
      moved: [...this.#moved].map(([pod, { node }]) => ({ pod, node })),
      delayed: [...this.#delayed].filter((pod) => this.#moved.has(pod)),
      homeless: [...this.#homeless].map(([pod, decision]) => ({ pod, decision: this.#reasons(decision) })),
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

  /** The most important ones choose first. */
  async #place(waiting: Pod[], allowances: Allowances): Promise<void> {
    const { cache, devices, budgets, random } = this.#options;
    waiting.sort(byPriority);
    for (let pod = waiting.shift(); pod; pod = waiting.shift()) {
      await this.#pause();
      const needs = needsOf(successorOf(pod));
      const decision = schedule(needs, cache.snapshot(), () => 0);
      const outcome = decision.node ? undefined : preempt(needs, cache.snapshot(), decision, () => budgets, random);
      const room = outcome && 'victims' in outcome ? outcome : undefined;
      for (const found of room?.victims ?? []) {
        // The cache knows a pod that has moved here as its successor.
        const victim = [...this.#moved.keys()].find(({ metadata }) => metadata.uid === found.metadata.uid) ?? found;
        const plan = this.#moved.get(victim)?.plan;
        if (plan) devices.withdraw(plan);
        this.#moved.delete(victim);
        this.#leave(victim, allowances);
        this.#changes.add('pod-gone');
        if (isReplaced(victim)) waiting.push(victim);
      }
      // Victims are less important than whom they make room for. So this ends.
      if (room) waiting.sort(byPriority);
      const direct = decision.node ?? room?.node;
      // Terminating pods count as staying, as everywhere in a trial.
      const sites = direct ? undefined : replicaSites(needs, cache.snapshot(), decision, Number.POSITIVE_INFINITY);
      const node = direct ?? (sites?.inSync === false ? sites.nodes[0] : undefined);
      if (direct === undefined && node !== undefined) this.#delayed.add(pod);
      if (node === undefined) {
        this.#homeless.set(pod, decision);
        continue;
      }
      this.#homeless.delete(pod);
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

  /** Other work of the thread must not wait for long. */
  #pause(): Promise<void> | undefined {
    const { turns } = this.#options;
    return turns.over() ? turns.next() : undefined;
  }
}

const byPriority = (a: Pod, b: Pod) => priorityOf(b) - priorityOf(a);

export const controllerOf = ({ metadata }: Pod) => metadata.ownerReferences?.find(({ controller }) => controller);

/** Whether somebody makes a new pod for it, which may run elsewhere. */
export function isReplaced(pod: Pod): boolean {
  return controllerOf(pod) !== undefined && !belongsToMachine(pod) && !pod.metadata.deletionTimestamp;
}

/** Whether it is a DaemonSet's or static, and so runs on this machine or not at all. */
export function belongsToMachine(pod: Pod): boolean {
  const { kind } = controllerOf(pod) ?? {};
  return kind === 'DaemonSet' || kind === 'Node';
}

/** The pod that is made in its place. It keeps the uid, by which its claims know it. */
function successorOf({ apiVersion, kind, metadata, spec, status }: Pod): Pod {
  const { nodeName: _, ...rest } = spec!;
  const { resourceClaimStatuses } = status ?? {};
  return { apiVersion, kind, metadata, spec: rest, ...(resourceClaimStatuses && { status: { resourceClaimStatuses } }) } as Pod;
}
