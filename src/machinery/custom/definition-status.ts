/**
 * Decides a CRD's accepted names and whether it is established. Within a group, names belong to the first CRD that uses them.
 * Pure. Source: the Kubernetes page "Extend the Kubernetes API with CustomResourceDefinitions" and the type's own description.
 */
import { withCondition } from '../objects/conditions.ts';
import {
  approvalOf,
  type CustomResourceDefinition,
  type DefinitionCondition,
  type DefinitionNames,
  isEstablished,
  isProtectedGroup,
} from './definition.ts';

export type DefinitionStatus = NonNullable<CustomResourceDefinition['status']>;

/** Names of other CRDs in the group. */
export interface TakenNames {
  resources: ReadonlySet<string>;
  kinds: ReadonlySet<string>;
}

/** `builtIn` are the group's built-in resources and kinds. */
export function takenNames(
  definition: CustomResourceDefinition,
  all: readonly CustomResourceDefinition[],
  builtIn: TakenNames,
): TakenNames {
  const resources = new Set(builtIn.resources);
  const kinds = new Set(builtIn.kinds);
  for (const { metadata, spec, status } of all) {
    if (spec.group !== definition.spec.group || metadata.name === definition.metadata.name) continue;
    const names = status?.acceptedNames;
    for (const name of [names?.plural, names?.singular, ...(names?.shortNames ?? [])]) if (name) resources.add(name);
    for (const name of [names?.kind, names?.listKind]) if (name) kinds.add(name);
  }
  return { resources, kinds };
}

/** The updated status: names and conditions. */
export function planStatus(definition: CustomResourceDefinition, taken: TakenNames, nowMs: number): DefinitionStatus {
  const wanted = definition.spec.names;
  const acceptedNames: DefinitionNames = { plural: '', kind: '', ...definition.status?.acceptedNames };
  const conflicts: { reason: string; message: string }[] = [];
  const accept = (name: 'plural' | 'singular' | 'kind' | 'listKind', reason: string, others: ReadonlySet<string>) => {
    const text = wanted[name];
    if (text === undefined || text === acceptedNames[name] || !others.has(text)) Object.assign(acceptedNames, { [name]: text });
    else conflicts.push({ reason, message: inUse(text) });
  };
  accept('plural', 'PluralConflict', taken.resources);
  accept('singular', 'SingularConflict', taken.resources);
  const own = new Set(acceptedNames.shortNames);
  const clashes = (wanted.shortNames ?? []).filter((name) => !own.has(name) && taken.resources.has(name));
  if (clashes.length > 0) conflicts.push({ reason: 'ShortNamesConflict', message: shortNamesInUse(clashes) });
  else setList(acceptedNames, 'shortNames', wanted.shortNames);
  accept('kind', 'KindConflict', taken.kinds);
  accept('listKind', 'ListKindConflict', taken.kinds);
  setList(acceptedNames, 'categories', wanted.categories);
  const planned = conditions(definition, conflicts.at(-1), nowMs);
  return { ...definition.status, acceptedNames, ...observed(definition, planned) };
}

/** Sets the observed generation, which both the conditions and the status have. */
function observed({ metadata }: CustomResourceDefinition, conditions: DefinitionCondition[]): DefinitionStatus {
  const observedGeneration = metadata.generation ?? 0;
  return { conditions: conditions.map((condition) => ({ ...condition, observedGeneration })), observedGeneration };
}

const inUse = (name: string) => `${JSON.stringify(name)} is already in use`;

function shortNamesInUse(names: readonly string[]): string {
  const texts = names.map(inUse);
  return texts.length === 1 ? (texts[0] as string) : `[${texts.join(', ')}]`;
}

function setList(names: DefinitionNames, name: 'shortNames' | 'categories', values: string[] | undefined): void {
  if (values) names[name] = values;
  else delete names[name];
}

function conditions(
  definition: CustomResourceDefinition,
  conflict: { reason: string; message: string } | undefined,
  nowMs: number,
): DefinitionCondition[] {
  const names = conflict
    ? { type: 'NamesAccepted', status: 'False', ...conflict }
    : { type: 'NamesAccepted', status: 'True', reason: 'NoConflicts', message: 'no conflicts found' };
  let list = withCondition(definition.status?.conditions, names, nowMs);
  // An established CRD stays established, or its objects would become inaccessible.
  if (!isEstablished(definition)) list = withCondition(list, established(conflict === undefined), nowMs);
  return isProtectedGroup(definition.spec.group) ? withCondition(list, approval(definition), nowMs) : list;
}

function established(accepted: boolean) {
  return accepted
    ? { type: 'Established', status: 'True', reason: 'InitialNamesAccepted', message: 'the initial names have been accepted' }
    : { type: 'Established', status: 'False', reason: 'NotAccepted', message: 'not all names are accepted' };
}

const approvalConditions = {
  Missing: { status: 'False', reason: 'MissingAnnotation' },
  Invalid: { status: 'False', reason: 'InvalidAnnotation' },
  Bypassed: { status: 'False', reason: 'UnapprovedAnnotation' },
  Approved: { status: 'True', reason: 'ApprovedAnnotation' },
};

function approval(definition: CustomResourceDefinition) {
  const { state, reason: message } = approvalOf(definition);
  return { type: 'KubernetesAPIApprovalPolicyConformant', ...approvalConditions[state], message };
}

const terminating = {
  InstanceDeletionInProgress: ['True', 'CustomResource deletion is in progress'],
  InstanceDeletionFailed: ['True', 'could not delete all instances'],
  InstanceDeletionCompleted: ['False', 'removed all instances'],
  NeverEstablished: ['False', 'resource was never established'],
} as const;

/** The status with the progress of deleting the CRD's objects. */
export function terminatingStatus(
  { metadata, status }: CustomResourceDefinition,
  reason: keyof typeof terminating,
  nowMs: number,
  cause?: string,
): DefinitionStatus {
  const [state, message] = terminating[reason];
  const observedGeneration = metadata.generation ?? 0;
  const words = cause ? `${message}: ${cause}` : message;
  const condition = { type: 'Terminating', status: state, reason, message: words, observedGeneration };
  return { ...status, conditions: withCondition(status?.conditions, condition, nowMs) };
}
