/** `why cluster`: the cluster's problems (src/cluster/problems), explained with the caller's permissions. */

import { errorMessage } from '../lib/errors.ts';
import { type Problem, type ProblemList, type UnknownCheck, unknownText } from '../machinery/diagnosis/problems.ts';
import * as r from '../machinery/resources/resources.ts';
import { counted } from '../machinery/values/words.ts';
import { type Conclusion, concluded } from './conclusion.ts';
import { requestedObject } from './explained-kinds.ts';
import type { Explanation } from './explanation.ts';
import { followed } from './leads.ts';
import { SearchScope, unreadText } from './search-scope.ts';
import type { Sources } from './sources.ts';

export type FindProblems = (scope: SearchScope, sources: Sources) => Promise<ProblemList>;

export interface ExplainedProblem extends Conclusion, Pick<Problem, 'id' | 'severity' | 'sinceMs' | 'pod'> {
  /** The problem's name, which is also that of its alert. */
  reason: string;
  /** As in `kubectl get RESOURCE`. Empty for a problem without an object, whose kind is `Cluster`. */
  resource: string;
  kind: string;
  namespace?: string;
  name: string;
}

/** Further problems have only their detector's text. */
const explainedMax = 12;
/** Further problems are only in the JSON. */
const printedMax = 30;

interface ClusterExplanation extends Explanation {
  problems: ExplainedProblem[];
  more: number;
  namespace?: string;
  unread: string[];
  unknown: UnknownCheck[];
}

/** Covers only the query's namespace on request, or if the caller may not list the pods of all. */
export async function scopeOf(query: URLSearchParams, sources: Sources): Promise<SearchScope> {
  const isNarrow = query.get('scope') === 'namespace' || !(await sources.mayList(r.pods));
  return new SearchScope(sources, (isNarrow && query.get('namespace')) || undefined, await sources.isAdmin());
}

export async function explainCluster(scope: SearchScope, sources: Sources, find: FindProblems): Promise<ClusterExplanation> {
  const { items, more, unknown } = await find(scope, sources);
  // All problems of an object would get the same explanation.
  const byObject = Map.groupBy(
    items.filter(({ isExplained }) => isExplained),
    ({ about }) => about,
  );
  const chosen = new Set([...byObject.values()].slice(0, explainedMax).map(([first]) => first));
  const problems = await Promise.all(items.map((one) => (chosen.has(one) ? explained(one, sources) : described(one))));
  const { namespace } = scope;
  const unread = [...scope.unread].sort();
  const count = items.length + more;

  // A problem that follows from another of the same object shares its line.
  const printed = items.slice(0, printedMax);
  const follows = (effect: Problem, { id, about }: Problem) => effect.about === about && effect.causeIds?.includes(id);
  const why = printed.flatMap((one, index) => {
    if (printed.some((other) => follows(one, other))) return [];
    const effects = printed.filter((other) => follows(other, one)).map(({ name }) => ` (also ${name})`);
    return summaryOf(problems[index]!) + effects.join('');
  });
  if (count > printedMax) why.push(`and ${count - printedMax} more`);
  why.push(...unknown.map(unknownText));
  why.push('not checked: the logs and connections of Ready pods; for those, run kontiki why on a workload');
  if (namespace) why.push(`only the namespace ${namespace} was searched`);
  if (unread.length > 0) why.push(unreadText(unread));
  if (!scope.isAdmin) why.push('only administrators see problems of the cluster itself, such as those of its backups');

  return { state: stateOf(count, scope), why, fixes: [], problems, more, namespace, unread, unknown };
}

function stateOf(count: number, { unknown, unread, isAdmin }: SearchScope): string {
  if (count > 0) return counted(count, 'problem');
  if (unknown.length > 0) return `unknown, ${counted(unknown.length, 'check')} could not run`;
  return isAdmin && unread.size === 0 ? 'no problems found' : 'no problems in what you may read';
}

function summaryOf({ kind, namespace, name, reason, state, why, fixes, causes }: ExplainedProblem): string {
  // A detector's text names its object. No test applies its advice.
  if (state === reason) return `${why.slice(0, 2).join(': ')}. To check: would this help? ${fixes[0]}`;

  const cause = causes?.[0]?.why ?? why[0];
  return `${kind} ${namespace ? `${namespace}/` : ''}${name}: ${state}${cause ? `; ${cause}` : ''}`;
}

function described({
  id,
  name: reason,
  severity,
  about,
  object,
  cause,
  evidence = [],
  fix,
  sinceMs,
  pod,
}: Problem): ExplainedProblem {
  const { group, resource = '', kind = 'Cluster', namespace, name = about } = object ?? {};
  const { remedies: _, ...explanation } = concluded({ state: reason, why: [cause, ...evidence], fixes: [fix] });
  return {
    id,
    reason,
    severity,
    resource: group ? `${resource}.${group}` : resource,
    kind,
    namespace,
    name,
    ...explanation,
    sinceMs,
    pod,
  };
}

async function explained(problem: Problem, sources: Sources): Promise<ExplainedProblem> {
  const plain = described(problem);
  try {
    const { resource, name, explain } = requestedObject(`${plain.resource}/${plain.name}`);
    // The caller may list it, but perhaps not get it.
    const [object] = (await sources.list(resource, { namespace: plain.namespace, fieldSelector: `metadata.name=${name}` })) ?? [];
    if (!object) return plain;

    const { state, why, fixes, remedies, causes } = concluded(await followed(await explain(object, sources), object, sources));
    return { ...plain, state, why, fixes, remedies, causes };
  } catch (error) {
    return { ...plain, why: [...plain.why, `its cause is unknown: ${errorMessage(error)}`] };
  }
}
