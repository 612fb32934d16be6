/**
 * Plans the restore of an object, or of a namespace and its contents. Writes nothing: the steps run as the caller through the
 * regular API, with authorization, admission and quota.
 */

import type { Restoration, RestoreStep } from '../../history/client/restore-plan.ts';
import type { KindDefinition } from '../../machinery/kind.ts';
import type { PersistentVolumeClaim } from '../../machinery/kind-types.ts';
import { badRequest, failure } from '../../machinery/status.ts';
import type { KubeObject } from '../../machinery/types.ts';
import { volumeSnapshots } from '../../machinery/volumes/snapshots.ts';
import type { StoreReader } from '../../store/types.ts';
import { isNamespaceKind } from '../admission/namespace-lifecycle.ts';
import { type KindTable, verbsOf } from '../objects/kind-table.ts';
import { keyOf, objectOf, prefixOf } from '../objects/stored-objects.ts';
import { conflictFinder, withFreePorts } from './conflicts.ts';
import { differences, type NamedObject } from './object-history.ts';
import { asBefore, asNew, isRecreatedByCluster } from './restored-object.ts';
import type { FormerData } from './trashed-volumes.ts';

interface Found {
  kind: KindDefinition;
  object: KubeObject;
}

type Claim = KubeObject & { spec?: { volumeName?: string } };
type Snapshot = KubeObject & { spec?: { source?: { persistentVolumeClaimName?: string } } };
type Volume = KubeObject & { spec?: { claimRef?: Record<string, unknown> }; status?: { phase?: string } };
type PodSpec = { volumes?: { persistentVolumeClaim?: { claimName: string } }[] };
type Template = { template?: { spec?: PodSpec } };
type Workload = KubeObject & {
  spec?: PodSpec & Template & { jobTemplate?: { spec?: Template }; volumeClaimTemplates?: KubeObject[] };
};

/** The two states, and the location of deleted PVCs' data by uid. */
export interface RestoreSources {
  earlier: StoreReader;
  present: StoreReader;
  findData: (claims: readonly PersistentVolumeClaim[]) => Promise<ReadonlyMap<string, FormerData>>;
}

/** The parts of a plan other than its steps. */
type Remarks = Required<Pick<Restoration, 'notes' | 'clashes' | 'withoutData'>>;

const volumeResource = { group: '', version: 'v1', resource: 'persistentvolumes', kind: 'PersistentVolume', namespaced: false };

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
  { earlier, present, findData }: RestoreSources,
  { resolved, namespace, name, title }: NamedObject,
  mayRead: (kind: Pick<KindDefinition, 'group' | 'plural'>, namespace: string | undefined) => boolean,
  { except, newPorts }: RestorePlanOptions = { except: [], newPorts: false },
): Promise<Omit<Restoration, 'revision' | 'at'>> {
  const record = earlier.get(keyOf(resolved.kind, namespace, name));
  if (!record) throw failure(404, 'NotFound', `${title} did not exist at that time`);
  const target: Found = { kind: resolved.kind, object: objectOf(record) };
  const isNamespace = isNamespaceKind(resolved.kind);
  const within = isNamespace ? name : namespace;
  const space = within === undefined ? undefined : present.get(`/registry/core/namespaces/${within}`);
  if (space && objectOf(space).metadata.deletionTimestamp) {
    throw failure(409, 'Conflict', `the namespace ${within} is being deleted: wait until it is gone`);
  }
  const remarks: Remarks = { notes: [], clashes: [], withoutData: [] };
  const { notes, clashes } = remarks;
  const around = within === undefined ? [] : objectsIn(table, earlier, within, (kind) => mayRead(kind, within), notes);
  const wanted = isNamespace ? [target, ...around] : [target, ...dependentsOf(target, around)];
  const leftOut = new Set(except.map((one) => keyAmong(wanted.slice(1), one)));
  const steps: RestoreStep[] = [];
  const isWanted = ({ kind, object }: Found, index: number) =>
    (index === 0 || !isRecreatedByCluster(object)) && !leftOut.has(keyOf(kind, object.metadata.namespace, object.metadata.name));
  const claims = wanted.filter(isWanted).filter(({ object }) => object.kind === 'PersistentVolumeClaim');
  const formerData = await findData(claims.map(({ object }) => object as PersistentVolumeClaim));
  const clashesOf = conflictFinder(present, mayRead);
  for (const [index, { kind, object: former }] of wanted.entries()) {
    const key = keyOf(kind, former.metadata.namespace, former.metadata.name);
    if (index > 0 && isRecreatedByCluster(former)) continue;
    if (leftOut.has(key)) {
      notes.push(`${named(kind, former).title} is skipped`);
      continue;
    }
    const record = present.get(key);
    const data = formerData.get(former.metadata.uid ?? '');
    if (record && data?.state === 'trashed') {
      const { name } = former.metadata;
      const fix = 'stop its pods, delete it, and restore again with the same --at';
      notes.push(`PVC ${name} is now bound to another volume, so its old data stays in the trash of ${data.node}: ${fix}`);
      remarks.withoutData.push(name);
      continue;
    }
    // Dependents that still exist are left unchanged.
    if (record && !isNamespace && index > 0) continue;
    const held = record && objectOf(record);
    const found = { kind, object: newPorts ? withFreePorts(former, held, present) : former };
    const added = held ? update(found, held, notes) : creation(found, present, data, remarks);
    steps.push(...added);
    if (added.length > 0) clashes.push(...clashesOf({ title: named(kind, former).title, object: found.object, held }));
  }
  return { object: title, steps: ordered(steps, table, present), ...remarks };
}

