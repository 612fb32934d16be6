/** `volumes`, `tmpfs` and `shm_size`. */
import type { PersistentVolumeClaim } from '../../machinery/kinds/kind-types.ts';
import type { ConfigMap, Secret, Volume } from '../../machinery/kinds/types.ts';
import type { VolumeMount } from '../../machinery/pods/anonymous-volumes.ts';
import type { FileOwner, HostFile } from '../../machinery/pods/compose-options.ts';
import { ComposeError } from '../errors.ts';
import { objectName } from '../names.ts';
import { bytesOf, fieldsOf, isFalse, isFields, isTrue, itemsOf, stringOf, type Value, wordOf } from '../value.ts';
import type { Unnamed } from './anonymous-volumes.ts';
import { contentsOf, copy, type Mounted } from './content.ts';
import { hostPathOf, isSecretFile } from './environment.ts';
import { memoryVolume, namedVolume } from './named-volumes.ts';
import { at, objectNameOf, pinHint, refuse, reportKey, reportUnknownKeys, type Scope } from './scope.ts';

export interface Volumes {
  mounts: VolumeMount[];
  volumes: Volume[];
  objects: (ConfigMap | Secret | PersistentVolumeClaim)[];
  /** The service writes persistent data, so two of its pods should not run concurrently. */
  keepsData: boolean;
  unnamed: Unnamed[];
  options: { populated: string[]; owners: FileOwner[]; hostFiles: HostFile[] };
}

interface Wanted {
  type: string;
  source: string | undefined;
  target: string;
  readOnly: boolean;
  noCopy: boolean;
  propagation: string | undefined;
  subPath?: string | undefined;
  bytes?: number | undefined;
  mustExist?: boolean;
}

/** Everything that a service mounts, except its anonymous volumes. */
export function volumesOf(scope: Scope): Volumes {
  const { fields, name } = scope;
  const options = { populated: [], owners: [], hostFiles: [] };
  const found: Volumes = { mounts: [], volumes: [], objects: [], keepsData: false, unnamed: [], options };
  itemsOf(fields.get('volumes')).forEach((item, index) => {
    const wanted = isFields(item) ? longForm(scope, item) : shortForm(item);
    const { type, source, target, readOnly, subPath, bytes, noCopy } = wanted;
    const mount = { mountPath: target, ...(readOnly && { readOnly }), ...(subPath && { subPath }) };
    const volumeName = objectName(name, 'volume', String(index + 1));
    if (type === 'tmpfs') add(found, memoryVolume(volumeName, bytes), mount);
    else if (type === 'image') add(found, { name: volumeName, image: { reference: source ?? '' } }, mount);
    else if (type === 'bind') addBind(found, scope, item, wanted, index + 1);
    else if (type !== 'volume')
      refuse(scope, item, 'volumes', `the type ${type} is not supported: use volume, bind, tmpfs or image`);
    else if (source === undefined) found.unnamed.push({ item, target, readOnly, noCopy });
    else {
      found.keepsData ||= !readOnly;
      const { volume, claim } = namedVolume(scope, item, source);
      if (claim) found.objects.push(claim);
      if (!noCopy && !subPath && (volume.persistentVolumeClaim || volume.hostPath)) found.options.populated.push(target);
      add(found, volume, mount);
    }
  });
  itemsOf(fields.get('tmpfs')).forEach((item, index) => {
    const [mountPath = '', written = ''] = stringOf(item).split(':');
    const size = /(?:^|,)size=([^,]+)/.exec(written)?.[1];
    const others = written.split(',').filter((option) => !/^(size=.*|rw|exec|mode=0?1777|)$/.test(option));
    if (others.length > 0) reportKey(scope, item, 'tmpfs', `the options ${others.join(', ')} are ignored`);
    const bytes = bytesOf({ location: item.location, text: size });
    add(found, memoryVolume(objectName(name, 'tmpfs', String(index + 1)), bytes), { mountPath });
  });
  const shared = bytesOf(fields.get('shm_size'));
  if (shared !== undefined) add(found, memoryVolume(objectName(name, 'shm'), shared), { mountPath: '/dev/shm' });
  for (const content of contentsOf(scope)) addCopy(found, content);

  const byName = Map.groupBy(found.volumes, (volume) => volume.name);
  return { ...found, volumes: [...byName.values()].map(([first]) => first!) };
}

function add(found: Volumes, volume: Volume, mount: Omit<VolumeMount, 'name'>): void {
  found.volumes.push(volume);
  found.mounts.push({ name: volume.name, ...mount });
}

function addCopy(found: Volumes, { volume, mount, object, owner }: Mounted): void {
  add(found, volume, mount);
  if (object) found.objects.push(object);
  if (owner) found.options.owners.push(owner);
}

/** Files under these paths are dynamic, so a copy would go stale. */
const live = /^\/(proc|sys|dev|run|var\/run|var\/log)\//;

