/**
 * Computes the files of configMap, secret, downwardAPI and projected volumes. Pure: referenced objects come from functions. StorageError
 * 'Volume' when something is missing that is not optional.
 */

import { certificatesIn } from '../../machinery/access/pem.ts';
import { about } from '../../machinery/diagnosis/findings.ts';
import type { ClusterTrustBundle } from '../../machinery/kinds/kind-types.ts';
import type { ConfigMap, Pod, Secret, Volume } from '../../machinery/kinds/types.ts';
import { labelSelectorMatches } from '../../machinery/objects/selectors.ts';
import { StorageError } from '../../storage/index.ts';
import type { TrustBundleSource } from '../pod-facts/objects.ts';
import { type FieldValues, podField, resourceField } from '../pod-facts/pod-fields.ts';
import type { VolumeFile, VolumeFiles } from './atomic-writer.ts';

export interface VolumeSources {
  configMap(name: string): ConfigMap | undefined;
  secret(name: string): Secret | undefined;
  /** The service account token for a path of a projected volume. */
  token(volume: string, path: string): string | undefined;
  trustBundles(source: TrustBundleSource): ClusterTrustBundle[];
  /** The pod's key and certificate for the source at this index of a projected volume. */
  certificate(volume: string, index: number): { key: string; chain: string } | undefined;
}

interface Item {
  key: string;
  path: string;
  mode?: number;
}

const defaultFileMode = 0o644;

/** Undefined for volumes whose files the agent does not write. */
export function volumeFiles(volume: Volume, pod: Pod, sources: VolumeSources, values: FieldValues): VolumeFiles | undefined {
  const { configMap, secret, downwardAPI, projected } = volume;
  if (configMap) return configMapFiles(configMap, configMap.defaultMode ?? defaultFileMode, sources);
  if (secret) return secretFiles({ ...secret, name: secret.secretName }, secret.defaultMode ?? defaultFileMode, sources);
  if (downwardAPI) return downwardFiles(downwardAPI.items ?? [], pod, downwardAPI.defaultMode ?? defaultFileMode, values);
  if (!projected) return undefined;
  const mode = projected.defaultMode ?? defaultFileMode;
  const files: VolumeFiles = new Map();
  for (const [index, source] of (projected.sources ?? []).entries()) {
    let part: VolumeFiles;
    if (source.configMap) part = configMapFiles(source.configMap, mode, sources);
    else if (source.secret) part = secretFiles(source.secret, mode, sources);
    else if (source.downwardAPI) part = downwardFiles(source.downwardAPI.items ?? [], pod, mode, values);
    else if (source.serviceAccountToken) part = tokenFiles(volume.name, source.serviceAccountToken.path, pod, mode, sources);
    else if (source.clusterTrustBundle) part = trustBundleFiles(source.clusterTrustBundle, mode, sources);
    else if (source.podCertificate) {
      part = certificateFiles(source.podCertificate, sources.certificate(volume.name, index), pod, mode);
    } else {
      const kinds = Object.keys(source).join(', ');
      throw new StorageError('Volume', `projected source of volume "${volume.name}" is not supported: ${kinds}`);
    }
    for (const [path, file] of part) files.set(path, file);
  }
  return files;
}

interface ObjectSource {
  name?: string;
  items?: Item[];
  optional?: boolean;
}

const missing = (kind: 'ConfigMap' | 'Secret', name = '') =>
  new StorageError('Volume', `${kind.toLowerCase()} "${name}" not found`, about({ type: 'missing', kind, name }));

function missingKey(kind: 'ConfigMap' | 'Secret', name: string, key: string): StorageError {
  const problem = kind === 'Secret' ? 'references non-existent secret key' : 'configmap references non-existent config key';
  return new StorageError('Volume', `${problem}: ${key}`, about({ type: 'key-missing', kind, name, key }));
}

function configMapFiles(source: ObjectSource, mode: number, sources: VolumeSources): VolumeFiles {
  const object = sources.configMap(source.name ?? '');
  if (!object && !source.optional) throw missing('ConfigMap', source.name);
  const data = new Map<string, Buffer>();
  for (const [key, text] of Object.entries(object?.data ?? {})) data.set(key, Buffer.from(text, 'utf8'));
  for (const [key, base64] of Object.entries(object?.binaryData ?? {})) data.set(key, Buffer.from(base64, 'base64'));
  return select(data, source, mode, 'ConfigMap');
}

function secretFiles(source: ObjectSource, mode: number, sources: VolumeSources): VolumeFiles {
  const object = sources.secret(source.name ?? '');
  if (!object && !source.optional) throw missing('Secret', source.name);
  const data = new Map(Object.entries(object?.data ?? {}).map(([key, base64]) => [key, Buffer.from(base64, 'base64')]));
  return select(data, source, mode, 'Secret');
}

