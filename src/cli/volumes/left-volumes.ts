/** Asks the machines for volumes that only their disks know, for `kontiki volume list`. */

import { json } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import type { StoredVolume } from '../../doctor/left-volumes.ts';
import { errorMessage } from '../../lib/errors.ts';
import { isReady } from '../../machinery/conditions.ts';
import { formatBytes } from '../../machinery/quantity.ts';
import { nodes } from '../../machinery/resources.ts';
import { isReason } from '../../machinery/status.ts';
import type { Api } from '../client/api-access.ts';
import type { ListedCopies } from './volume-copies-text.ts';

/** A row of the list. */
export interface ListedVolume {
  claim: string | null;
  volume: string;
  machine: string;
  movingTo?: string;
  size: string;
  used: string | null;
  phase: string;
  /** The latest backup by a schedule; missing without one. */
  savedAt?: string;
  /** The copies of mirrored volumes. */
  copies?: ListedCopies;
}

export const leftBehind = 'LeftBehind';
const answerMs = 5_000;

/** Volumes on the machines' disks that the cluster does not know. Machines that cannot be asked are named on standard error. */
export async function leftVolumes({ client, stream }: Api): Promise<ListedVolume[]> {
  const { items } = await client.list(nodes);
  const ready = items.filter(isReady);
  const ask = async (machine: string) => {
    // Otherwise the command would not end before the machine answers.
    const stop = new AbortController();
    const asked = stream('GET', `/api/v1/nodes/${machine}/proxy/volumes`, undefined, stop.signal).then(
      (answer) => json(answer),
      noneOfEarlier,
    );
    const late = delay(answerMs, undefined, { ref: false }).then(() => Promise.reject(new Error('the node is unreachable')));
    const found = (await Promise.race([asked, late]).finally(() => stop.abort())) as StoredVolume[];
    return found.map(({ handle, claim = null, bytes }) => {
      return { claim, volume: handle, machine, size: formatBytes(bytes), used: null, phase: leftBehind };
    });
  };
  const found = ready.map(({ metadata: { name } }) =>
    ask(name).catch((error: unknown) => {
      process.stderr.write(`volumes without a PVC on ${name} are not shown: ${errorMessage(error)}\n`);
      return [];
    }),
  );
  return (await Promise.all(found)).flat();
}

/** Agents of earlier releases look for a volume without a name. Throws every other error. */
export function noneOfEarlier(error: unknown): [] {
  if (error instanceof Error && isReason(error.cause, 'NotFound')) return [];
  throw error;
}
