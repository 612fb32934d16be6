/** How often the probes of each container passed and failed, for `/metrics/probes`. */

import type { Pod } from '../../machinery/kinds/types.ts';
import { probeMetrics as metrics } from '../../machinery/metrics/declarations.ts';
import { family, labelsText } from '../../machinery/metrics/text.ts';
import type { ContainerRun, PodPaths } from './record.ts';

export interface ProbeResult {
  ok: boolean;
  /** The message of the event; empty: no event. */
  message: string;
  /** The probe could not run, so the container's state is unknown. */
  unknown?: true;
}

/** Keyed by a pod's paths, an object that lives as long as its worker does. */
const counts = new WeakMap<PodPaths, Map<string, number>>();

export function countProbe(paths: PodPaths, container: string, probe_type: string, { ok, unknown }: ProbeResult): void {
  const all = counts.getOrInsertComputed(paths, () => new Map<string, number>());
  const labels = labelsText({ container, probe_type, result: unknown ? 'unknown' : ok ? 'successful' : 'failed' });
  all.set(labels, (all.get(labels) ?? 0) + 1);
}

export function probeMetrics(pods: readonly { uid: string; paths: PodPaths; pod(): Pod }[]): string {
  const rows = pods.flatMap((entry) => {
    const { name: pod, namespace = '' } = entry.pod().metadata;
    const own = labelsText({ namespace, pod, pod_uid: entry.uid });
    return [...(counts.get(entry.paths) ?? [])].map(([labels, count]) => [`${labels},${own}`, count] as const);
  });
  return family(metrics.prober_probe_total, rows);
}

const readinessLosses = new WeakMap<ContainerRun, number>();

export const readinessLossesOf = (run: ContainerRun): number => readinessLosses.get(run) ?? 0;

export function countReadinessLoss(run: ContainerRun): void {
  readinessLosses.set(run, readinessLossesOf(run) + 1);
}
