/** Patches of kustomizations: which objects they mean, and what becomes of these. Pure. */
import type { JsonObject } from '../../../lib/json.ts';
import { applyJsonPatch, PatchError } from '../../patches/json-patch.ts';
import { applyMergePatch } from '../../patches/merge-patch.ts';
import { applyStrategicMerge } from '../../patches/strategic-merge.ts';
import { schema } from '../../schemas.ts';
import { parseLabelSelector } from '../../selectors.ts';
import { StatusError } from '../../status.ts';
import type { KubeObject } from '../../types.ts';
import { groupOf, type Item } from './item.ts';

/** All but the selectors are patterns for the whole value. */
export interface PatchTarget {
  group?: string;
  version?: string;
  kind?: string;
  name?: string;
  namespace?: string;
  labelSelector?: string;
  annotationSelector?: string;
}

export function isMeant({ object, names }: Item, target: PatchTarget): boolean {
  const { apiVersion, kind, metadata } = object;
  const fits = (pattern: string | undefined, values: readonly string[]) =>
    !pattern || values.some((value) => new RegExp(`^(?:${pattern})$`).test(value));
  const selects = (selector: string | undefined, of: Record<string, string> | undefined) =>
    !selector || parseLabelSelector(selector)(of ?? {});
  return (
    fits(target.kind, [kind]) &&
    fits(target.group, [groupOf(object)]) &&
    fits(target.version, [apiVersion.slice(apiVersion.indexOf('/') + 1)]) &&
    fits(target.name, names) &&
    fits(target.namespace, [metadata.namespace ?? 'default']) &&
    selects(target.labelSelector, metadata.labels) &&
    selects(target.annotationSelector, metadata.annotations)
  );
}

/** Whether a patch that is written like an object means this one. */
export function isNamed({ object, names }: Item, { kind, metadata, apiVersion }: KubeObject): boolean {
  const home = (one: KubeObject) => one.metadata.namespace ?? '';
  return (
    kind === object.kind &&
    groupOf({ apiVersion }) === groupOf(object) &&
    names.includes(metadata.name) &&
    (!metadata.namespace || !object.metadata.namespace || metadata.namespace === home(object))
  );
}

/** Undefined: the patch removes it. Throws an Error that says why it does not fit. */
export function patched(item: Item, patch: JsonObject | readonly unknown[]): Item | undefined {
  const { object } = item;
  const { apiVersion, kind } = object;
  const { name } = object.metadata;
  try {
    if (Array.isArray(patch)) return { ...item, object: applyJsonPatch(object, patch) as KubeObject };
    const { $patch, ...changes } = patch as JsonObject;
    if ($patch === 'delete') return undefined;
    const next = merged(object, { ...changes, ...($patch !== undefined && { $patch }) });
    // It may be written for several, or by a former name.
    return { ...item, object: { ...next, apiVersion, kind, metadata: { ...next.metadata, name } } };
  } catch (error) {
    if (error instanceof PatchError || error instanceof StatusError) throw new Misfit(error.message);
    throw error;
  }
}

export class Misfit extends Error {}

function merged(object: KubeObject, patch: JsonObject): KubeObject {
  const version = object.apiVersion.slice(object.apiVersion.indexOf('/') + 1);
  const type = `${groupOf(object).split('.')[0] || 'core'}.${version}.${object.kind}`;
  // Nobody knows how the lists of other kinds are merged.
  return (schema(type) ? applyStrategicMerge(object, patch, type) : applyMergePatch(object, patch)) as KubeObject;
}
