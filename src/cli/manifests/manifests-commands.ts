/** `kontiki manifests prune`: lists the dropped objects that wait for a confirmation, and has exactly these pruned. */

import type { Command } from 'commander';
import { confirmationTimeoutMs, reasonText, sourceName } from '../../cluster/gitops/cli.ts';
import { delay, systemClock } from '../../lib/time/clock.ts';
import { counted } from '../../machinery/values/words.ts';
import type { PendingObject, PruneReport } from '../../rpc/messages/gitops.ts';
import { type AccessOptions, withAccess } from '../client/api-access.ts';
import { callCluster } from '../client/cluster-call.ts';
import { confirmed } from '../terminal/confirmation.ts';
import { commandFailed } from '../terminal/errors.ts';
import { say } from '../terminal/output.ts';
import { stderr } from '../terminal/streams.ts';

const pollIntervalMs = 1_000;
/** The command gives up on sources that have not settled after this many polls. */
const pollsMax = 150;

interface PruneOptions extends AccessOptions {
  yes?: boolean;
}

export function addManifestsCommands(program: Command): void {
  const group = program
    .command('manifests')
    .topic('Workloads and storage', 2)
    .description('manage GitOps sources: the manifests directory and Git repositories');
  withAccess(group.command('prune').description('confirm and prune objects that were removed from their source'))
    .option('--yes', 'do not ask')
    .runs('anywhere')
    .examples('kontiki manifests prune')
    .action(prune);
}

async function prune(options: PruneOptions): Promise<void> {
  const report = await settledReport(options);
  if (report.blockers.length > 0) {
    const errors = report.blockers.map((blocker) => `\n  ${blocker}`).join('');
    throw commandFailed(`nothing is pruned until all sources are read and applied. Fix this first:${errors}`);
  }
  for (const line of pruneListLines(report)) say(line);
  if (report.id === '') return say('no objects are waiting to be pruned');
  const count = report.pending.filter(({ action }) => action !== 'stay').length;
  if (!(await confirmed(options.yes, `Prune ${counted(count, 'object')}?`))) return say('nothing was pruned');
  const { pruned, failures } = await callCluster(options, 'POST /manifests/prune', { id: report.id }, 2 * confirmationTimeoutMs);
  say(`pruned ${counted(pruned, 'object')}`);
  if (pruned < count) throw commandFailed(`the API server rejected the rest:${failures.map((one) => `\n  ${one}`).join('')}`);
}

async function settledReport(options: AccessOptions): Promise<PruneReport> {
  for (let polls = 0; polls < pollsMax; polls++) {
    const report = await callCluster(options, 'GET /manifests/prune');
    if (!report.isSettling) return report;
    if (polls === 0) say('a source has just changed; waiting until all are read again', stderr);
    await delay(systemClock, pollIntervalMs);
  }
  throw commandFailed('nothing was pruned: the sources are still changing or being applied; see kontiki status');
}

const verbs = { delete: 'delete', release: "remove the manifest's fields from", stay: 'keep' };

export function pruneListLines(report: PruneReport): string[] {
  const linesOf = (one: PendingObject) => {
    const { objects = [], count = 0 } = one.cascade ?? {};
    return [
      `  ${verbs[one.action]} ${one.object} (${reasonText(one, report)})`,
      ...objects.map((object) => `    with it: ${object}`),
      ...(count > objects.length ? [`    with it: ${count - objects.length} more`] : []),
    ];
  };
  const bySource = Map.groupBy(report.pending, ({ source }) => source);
  return [...bySource].flatMap(([source, pending]) => [`dropped by ${sourceName(source)}:`, ...pending.flatMap(linesOf)]);
}
