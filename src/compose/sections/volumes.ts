/** `volumes`, `tmpfs` and `shm_size`. */
import { resolve } from 'node:path';
import type { PersistentVolumeClaim } from '../../machinery/kind-types.ts';
import type { ConfigMap, Secret, Volume } from '../../machinery/types.ts';
import { ComposeError } from '../errors.ts';
import { objectName } from '../names.ts';
import { bytesOf, fieldsOf, isFields, isTrue, itemsOf, stringOf, type Value, wordOf } from '../value.ts';
import type { Unnamed } from './anonymous-volumes.ts';
import { copiedFile, type Mount } from './content.ts';
import { notCarried, type Scope, tellOf, tellOthers } from './scope.ts';

export interface Volumes {
  mounts: Mount[];
  volumes: Volume[];
  objects: (ConfigMap | Secret | PersistentVolumeClaim)[];
  /** It writes to what outlives its pods, so two of them should not run at the same time. */
  keepsData: boolean;
  unnamed: Unnamed[];
}

interface Wanted {
  type: string;
  source: string | undefined;
  target: string;
  readOnly: boolean;
  subPath?: string | undefined;
  bytes?: number | undefined;
  noCopy?: boolean;
}

export function volumesOf(scope: Scope): Volumes {
  const found: Volumes = { mounts: [], volumes: [], objects: [], keepsData: false, unnamed: [] };
  const add = (volume: Volume, mount: Omit<Mount, 'name'>) => {
    if (!found.volumes.some(({ name }) => name === volume.name)) found.volumes.push(volume);
    found.mounts.push({ name: volume.name, ...mount });
  };
  const { fields, name } = scope;
  itemsOf(fields.get('volumes')).forEach((item, index) => {
    const wanted = isFields(item) ? longForm(scope, item) : shortForm(item);
    const { type, source, target, readOnly, subPath, bytes, noCopy = false } = wanted;
    const mount = { mountPath: target, ...(readOnly && { readOnly }), ...(subPath && { subPath }) };
    const volumeName = objectName(name, 'volume', String(index + 1));
    if (type === 'tmpfs') add(memory(volumeName, bytes), mount);
    else if (type === 'image') add({ name: volumeName, image: { reference: source ?? '' } }, mount);
    else if (type === 'bind') {
      const path = resolve(item.place.folder, (source ?? '').replace(/^~(?=\/|$)/, scope.sources.environment.HOME ?? '~'));
      const copied = copiedFile(scope, path, target, index + 1);
      if (copied) {
        add(copied.volume, copied.mount);
        if (copied.object) found.objects.push(copied.object);
        tellOf(scope, item, 'volumes', `${path} is copied into the cluster, and is read-only there`);
        return;
      }
      found.keepsData ||= !readOnly;
      add(hostPath(scope, item, volumeName, path), mount);
    } else if (type !== 'volume') tellOf(scope, item, 'volumes', notCarried);
    else if (source === undefined) {
      found.unnamed.push({ item, target, readOnly, noCopy });
      if (scope.imageVolumes === 'in-container' && isTrue(fields.get('read_only')))
        add({ name: volumeName, emptyDir: {} }, mount);
    } else {
      found.keepsData ||= !readOnly;
      const { volume, claim } = namedVolume(scope, item, source);
      if (claim) found.objects.push(claim);
      add(volume, mount);
    }
  });
  itemsOf(fields.get('tmpfs')).forEach((item, index) => {
    const [mountPath = '', options = ''] = stringOf(item).split(':');
    const size = /(?:^|,)size=([^,]+)/.exec(options)?.[1];
    add(memory(objectName(name, 'tmpfs', String(index + 1)), bytesOf({ place: item.place, text: size })), { mountPath });
  });
  const shared = bytesOf(fields.get('shm_size'));
  if (shared !== undefined) add(memory(objectName(name, 'shm'), shared), { mountPath: '/dev/shm' });
  return found;
}

const memory = (name: string, bytes: number | undefined): Volume => ({
  name,
  emptyDir: { medium: 'Memory', ...(bytes && { sizeLimit: String(bytes) }) },
});

