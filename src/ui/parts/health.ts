import type { Remedy } from '../../machinery/diagnosis/advice.ts';
/** What the dashboard concludes from the cluster's list of problems. Pure. */

export interface Problem {
  /** Also the ID of its alert. */
  id: string;
  severity: 'critical' | 'warning';
  /** Empty for a problem without an object, such as an overdue backup. */
  resource: string;
  kind: string;
  namespace?: string;
  name: string;
  state: string;
  label: string;
  why: string[];
  causes?: { why: string }[];
  fixes: string[];
  /** Only if `why` has examined the object. */
  remedies?: Remedy[];
  sinceMs?: number;
  pod?: { name: string; container: string; previous: boolean };
}

export interface ProblemList {
  /** Critical ones first. */
  problems: Problem[];
  /** The number that the server has left out. */
  more: number;
  /** The resources that the user may not list. */
  unread?: string[];
  /** The checks that could not run. */
  unknown?: { check: string; reason: string }[];
}

export const objectKey = ({ resource, namespace, name }: Pick<Problem, 'resource' | 'namespace' | 'name'>): string =>
  `${resource}/${namespace}/${name}`;

export const isCritical = ({ severity }: Problem): boolean => severity !== 'warning';

const namedMax = 3;

export function headline(list: ProblemList, alertCount: number): { text: string; style: string } {
  const { problems, more, unread = [], unknown = [] } = list;
  if (problems.length > 0) return { text: problemsText(problems, more), style: problems.some(isCritical) ? 'bad' : 'waiting' };
  if (alertCount > 0) return { text: alertCount === 1 ? '1 alert is firing' : `${alertCount} alerts are firing`, style: 'bad' };
  if (unread.includes('pods')) return { text: 'You may not list the pods here', style: '' };
  if (unknown.length > 0) return { text: 'Health is unknown', style: 'waiting' };
  return { text: unread.length > 0 ? 'No problems in what you may read' : 'No problems found', style: 'good' };
}

/** `web, db and 2 more are unhealthy` */
function problemsText(problems: readonly Problem[], more: number): string {
  const objects = new Map(problems.filter(({ resource }) => resource).map((problem) => [objectKey(problem), problem.name]));
  if (objects.size === 0) return `The cluster has ${problems.length === 1 ? '1 problem' : `${problems.length + more} problems`}`;

  const count = objects.size + more;
  const names = [...objects.values()].slice(0, count > namedMax ? namedMax - 1 : namedMax);
  if (count > names.length) names.push(`${count - names.length} more`);
  const last = names.pop();
  return count === 1 ? `${last} is unhealthy` : `${names.join(', ')} and ${last} are unhealthy`;
}

/** Worst first. */
export const healthOrder = ['unhealthy', 'degraded', 'unknown', 'healthy'] as const;
export type Health = (typeof healthOrder)[number];

interface ApplicationFacts {
  problems: readonly Problem[];
  hasBrokenRoute: boolean;
  lacksPods: boolean;
}

export function healthOf({ problems, hasBrokenRoute, lacksPods }: ApplicationFacts, list: ProblemList | undefined): Health {
  if (hasBrokenRoute || problems.some(isCritical)) return 'unhealthy';
  if (lacksPods || problems.length > 0) return 'degraded';

  const isComplete = list?.more === 0 && !list.unknown?.length && !list.unread?.includes('pods');
  return isComplete ? 'healthy' : 'unknown';
}
