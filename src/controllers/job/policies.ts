/** Decides whether a failed pod fails its index or the whole job, and whether a job has succeeded early. Pure. */
import type { Job, JobSpec } from '../../machinery/kinds/kind-types.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { IndexSet } from '../../machinery/workloads/job-indexes.ts';

type Rule = NonNullable<JobSpec['podFailurePolicy']>['rules'][number];

export interface FailureVerdict {
  action: 'Count' | 'Ignore' | 'FailIndex' | 'FailJob';
  /** Kubernetes' message; absent if no rule matches. */
  message?: string;
}

/** The first rule that matches decides. */
export function judgeFailure({ spec }: Job, pod: Pod): FailureVerdict {
  if (pod.status?.phase !== 'Failed') return { action: 'Count' };
  for (const [index, rule] of (spec?.podFailurePolicy?.rules ?? []).entries()) {
    const match = matchOf(rule, pod);
    const action = rule.action as FailureVerdict['action'];
    if (match) return { action, message: `${match} matching ${action} rule at index ${index}` };
  }
  return { action: 'Count' };
}

function matchOf({ onExitCodes, onPodConditions = [] }: Rule, { metadata, status }: Pod): string | undefined {
  const pod = `${metadata.namespace}/${metadata.name}`;
  if (onExitCodes) {
    const { containerName, operator, values } = onExitCodes;
    for (const { name, state } of [...(status?.containerStatuses ?? []), ...(status?.initContainerStatuses ?? [])]) {
      const code = state?.terminated?.exitCode ?? 0;
      if (code === 0 || (containerName && containerName !== name)) continue;
      if (values.includes(code) === (operator === 'In')) return `Container ${name} for pod ${pod} failed with exit code ${code}`;
    }
    return undefined;
  }
  const holds = status?.conditions?.find(({ type, status: is }) =>
    onPodConditions.some((pattern) => pattern.type === type && (pattern.status ?? 'True') === is),
  );
  return holds && `Pod ${pod} has condition ${holds.type}`;
}

/** The message of the success criteria that are met; undefined when none are. */
export function earlySuccess({ spec }: Job, completed: IndexSet): string | undefined {
  for (const [index, { succeededIndexes, succeededCount }] of (spec?.successPolicy?.rules ?? []).entries()) {
    const wanted = succeededIndexes == null ? undefined : new IndexSet(succeededIndexes, spec?.completions ?? 0);
    const done = wanted ? wanted.countShared(completed) : completed.size;
    if (done >= (succeededCount ?? wanted?.size ?? Number.POSITIVE_INFINITY)) return `Matched rules at index ${index}`;
  }
  return undefined;
}
