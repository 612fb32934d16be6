/**
 * Migration between client-side and server-side apply: kubectl's annotation with the last applied configuration shows what its user owned
 * before. It is kept up to date while it exists.
 */

import { isObject } from '../../../lib/collections/json.ts';
import { isDeep } from '../../bodies/depth.ts';
import { sortedJson } from '../../values/same-json.ts';
import { compare, fieldsOf } from './compare.ts';
import { difference, type FieldSet, isEmpty, union } from './field-set.ts';
import { ownable, type WriteFacts } from './ownership.ts';
import type { Members } from './values.ts';

/** The annotation counts only for this manager. */
export const kubectlManager = 'kubectl';
export const lastAppliedAnnotation = 'kubectl.kubernetes.io/last-applied-configuration';
/** The limit for all annotations of an object together. */
const annotationBytesMax = 256 * 1024;

function lastApplied(object: object): string | undefined {
  const { metadata } = object as { metadata?: { annotations?: Members } };
  const text = metadata?.annotations?.[lastAppliedAnnotation];
  return typeof text === 'string' ? text : undefined;
}

/** True when all these fields come from the annotation's configuration and are unchanged. */
export function cameFromLastApplied(live: object, fields: FieldSet, { form, inScope }: WriteFacts): boolean {
  const text = lastApplied(live);
  if (text === undefined) return false;
  const config = parsed(text);
  if (!config) return false;
  const declared = ownable(config, inScope);
  const { added, modified, removed } = compare(declared, ownable(live, inScope), form.shape);
  const unchanged = difference(fieldsOf(declared, form.shape), union(union(added, modified), removed));
  return isEmpty(difference(fields, unchanged));
}

function parsed(text: string): Members | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return isObject(value) && !isDeep(value) ? value : undefined;
  } catch {
    // Anyone can write annotations; one that is not JSON is ignored.
    return undefined;
  }
}

/** The object with an updated annotation, if it has one. */
export function withLastApplied<T extends object>(object: T, config: object): T {
  if (lastApplied(object) === undefined) return object;
  const { metadata } = object as unknown as { metadata: { annotations: Members } };
  const { annotations, ...rest } = (config as { metadata: Members }).metadata;
  const { [lastAppliedAnnotation]: _, ...kept } = isObject(annotations) ? annotations : {};
  const declared = { ...config, metadata: annotations === undefined ? rest : { ...rest, annotations: kept } };
  const text = `${JSON.stringify(sortedJson(declared))}\n`;
  const value = Buffer.byteLength(text) > annotationBytesMax / 2 ? '' : text;
  return { ...object, metadata: { ...metadata, annotations: { ...metadata.annotations, [lastAppliedAnnotation]: value } } };
}
