/** Describes the rollout progress of a workload. Pure. */

type Fields = Record<string, unknown>;

export interface Rollout {
  isOver: boolean;
  text: string;
}

interface Counts {
  wanted: number;
  /** Pods of the newest template. */
  updated: number;
  ready: number;
  all: number;
}

export function rolloutOf(
  resource: string,
  { metadata, spec = {}, status = {} }: { metadata: { name: string; generation?: number }; spec?: Fields; status?: Fields },
): Rollout {
  const number = (value: unknown) => (typeof value === 'number' ? value : 0);
  const isSeen = number(status.observedGeneration) >= number(metadata.generation);
  const { wanted, updated, ready, all } = countsOf(resource, spec, status, number);
  if (!isSeen) return { isOver: false, text: 'Waiting for the rollout to start.' };
  const stuck = (status.conditions as { reason?: string; message?: string }[] | undefined)?.find(
    ({ reason }) => reason === 'ProgressDeadlineExceeded',
  );
  if (updated >= wanted && ready >= wanted && all <= wanted) {
    return { isOver: true, text: wanted === 0 ? 'Scaled to 0.' : `Done: ${podsText(wanted)} ready.` };
  }
  if (spec.paused === true) return { isOver: true, text: 'It is paused: its pods are updated only when you resume it.' };
  const isLeft = (spec.updateStrategy as { type?: string } | undefined)?.type === 'OnDelete' && ready >= wanted;
  if (isLeft) return { isOver: true, text: 'Its pods are updated only when you delete them: its updateStrategy is OnDelete.' };
  const text = `${updated} of ${wanted} pods updated, ${ready} ready${all > wanted ? `, ${all - wanted} old pending termination` : ''}.`;
  return { isOver: false, text: stuck ? `The rollout is stuck: ${stuck.message} ${text}` : text };
}

function countsOf(resource: string, spec: Fields, status: Fields, number: (value: unknown) => number): Counts {
  if (resource === 'daemonsets') {
    const wanted = number(status.desiredNumberScheduled);
    return { wanted, updated: number(status.updatedNumberScheduled), ready: number(status.numberAvailable), all: wanted };
  }
  const wanted = number(spec.replicas ?? 1);
  const all = number(status.replicas);
  const ready = number(status.availableReplicas ?? status.readyReplicas);
  // ReplicaSets do not update pods, and StatefulSets may have a partition.
  if (resource !== 'deployments' && resource !== 'statefulsets') return { wanted, updated: all, ready, all };
  const strategy = spec.updateStrategy as { rollingUpdate?: { partition?: number } } | undefined;
  const kept = number(strategy?.rollingUpdate?.partition);
  const isUpdated = resource === 'statefulsets' && status.currentRevision === status.updateRevision;
  return { wanted, updated: isUpdated ? all : Math.min(wanted, number(status.updatedReplicas) + kept), ready, all };
}

const podsText = (count: number) => (count === 1 ? '1 pod is' : `${count} pods are`);