/** The key of an excluded object. */
function keyAmong(wanted: readonly Found[], { resolved: { kind }, namespace, name, title }: NamedObject): string {
  const key = keyOf(kind, namespace, name);
  if (wanted.some((one) => keyOf(one.kind, one.object.metadata.namespace, one.object.metadata.name) === key)) return key;
  throw badRequest(`${title} cannot be skipped: it is not part of this restore`);
}

function objectsIn(
  table: KindTable,
  store: StoreReader,
  namespace: string,
  mayRead: (kind: KindDefinition) => boolean,
  notes: string[],
): Found[] {
  const kinds = table.kinds.filter(
    (kind) => kind.namespaced && verbsOf(kind).includes('create') && verbsOf(kind).includes('get'),
  );
  return kinds.flatMap((kind) => {
    const { records } = store.list(prefixOf(kind, namespace));
    if (records.length > 0 && !mayRead(kind)) {
      notes.push(`${kind.plural} are skipped: you are not allowed to read them`);
      return [];
    }
    return records.map((record) => ({ kind, object: objectOf(record) }));
  });
}

/** The object's transitive dependents, and the PVCs that its pods used. */
function dependentsOf({ object }: Found, around: readonly Found[]): Found[] {
  const uids = new Set([object.metadata.uid]);
  const found = new Set<Found>();
  for (let before = -1; before < found.size; ) {
    before = found.size;
    for (const one of around) {
      if (found.has(one) || !one.object.metadata.ownerReferences?.some(({ uid }) => uids.has(uid))) continue;
      found.add(one);
      uids.add(one.object.metadata.uid);
    }
  }
  const { spec = {} } = object as Workload;
  const { volumeClaimTemplates = [] } = spec;
  const podSpec = object.kind === 'Pod' ? spec : (spec.jobTemplate?.spec ?? spec).template?.spec;
  const names = new Set(podSpec?.volumes?.flatMap((volume) => volume.persistentVolumeClaim?.claimName ?? []));
  const prefixes = volumeClaimTemplates.map(({ metadata }) => `${metadata.name}-${object.metadata.name}-`);
  for (const one of around) {
    const { name } = one.object.metadata;
    const isUsed =
      names.has(name) || prefixes.some((prefix) => name.startsWith(prefix) && /^\d+$/.test(name.slice(prefix.length)));
    if (one.object.kind === 'PersistentVolumeClaim' && isUsed) found.add(one);
  }
  return [...found];
}

function creation(found: Found, present: StoreReader, data: FormerData | undefined, remarks: Remarks): RestoreStep[] {
  const { kind, object } = found;
  const { name, uid: formerUid } = object.metadata;
  const create = (made: KubeObject): RestoreStep => ({
    verb: 'create',
    ...named(kind, object),
    object: made,
    formerUid,
    changes: [],
  });
  if (object.kind === volumeSnapshots.kind && (object as Snapshot).spec?.source?.persistentVolumeClaimName)
    remarks.notes.push(`the content of VolumeSnapshot ${name} is not restored: it becomes a new snapshot of its PVC`);
  if (object.kind !== 'PersistentVolumeClaim') return [create(asNew(object))];
  if (data?.state === 'unavailable') {
    const clash = { object: named(kind, object).title, reason: 'volume', value: data.nodes.join(', '), isRefused: true } as const;
    remarks.clashes.push(clash);
    return [create(asNew(object))];
  }
  if (data?.state === 'trashed') {
    const { volume, node, deletedAt } = data;
    const { name: volumeName } = volume.metadata;
    remarks.notes.push(`the data of PVC ${name} is restored from the trash of ${node}, as it was when deleted (${deletedAt})`);
    const claim = asNew(object) as Claim;
    const title = `persistentvolumes/${volumeName}`;
    return [
      { verb: 'create', title, resource: volumeResource, object: volume, changes: [], isFromTrash: true },
      create({ ...claim, spec: { ...claim.spec, volumeName } } as Claim),
    ];
  }
  const volume = volumeOf(object, present);
  if (volume) return [...freed(volume), create(asNew(object, true))];
  if (data || (object as Claim).spec?.volumeName) {
    remarks.notes.push(`the volume of PVC ${name} ${lossText(object, data, present)}: it gets a new, empty one`);
    remarks.withoutData.push(name);
  }
  return [create(asNew(object))];
}

