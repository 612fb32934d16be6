/** Decodes the Secrets and ConfigMaps in which Helm records the revisions of a release. Pure. */
import { gunzipSync, gzipSync } from 'node:zlib';
import { isObject } from '../../lib/collections/json.ts';
import { errorCode } from '../../lib/errors.ts';
import { sizeText } from '../../lib/text/size-text.ts';
import { readJson } from '../bodies/exact-json.ts';
import { isQuickYaml } from '../bodies/yaml-aside.ts';
import { ManifestLimitError } from '../errors.ts';
import type { KubeObject } from '../kinds/types.ts';
import { documentsIn, objectBytesMax } from '../manifests/documents.ts';
import { parsedDocuments } from '../manifests/reading.ts';
import { Tally } from '../manifests/tally.ts';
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
/** Larger ones are unpacked in the parser thread. */
const smallBytesMax = 64 << 10;

export const releaseStorageOf = ({ spec }: HelmChart) =>
  (spec?.driver === 'configmap' ? configMaps : secrets) as Resource<ReleaseRecord>;

/** A Secret adds its own base64 to Helm's. */
const encodingOf = (chart: HelmChart) => (releaseStorageOf(chart).kind === 'Secret' ? 'base64' : 'utf8');

/** The record's content as Helm packs it: gzip, in base64. */
export const packedRelease = (chart: HelmChart, { data }: ReleaseRecord): string =>
  Buffer.from(data?.release ?? '', encodingOf(chart)).toString();

/** The value of `data.release`. */
export const storedRelease = (chart: HelmChart, packed: string): string => Buffer.from(packed).toString(encodingOf(chart));

const unzipped = (packed: string, maxOutputLength: number) => gunzipSync(Buffer.from(packed, 'base64'), { maxOutputLength });

/** Undefined for a damaged record, which Helm skips too. */
export function unpackRelease(packed: string): ReleaseContent | undefined {
  try {
    const content = readJson(unzipped(packed, contentBytesMax).toString());
    return isObject(content) && typeof (content.manifest ?? '') === 'string' ? content : undefined;
  } catch {
    // It is not gzip or not JSON.
    return undefined;
  }
}

export const packRelease = (content: ReleaseContent): string => gzipSync(JSON.stringify(content)).toString('base64');

/** Whether it is sure to be quick to unpack, and its manifest to parse. */
export function isSmallRelease(packed: string): boolean {
  try {
    unzipped(packed, smallBytesMax);
  } catch (error) {
    return errorCode(error) !== 'ERR_BUFFER_TOO_LARGE';
  }
  return isQuickYaml(unpackRelease(packed)?.manifest ?? '');
}

export const decodeRelease = (chart: HelmChart, record: ReleaseRecord): ReleaseContent | undefined =>
  unpackRelease(packedRelease(chart, record));

export const encodeRelease = (chart: HelmChart, content: ReleaseContent): string => storedRelease(chart, packRelease(content));

export const manifestDocuments = (manifest: string): string[] => manifest.split(/^(?=---\s)/m);

/** Objects without a namespace are cluster-scoped, or in that of the release. Throws ManifestLimitError. */
export function manifestObjects(manifest: string): KubeObject[] {
  const [file, tally] = ['the manifest', new Tally()];
  const objects: KubeObject[] = [];
  const add = (value: unknown): void => {
    if (!isObject(value) || typeof value.kind !== 'string' || typeof value.apiVersion !== 'string') return;
    if (value.kind.endsWith('List') && Array.isArray(value.items)) value.items.forEach(add);
    else if (isObject(value.metadata) && typeof value.metadata.name === 'string') objects.push(value as unknown as KubeObject);
  };

  for (const { text } of documentsIn(manifest)) {
    const values = parsedDocuments(text, file, tally);
    // Such a document may be valid for Helm, and only past the limits of our parser.
    if (!values && text.length > objectBytesMax)
      throw new ManifestLimitError(
        { file },
        `cannot parse a document of more than ${sizeText(objectBytesMax, 'amount')}; split it`,
      );
    values?.forEach(add);
  }
  return objects;
}