function shortForm(item: Value): Wanted {
  const parts = stringOf(item).split(':');
  const [source, target, options = ''] = parts.length === 1 ? [undefined, parts[0]] : parts;
  if (!target?.startsWith('/')) throw new ComposeError(item.place, `"${stringOf(item)}": the container path must be absolute`);
  const type = source !== undefined && /^[./~]/.test(source) ? 'bind' : 'volume';
  return { type, source, target, readOnly: options.split(',').includes('ro') };
}

function longForm(scope: Scope, item: Value): Wanted {
  const of = fieldsOf(item);
  tellOthers(scope, item, 'volumes', ['type', 'source', 'target', 'read_only', 'volume', 'bind', 'tmpfs', 'consistency']);
  const target = wordOf(of.get('target'));
  if (target === undefined) throw new ComposeError(item.place, 'a volume requires a target');
  return {
    type: wordOf(of.get('type')) ?? 'volume',
    source: wordOf(of.get('source')),
    target,
    readOnly: isTrue(of.get('read_only')),
    subPath: wordOf(fieldsOf(of.get('volume')).get('subpath')),
    noCopy: isTrue(fieldsOf(of.get('volume')).get('nocopy')),
    bytes: bytesOf(fieldsOf(of.get('tmpfs')).get('size')),
  };
}

function hostPath(scope: Scope, item: Value, name: string, path: string): Volume {
  const kind = scope.sources.find(path)?.kind ?? 'folder';
  const isOfDocker = path.endsWith('/docker.sock');
  const text = isOfDocker
    ? 'Kontiki does not use Docker: clients of the Docker socket will not see these containers'
    : `mounts ${path} from the node that runs the pod (hostPath); with several nodes, pin the service to one: deploy.placement.constraints: [node.hostname == NAME]`;
  tellOf(scope, item, 'volumes', text);
  return { name, hostPath: { path, ...(kind === 'folder' && !isOfDocker && { type: 'DirectoryOrCreate' }) } };
}

/** Declared below the `volumes` of the whole file. */
function namedVolume(scope: Scope, item: Value, source: string): { volume: Volume; claim?: PersistentVolumeClaim } {
  const { project, volumeSize, tell } = scope;
  if (!project.volumes.has(source)) throw new ComposeError(item.place, `the volume ${source} is not declared`);
  const declared = project.volumes.get(source);
  const of = fieldsOf(declared);
  const options = fieldsOf(of.get('driver_opts'));
  const [type, device] = [wordOf(options.get('type')), wordOf(options.get('device'))];
  const name = objectName(wordOf(of.get('name')) ?? source);
  const mountOptions = (wordOf(options.get('o')) ?? '').split(',');
  if (type === 'nfs' || type === 'nfs4') {
    const server = mountOptions.find((option) => option.startsWith('addr='))?.slice('addr='.length) ?? '';
    return { volume: { name, nfs: { server, path: (device ?? '').replace(/^:/, '') } } };
  }
  if (type === 'tmpfs') return { volume: memory(name, undefined) };
  if (device !== undefined && mountOptions.includes('bind'))
    return { volume: hostPath(scope, item, name, resolve(item.place.folder, device)) };
  const volume = { name, persistentVolumeClaim: { claimName: name } };
  const place = declared?.place ?? item.place;
  if (isTrue(of.get('external'))) {
    tell({ place, of: `volumes.${source}`, text: `requires an existing PersistentVolumeClaim ${name} in the namespace` });
    return { volume };
  }
  const driver = wordOf(of.get('driver'));
  if (driver !== undefined && driver !== 'local') tell({ place, of: `volumes.${source}.driver`, text: notCarried });
  const storage = wordOf(options.get('size')) === undefined ? volumeSize : String(bytesOf(options.get('size')));
  const text = `becomes a PVC of ${storage} that starts empty, even if the image has files at the mount path`;
  tell({ place, of: `volumes.${source}`, text });
  return {
    volume,
    claim: {
      apiVersion: 'v1',
      kind: 'PersistentVolumeClaim',
      metadata: { name },
      spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage } } },
    },
  };
}
