/** Decodes the Secrets and ConfigMaps in which Helm records the revisions of a release. Pure. */
import { gunzipSync, gzipSync } from 'node:zlib';
import { isObject } from '../../lib/collections/json.ts';
import { readJson } from '../bodies/exact-json.ts';
import type { KubeObject } from '../kinds/types.ts';
import { parsedDocuments } from '../manifests/reading.ts';
import { configMaps, type Resource, secrets } from '../resources/resources.ts';
import type { HelmChart } from './helm-charts.ts';

export type ReleaseRecord = KubeObject & { data?: Record<string, string> };

export interface ReleaseContent {
  info?: object;
  chart?: { metadata?: { version?: string } };
  /** The rendered templates, without hooks. */
  manifest?: string;
}

/** A record that unpacks to more counts as damaged. */
const contentBytesMax = 64 << 20;

export const releaseStorageOf = ({ spec }: HelmChart) =>
  (spec?.driver === 'configmap' ? configMaps : secrets) as Resource<ReleaseRecord>;

/** A Secret adds its own base64 to Helm's. */
const encodingOf = (chart: HelmChart) => (releaseStorageOf(chart).kind === 'Secret' ? 'base64' : 'utf8');

/** Undefined for a damaged record, which Helm skips too. */
export function decodeRelease(chart: HelmChart, { data }: ReleaseRecord): ReleaseContent | undefined {
  const packed = Buffer.from(Buffer.from(data?.release ?? '', encodingOf(chart)).toString(), 'base64');
  try {
    const content = readJson(gunzipSync(packed, { maxOutputLength: contentBytesMax }).toString());
    return isObject(content) && typeof (content.manifest ?? '') === 'string' ? content : undefined;
  } catch {
    // It is not gzip or not JSON.
    return undefined;
  }
}

/** The value of `data.release`. */
export const encodeRelease = (chart: HelmChart, content: ReleaseContent): string =>
  Buffer.from(gzipSync(JSON.stringify(content)).toString('base64')).toString(encodingOf(chart));

export const manifestDocuments = (manifest: string): string[] => manifest.split(/^(?=---\s)/m);

/** Objects without a namespace are cluster-scoped, or in that of the release. */
export const manifestObjects = (manifest: string): KubeObject[] =>
  manifestDocuments(manifest).flatMap((text) => (parsedDocuments(text) ?? []).flatMap(objectsIn));

function objectsIn(value: unknown): KubeObject[] {
  if (!isObject(value) || typeof value.kind !== 'string' || typeof value.apiVersion !== 'string') return [];
  if (value.kind.endsWith('List') && Array.isArray(value.items)) return value.items.flatMap(objectsIn);
  return isObject(value.metadata) && typeof value.metadata.name === 'string' ? [value as unknown as KubeObject] : [];
}
