/** Finds the data of deleted PVCs in the nodes' trash. See src/machinery/volumes/trash.ts. */

import { timedName } from '../../backup/timed-name.ts';
import type { HistorySource } from '../../history/source.ts';
import { poll } from '../../lib/async/poll.ts';
import { forEachConcurrently } from '../../lib/async/promises.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../machinery/kinds/kind-types.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { seriesHistoryOf } from '../../machinery/volumes/backup-series.ts';
import { backedUpMs } from '../../machinery/volumes/backups.ts';
import type { DeletedVolumes, TrashedVolume } from '../../machinery/volumes/deleted-volumes.ts';
import { isProvisioned, localVolumeOf } from '../../machinery/volumes/local.ts';
import { isOnHold, replicaRecordOf } from '../../machinery/volumes/replica-record.ts';
import { agentTrashPath, fromTrash, originalUid } from '../../machinery/volumes/trash.ts';
import type { StoreReader } from '../../store/types.ts';
import { storedObject } from '../objects/lookups.ts';
import { objectOf, parseValue } from '../objects/stored-objects.ts';
import { callAgent } from '../upstream/agents.ts';
import type { Upstreams } from '../upstream/upstream.ts';

/** Undefined when the node is unreachable. */
export type ReadTrash = (node: string) => Promise<readonly TrashedVolume[] | undefined>;

/** Where the data of a deleted PVC is. */
export type FormerData =
  /** `volume`: its last PersistentVolume. `handle` and `bytes`: those of its file in the trash. */
  | { state: 'trashed'; node: string; deletedAt: string; volume: PersistentVolume; handle: string; bytes: number }
  /** These nodes are unreachable or have not finished the deletion. */
  | { state: 'unavailable'; nodes: readonly string[] }
  /** The files were kept outside the trash: by the reclaim policy, or because replicas were in conflict. */
  | { state: 'left-behind'; backup?: string }
  /** `backup`: the name of the volume's last backup. */
  | { state: 'gone'; backup?: string };

export interface TrashContext {
  source: HistorySource;
  earlier: StoreReader;
  present: StoreReader;
  readTrash: ReadTrash;
  clock: Clock;
}

const responseMs = 5_000;
/** `kubectl delete` returns before the volume has reached the trash. A volume that takes longer counts as unavailable. */
const deletionMs = 20_000;
const pollMs = 100;
/** How many nodes are queried for their trash at once. */
const nodesAtOnce = 64;

export const volumeKey = (name: string) => `/registry/core/persistentvolumes/${name}`;
const nodePrefix = '/registry/core/nodes/';

export const trashReader =
  (upstreams: Upstreams): ReadTrash =>
  (nodeName) =>
    callAgent(upstreams, { nodeName, path: agentTrashPath, timeoutMs: responseMs }).then(
      (response) => response as TrashedVolume[],
      // The caller reports the node as unreachable.
      () => undefined,
    );

/** The trash of all nodes, as far as `mayRead` allows. */
export async function deletedVolumes(
  present: StoreReader,
  readTrash: ReadTrash,
  mayRead: (volume: TrashedVolume) => Promise<boolean>,
): Promise<DeletedVolumes> {
  const nodeNames = present.list(nodePrefix).records.map(({ key }) => key.slice(nodePrefix.length));
  const found: DeletedVolumes = { items: [], unreachable: [] };
  const all: DeletedVolumes['items'] = [];
  await forEachConcurrently(nodeNames, nodesAtOnce, async (node) => {
    const trash = await readTrash(node);
    if (!trash) found.unreachable.push(node);
    for (const volume of trash ?? []) all.push({ ...volume, node });
  });

  // One at a time, since each may search the history.
  for (const volume of all) if (await mayRead(volume)) found.items.push(volume);
  found.items.sort((a, b) => b.deletedAt.localeCompare(a.deletedAt));
  found.unreachable.sort();
  return found;
}

/** Keyed by the old PVC's uid. Omits PVCs whose volume still exists or was of another type. */
export async function findFormerData(
  claims: readonly PersistentVolumeClaim[],
  context: TrashContext,
  signal: AbortSignal,
): Promise<Map<string, FormerData>> {
  const responses = new Map<string, ReturnType<ReadTrash>>();
  const readTrash: ReadTrash = (node) => responses.get(node) ?? responses.set(node, context.readTrash(node)).get(node)!;
  const isPending = (claim: PersistentVolumeClaim) => beingReclaimed(claim, context.present) !== undefined;
  await poll({ clock: context.clock, intervalMs: pollMs, timeoutMs: deletionMs, signal }, () => !claims.some(isPending));
  const found = new Map<string, FormerData>();
  for (const claim of claims) {
    const data = await formerDataOf(claim, { ...context, readTrash });
    if (data) found.set(claim.metadata.uid ?? '', data);
  }
  return found;
}

