/** The volume on a PVC's page: its health, replicas, usage and last backup. */

import type { VolumeReport } from '../../machinery/volumes/volume-report.ts';
import { backUpVolume } from '../client/backups.ts';
import { backupKeyPath } from '../client/local-volumes.ts';
import { usePermissions } from '../client/permissions.ts';
import { usePolled } from '../client/polling.ts';
import { useVolumes } from '../client/volumes.ts';
import { ActionButtons } from '../parts/action-buttons.tsx';
import { Command } from '../parts/command.tsx';
import { volumeRestoreCommand } from '../parts/restore-commands.ts';
import { healthStyles, inSyncCount, LastBackup, replicaStates, replicaText, VolumeUsage } from '../parts/volume-state.tsx';

const cardStyles: Record<string, string> = { waiting: 'degraded', bad: 'unhealthy' };

/** Renders nothing for an unbound PVC, and for a volume of another driver. */
export function Volume({ namespace, name }: { namespace: string | undefined; name: string }) {
  const { items, failure } = useVolumes({ namespace, name });
  const [volume] = items;
  if (failure) return <p role="alert">The health of the volume is unknown: {failure}</p>;
  if (!volume) return null;

  const { health, wanted, replicas } = volume;
  return (
    <section aria-label="Volume" class={`card ${cardStyles[healthStyles[health]] ?? ''}`}>
      <h2>
        Volume: <span class={healthStyles[health]}>{health}</span>
      </h2>
      <dl class="facts">
        <dt>Replicas</dt>
        <dd>
          {inSyncCount(volume)} of {wanted} in sync
        </dd>
        {replicas.map((replica) => (
          <dd key={replica.node}>
            {replica.node}: <span class={replicaStates[replica.state].style}>{replicaText(replica)}</span>{' '}
            {replica.progress !== undefined && <progress aria-hidden="true" value={replica.progress} />}
          </dd>
        ))}
        <dt>Used</dt>
        <dd>
          <VolumeUsage volume={volume} />
        </dd>
        <dt>Last backup</dt>
        <dd class="actions">
          <span>
            <LastBackup backup={volume.backup} />
          </span>
          <BackUp volume={volume} />
        </dd>
      </dl>
      <Restore volume={volume} />
    </section>
  );
}

function BackUp({ volume }: { volume: VolumeReport }) {
  const { namespace, name } = volume;
  const may = usePermissions(namespace);
  if (!may('patch', { group: '', resource: 'persistentvolumeclaims' }, { name })) return null;

  return <ActionButtons of={name} actions={[{ name: 'Back up now', run: backUpVolume(volume), isOurs: true }]} />;
}

function Restore({ volume: { namespace, name: claim, backup } }: { volume: VolumeReport }) {
  const { result: key } = usePolled<{ recipient?: string | null }>(backup.last && backupKeyPath);
  const may = usePermissions();
  if (!backup.last || !key || !may('create', { group: '', resource: 'persistentvolumes' })) return null;

  return (
    <details>
      <summary>Restore the last backup</summary>
      <p>Run this on a node or a workstation. It creates a new PVC, and leaves this one as it is.</p>
      <Command text={volumeRestoreCommand({ namespace, claim, backup: backup.last.name }, Boolean(key.recipient))} />
    </details>
  );
}
