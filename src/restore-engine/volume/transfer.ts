/** Sends a volume its data. */
import { retry } from '../../lib/async/retry.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { Client } from '../../machinery/client/client.ts';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import { persistentVolumes } from '../../machinery/resources/resources.ts';
import { quantityValue } from '../../machinery/values/quantity.ts';
import { localVolumeOf, wantedSize } from '../../machinery/volumes/local.ts';
import { noMove } from '../../machinery/volumes/moving.ts';
import { replicaRecordAnnotation } from '../../machinery/volumes/replica-record.ts';
import { claimImpliedBy, restoredPair } from '../../machinery/volumes/restored-pair.ts';
import { awaitsRestore, formerHandle } from '../../machinery/volumes/restoring.ts';
import { hasReason, type Session } from '../session.ts';
import type { VolumeContent } from './content.ts';

const sendsMax = 40;
const retryMs = 250;

export const contentPath = (node: string | undefined, volume: string) => `/api/v1/nodes/${node}/proxy/volumes/${volume}/backup`;

/** The agent may not yet know the volume, or that it is lost. */
export function untilAccepted<T>(clock: Clock, request: () => Promise<T>): Promise<T> {
  const isRetryable = (error: unknown) => hasReason(error, 'NotFound', 'Conflict');
  return retry({ clock, delayMs: retryMs, attemptsMax: sendsMax + 1, isRetryable }, request);
}

/** Its reclaim policy is Delete until it has its data, so that a failed restore leaves nothing behind. */
export async function createUnfilled(client: Client, volume: PersistentVolume): Promise<void> {
  await client.create(persistentVolumes, { ...volume, spec: { ...volume.spec, persistentVolumeReclaimPolicy: 'Delete' } });
}

/** Fills a volume that is new or lost. */
export async function sendVolume(session: Session, node: string, volume: string, source: VolumeContent): Promise<void> {
  await untilAccepted(session.clock, async () => {
    for await (const _ of await session.stream('POST', contentPath(node, volume), source.content()));
  });
}

async function recreateEmpty({ clock, stream }: Session, node: string, volume: string): Promise<void> {
  await untilAccepted(clock, async () => {
    for await (const _ of await stream('POST', `/api/v1/nodes/${node}/proxy/volumes/${volume}/empty`));
  });
}

/** Assigns a lost volume to a node, and sends the content there. */
export async function fillLost(session: Session, lost: PersistentVolume, node: string, source: VolumeContent | 'empty') {
  const { client, clock } = session;
  const { name } = lost.metadata;
  const at = new Date(clock.wallMs()).toISOString();
  const { volume } = restoredPair({ claim: claimImpliedBy(lost), volume: lost }, { type: 'refill', at }, { node });

  const record = volume.metadata.annotations?.[replicaRecordAnnotation];
  if (record || node !== localVolumeOf(lost)?.node) {
    // A move that the loss has interrupted would resume with other data.
    const metadata = { annotations: { ...noMove, [replicaRecordAnnotation]: record } };
    await client.patch(persistentVolumes, name, 'merge', { metadata, spec: { nodeAffinity: volume.spec?.nodeAffinity } });
  }
  if (source === 'empty') return recreateEmpty(session, node, name);
  await sendVolume(session, node, name, source);

  const capacity = lost.spec?.capacity?.storage ?? '0';
  const wasExpanded = source.bytes < quantityValue(capacity) && !lost.metadata.annotations?.[wantedSize];
  if (!wasExpanded && !awaitsRestore(lost)) return;
  const annotations = { [formerHandle]: null, ...(wasExpanded && { [wantedSize]: capacity }) };
  await client.patch(persistentVolumes, name, 'merge', { metadata: { annotations } });
}