function select(data: Map<string, Buffer>, source: ObjectSource, mode: number, kind: 'ConfigMap' | 'Secret'): VolumeFiles {
  const files: VolumeFiles = new Map();
  if (!source.items?.length) {
    for (const [key, bytes] of data) files.set(key, { data: bytes, mode });
    return files;
  }
  for (const item of source.items) {
    const bytes = data.get(item.key);
    if (bytes) files.set(safePath(item.path), { data: bytes, mode: item.mode ?? mode });
    else if (!source.optional) throw missingKey(kind, source.name ?? '', item.key);
  }
  return files;
}

/** The mode of a token or key that belongs to a single user. */
const ownFileMode = 0o600;

/** The user of all containers, if the pod sets a single one. */
function userOf({ spec }: Pod): number | undefined {
  const { containers = [], initContainers = [], securityContext = {} } = spec ?? {};
  const users = new Set(
    [...containers, ...initContainers].map((one) => one.securityContext?.runAsUser ?? securityContext.runAsUser),
  );
  return users.size === 1 ? [...users][0] : undefined;
}

function tokenFiles(volume: string, path: string, pod: Pod, mode: number, sources: VolumeSources): VolumeFiles {
  const token = sources.token(volume, path);
  if (token === undefined) throw new StorageError('Volume', 'failed to fetch token: not issued yet');
  return new Map([[safePath(path), ownFile(token, pod, mode)]]);
}

function ownFile(text: string, pod: Pod, mode: number): VolumeFile {
  const owner = userOf(pod);
  const isOwned = owner !== undefined || pod.spec?.securityContext?.fsGroup !== undefined;
  return { data: Buffer.from(text), mode: isOwned ? ownFileMode : mode, ...(owner === undefined ? {} : { owner }) };
}

type CertificateSource = NonNullable<NonNullable<NonNullable<Volume['projected']>['sources']>[number]['podCertificate']>;

function certificateFiles(
  { credentialBundlePath, keyPath, certificateChainPath }: CertificateSource,
  credentials: ReturnType<VolumeSources['certificate']>,
  pod: Pod,
  mode: number,
): VolumeFiles {
  if (!credentials) throw new StorageError('Volume', 'credential bundle is not issued yet');
  const { key, chain } = credentials;
  const files: VolumeFiles = new Map();
  for (const [path, text] of [
    [credentialBundlePath, key + chain],
    [keyPath, key],
    [certificateChainPath, chain],
  ] as const) {
    if (path) files.set(safePath(path), ownFile(text, pod, mode));
  }
  return files;
}

/** The certificates of all bundles that match, each once. */
function trustBundleFiles(source: TrustBundleSource, mode: number, sources: VolumeSources): VolumeFiles {
  const { name, signerName, labelSelector, optional, path } = source;
  const bundles = sources
    .trustBundles(source)
    .filter(({ metadata }) => name || labelSelectorMatches(labelSelector, metadata.labels));
  if (bundles.length === 0 && !optional) {
    const wanted = name ? `"${name}"` : `with signer "${signerName}" matching the labelSelector`;
    throw new StorageError('Volume', `clustertrustbundle ${wanted} not found`);
  }
  const all = certificatesIn(bundles.map(({ spec }) => spec.trustBundle).join('\n'));
  return new Map([[safePath(path), { data: Buffer.from(all.sort().join('')), mode }]]);
}

type DownwardItem = NonNullable<NonNullable<Volume['downwardAPI']>['items']>[number];

function downwardFiles(items: DownwardItem[], pod: Pod, mode: number, values: FieldValues): VolumeFiles {
  const files: VolumeFiles = new Map();
  for (const item of items) {
    let text = '';
    if (item.fieldRef) text = podField(pod, item.fieldRef.fieldPath, values);
    else if (item.resourceFieldRef) text = resourceField(pod, undefined, item.resourceFieldRef, values);
    files.set(safePath(item.path), { data: Buffer.from(text, 'utf8'), mode: item.mode ?? mode });
  }
  return files;
}

/** The last check before a path becomes a file on the host. The API accepts `.`, as Kubernetes' does. */
function safePath(path: string): string {
  const parts = path.split('/').filter((part) => part && part !== '.');
  if (parts.length === 0 || /^(\/|\.\.)|\0/.test(path) || parts.includes('..')) {
    throw new StorageError('Volume', `invalid path ${JSON.stringify(path)}: use the relative path of a file in the volume`);
  }
  return parts.join('/');
}