function addBind(found: Volumes, scope: Scope, item: Value, wanted: Wanted, number: number): void {
  const { source, target, readOnly, mustExist } = wanted;
  if (source === undefined) throw new ComposeError(item.location, 'a bind mount requires a source');
  const path = hostPathOf(scope, item, source);
  const { kind = 'folder', bytes, mode = 0o644, uid = 0, gid = 0 } = scope.sources.find(path) ?? {};
  scope.project.budget.spend(bytes?.length ?? 0, item.location);
  const text = bytes && !bytes.includes(0) && !live.test(path) ? bytes : undefined;
  const copyName = objectName(scope.name, 'file', String(number));
  const storedName = objectNameOf(scope) === scope.name ? copyName : `${objectNameOf(scope)}-file-${number}`;
  const file = { name: storedName, volumeName: copyName, mountPath: target, bytes: text, mode, uid: 0, gid: 0 };
  if (text?.length && readOnly) {
    // The owner matters only if others have fewer permissions.
    const owner = ((mode >> 6) | (mode >> 3)) & ~mode & 0o5 ? { uid, gid } : {};
    addCopy(found, copy({ ...file, ...owner, kind: mode & 0o004 && !isSecretFile(scope, path) ? 'configs' : 'secrets' }));
    reportKey(scope, item, 'volumes', `${path} is copied into the cluster; run up again after you change it`);
    return;
  }
  const name = objectName(scope.name, 'volume', String(number));
  const isOfDocker = path.endsWith('/docker.sock');
  const isProvided = text !== undefined && !readOnly;
  if (isProvided) {
    const { volume, object } = copy({ ...file, kind: 'secrets', mode: 0o400 });
    found.volumes.push(volume);
    found.objects.push(object!);
    found.options.hostFiles.push({ volume: name, from: copyName, mode, uid, gid });
  }
  const provided = isProvided ? '; a node that lacks it gets a copy. If the container only reads it, add :ro' : '';
  const note = isOfDocker
    ? 'Kontiki does not use Docker: clients of the Docker socket will not see these containers'
    : `mounts ${path} from the node that runs the pod (hostPath); ${pinHint}${provided}`;
  reportKey(scope, item, 'volumes', note);
  const types = { folder: mustExist ? 'Directory' : 'DirectoryOrCreate', file: 'File' };
  const type = kind === 'other' || isOfDocker ? undefined : types[kind];
  found.keepsData ||= !readOnly;
  const mount = { mountPath: target, ...(readOnly && { readOnly }), ...propagationOf(scope, item, wanted) };
  add(found, { name, hostPath: { path, ...(type && { type }) } }, mount);
}

function propagationOf(scope: Scope, item: Value, { propagation = 'rprivate' }: Wanted): Pick<VolumeMount, 'mountPropagation'> {
  if (propagation.endsWith('private')) return {};
  if (!propagation.endsWith('shared')) return { mountPropagation: 'HostToContainer' };
  if (isTrue(scope.fields.get('privileged'))) return { mountPropagation: 'Bidirectional' };
  const text = `${propagation} works as rslave: the container's mounts reach the node only with privileged: true`;
  reportKey(scope, item, 'volumes', text);
  return { mountPropagation: 'HostToContainer' };
}

function shortForm(item: Value): Wanted {
  const parts = stringOf(item).split(':');
  const [source, target, written = ''] = parts.length === 1 ? [undefined, parts[0]] : parts;
  if (source === '' || parts.length > 3)
    throw new ComposeError(item.location, `invalid volume "${stringOf(item)}": expected [SOURCE:]TARGET[:OPTIONS]`);
  if (!target?.startsWith('/')) throw new ComposeError(item.location, `"${stringOf(item)}": the container path must be absolute`);
  const options = written.split(',');
  return {
    type: source !== undefined && /^[./~]/.test(source) ? 'bind' : 'volume',
    source,
    target,
    readOnly: options.findLast((option) => option === 'ro' || option === 'rw') === 'ro',
    noCopy: options.includes('nocopy'),
    propagation: options.findLast((option) => /^r?(private|shared|slave)$/.test(option)),
  };
}

/** `selinux` changes nothing, since containers have no label unless they request one. */
const longKeys = {
  volume: ['subpath', 'nocopy'],
  bind: ['propagation', 'create_host_path', 'selinux'],
  tmpfs: ['size'],
  image: ['subpath'],
};

function longForm(scope: Scope, item: Value): Wanted {
  const fields = fieldsOf(item);
  reportUnknownKeys(scope, item, 'volumes', ['type', 'source', 'target', 'read_only', 'consistency', ...Object.keys(longKeys)]);
  for (const [key, read] of Object.entries(longKeys)) reportUnknownKeys(scope, fields.get(key), `volumes.${key}`, read);
  const target = wordOf(fields.get('target'));
  if (target === undefined) throw new ComposeError(item.location, 'a volume requires a target');
  return {
    type: wordOf(fields.get('type')) ?? 'volume',
    source: wordOf(fields.get('source')),
    target,
    readOnly: isTrue(fields.get('read_only')),
    subPath: wordOf(at(fields, 'volume', 'subpath') ?? at(fields, 'image', 'subpath')),
    noCopy: isTrue(at(fields, 'volume', 'nocopy')),
    propagation: wordOf(at(fields, 'bind', 'propagation')),
    mustExist: isFalse(at(fields, 'bind', 'create_host_path')),
    bytes: bytesOf(at(fields, 'tmpfs', 'size')),
  };
}
