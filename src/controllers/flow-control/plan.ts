/** Plans updates of the default FlowSchemas and PriorityLevelConfigurations by Kubernetes' rules. Pure. */

import { autoUpdateSpecAnnotation, type DefaultSpec } from '../../machinery/access/flow-control-defaults.ts';
import type { FlowSchema } from '../../machinery/kinds/kind-types.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { type Condition, withCondition } from '../../machinery/objects/conditions.ts';
import { sameJson } from '../../machinery/values/same-json.ts';

export type Step<S, T> =
  { step: 'create'; object: { metadata: KubeObject['metadata']; spec: S } } | { step: 'update'; object: T } | { step: 'delete' };

/** `wanted` is missing for an object that is not a default (any more), `object` for one that does not exist. */
export function defaultStep<S, T extends KubeObject & { spec?: S }>(
  wanted: DefaultSpec<S> | undefined,
  object: T | undefined,
): Step<S, T> | undefined {
  if (!object) {
    if (!wanted) return undefined;
    const metadata = { name: wanted.name, annotations: { [autoUpdateSpecAnnotation]: 'true' } };
    return { step: 'create', object: { metadata, spec: wanted.spec } };
  }
  if (object.metadata.deletionTimestamp) return undefined;
  const autoUpdate = autoUpdateOf(object);
  if (!wanted) return autoUpdate ? { step: 'delete' } : undefined;
  // Without the annotation, an object is auto-updated until it is first edited.
  const update = wanted.mandatory || (autoUpdate ?? object.metadata.generation === 1);
  const spec = update ? specFor(wanted, object) : object.spec;
  if (autoUpdate === update && sameJson(spec, object.spec)) return undefined;
  const annotations = { ...object.metadata.annotations, [autoUpdateSpecAnnotation]: String(update) };
  return { step: 'update', object: { ...object, metadata: { ...object.metadata, annotations }, spec } };
}

/** The value of its annotation; undefined when missing or invalid. */
function autoUpdateOf({ metadata }: KubeObject): boolean | undefined {
  const text = metadata.annotations?.[autoUpdateSpecAnnotation];
  return text === 'true' ? true : text === 'false' ? false : undefined;
}

/** Administrators may change how much others can borrow from the exempt level. */
function specFor<S>({ name, spec }: DefaultSpec<S>, object: { spec?: S }): S {
  const { exempt } = (object.spec ?? {}) as { exempt?: unknown };
  return name === 'exempt' && exempt ? { ...spec, exempt } : spec;
}

/** The schema's conditions, including whether its level is missing. */
export function schemaConditions({ spec, status }: FlowSchema, levelExists: boolean, nowMs: number): Condition[] {
  const level = JSON.stringify(spec?.priorityLevelConfiguration?.name ?? '');
  const message = `This FlowSchema references the PriorityLevelConfiguration object named ${level} ${
    levelExists ? 'and it exists' : 'but there is no such object'
  }`;
  const outcome = levelExists ? { status: 'False', reason: 'Found' } : { status: 'True', reason: 'NotFound' };
  const conditions = (status?.conditions ?? []) as Condition[];
  // If it names another existing level, only the message changes.
  const always = conditions.find(({ type }) => type === 'Dangling')?.message !== message;
  return withCondition(conditions, { type: 'Dangling', ...outcome, message }, nowMs, { always });
}
