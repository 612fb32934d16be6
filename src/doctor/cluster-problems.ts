/** The cluster's problems as findings. They are warnings, because the exit code is about this node. Pure. */
import { areaOf, type ProblemList } from '../machinery/diagnosis/problems.ts';
import { counted } from '../machinery/values/words.ts';
import { type Finding, good, unknown, warning } from './finding.ts';

/** The rest is counted. */
const shownMax = 30;

export function examineProblems(list: ProblemList): Finding[] {
  // Scripts look for the findings about backups.
  const { backups = [], cluster = [] } = Object.groupBy(list.items, ({ id }) =>
    areaOf(id) === 'backups' ? 'backups' : 'cluster',
  );
  const findings = Object.entries({ backups, cluster }).flatMap(([about, problems]) =>
    problems.slice(0, shownMax).map(({ cause, fix }) => warning(about, cause, fix)),
  );

  const omitted = list.items.length + list.more - findings.length;
  if (omitted > 0) findings.push(warning('cluster', counted(omitted, 'more problem'), 'kontiki why cluster -o json'));
  findings.push(...list.unknown.map(({ check, reason }) => unknown(check, reason)));
  return findings.length > 0 ? findings : [good('cluster', 'no problems found')];
}
