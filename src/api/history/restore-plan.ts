/**
 * Plans the restore of an object, or of a namespace and its contents. Writes nothing: the steps run as the caller through the
 * regular API, with authorization, admission and quota.
 */

import type { Restoration, RestoreStep } from '../../history/client/restore-plan.ts';
import type { SkipReason } from '../../history/client/restore-text.ts';
import { adoption, ordered, withOwners } from '../../history/restore/restore-order.ts';
import {
  asBefore,
  asNew,
  awaitsOwner,
  builtInKind,
  isAccountToken,
  isRevertible,
  withNewOwners,
} from '../../history/restore/restored-object.ts';
import { skipReason } from '../../history/restore/skipped-objects.ts';
import { withRecordedObjects } from '../../machinery/helm/recorded-objects.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../machinery/kinds/kind-types.ts';
import type { Deployment, KubeObject, Pod, ReplicaSet, Service } from '../../machinery/kinds/types.ts';
import { badRequest, failure } from '../../machinery/values/status.ts';
import { type VolumeSnapshot, volumeSnapshots } from '../../machinery/volumes/snapshots.ts';
import type { StoreReader } from '../../store/types.ts';
import { isNamespaceKind } from '../admission/namespaces/namespace-lifecycle.ts';
import type { KindTable } from '../objects/kind-table.ts';
import { keyOf, namespaceKey, objectOf } from '../objects/stored-objects.ts';
import { conflictFinder, dropTakenAddresses, type MayRead, withFreePorts } from './conflicts.ts';
import { differences, type NamedObject } from './object-history.ts';
import { kindOf, type Member, RestoreScope } from './restore-scope.ts';
import { type ClaimContext, type Remarks, reportReplacedClaim, restoredClaim, withoutClaimUid } from './restored-claims.ts';
import type { FormerData } from './trashed-volumes.ts';

/** The two states, and the location of deleted PVCs' data by uid. */
export interface RestoreSources {
  earlier: StoreReader;
  present: StoreReader;
  findData: (claims: readonly PersistentVolumeClaim[]) => Promise<ReadonlyMap<string, FormerData>>;
  /** What the earlier state lacks. */
  notes?: readonly string[];
}

/** The caller's deviations from the earlier state. */
export interface RestorePlanOptions {
  /** Objects to leave unchanged. */
  except: readonly NamedObject[];
  /** Assigns new node ports to Services whose ports are taken. */
  newPorts: boolean;
}

/**
 * `mayRead` decides whether the caller may read a kind in the namespace. StatusError 404 when the object did not exist, 400 when
 * an excluded object is not part of the restore.
 */
export async function planRestore(
  table: KindTable,
  { earlier, present, findData, notes = [] }: RestoreSources,
  { resolved, namespace, name, title }: NamedObject,
  mayRead: MayRead,
  { except, newPorts }: RestorePlanOptions = { except: [], newPorts: false },
): Promise<Omit<Restoration, 'revision' | 'at'>> {
  const record = earlier.get(keyOf(resolved.kind, namespace, name));
  if (!record) throw failure(404, 'NotFound', `${title} did not exist at that time`);
  const within = isNamespaceKind(resolved.kind) ? name : namespace;
  const space = within === undefined ? undefined : present.get(namespaceKey(within));
  if (space && objectOf(space).metadata.deletionTimestamp) {
    throw failure(409, 'Conflict', `the namespace ${within} is being deleted: wait until it is gone`);
  }

  const states = { table, earlier, present, mayRead };
  const target = { kind: resolved.kind, object: objectOf(record) };
  const scope = await withRecordedObjects((recorded) => new RestoreScope(states, target, recorded));
  const remarks: Remarks = { notes: [...notes, ...scope.notes], clashes: [], withoutData: [], backups: [], skipped: [] };
  const wanted = selected(scope.members, except, remarks);
  const formerData = await findData(wanted.filter(isClaim).map(({ object }) => object as PersistentVolumeClaim));
  const context = { ...states, members: byUid(wanted), formerData, remarks };

  const clashesOf = conflictFinder(present, mayRead);
  const steps = wanted.flatMap((former) => {
    const { object, held } = former;
    const member = newPorts ? { ...former, object: withFreePorts(object, held, present) } : former;
    const added = held ? [...update(member, held, context), ...resumedAdoption(member, context)] : creation(member, context);
    if (added.length > 0 || held?.metadata.deletionTimestamp) remarks.clashes.push(...clashesOf(member));
    return added;
  });
  return { object: title, steps: ordered(steps), ...remarks };
}

const isClaim = ({ object }: Member) => builtInKind(object) === 'PersistentVolumeClaim';
const byUid = (members: readonly Member[]) => new Map(members.map((member) => [member.object.metadata.uid, member]));

/** The members to restore. The others are reported in `remarks`. */
function selected(members: readonly Member[], except: readonly NamedObject[], { notes, skipped }: Remarks): Member[] {
  const others = members.slice(1);
  const excluded = new Set(except.flatMap(({ title }) => membersNamed(others, title)));
  const owners = byUid(members.filter((member) => !excluded.has(member)));

  const wanted = members.slice(0, 1);
  for (const member of others) {
    const reason = reasonToSkip(member, owners);
    if (excluded.has(member)) notes.push(`${member.title} is skipped`);
    else if (!reason) wanted.push(member);
    else if (!member.held) skipped.push({ object: member.title, reason });
  }
  return wanted;
}

