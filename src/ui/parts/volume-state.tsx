/** The health, replicas, usage and last backup of a volume, for the list and for the PVC's page. */

import { durationText } from '../../machinery/values/words.ts';
import type { ReplicaReport, VolumeBackupReport, VolumeHealth, VolumeReport } from '../../machinery/volumes/volume-report.ts';
import { bytesText } from './graph-scale.ts';
import { Ago } from './times.tsx';

export const healthStyles: Record<VolumeHealth, string> = {
  Healthy: 'good',
  Resyncing: 'waiting',
  Degraded: 'waiting',
  ReadOnly: 'bad',
  Stalled: 'bad',
  Inconsistent: 'bad',
  Unavailable: 'bad',
  RestorePending: 'waiting',
  Lost: 'bad',
};

export const replicaStates: Record<ReplicaReport['state'], { text: string; style: string }> = {
  InSync: { text: 'in sync', style: 'good' },
  Resyncing: { text: 'resyncing', style: 'waiting' },
  OutOfSync: { text: 'out of sync', style: 'waiting' },
  NodeNotReady: { text: 'not Ready', style: 'bad' },
  Missing: { text: 'file missing', style: 'bad' },
};

export const inSyncCount = ({ replicas }: VolumeReport): number => replicas.filter(({ state }) => state === 'InSync').length;

/** `Resyncing 62 %`, by the slowest replica. A phone shows only this column of a list. */
export function healthText({ health, replicas }: VolumeReport): string {
  const done = health === 'Resyncing' ? replicas.flatMap(({ progress }) => progress ?? []) : [];
  return done.length > 0 ? `${health} ${Math.floor(Math.min(...done) * 100)} %` : health;
}

/** `resyncing 62 %, 3 min left` */
export function replicaText({ state, progress, secondsLeft }: ReplicaReport): string {
  const done = progress === undefined ? '' : ` ${Math.floor(progress * 100)} %`;
  return `${replicaStates[state].text}${done}${secondsLeft === undefined ? '' : `, ${durationText(secondsLeft)} left`}`;
}

export const usageText = ({ usedBytes, sizeBytes }: VolumeReport): string =>
  `${usedBytes === undefined ? '?' : bytesText(usedBytes)} of ${bytesText(sizeBytes)}`;

export function VolumeUsage({ volume }: { volume: VolumeReport }) {
  const { usedBytes = 0, sizeBytes } = volume;
  return (
    <>
      <meter aria-hidden="true" value={usedBytes} max={sizeBytes} high={0.85 * sizeBytes} optimum={0} /> {usageText(volume)}
    </>
  );
}

export function LastBackup({ backup: { last, progress, isDamaged, isScheduled, isExcluded } }: { backup: VolumeBackupReport }) {
  if (progress) return <>running: {progress}</>;
  if (!last && isExcluded) return <span class="note">excluded</span>;
  if (!last) return <span class="waiting">{isScheduled ? 'not yet' : 'no backup'}</span>;

  return (
    <>
      <Ago at={last.savedMs} />
      {isDamaged && <span class="bad">, damage found</span>}
      {!isDamaged && !isScheduled && <span class={isExcluded ? 'note' : 'waiting'}>, not scheduled</span>}
    </>
  );
}
