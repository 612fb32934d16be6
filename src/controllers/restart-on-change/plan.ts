/**
 * Decides whether a workload's pods are replaced because a ConfigMap or Secret has changed. The workload itself keeps digests of what its
 * pods were started with, outside of its template: so the first look replaces nothing, and a change is noticed also when nobody led
 * meanwhile. Pure.
 */
import { createHash } from 'node:crypto';
import { jsonIn } from '../../machinery/annotation-json.ts';
import type { ChangedObject } from '../../machinery/decisions.ts';
import { sameJson } from '../../machinery/same-json.ts';
import type { PodTemplateSpec } from '../../machinery/types.ts';
import { canonical } from '../same.ts';
import type { Workload } from '../workload.ts';

/** The annotation on the workload. */
export const seenAnnotation = 'kontiki.io/configuration-seen';
/** The annotation in its template: another value makes a rollout. */
export const templateAnnotation = 'kontiki.io/configuration';

export interface Seen {
  /** Digests made with another key cannot be compared. */
  key: string;
  /** The digests, by kind and name, such as `ConfigMap/web`. */
  digests: Record<string, string>;
}

/** A followed object as it is now. Without a digest it does not exist. */
export interface Present extends ChangedObject {
  digest?: string | undefined;
}

/** Changes are looked at together once there was none for this time … */
const quietMs = 2_000;
/** … or the first of them is so old. */
const gatherMsMax = 30_000;

/** Undefined also for what somebody else has written there. */
export function seenBy(workload: Workload): Seen | undefined {
  const value = jsonIn(workload, seenAnnotation) as Partial<Seen> | null | undefined;
  if (typeof value?.key !== 'string' || typeof value.digests !== 'object' || !value.digests) return undefined;
  return value as Seen;
}

/** What the workload has to keep from now on, and what has changed since it did last. An object that is new to it has not changed. */
export function compare(before: Seen | undefined, present: readonly Present[], key: string) {
  const known = before?.key === key ? before.digests : {};
  const digests: Seen['digests'] = {};
  const changed: ChangedObject[] = [];
  for (const { kind, name, digest } of present) {
    const id = `${kind}/${name}`;
    // A deleted object may come back as it was, and without it new pods would not start.
    const next = digest ?? known[id];
    if (next === undefined) continue;
    digests[id] = next;
    if (known[id] !== undefined && known[id] !== next) changed.push({ kind, name });
  }
  const seen: Seen | undefined = Object.keys(digests).length > 0 ? { key, digests } : undefined;
  return { seen, changed };
}

/** Changes that may not be the last ones yet. */
export interface Gathering {
  seen: Seen | undefined;
  /** The template when the latest change was seen. */
  template: PodTemplateSpec | undefined;
  firstMs: number;
  latestMs: number;
}

export function gather(before: Gathering | undefined, seen: Seen | undefined, { spec }: Workload, nowMs: number): Gathering {
  if (before && sameJson(before.seen, seen)) return before;
  return { seen, template: spec?.template, firstMs: before?.firstMs ?? nowMs, latestMs: nowMs };
}

/** How long to wait for further changes. */
export function waitMs({ firstMs, latestMs }: Gathering, nowMs: number): number {
  return Math.max(0, Math.min(latestMs + quietMs, firstMs + gatherMsMax) - nowMs);
}

/** Who changes the template after the configuration, as `helm upgrade` does, gets new pods anyway. */
export function needsRestart({ template }: Gathering, { spec }: Workload): boolean {
  return sameJson(template, spec?.template);
}

/** The workload that keeps this, and with `restart` replaces its pods. */
export function withSeen(workload: Workload, seen: Seen | undefined, restart: boolean): Workload {
  const { metadata, spec } = workload;
  const { [seenAnnotation]: _, ...others } = metadata.annotations ?? {};
  const annotations = seen ? { ...others, [seenAnnotation]: canonical(seen) } : others;
  const next = { ...workload, metadata: { ...metadata, annotations } };
  if (!restart || !spec) return next;
  const { template } = spec;
  const before = template.metadata?.annotations ?? {};
  // The former value counts too. Otherwise a configuration that comes back would bring back its old ReplicaSet, in which there may be pods that
  // were started with the one between.
  const text = `${before[templateAnnotation] ?? ''} ${canonical(seen)}`;
  const digest = createHash('sha256').update(text).digest('hex').slice(0, 16);
  const templateMetadata = { ...template.metadata, annotations: { ...before, [templateAnnotation]: digest } };
  return { ...next, spec: { ...spec, template: { ...template, metadata: templateMetadata } } };
}
