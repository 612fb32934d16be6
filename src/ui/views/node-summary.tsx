/** Node status and usage, upgrade progress, and the impact of a node failure. */
import { upgradeResponseCodec, whyCodec } from '../../machinery/codecs.ts';
import { type UpgradeReport, upgradeLines, upgradePath } from '../../machinery/nodes/upgrade-report.ts';
import { isLive } from '../client/connection.ts';
import { useTable } from '../client/live.ts';
import { useNodes } from '../client/nodes.ts';
import { useAllPermissions } from '../client/permissions.ts';
import { usePolled } from '../client/polling.ts';
import { State } from '../parts/state.tsx';
import { codesIn, nodeState } from '../parts/state-codes.ts';
import { Curves, useUsage } from '../parts/usage.tsx';
import { linkTo } from '../router.ts';

interface Failure {
  node: string;
  effects: string[];
  harm: 'all' | 'some' | 'none';
}

/** In larger clusters only unhealthy nodes are shown, and usage is not queried from all. */
const shownMax = 24;
/** The server caches its result for a multiple of the time it took. */
const failuresPollIntervalMs = 15_000;
const upgradePollIntervalMs = 5_000;
const groupsMax = 8;
const namesMax = 6;

export function Nodes() {
  const { rows, columns, failure, loading } = useTable('/api/v1/nodes');
  const few = rows.length > 0 && rows.length <= shownMax;
  const usage = useUsage(few ? { of: 'nodes' } : undefined) ?? [];
  const objects = useNodes(rows.length > 0);
  if (failure || loading) return null;
  const stateColumn = columns.findIndex(({ name }) => name === 'Status');
  const nodes = rows.map(({ cells, object }) => {
    const { name } = object.metadata;
    return { name, state: nodeState(String(cells[stateColumn] ?? ''), objects.get(name)) };
  });
  // A cordoned node also counts as ready.
  const ready = nodes.filter(({ state }) => codesIn(state).includes('Ready')).length;
  const summary = ready === nodes.length ? `all ${ready} ready` : `${ready} of ${nodes.length} ready`;
  const shown = few ? nodes : nodes.filter(({ state }) => state !== 'Ready').slice(0, shownMax);
  return (
    <section aria-label="Nodes">
      <h2>
        Nodes <small>{isLive.value ? summary : 'readiness unknown'}</small>
      </h2>
      <Upgrade />
      <ul class="node-list">
        {shown.map(({ name, state }) => (
          <li key={name}>
            <a href={linkTo(['nodes', name])}>{name}</a> <State text={state} />
            {usage
              .filter((one) => one.name === name)
              .map((one) => (
                <Curves key={one.at[0]} usage={one} />
              ))}
          </li>
        ))}
      </ul>
      {!few && <a href={linkTo(['nodes'])}>All nodes</a>}
    </section>
  );
}

/** Renders nothing once all nodes have the version. */
function Upgrade() {
  const { mayGet } = useAllPermissions();
  const path = mayGet(upgradePath) ? upgradePath : undefined;
  const { result } = usePolled<{ upgrade: UpgradeReport | null }>(path, upgradePollIntervalMs, upgradeResponseCodec);
  const lines = result?.upgrade ? upgradeLines(result.upgrade) : [];
  if (lines.length === 0) return null;
  return (
    <p role="status" class={result?.upgrade?.failure ? 'bad' : 'note'}>
      {lines.map((line) => (
        <span key={line}>{line} </span>
      ))}
    </p>
  );
}

export function FailureImpact() {
  const { result } = usePolled<{ failures: Failure[] }>('/kontiki/why?of=failures', failuresPollIntervalMs, whyCodec);
  const [worst] = result?.failures ?? [];
  // Users who may not read all affected objects see nothing. The server may have cached it before an outage.
  if (!result || !worst || !isLive.value) return null;
  const together = [...Map.groupBy(result.failures, ({ effects }) => effects.join('; '))];
  return (
    <section aria-label="If a node failed now">
      <h2>If a node failed now</h2>
      <p>
        {worst.harm === 'none' ? (
          'The cluster would recover by itself from the failure of any one node. Any downtime is listed below.'
        ) : (
          <>
            <strong class={worst.harm === 'all' ? 'bad' : 'waiting'}>{worst.node}</strong> would have the most impact:{' '}
            {worst.effects[0]}.
          </>
        )}
      </p>
      <dl class="failures">
        {together.slice(0, groupsMax).map(([key, nodes]) => (
          <div key={key}>
            <dt>{nodesText(nodes.map(({ node }) => node))}</dt>
            {nodes[0]?.effects.map((effect) => (
              <dd key={effect}>{effect}</dd>
            ))}
          </div>
        ))}
      </dl>
      {together.length > groupsMax && <p class="note">{together.length - groupsMax} more with less impact.</p>}
    </section>
  );
}

function nodesText(names: readonly string[]): string {
  const more = names.length - namesMax;
  return `${names.slice(0, namesMax).join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}