/** A PVC that was not bound yet got this volume later. */
const provisionedName = ({ metadata }: PersistentVolumeClaim) => `pvc-${metadata.uid}`;
const volumeIn = (store: StoreReader, name: string) => storedObject<PersistentVolume>(store, 'core/persistentvolumes', name);
const volumeNameOf = (claim: PersistentVolumeClaim) => claim.spec?.volumeName ?? provisionedName(claim);

/** The PVC's volume, if it is on its way to the trash. */
function beingReclaimed(claim: PersistentVolumeClaim, present: StoreReader): PersistentVolume | undefined {
  const volume = volumeIn(present, volumeNameOf(claim));
  if (!volume || !localVolumeOf(volume) || volume.spec?.persistentVolumeReclaimPolicy !== 'Delete') return undefined;
  const { namespace, name, uid } = volume.spec.claimRef ?? {};
  const holder = present.get(`/registry/core/persistentvolumeclaims/${namespace}/${name}`);
  if (uid === undefined) return volume.metadata.deletionTimestamp ? volume : undefined;
  return holder && objectOf(holder).metadata.uid === uid ? undefined : volume;
}

async function formerDataOf(claim: PersistentVolumeClaim, context: TrashContext): Promise<FormerData | undefined> {
  const { source, earlier, present, readTrash } = context;
  const name = volumeNameOf(claim);
  // spec.volumeName can name anyone's volume. Only a binding proves ownership.
  if (name !== provisionedName(claim) && volumeIn(earlier, name)?.spec?.claimRef?.uid !== claim.metadata.uid) return undefined;
  const reclaimed = beingReclaimed(claim, present);
  if (reclaimed) return { state: 'unavailable', nodes: [localVolumeOf(reclaimed)!.node] };
  if (volumeIn(present, name)) return undefined;
  const last = (await lastVersion(source, name, volumeIn(earlier, name))) ?? volumeIn(earlier, name);
  const local = last && localVolumeOf(last);
  const { namespace, name: holder } = last?.spec?.claimRef ?? {};
  if (!local || namespace !== claim.metadata.namespace || holder !== claim.metadata.name) return undefined;
  const record = replicaRecordOf(last);
  const backup = lastBackupName(last);
  if (last.spec?.persistentVolumeReclaimPolicy !== 'Delete' || (record && isOnHold(record)))
    return { state: 'left-behind', backup };
  // A restore that was rolled back early left the file under its earlier handle.
  const handles = [local.handle, ...(isProvisioned(last) ? [] : [last.metadata.annotations?.[fromTrash]])];
  const nodes = (record?.current ?? [local.node]).filter((node) => present.get(nodePrefix + node));
  const unreachable: string[] = [];
  for (const node of nodes) {
    const trash = await readTrash(node);
    if (!trash) unreachable.push(node);
    const entry = trash?.find(({ handle }) => handles.includes(handle));
    if (entry)
      return { state: 'trashed', node, deletedAt: entry.deletedAt, volume: last, handle: entry.handle, bytes: entry.bytes };
  }
  return unreachable.length > 0 ? { state: 'unavailable', nodes: unreachable } : { state: 'gone', backup };
}

function lastBackupName(volume: PersistentVolume): string | undefined {
  const savedMs = backedUpMs(volume);
  return savedMs ? timedName(savedMs, seriesHistoryOf(volume)[0][0], 'volume') : undefined;
}

const identityOf = ({ metadata }: PersistentVolume) => metadata.annotations?.[originalUid] ?? metadata.uid ?? '';

/** Whether two PVs of one name stand for the same data. A name that a user chose can be reused for other storage. */
export function isSameVolume(former: PersistentVolume, later: PersistentVolume): boolean {
  const isNamedByUid = /^pvc-[0-9a-f-]{36}$/.test(former.metadata.name);
  return isNamedByUid || identityOf(former) === identityOf(later) || sameJson(storageOf(former), storageOf(later));
}

function storageOf({ spec }: PersistentVolume): object {
  const settings = ['accessModes', 'capacity', 'claimRef', 'mountOptions', 'persistentVolumeReclaimPolicy', 'storageClassName'];
  return Object.fromEntries(Object.entries(spec ?? {}).filter(([field]) => !settings.includes(field)));
}

/** The volume may have been migrated, expanded or restored since the requested time. */
async function lastVersion(
  source: HistorySource,
  name: string,
  former: PersistentVolume | undefined,
): Promise<PersistentVolume | undefined> {
  for await (const { value, revision } of source.versionsOf(volumeKey(name), 0)) {
    const volume = value && (parseValue(value, revision) as PersistentVolume);
    if (volume && (!former || isSameVolume(former, volume))) return volume;
  }
  return undefined;
}
