/** Whether a container's readiness flaps, or it has had outages that are over. */
import { type ContainerCounters, lately, recentMs } from '../../machinery/diagnosis/counters.ts';
import type { ContainerStatus, Pod } from '../../machinery/kinds/types.ts';
import { conditionOf, isReady } from '../../machinery/objects/conditions.ts';
import { controllerOf } from '../../machinery/pods/drain-pods.ts';
import * as r from '../../machinery/resources/resources.ts';
import { counted } from '../../machinery/values/words.ts';
import { cause, type Diagnosis } from '../explanation.ts';
import type { Sources } from '../sources.ts';
import { allStatuses } from './subject.ts';

export const flapsMin = 3;
/** Flapping has ended after this many of its mean intervals. */
const steadyIntervals = 3;
/** How soon a client passes its probe once its server is back: a probe that times out, and the next one. */
const reconnectMs = 30_000;

/** NaN unless it is ready, or runs. */
const readyAtMs = (pod: Pod): number => (isReady(pod) ? Date.parse(conditionOf(pod, 'Ready')?.lastTransitionTime ?? '') : NaN);
const startedAtMs = (status: ContainerStatus | undefined): number => Date.parse(status?.state?.running?.startedAt ?? '');

export async function readinessFindings(pod: Pod, counters: ContainerCounters, sources: Sources): Promise<Diagnosis> {
  const { name, readinessLosses } = counters;
  if (readinessLosses === 0) return {};
  const why = `container ${name} became unready ${counted(readinessLosses, 'time')} ${lately}, because its readiness probe failed`;

  const countedSinceMs = Math.max(sources.nowMs - recentMs, startedAtMs(allStatuses(pod).find((one) => one.name === name)));
  const meanIntervalMs = (readyAtMs(pod) - countedSinceMs) / readinessLosses;
  const isSteady = sources.nowMs - readyAtMs(pod) > steadyIntervals * meanIntervalMs;
  if (readinessLosses < flapsMin || isSteady) return { notes: [why] };

  const server = await returnedServer(pod, countedSinceMs, sources);
  if (server) return { notes: [`${why}; it recovered when pod ${server.metadata.name} became ready`] };

  const fix = "make the check and the servers that it needs reliable, or raise the probe's failureThreshold";
  return { causes: [cause('readiness-flaps', why, fix)] };
}

/**
 * A pod of another workload that has started after `sinceMs`, and became ready just before this one. A coincidence hides flapping
 * only until the next loss.
 */
async function returnedServer(pod: Pod, sinceMs: number, sources: Sources): Promise<Pod | undefined> {
  const workloadOf = (one: Pod) => controllerOf(one)?.uid ?? one.metadata.uid;
  const pods = (await sources.list(r.pods, { namespace: pod.metadata.namespace })) ?? [];

  return pods.find((other) => {
    const leadMs = readyAtMs(pod) - readyAtMs(other);
    const isOtherServer = other.spec?.restartPolicy === 'Always' && workloadOf(other) !== workloadOf(pod);
    return isOtherServer && leadMs >= 0 && leadMs <= reconnectMs && allStatuses(other).some((one) => startedAtMs(one) > sinceMs);
  });
}
