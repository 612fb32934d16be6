/** Migrates a PVC's node-local volume to another node. */

import { useEffect, useState } from 'preact/hooks';
import { isReady } from '../../machinery/objects/conditions.ts';
import { call } from '../client/call.ts';
import { moveTargetsPath, type Prediction } from '../client/consequences.ts';
import { type KubeObject, useObjects } from '../client/live.ts';
import { moveOf, nodeOfVolume } from '../client/local-volumes.ts';
import { useNodes } from '../client/nodes.ts';
import { usePermissions } from '../client/permissions.ts';
import { usePolled } from '../client/polling.ts';
import type { Work } from '../client/tasks.ts';
import { moveVolume } from '../client/writes.ts';
import { ActionButtons } from '../parts/action-buttons.tsx';

/** Each request simulates the scheduler. A change of a node is not left to this. */
const targetsPollMs = 30_000;

export function VolumeMove({ claim }: { claim: KubeObject }) {
  const may = usePermissions();
  const isAllowed = may('patch', { group: '', resource: 'persistentvolumes' }) && may('list', { group: '', resource: 'nodes' });
  const selector = encodeURIComponent(`metadata.name=${claim.spec?.volumeName}`);
  const isBound = isAllowed && claim.spec?.volumeName !== undefined;
  const [volume] = useObjects(isBound ? `/api/v1/persistentvolumes?fieldSelector=${selector}` : undefined).items;
  const here = volume && nodeOfVolume(volume);
  if (!volume || here === undefined) return null;
  const { name } = claim.metadata;
  const move = moveOf(volume);
  if (move) {
    return (
      <>
        <span>
          Its volume is moving from {here} to {move.to}. {move.text}
        </span>
        <ActionButtons
          of={`of ${name}`}
          actions={[{ name: 'Cancel move', run: (report, signal) => moveVolume(volume, here, report, signal) }]}
        />
      </>
    );
  }
  return <Targets claim={claim} volume={volume} here={here} />;
}

interface TargetsProps {
  claim: KubeObject;
  volume: KubeObject;
  /** The volume's node. */
  here: string;
}

function Targets({ claim, volume, here }: TargetsProps) {
  const { name } = claim.metadata;
  const path = moveTargetsPath(claim);
  const { result, failure, again } = usePolled<Prediction>(path, targetsPollMs);
  const nodes = [...useNodes(true).values()];
  const nodeStates = JSON.stringify(nodes.map((node) => [node.metadata.labels, node.spec, isReady(node)]));
  useEffect(again, [nodeStates, here]);
  const [chosen, setChosen] = useState<string>();
  if (failure) return <span class="note">Failed to check where its volume can move: {failure}</span>;

  const { targets = [], effects = [] } = result ?? {};
  const to = chosen !== undefined && targets.includes(chosen) ? chosen : targets[0];
  const excluded = effects.length > 0 && <span class="note excluded">It cannot move to {effects.join('. Nor to ')}.</span>;
  if (to === undefined) return <>{excluded}</>;

  const question = `Move the volume of ${name} from ${here} to ${to}? The data is copied while its pods are running. The pods then restart on ${to}.`;
  const run: Work = async (report, signal) => {
    // The dialog may have been open for long.
    const now = await call<Prediction>(path, { signal });
    if (!now.targets?.includes(to)) throw new Error(`the volume can no longer move to ${to}`);
    return moveVolume(volume, to, report, signal);
  };
  return (
    <>
      <label>
        Its volume is on {here}. Move to node:{' '}
        <select value={to} onChange={(event) => setChosen(event.currentTarget.value)}>
          {targets.map((node) => (
            <option key={node}>{node}</option>
          ))}
        </select>
      </label>
      <ActionButtons of={name} actions={[{ name: 'Move', question, run }]} />
      {excluded}
    </>
  );
}
