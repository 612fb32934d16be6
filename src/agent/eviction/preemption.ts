/** Preempts pods for a critical pod, as the kubelet does: as few as possible, and Guaranteed pods only as a last resort. */
import { abortable } from '../../lib/async/deferred.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { qosClassOf } from '../../machinery/pods/qos.ts';
import type { Shortage } from '../pod-facts/ledger.ts';
import { podRequests } from '../pod-facts/needs.ts';
import type { EvictablePod } from './pressure-relief.ts';
import { isCritical } from './rank.ts';

/**
 * Evicts pods until the missing resources are available, and resolves when these have stopped. Returns the reason if that is impossible.
 */
export async function preempt(
  pods: readonly EvictablePod[],
  preemptor: Pod,
  { resource, requested, used, capacity }: Shortage,
  signal: AbortSignal,
): Promise<string | undefined> {
  const missing = used + requested - capacity;
  const candidates = pods.filter((one) => one.evictable && mayPreempt(preemptor, one.pod()));
  const chosen = choose(candidates, resource, missing);
  if (!chosen) {
    const none = `no set of running pods found to reclaim resources: [(res: ${resource}, q: ${missing}), ]`;
    return `preemption: error finding a set of pods to preempt: ${none}`;
  }
  const message = 'Preempted in order to admit critical pod';
  await Promise.all(chosen.map((one) => one.evict({ reason: 'Preempting', message, disruption: true })));
  await abortable(Promise.all(chosen.map(({ stopped }) => stopped)), signal);
  return undefined;
}

function mayPreempt(preemptor: Pod, other: Pod): boolean {
  if (!isCritical(other)) return true;
  return (preemptor.spec?.priority ?? 0) > (other.spec?.priority ?? 0);
}

type Candidate = Pick<EvictablePod, 'pod'>;

/** Undefined when evicting all candidates would not be enough. */
export function choose<T extends Candidate>(candidates: readonly T[], resource: string, missing: number): T[] | undefined {
  const freed = (pods: readonly T[]) => pods.reduce((sum, one) => sum + requestOf(one, resource), 0);
  if (freed(candidates) < missing) return undefined;
  const ofClass = (wanted: string) => candidates.filter((one) => qosClassOf(one.pod().spec!) === wanted);
  const [bestEffort, burstable, guaranteed] = [ofClass('BestEffort'), ofClass('Burstable'), ofClass('Guaranteed')];
  const first = fewest(guaranteed, resource, missing - freed(bestEffort) - freed(burstable));
  const second = fewest(burstable, resource, missing - freed(first) - freed(bestEffort));
  return [...fewest(bestEffort, resource, missing - freed(first) - freed(second)), ...second, ...first];
}

/** Greedy: takes the pod that frees most of the shortfall, the smallest on a tie, until it is covered. */
function fewest<T extends Candidate>(pods: readonly T[], resource: string, missing: number): T[] {
  const left = [...pods];
  const chosen: T[] = [];
  for (let still = missing; still > 0 && left.length > 0;) {
    const wanted = still;
    const lacking = (one: T) => Math.max(0, wanted - requestOf(one, resource));
    left.sort(
      (a, b) =>
        lacking(a) - lacking(b) || requestOf(a, 'memory') - requestOf(b, 'memory') || requestOf(a, 'cpu') - requestOf(b, 'cpu'),
    );
    const next = left.shift()!;
    still -= requestOf(next, resource);
    chosen.push(next);
  }
  return chosen;
}

function requestOf({ pod }: Candidate, resource: string): number {
  const needs = podRequests(pod().spec!);
  switch (resource) {
    case 'pods':
      return 1;
    case 'cpu':
      return needs.cpuMilli;
    case 'memory':
      return needs.memoryBytes;
    case 'ephemeral-storage':
      return needs.ephemeralStorageBytes;
    default:
      return needs.scalars?.[resource] ?? 0;
  }
}
