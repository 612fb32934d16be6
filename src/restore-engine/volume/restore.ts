/** Restores a backup or a file into a new PVC, or into one that has lost its volume. */
import { randomUUID } from 'node:crypto';
import { errorMessage } from '../../lib/errors.ts';
import type { PersistentVolume, StorageClass } from '../../machinery/kinds/kind-types.ts';
import type { OwnerReference } from '../../machinery/kinds/types.ts';
import { storageClassOf } from '../../machinery/objects/storage-classes.ts';
import { nodes, persistentVolumeClaims, persistentVolumes, pods, storageClasses } from '../../machinery/resources/resources.ts';
import { ifFound } from '../../machinery/values/status.ts';
import { backupWanted, wantsBackup } from '../../machinery/volumes/backups.ts';
import { localClassName, localProvisioner, localVolumeOf } from '../../machinery/volumes/local.ts';
import { lossOf } from '../../machinery/volumes/lost.ts';
import { claimNamesOf } from '../../machinery/volumes/pod-claims.ts';
import { restoredPair, type VolumePair } from '../../machinery/volumes/restored-pair.ts';
import { restoredFrom, restoreNodeOf, restoreOn } from '../../machinery/volumes/restoring.ts';
import { failed, type Session } from '../session.ts';
import { type BackedUpClaim, backedUpClaim, type Neighbors } from './backup-choice.ts';
import type { VolumeContent } from './content.ts';
import { deletedPair, type FormerPair, formerPair, ownerExists } from './former-pair.ts';
import { isActive } from './future-pods.ts';
import { chooseNode, type NodeChoice, nodeOfPod } from './placement.ts';
import { createUnfilled, fillLost, sendVolume } from './transfer.ts';

export interface VolumeRequest {
  namespace: string;
  claim: string;
  /** The PVC whose backup it gets. Default: that of the same name. */
  of?: string;
  isLatest: boolean;
  /** Opens the backup or the file. `isRaw`: the PVC is a block volume. */
  open(original: BackedUpClaim, isRaw: boolean): Promise<VolumeContent>;
  node?: string;
  className?: string;
  /** The command's node. A new PVC goes there if its pods fit. */
  defaultNode?: string;
}

export interface VolumeOutcome {
  source: string;
  node: string;
  /** Whether the PVC existed, and had lost its volume. */
  wasLost: boolean;
  /** What could not be brought back or checked. */
  notes: string[];
}

export async function restoreClaim(session: Session, request: VolumeRequest): Promise<VolumeOutcome> {
  const { client } = session;
  const { namespace, claim, of = claim } = request;
  if (await ifFound(client.get(persistentVolumeClaims, claim, { namespace })))
    throw failed(`PVC ${claim} already exists: delete it first, or choose another name`);

  // A backup is enough for a restore, so a failing history must not prevent it.
  const notes: string[] = [];
  const unread = (error: unknown) => void notes.push(`the history of PVC ${of} was not used: ${errorMessage(error)}`);
  const deleted = await deletedPair(session, namespace, of).catch(unread);
  const original = request.isLatest ? await originalOf(session, request) : { namespace, claim: of };
  const source = await request.open({ ...original, deletedVolume: deleted?.volume }, false);

  const former = formerPair(source, namespace, claim, of === claim ? deleted : undefined);
  const copyName = former.claim.metadata.name === claim ? undefined : claim;
  const className = request.className ?? (copyName || former.known !== 'all' ? storageClassOf(former.claim) : undefined);
  const storageClass = className === undefined ? undefined : await localClass(session, className || localClassName);

  const formerNode = copyName ? undefined : (localVolumeOf(former.volume)?.node ?? source.backup?.about.node);
  const { node, warning = [] } = await nodeFor(session, request, [request.defaultNode, formerNode]);

  const owners: OwnerReference[] = [];
  for (const owner of copyName ? [] : (former.claim.metadata.ownerReferences ?? []))
    if (await ownerExists(session, namespace, owner)) owners.push(owner);

  const origin = { type: 'upload', id: randomUUID(), bytes: source.bytes, path: source.backup?.path } as const;
  const pair = restoredPair(former, origin, { node, copyName, storageClass, keepsOwner: (owner) => owners.includes(owner) });
  await createPair(session, pair, node, source);
  return {
    source: source.name,
    node,
    wasLost: false,
    notes: notes.concat(warning, pair.omitted, copyName ? [] : unknownOf(former)),
  };
}

function unknownOf({ known, claim: { metadata } }: FormerPair): string[] {
  const named = `${metadata.name} -n ${metadata.namespace}`;
  switch (known) {
    case 'all':
      return [];
    case 'metadata':
      return [
        `This backup does not record the PVC's owners, selector and data source, nor its volume's replicas and reclaim policy. The StorageClass has decided the last two. To add replicas: kontiki volume mirror ${named}`,
      ];
    case 'nothing':
      return [
        `A file holds no labels or annotations. Unless backup.allVolumes is set, schedule backups with: kubectl annotate pvc ${named} ${backupWanted}=true`,
      ];
  }
}

async function nodeFor(session: Session, request: VolumeRequest, preferred: (string | undefined)[]): Promise<NodeChoice> {
  const { namespace, claim, node } = request;
  if (node === undefined) return chooseNode(session, namespace, claim, preferred);

  const { items } = await session.client.list(nodes);
  if (items.some(({ metadata }) => metadata.name === node)) return { node };
  throw failed(`node ${node} not found: choose one from kubectl get nodes with --to`);
}

