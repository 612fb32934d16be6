/** Queries the nodes for orphaned volumes, for `kontiki volume list`. */

import { json } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import type { StoredVolume } from '../../doctor/left-volumes.ts';
import { errorMessage } from '../../lib/errors.ts';
import { isReady } from '../../machinery/objects/conditions.ts';
import { nodes } from '../../machinery/resources/resources.ts';
import { formatBytes } from '../../machinery/values/quantity.ts';
import type { ListedReplicas } from '../../machinery/volumes/listed-replicas.ts';
import type { Api } from '../client/api-access.ts';
import { stderr } from '../terminal/streams.ts';

/** A row of the list. */
export interface ListedVolume {
  claim: string | null;
  volume: string;
  node: string;
  movingTo?: string;
  size: string;
  used: string | null;
  phase: string;
  /** The latest scheduled backup, if any. */
  savedAt?: string;
  /** The progress of a running backup, such as `40%`. */
  saving?: string;
  /** For replicated volumes. */
  copies?: ListedReplicas;
}

export const leftBehind = 'LeftBehind';
/** A volume that a full restore has yet to fill, and the files that it may get. */
export const restorePending = 'RestorePending';
const responseMs = 5_000;

/** Volumes on the nodes' disks that the cluster does not know. Unreachable nodes are listed on standard error. */
export async function leftVolumes(api: Api): Promise<ListedVolume[]> {
  const { items } = await api.client.list(nodes);
  const ready = items.filter(isReady);
  const request = async (node: string) => {
    const found = await storedVolumesOn(api, node);
    return found.map(({ handle, claim = null, bytes, pendingFor }) => {
      return {
        claim: pendingFor ?? claim,
        volume: handle,
        node,
        size: formatBytes(bytes),
        used: null,
        phase: pendingFor ? restorePending : leftBehind,
      };
    });
  };
  const found = ready.map(({ metadata: { name } }) =>
    request(name).catch((error: unknown) => {
      stderr.write(`volumes without a PVC on ${name} are not shown: ${errorMessage(error)}\n`);
      return [];
    }),
  );
  return (await Promise.all(found)).flat();
}

export async function storedVolumesOn({ stream }: Pick<Api, 'stream'>, node: string): Promise<StoredVolume[]> {
  // Otherwise the command would not exit until the node responds.
  const stop = new AbortController();
  const pending = stream('GET', `/api/v1/nodes/${node}/proxy/volumes`, undefined, stop.signal).then((response) => json(response));
  const late = delay(responseMs, undefined, { ref: false }).then(() => Promise.reject(new Error('the node is unreachable')));
  return (await Promise.race([pending, late]).finally(() => stop.abort())) as StoredVolume[];
}
