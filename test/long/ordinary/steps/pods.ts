/** Tells whether pods have kept running. */
import type { Pod } from '../../../../src/machinery/kinds/types.ts';
import type { Month } from '../month.ts';

/** Without those of Jobs, which end by themselves. */
export async function lastingPods({ cluster }: Month): Promise<Pod[]> {
  const pods = await cluster.admin.list<Pod>('/api/v1/pods?fieldSelector=status.phase=Running&labelSelector=!job-name');
  return pods.filter(({ metadata }) => !metadata.deletionTimestamp);
}

const containersOf = ({ status }: Pod) => status?.containerStatuses?.map(({ containerID }) => containerID).join();

/** Reports each pod that is evicted, replaced or restarted during `work`. */
export async function keepingPods(month: Month, work: () => Promise<void>): Promise<void> {
  // The autoscaler may remove one of these at any time.
  const before = (await lastingPods(month)).filter(({ metadata }) => metadata.labels?.app !== 'shop-api');
  await work();

  const after = new Set((await lastingPods(month)).map(containersOf));
  const lost = before.filter((pod) => !after.has(containersOf(pod)));
  month.report(
    lost.map(({ metadata, spec }) => ({ type: 'pod-lost', subject: metadata.name, text: `it ran on ${spec?.nodeName}` })),
  );
}
