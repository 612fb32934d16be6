/** The top-level `volumes`. Rejects a volume whose data would be stored elsewhere than under Docker. */

import type { PersistentVolumeClaim } from '../../machinery/kinds/kind-types.ts';
import type { Volume } from '../../machinery/kinds/types.ts';
import { formatBytes } from '../../machinery/values/quantity.ts';
import { ComposeError } from '../errors.ts';
import { objectName } from '../names.ts';
import { bytesOf, externalOf, fieldsOf, type Value, wordOf } from '../value.ts';
import { hostPathOf } from './environment.ts';
import { pinHint, reportOtherKeys, type Scope } from './scope.ts';

export const memoryVolume = (name: string, bytes: number | undefined): Volume => ({
  name,
  emptyDir: { medium: 'Memory', ...(bytes && { sizeLimit: String(bytes) }) },
});

const ownClaim =
  'create a PersistentVolumeClaim for it and declare the volume as external, or mount it on the node and bind-mount that';

/** `item` is the entry of a service that mounts the volume `source`. */
export function namedVolume(scope: Scope, item: Value, source: string): { volume: Volume; claim?: PersistentVolumeClaim } {
  const { project, volumeSize } = scope;
  const declared = project.volumes.get(source);
  if (!declared) throw new ComposeError(item.location, `the volume ${source} is not declared`);
  const report = ({ location }: Value, key: string, text: string, isError = false) =>
    scope.report({ location, of: `volumes.${source}${key && `.${key}`}`, text, isError });
  const fields = fieldsOf(declared);
  const external = externalOf(declared);
  const name = objectName(external.name ?? source);
  for (const [other, value] of project.volumes) {
    const otherName = externalOf(value).name;
    const isSame = other === source || (otherName !== undefined && otherName === external.name);
    if (!isSame && objectName(otherName ?? other) === name)
      report(declared, '', `would share the PVC ${name} with the volume ${other}; rename one of them`, true);
  }
  // As in Docker, a volume with a `name` is the same one for all projects.
  const claimName = external.isExternal || external.name ? name : scope.naming.nameOf('PersistentVolumeClaim', name);
  const volume = { name, persistentVolumeClaim: { claimName } };
  if (external.isExternal) {
    report(declared, '', `requires an existing PersistentVolumeClaim ${name} in the namespace`);
    return { volume };
  }
  reportOtherKeys(scope.report, fields, `volumes.${source}`, ['name', 'external', 'driver', 'driver_opts']);
  const driver = wordOf(fields.get('driver')) ?? 'local';
  if (driver !== 'local') {
    report(fields.get('driver')!, 'driver', `the volume driver ${driver} is not supported: ${ownClaim}`, true);
    return { volume };
  }
  const options = fieldsOf(fields.get('driver_opts'));
  const [type, device] = [wordOf(options.get('type')), wordOf(options.get('device'))];
  const mountOptions = (wordOf(options.get('o')) ?? '').split(',').filter(Boolean);
  const option = (key: string) => mountOptions.find((one) => one.startsWith(`${key}=`))?.slice(key.length + 1);
  const reportOptions = (read: readonly string[], more = '') => {
    const others = mountOptions.map((one) => one.split('=')[0]!).filter((key) => key !== 'rw' && !read.includes(key));
    if (others.length > 0) report(options.get('o')!, 'driver_opts.o', `the options ${others.join(', ')} are ignored${more}`);
  };
  for (const [key, value] of options) {
    if (!['type', 'device', 'o', 'size'].includes(key))
      report(value, `driver_opts.${key}`, `is not supported: ${ownClaim}`, true);
  }
  if (type === 'nfs' || type === 'nfs4') {
    const [, host = '', path = ''] = /^(?:\[?(.*?)\]?:)?(\/.*)$/.exec(device ?? '') ?? [];
    const server = option('addr') ?? host;
    if (!server || !path)
      throw new ComposeError(declared.location, `the NFS volume ${source} needs o: addr=SERVER and device: ":/PATH"`);
    reportOptions(['addr', 'ro'], '; to keep them, use a PersistentVolume with mountOptions');
    report(declared, '', "is mounted by NFS, and does not get the image's files if it is empty");
    return { volume: { name, nfs: { server, path, ...(mountOptions.includes('ro') && { readOnly: true }) } } };
  }
  if (type === 'tmpfs') {
    reportOptions(['size']);
    report(declared, '', 'starts empty in each pod, and is not shared between pods');
    return { volume: memoryVolume(name, bytesOf({ location: declared.location, text: option('size') })) };
  }
  if (device !== undefined && mountOptions.some((one) => one === 'bind' || one === 'rbind')) {
    const path = hostPathOf(scope, options.get('device')!, device);
    reportOptions(['bind', 'rbind']);
    report(declared, '', `mounts ${path} from the node that runs the pod (hostPath); ${pinHint}`);
    return { volume: { name, hostPath: { path, type: 'DirectoryOrCreate' } } };
  }
  if (type !== undefined || device !== undefined) {
    report(fields.get('driver_opts')!, 'driver_opts', `a volume of type ${type ?? 'none'} is not supported: ${ownClaim}`, true);
    return { volume };
  }
  reportOptions([]);
  const storage = wordOf(options.get('size')) === undefined ? volumeSize : formatBytes(bytesOf(options.get('size'))!);
  report(declared, '', `becomes a PVC of ${storage}`);
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage } } };
  return { volume, claim: { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: claimName }, spec } };
}
