/** Keeps `kontiki member remove` from taking the only copy of a volume's data out of the cluster. */

import { NodeError } from '../../../lib/node-error.ts';
import type { Client } from '../../../machinery/client/client.ts';
import type { PersistentVolume } from '../../../machinery/kinds/kind-types.ts';
import type { Node } from '../../../machinery/kinds/types.ts';
import { isUnreachable } from '../../../machinery/objects/conditions.ts';
import * as r from '../../../machinery/resources/resources.ts';
import { listed } from '../../../machinery/values/words.ts';
import { claimKeyOf, lastReplicasOn, lastReplicaText } from '../../../machinery/volumes/last-replica.ts';
import { isProvisioned, localVolumeOf } from '../../../machinery/volumes/local.ts';
import { replicaRecordOf } from '../../../machinery/volumes/replica-record.ts';
import type { AcceptedLosses } from '../../../rpc/messages/membership.ts';

const namedMax = 10;

/** Throws NodeError 'MemberRefused'. */
export async function guardRemoval(client: Client, name: string, accepted: AcceptedLosses, signal: AbortSignal): Promise<void> {
  if (accepted.abandonReplicas && accepted.abandonLocalVolumes) return;

  const [volumes, nodes] = await Promise.all([client.list(r.persistentVolumes, { signal }), client.list(r.nodes, { signal })]);
  const refusal = (text: string, affected: readonly PersistentVolume[]) =>
    new NodeError('MemberRefused', text, { volumes: affected.map(({ metadata }) => metadata.name) });

  const last = accepted.abandonReplicas ? [] : lastReplicasOn(name, volumes.items, nodes.items);
  if (last.length > 0) {
    const move = `If it is still running, move its replicas first: kontiki member remove ${name} --evacuate`;
    const abandon = 'If it is permanently lost, or was reset and will rejoin with its disk, add --abandon-replicas';
    throw refusal(`${lastReplicaText(name, last)}. ${move}. ${abandon}`, last);
  }

  const local = accepted.abandonLocalVolumes ? [] : movableVolumesOn(name, volumes.items, nodes.items);
  if (local.length > 0) {
    const fix = 'Move them first with --evacuate, or accept the loss with --abandon-local-volumes';
    throw refusal(`${name} has the only copy of ${listed(local.map(claimKeyOf), 'and', namedMax)}. ${fix}`, local);
  }
}

/** The volumes without replicas. A node that is unreachable cannot hand them over, so its removal loses nothing more. */
function movableVolumesOn(name: string, volumes: readonly PersistentVolume[], nodes: readonly Node[]): PersistentVolume[] {
  const node = nodes.find(({ metadata }) => metadata.name === name);
  if (!node || isUnreachable(node)) return [];

  const hasData = (volume: PersistentVolume) => isProvisioned(volume) && !volume.metadata.deletionTimestamp;
  return volumes.filter((volume) => localVolumeOf(volume)?.node === name && !replicaRecordOf(volume) && hasData(volume));
}
