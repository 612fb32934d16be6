import type { EventRecorder } from '../client/events.ts';
import type { PersistentVolume } from '../kinds/kind-types.ts';

/** Never throws, never waits. */
export type PodEvents = Pick<EventRecorder, 'record'>;

/** Records a Warning on the PVC of a volume, if it has one. */
export function warnClaim(events: PodEvents, { spec }: PersistentVolume, reason: string, message: string): void {
  const { namespace = '', name, uid = '' } = spec?.claimRef ?? {};
  if (!name) return;
  events.record(
    { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { namespace, name, uid } },
    'Warning',
    reason,
    message,
  );
}