function lossText(claim: Claim, data: FormerData | undefined, present: StoreReader): string {
  if (data?.state === 'gone')
    return 'is gone, and its data is not in the trash (expired, purged, erased for disk space, or never kept)';
  if (data)
    return 'is gone, but its file was kept outside the trash (see LeftBehind in kontiki volume list, and kontiki volume import)';
  const other = present.get(volumeKey(claim));
  return other && !objectOf(other).metadata.deletionTimestamp ? 'is now bound to another PVC' : 'is gone';
}

const volumeKey = (claim: Claim) => `/registry/core/persistentvolumes/${claim.spec?.volumeName}`;

/** The PVC's former PV, unless another PVC is now bound to it. */
function volumeOf(claim: Claim, present: StoreReader): Volume | undefined {
  const record = present.get(volumeKey(claim));
  const volume = record && (objectOf(record) as Volume);
  const { namespace, name } = volume?.spec?.claimRef ?? {};
  const isIts = namespace === claim.metadata.namespace && name === claim.metadata.name;
  return volume && (isIts || !volume.spec?.claimRef) && !volume.metadata.deletionTimestamp ? volume : undefined;
}

/** A PV keeps the uid of its PVC and binds to no other. */
function freed(volume: Volume): RestoreStep[] {
  const { uid, resourceVersion: _, ...claimRef } = volume.spec?.claimRef ?? {};
  if (uid === undefined) return [];
  const object = { ...volume, spec: { ...volume.spec, claimRef } } as KubeObject;
  const changes = [{ path: 'spec.claimRef.uid', before: uid }];
  return [
    {
      verb: 'update',
      title: `persistentvolumes/${volume.metadata.name}`,
      resource: volumeResource,
      object,
      present: volume,
      changes,
    },
  ];
}

function update({ kind, object }: Found, present: KubeObject, notes: string[]): RestoreStep[] {
  const changes = differences(present, asBefore(object, present) ?? asNew(object));
  const next = asBefore(object, present);
  if (changes.length === 0) return [];
  if (!next) {
    notes.push(`${named(kind, object).title} is left unchanged: objects of this kind cannot be reverted`);
    return [];
  }
  return [{ verb: 'update', ...named(kind, object), object: next, present, changes }];
}

function named(kind: KindDefinition, { metadata }: KubeObject): Pick<RestoreStep, 'title' | 'resource'> {
  const { group, plural, versions, namespaced } = kind;
  return {
    title: `${plural}${group ? `.${group}` : ''}/${metadata.name}`,
    resource: { group, version: versions[0].name, resource: plural, kind: kind.kind, namespaced },
  };
}

/** Restored first, because other kinds depend on them. */
const first = ['Namespace', 'ServiceAccount', 'Secret', 'ConfigMap', 'PersistentVolume', 'PersistentVolumeClaim'];
const rankOf = ({ object }: RestoreStep) => (first.includes(object.kind) ? first.indexOf(object.kind) : first.length);

/** Owners come before their dependents. */
function ordered(steps: readonly RestoreStep[], table: KindTable, present: StoreReader): RestoreStep[] {
  const left = steps.toSorted((a, b) => rankOf(a) - rankOf(b));
  const restored = new Set(left.flatMap(({ formerUid }) => formerUid ?? []));
  const done: RestoreStep[] = [];
  const known = new Set<string>();
  while (left.length > 0) {
    const waits = ({ object }: RestoreStep) =>
      object.metadata.ownerReferences?.some(({ uid }) => restored.has(uid) && !known.has(uid)) === true;
    const at = left.findIndex((step) => !waits(step));
    const [next] = left.splice(Math.max(0, at), 1) as [RestoreStep];
    if (next.formerUid) known.add(next.formerUid);
    done.push(next.verb === 'create' ? withOwners(next, restored, table, present) : next);
  }
  return done;
}

/**
 * An owner that is not restored maps to the current object of that name. With a dangling owner, the object would be
 * garbage-collected at once.
 */
function withOwners(step: RestoreStep, restored: ReadonlySet<string>, table: KindTable, present: StoreReader): RestoreStep {
  const { ownerReferences, ...metadata } = step.object.metadata;
  if (!ownerReferences) return step;
  const owners = ownerReferences.flatMap((owner) => {
    if (restored.has(owner.uid)) return owner;
    const group = owner.apiVersion.includes('/') ? owner.apiVersion.split('/', 1)[0] : '';
    const kind = table.kinds.find((one) => one.kind === owner.kind && one.group === group);
    const held = kind && present.get(keyOf(kind, metadata.namespace, owner.name));
    const uid = held && objectOf(held).metadata.uid;
    return uid ? { ...owner, uid } : [];
  });
  return {
    ...step,
    object: { ...step.object, metadata: { ...metadata, ...(owners.length > 0 && { ownerReferences: owners }) } },
  };
}
