/** The cluster's problems, as `kontiki why cluster` lists them. */

import { useState } from 'preact/hooks';
import { whyCodec } from '../../machinery/codecs.ts';
import { adviceLines } from '../../machinery/diagnosis/advice.ts';
import { fixText } from '../../machinery/diagnosis/hints.ts';
import { durationText } from '../../machinery/values/words.ts';
import { useLiveQuery } from '../client/live-query.ts';
import { isCritical, type Problem, type ProblemList } from '../parts/health.ts';
import { LogTail } from '../parts/log-tail.tsx';
import { linkTo } from '../router.ts';

/** Further cards appear on request, and without a log, since each log takes requests of its own. */
const firstCards = 12;

export function useProblems(namespace: string | undefined): { result?: ProblemList; failure?: string } {
  const scope = namespace ? `&scope=namespace&namespace=${encodeURIComponent(namespace)}` : '';
  return useLiveQuery<ProblemList>(`/kontiki/why?of=cluster&failures=false${scope}`, whyCodec);
}

export function ProblemCards({ problems, more }: ProblemList) {
  const [showsAll, setShowsAll] = useState(false);
  if (problems.length === 0) return null;

  const shown = showsAll ? problems : problems.slice(0, firstCards);
  return (
    <section aria-label="Problems">
      <div class="problem-list">
        {shown.map((problem, at) => (
          <ProblemCard key={problem.id} problem={problem} showsLog={at < firstCards} />
        ))}
      </div>
      {problems.length > firstCards && (
        <p>
          <button type="button" aria-expanded={showsAll} onClick={() => setShowsAll(!showsAll)}>
            {showsAll ? 'Show fewer' : `Show all ${problems.length} problems`}
          </button>
        </p>
      )}
      {more > 0 && <p>{more} more are not listed. Select a namespace to see its problems.</p>}
    </section>
  );
}

export function UnknownChecks({ unknown = [] }: ProblemList) {
  if (unknown.length === 0) return null;

  return (
    <section aria-label="Checks that could not run" class="card unknown notice">
      <h2>Checks that could not run</h2>
      <ul>
        {unknown.map(({ check, reason }) => (
          <li key={`${check} ${reason}`}>
            <strong>{check}</strong>: {reason}
          </li>
        ))}
      </ul>
    </section>
  );
}

export function ProblemSubject({ resource, namespace, name }: Problem) {
  return resource ? <a href={linkTo([resource, ...(namespace ? [namespace] : []), name])}>{name}</a> : name;
}

function ProblemCard({ problem, showsLog }: { problem: Problem; showsLog: boolean }) {
  const { kind, namespace, state, label = state, why, fixes, remedies, sinceMs, pod } = problem;
  return (
    <article class={isCritical(problem) ? '' : 'degraded'}>
      <h2>
        <ProblemSubject {...problem} />{' '}
        <small>
          {kind}
          {namespace && ` in ${namespace}`}
        </small>
        {!isCritical(problem) && <span class="badge">warning</span>}
      </h2>
      <p>
        <strong>{label}</strong>
        {sinceMs !== undefined && ` for ${durationText((Date.now() - sinceMs) / 1_000)}`}
      </p>
      <ul>
        {why.map((reason) => (
          <li key={reason}>{reason}</li>
        ))}
      </ul>
      {fixes[0] && <p class="fix">{remedies ? adviceLines(problem).join('\n') : fixText([fixes[0]])}</p>}
      {showsLog && pod && namespace && (
        <LogTail namespace={namespace} pod={pod.name} container={pod.container} previous={pod.previous} />
      )}
    </article>
  );
}