/** The PVC comes last, so that no pod waits for a volume whose upload fails. */
async function createPair(session: Session, { claim, volume }: VolumePair, node: string, source: VolumeContent): Promise<void> {
  const { client } = session;
  const { name } = volume.metadata;
  const { namespace, managedFields } = claim.metadata;
  await createUnfilled(client, volume);
  try {
    await sendVolume(session, node, name, source);
    const { persistentVolumeReclaimPolicy } = volume.spec!;
    await client.patch(persistentVolumes, name, 'merge', { spec: { persistentVolumeReclaimPolicy } });
    await client.create(persistentVolumeClaims, claim, { namespace });
  } catch (error) {
    // If this fails too, the node abandons the volume within a few minutes.
    await client.delete(persistentVolumes, name).catch(() => undefined);
    throw error;
  }

  // Its creator owns all fields, so the next server-side apply that changes one would conflict.
  if (managedFields?.length)
    await client.patch(persistentVolumeClaims, claim.metadata.name, 'merge', { metadata: { managedFields } }, { namespace });
}

/** The class `local` works even if it was deleted. */
async function localClass({ client }: Session, name: string): Promise<Partial<StorageClass>> {
  const storageClass = await ifFound(client.get(storageClasses, name));
  if (storageClass?.provisioner === localProvisioner) return storageClass;
  if (name === localClassName) return { metadata: { name } };

  const problem = storageClass ? 'does not provision local or replicated volumes' : 'not found';
  throw failed(`StorageClass ${name} ${problem}: choose one from kubectl get storageclass with --class`);
}

/** Fills a PVC that has lost its volume, or creates the PVC. */
export async function importClaim(session: Session, request: VolumeRequest): Promise<VolumeOutcome> {
  const { client } = session;
  const { namespace, claim, of } = request;
  const { items: claims } = await client.list(persistentVolumeClaims, { namespace });
  const existing = claims.find(({ metadata }) => metadata.name === claim);
  if (!existing) return restoreClaim(session, request);

  const name = existing.spec?.volumeName;
  const volume = name ? await client.get(persistentVolumes, name) : undefined;
  const { items: hosts } = await client.list(nodes);
  const isNode = (node: string) => hosts.some(({ metadata }) => metadata.name === node);
  if (!volume || !lossOf(volume, isNode)) {
    const why = name ? 'still has its volume' : 'has no volume yet';
    throw failed(`PVC ${claim} ${why}: import the file under another PVC name`);
  }

  const original = request.isLatest
    ? { ...(await originalOf(session, request)), isExact: !of }
    : { namespace, claim: of ?? claim };
  const source = await request.open(original, volume.spec?.volumeMode === 'Block');
  const chosen = request.node ?? (await nodeOfPod(session, volume, isNode));
  const preferred = [localVolumeOf(volume)?.node, request.defaultNode];
  const { node, warning } = await nodeFor(session, { ...request, node: chosen }, preferred);

  await refill(session, await client.get(persistentVolumes, volume.metadata.name), node, source);
  return { source: source.name, node, wasLost: true, notes: warning ? [warning] : [] };
}

async function refill(session: Session, volume: PersistentVolume, node: string, source: VolumeContent): Promise<void> {
  const annotate = (annotations: object) =>
    session.client.patch(persistentVolumes, volume.metadata.name, 'merge', { metadata: { annotations } });
  try {
    await annotate({ [restoredFrom]: null });
    await fillLost(session, volume, node, source);
    if (source.backup) await annotate({ [restoredFrom]: source.backup.path });
  } finally {
    // Its pod waits for this.
    if (restoreNodeOf(volume) !== undefined) await annotate({ [restoreOn]: null });
  }
}

/** The PVC whose latest backup is requested. */
async function originalOf(session: Session, { namespace, claim, of = claim }: VolumeRequest): Promise<BackedUpClaim> {
  const { ofPod, filled } = await neighborsOf(session, namespace, of);
  return { ...(await backedUpClaim(session, namespace, of)), neighbors: { ofPod, filled: of === claim ? filled : new Map() } };
}

async function neighborsOf({ client }: Session, namespace: string, claim: string): Promise<Neighbors> {
  const [claims, users, volumes, hosts] = await Promise.all([
    client.list(persistentVolumeClaims, { namespace }),
    client.list(pods, { namespace }),
    client.list(persistentVolumes),
    client.list(nodes),
  ]);
  const isNode = (node: string) => hosts.items.some(({ metadata }) => metadata.name === node);
  const byName = new Map(volumes.items.map((volume) => [volume.metadata.name, volume]));
  const bound = claims.items.flatMap(({ metadata, spec }) => {
    const volume = byName.get(spec?.volumeName ?? '');
    return volume ? [[metadata.name, volume] as const] : [];
  });

  const shared = users.items
    .filter(isActive)
    .map(claimNamesOf)
    .filter((names) => names.includes(claim))
    .flat();
  return {
    ofPod: bound.filter(([name, volume]) => shared.includes(name) && wantsBackup(volume)).map(([name]) => name),
    filled: new Map(bound.filter(([, volume]) => !lossOf(volume, isNode))),
  };
}
