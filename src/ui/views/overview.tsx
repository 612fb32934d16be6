/** The overview: health, problems and their causes, alerts, recent changes, nodes, the checklist, and the impact of a node failure. */

import { isLive } from '../client/connection.ts';
import { useTable } from '../client/live.ts';
import { headline } from '../parts/health.ts';
import { Alerts, useAlerts } from './alerts.tsx';
import { ProductionChecklist } from './checklist.tsx';
import { RecentEvents } from './events.tsx';
import { FailureImpact, Nodes } from './node-summary.tsx';
import { ProblemCards, UnknownChecks, useProblems } from './problems.tsx';
import { RecentChanges } from './recent-changes.tsx';

export function Overview({ namespace }: { namespace: string | undefined }) {
  const { result, failure } = useProblems(namespace);
  const { problems = [], unread = [] } = result ?? {};

  // Most alerts are in the list of problems already.
  const alerts = useAlerts(namespace);
  const listed = new Set(problems.map(({ id }) => id));
  const otherAlerts = alerts.result?.items.filter(({ id }) => !listed.has(id)) ?? [];

  const namespaces = useTable(namespace && '/api/v1/namespaces').rows.map(({ object }) => object.metadata.name);
  if (namespace && namespaces.length > 0 && !namespaces.includes(namespace))
    return <h1 class="sentence">There is no namespace {namespace}</h1>;

  const unknown = { text: failure || !isLive.value ? 'Health is unknown' : 'Loading …', style: '' };
  const { text, style } = result && isLive.value ? headline(result, otherAlerts.length) : unknown;

  return (
    <>
      <h1 class={`sentence ${style}`} aria-live="polite">
        {text}
      </h1>
      {failure && <p role="alert">{failure}</p>}
      {unread.length > 0 && <p class="note">Not checked, since you may not list them: {unread.join(', ')}.</p>}
      {result && <UnknownChecks {...result} />}
      {result && <ProblemCards {...result} />}
      <Alerts items={otherAlerts} failure={alerts.failure} />
      <div class="columns">
        <div>
          <RecentChanges namespace={namespace} />
          <ProductionChecklist />
        </div>
        <div>
          <Nodes />
          <FailureImpact />
          <RecentEvents namespace={namespace} />
        </div>
      </div>
    </>
  );
}
