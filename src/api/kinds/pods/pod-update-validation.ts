/** Validates changes to existing pods. Source: Kubernetes documentation, "Pod update and replacement". */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { Pod, PodSpec, Toleration } from '../../../machinery/kinds/types.ts';
import { sameJson } from '../../../machinery/values/same-json.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { invalidValue, notPermitted } from '../../objects/field-errors.ts';

type NodeAffinity = NonNullable<NonNullable<PodSpec['affinity']>['nodeAffinity']>;
type NodeSelectorTerm = NonNullable<NodeAffinity['requiredDuringSchedulingIgnoredDuringExecution']>['nodeSelectorTerms'][number];

const changeable =
  '`spec.containers[*].image`,`spec.initContainers[*].image`,`spec.activeDeadlineSeconds`,' +
  '`spec.tolerations` (only additions to existing tolerations),' +
  '`spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative)';
const pathsShownMax = 10;

export function validatePodUpdate(next: Pod, previous: Pod): FieldError[] {
  const [now, before] = [next.spec as PodSpec, previous.spec as PodSpec];
  const errors: FieldError[] = [];
  for (const list of ['containers', 'initContainers'] as const) {
    if ((now[list]?.length ?? 0) !== (before[list]?.length ?? 0)) {
      return [notPermitted(`spec.${list}`, 'pod updates may not add or remove containers')];
    }
  }
  pushAll(errors, validateDeadline(now.activeDeadlineSeconds, before.activeDeadlineSeconds));
  pushAll(errors, validateAddedTolerations(now.tolerations ?? [], before.tolerations ?? []));
  pushAll(errors, validateClearedGates(now, before));
  if (before.schedulingGates?.length) pushAll(errors, validateNarrowed(now, before));
  const changed = changedPaths(withChangesUndone(now, before), before, 'spec');
  if (changed.length > 0) {
    const shown = changed.slice(0, pathsShownMax).join(', ') + (changed.length > pathsShownMax ? ', …' : '');
    const detail = `pod updates may not change fields other than ${changeable}\nchanged: ${shown}`;
    errors.push(notPermitted('spec', detail));
  }
  return errors;
}

/** Reverts all allowed changes, so that any remaining difference is forbidden. */
function withChangesUndone(now: PodSpec, before: PodSpec): PodSpec {
  const undone: PodSpec = { ...now };
  for (const list of ['containers', 'initContainers'] as const) {
    const containers = now[list];
    if (!containers) continue;
    undone[list] = containers.map((container, index) => ({ ...container, image: before[list]?.[index]?.image }));
  }
  undone.activeDeadlineSeconds = before.activeDeadlineSeconds;
  undone.tolerations = before.tolerations;
  undone.schedulingGates = before.schedulingGates;
  if (before.schedulingGates?.length) {
    undone.nodeSelector = before.nodeSelector;
    const affinity = { ...now.affinity, nodeAffinity: before.affinity?.nodeAffinity };
    undone.affinity = Object.values(affinity).every((part) => part == null) ? before.affinity : affinity;
  }
  if ((before.terminationGracePeriodSeconds ?? 0) < 0 && now.terminationGracePeriodSeconds === 1) {
    undone.terminationGracePeriodSeconds = before.terminationGracePeriodSeconds;
  }
  return undone;
}

/** A deadline can be set once, and later only shortened. */
function validateDeadline(now: PodSpec['activeDeadlineSeconds'], before: PodSpec['activeDeadlineSeconds']): FieldError[] {
  const field = 'spec.activeDeadlineSeconds';
  if (before == null) return [];
  if (now == null) return [invalidValue(field, null, 'must not update from a positive integer to nil value')];
  return now > before ? [invalidValue(field, now, 'must be less than or equal to previous value')] : [];
}

function validateAddedTolerations(now: Toleration[], before: Toleration[]): FieldError[] {
  const identity = ({ key, operator, value, effect }: Toleration) => JSON.stringify([key, operator, value ?? '', effect]);
  const kept = new Set(now.map(identity));
  if (before.every((toleration) => kept.has(identity(toleration)))) return [];
  return [notPermitted('spec.tolerations', 'existing toleration can not be modified except its tolerationSeconds')];
}

function validateClearedGates(now: PodSpec, before: PodSpec): FieldError[] {
  const known = new Set((before.schedulingGates ?? []).map((gate) => gate.name));
  return (now.schedulingGates ?? []).flatMap(({ name }, index) => {
    if (known.has(name)) return [];
    const detail = `only deletion is allowed, but found new scheduling gate '${name}'`;
    return [notPermitted(`spec.schedulingGates[${index}].name`, detail)];
  });
}

/** While a pod has scheduling gates, its node selection can be narrowed. */
function validateNarrowed(now: PodSpec, before: PodSpec): FieldError[] {
  const errors: FieldError[] = [];
  const selector = now.nodeSelector ?? {};
  if (Object.entries(before.nodeSelector ?? {}).some(([name, value]) => selector[name] !== value)) {
    const detail = 'only additions to spec.nodeSelector are allowed (no mutations or deletions)';
    errors.push(invalidValue('spec.nodeSelector', selector, detail));
  }
  const [terms, previous] = [now, before].map(
    ({ affinity }) => affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms ?? [],
  ) as [NodeSelectorTerm[], NodeSelectorTerm[]];
  const path = 'spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms';
  if (previous.length === 0) return errors;
  if (previous.length !== terms.length) {
    const detail = 'no additions/deletions to non-empty NodeSelectorTerms list are allowed';
    return [...errors, invalidValue(path, terms, detail)];
  }
  for (const [index, term] of terms.entries()) {
    if (onlyAdds(term, previous[index] ?? {})) continue;
    errors.push(invalidValue(`${path}[${index}]`, term, 'only additions are allowed (no mutations or deletions)'));
  }
  return errors;
}

/** A term without requirements matches no node and must stay empty. */
function onlyAdds(term: NodeSelectorTerm, previous: NodeSelectorTerm): boolean {
  const lists = ['matchExpressions', 'matchFields'] as const;
  if (lists.every((list) => !previous[list]?.length)) return lists.every((list) => !term[list]?.length);
  return lists.every((list) => sameJson(term[list]?.slice(0, previous[list]?.length ?? 0) ?? [], previous[list] ?? []));
}

/** The deepest paths at which two JSON values differ. */
function changedPaths(next: unknown, previous: unknown, path: string): string[] {
  if (sameJson(next, previous)) return [];
  if (typeof next !== 'object' || typeof previous !== 'object' || !next || !previous) return [path];
  if (Array.isArray(next) !== Array.isArray(previous)) return [path];
  const left = next as Record<string, unknown>;
  const right = previous as Record<string, unknown>;
  const keys = [...new Set([...Object.keys(left), ...Object.keys(right)])];
  return keys.flatMap((key) => changedPaths(left[key], right[key], Array.isArray(next) ? `${path}[${key}]` : `${path}.${key}`));
}