function membersNamed(members: readonly Member[], title: string): Member[] {
  const found = members.filter((member) => [title, `${title} in ${member.object.metadata.namespace}`].includes(member.title));
  if (found.length === 0) throw badRequest(`${title} cannot be skipped: it is not part of this restore`);
  return found;
}

function reasonToSkip({ object, held }: Member, owners: ClaimContext['members']): SkipReason | undefined {
  const kind = builtInKind(object);
  if (object.metadata.deletionTimestamp && held) return 'terminating';
  // The default ServiceAccount may have been edited since.
  if (kind === 'ServiceAccount' && held) return undefined;

  // A paused Deployment creates no ReplicaSet.
  const owner = owners.get(object.metadata.ownerReferences?.[0]?.uid);
  const isOfPaused = owner && !owner.held && !skipReason(owner.object) && (owner.object as Deployment).spec?.paused;
  return kind === 'ReplicaSet' && isOfPaused && (object as ReplicaSet).spec?.replicas ? undefined : skipReason(object);
}

function creation(member: Member, context: ClaimContext): RestoreStep[] {
  const { title, resource, object: former } = member;
  const { claim, volumeStep } = isClaim(member) ? restoredClaim(member, context) : {};
  const object = withCurrentOwners(member, claim ?? recreated(member, context), context);
  const step: RestoreStep = { verb: 'create', title, resource, object, formerUid: former.metadata.uid, changes: [] };
  return volumeStep ? [volumeStep, step] : [step];
}

/** The object to create. Notes how it differs from the former one. */
function recreated(member: Member, { present, members, remarks: { notes } }: ClaimContext): KubeObject {
  const { title, object: former } = member;
  const kind = builtInKind(former);
  const object = asNew(member);

  if (former.kind === volumeSnapshots.kind && (former as VolumeSnapshot).spec?.source?.persistentVolumeClaimName)
    notes.push(`the content of VolumeSnapshot ${former.metadata.name} is not restored: it becomes a new snapshot of its PVC`);
  if (isAccountToken(former)) notes.push(`${title} gets a new token: the old one stays revoked`);
  if (kind === 'Pod' && (former as Pod).spec?.ephemeralContainers?.length)
    notes.push(`the ephemeral containers of ${title} are not restored`);
  if (kind === 'Service') {
    for (const field of dropTakenAddresses(object as Service, present))
      notes.push(`${title} gets a new ${field}: the old one is in use`);
  }

  const volume = object as PersistentVolume;
  const claim = kind === 'PersistentVolume' ? members.get(volume.spec?.claimRef?.uid) : undefined;
  return claim && !claim.held ? withoutClaimUid(volume) : object;
}

function update(member: Member, present: KubeObject, context: ClaimContext): RestoreStep[] {
  const { title, resource, isReverted } = member;
  if (isClaim(member) && reportReplacedClaim(member, context)) return [];

  const object = asBefore(member, present);
  const changes = differences(present, object);
  if (changes.length === 0) return [];
  if (isReverted && isRevertible(present)) return [{ verb: 'update', title, resource, object, present, changes }];

  const why = isRevertible(present) ? 'restore it by its own name to revert it' : 'objects of this kind cannot be reverted';
  context.remarks.notes.push(`${title} is left unchanged: ${why}`);
  return [];
}

/** An interrupted restore has created this object, but has not given it its owners. */
function resumedAdoption(member: Member, context: ClaimContext): RestoreStep[] {
  const { uid } = member.object.metadata;
  if (member.held?.metadata.annotations?.[awaitsOwner] !== uid) return [];
  const ownerUids = Object.fromEntries(currentOwnerUids(member.object, context.members));
  return [{ ...adoption(member, withCurrentOwners(member, asNew(member), context), uid), ownerUids }];
}

/** Former uid → current uid, for the owners that are part of the restore and exist. */
function currentOwnerUids({ metadata }: KubeObject, members: ClaimContext['members']): Map<string, string> {
  return new Map(metadata.ownerReferences?.map(({ uid }) => [uid, members.get(uid)?.held?.metadata.uid ?? uid]));
}

/**
 * Keeps the owners that still exist or are part of the restore. With any other reference the object would be garbage-collected: at
 * once, or with an unrelated object of the same name.
 */
function withCurrentOwners(
  { title }: Member,
  object: KubeObject,
  { table, present, members, remarks }: ClaimContext,
): KubeObject {
  const { namespace, ownerReferences = [] } = object.metadata;
  const owners = ownerReferences.flatMap((owner) => {
    if (members.has(owner.uid)) return owner;

    const kind = kindOf(table, owner);
    const record = kind && (namespace || !kind.namespaced) ? present.get(keyOf(kind, namespace, owner.name)) : undefined;
    const current = record && objectOf(record).metadata;
    if (current?.uid === owner.uid && !current.deletionTimestamp) return owner;

    remarks.notes.push(`${title} is restored without its owner ${owner.kind} ${owner.name}, which was deleted`);
    return [];
  });
  return withNewOwners(withOwners(object, owners), currentOwnerUids(object, members));
}
