/** `kontiki history`, `diff` and `restore`: object history and point-in-time restore. */

import { randomUUID } from 'node:crypto';
import type { Command } from 'commander';
import type { Difference, DryRunResult, HistoryMoment, ObjectHistory } from '../../history/client/responses.ts';
import type { Restoration } from '../../history/client/restore-plan.ts';
import { awaitRestore } from '../../history/client/restore-progress.ts';
import { backupText, failureText, type RestorationRun, runText } from '../../history/client/restore-text.ts';
import { errorMessage } from '../../lib/errors.ts';
import { systemClock } from '../../lib/time/clock.ts';
import { presentOf } from '../../machinery/commands/kubeconfig/point-in-time.ts';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import { isReason, StatusError } from '../../machinery/values/status.ts';
import { type AccessOptions, type Api, type Source, sourceOf, withAccess, withApi, withNamespace } from '../client/api-access.ts';
import { confirmed } from '../terminal/confirmation.ts';
import { CliError, commandFailed } from '../terminal/errors.ts';
import { momentOf, queryOf, sinceOf } from '../terminal/moment.ts';
import { objectName } from '../terminal/object-name.ts';
import { collected, print, say, textTable, wantsJson, withOutput } from '../terminal/output.ts';
import { withProgress } from '../terminal/progress.ts';
import { stderr, stdout } from '../terminal/streams.ts';
import { otherRestores } from '../tree/restores.ts';
import { fieldLines, historyText, timeText } from './history-text.ts';
import { restorePlanText } from './restore-plan-text.ts';

interface Options extends AccessOptions {
  output?: string;
  at: string;
}

const objectHelp = 'Name the object as TYPE/NAME or TYPE NAME';
const atOption = ['--at <time>', 'point in time, such as 1h, "yesterday 14:00" or "2026-03-01 09:30", or a revision'] as const;

export function addHistoryCommands(program: Command): void {
  const command = (usage: string, description: string) =>
    withAccess(withNamespace(program.command(usage).description(description), 'object'));
  withOutput(
    command('history <object> [name]', `show who changed an object, when and how. Works for deleted objects too. ${objectHelp}`),
  )
    .option('--since <time>', 'only changes since this time, such as 2d or "yesterday 14:00"')
    .option('--limit <count>', 'maximum number of changes to show', '50')
    .option('--status', 'include status changes')
    .topic('Object history', 1)
    .runs('anywhere')
    .examples('kontiki history deploy/web', 'kontiki history configmap settings --since 2d')
    .action(history);
  withOutput(command('diff <object> [name]', `compare an object with its state at an earlier time. ${objectHelp}`))
    .requiredOption(...atOption)
    .topic('Object history', 2)
    .runs('anywhere')
    .examples('kontiki diff deploy/web --at 1h')
    .action(diff);
  command(
    'restore [object] [name]',
    `restore an object or a namespace to an earlier state. Without --at, to its state before deletion. ${objectHelp}. Without an object, lists your recent restores. ${otherRestores('restore')}`,
  )
    .option(...atOption)
    .option('--dry-run', 'only show what would change and what would be rejected')
    .option('--except <type/name>', 'leave this object unchanged; can be repeated', collected)
    .option('--new-ports', 'assign new node ports to Services whose ports are now in use')
    .option('--full', 'list every object instead of a count')
    .option('--yes', 'do not ask')
    .topic('Object history', 3)
    .runs('anywhere')
    .examples(
      'kontiki restore deploy/web --at 1h',
      'kontiki restore pvc data',
      'kontiki restore namespace/shop --at "yesterday 14:00" --dry-run',
    )
    .action(restore);
}

type HistoryOptions = Options & { since?: string; limit: string; status?: boolean };

async function history(first: string, name: string | undefined, { since, limit, status, ...options }: HistoryOptions) {
  const isJson = wantsJson(options);
  const sinceMs = since === undefined ? 0 : sinceOf(since, Date.now());
  const query = { of: objectName(first, name), since: String(sinceMs), limit, ...(status && { status: 'true' }) };
  const found = await withHistory(options, (api) => request<ObjectHistory>(api, '/kontiki/history', query));
  if (isJson) print(found);
  else stdout.write(historyText(found));
}

async function diff(first: string, name: string | undefined, { at, ...options }: Options): Promise<void> {
  const isJson = wantsJson(options);
  const query = { of: objectName(first, name), ...queryOf(momentOf(at, Date.now())) };
  const found = await withHistory(options, (api) => request<Difference>(api, '/kontiki/history/difference', query));
  if (isJson) return print(found);
  const { object, existed, exists, fields } = found;
  const when = `${timeText(found.at)} (revision ${found.revision})`;
  if (!existed && !exists) throw commandFailed(`${object} does not exist, and did not exist at ${when}`);
  if (!existed) stdout.write(`${object} did not exist at ${when}\n`);
  else if (!exists) stdout.write(`${object} existed at ${when} and has been deleted; to restore it: kontiki restore\n`);
  else if (fields.length === 0) stdout.write(`${object} is unchanged since ${when}\n`);
  else stdout.write(`${object} since ${when}:\n${fieldLines(fields)}`);
}

const restorationPath = '/kontiki/history/restoration';

interface RestoreOptions extends Omit<Options, 'at'> {
  at?: string;
  yes?: boolean;
  dryRun?: boolean;
  except?: string[];
  newPorts?: boolean;
  full?: boolean;
}

async function restore(
  first: string | undefined,
  name: string | undefined,
  { at, yes, dryRun, full, ...options }: RestoreOptions,
) {
  if (first === undefined) return withHistory(options, listRecentRestores);
  const subject = objectName(first, name);
  const { except = [], newPorts } = options;
  const given = at === undefined ? undefined : queryOf(momentOf(at, Date.now()));
  await withApi(options, async (api) => {
    const query = {
      of: subject,
      ...(given ?? (await beforeDeletion(api, subject))),
      except,
      ...(newPorts && { newPorts: 'true' }),
    };
    const plan = await request<Restoration>(api, restorationPath, query);
    const { object, steps, clashes = [], withoutData = [], backups = [] } = plan;
    stdout.write(restorePlanText(plan, full === true));
    if (clashes.some(({ reason }) => reason === 'deletion')) throw commandFailed(deletionFix);
    if (steps.length === 0) return;
    if (clashes.some(({ reason }) => reason === 'volume')) throw commandFailed(volumeFix);
    if (clashes.some(({ isRefused }) => isRefused)) throw commandFailed(clashFix);
    if (dryRun) {
      const trial = request<DryRunResult>(api, restorationPath, { ...query, dryRun: 'true' }, 'POST');
      return showDryRun(await withProgress(`dry run for ${object}`, trial));
    }
    if (!(await confirmed(yes, 'Apply these changes?', process.stdin.isTTY === true))) return say('nothing was changed');
    const wanted = { ...query, plan: plan.plan ?? '', id: randomUUID() };
    let progress = '';
    const work = awaitRestore(
      () => request<RestorationRun>(api, restorationPath, wanted, 'POST'),
      isLost,
      (run) => {
        progress = `: ${runText(run)}`;
      },
    );
    const run = await withProgress(() => `restoring ${object}${progress}`, work).catch((error: unknown) => {
      if (!isLost(error)) throw error;
      throw commandFailed(`${errorMessage(error)}; to see the outcome, run kontiki restore`, error);
    });
    if (run.state !== 'done') throw commandFailed(`${runText(run)}\nTo retry with the same point in time: --at ${plan.revision}`);
    stdout.write(`${runText(run)}${except.length > 0 ? ', except for the excluded objects' : ''}\n`);
    if (withoutData.length > 0) stderr.write(`Warning: the data of these PVCs was not restored: ${withoutData.join(', ')}\n`);
    for (const backup of backups) say(`Note: ${backupText(backup)}`, stderr);
    await warnOfPlacement(api, plan);
  });
}

/** The restore has succeeded, also if this check fails. */
async function warnOfPlacement(api: Api, { steps }: Restoration): Promise<void> {
  const volumes = steps.filter(({ isFromTrash }) => isFromTrash).map(({ object }) => object as PersistentVolume);
  if (volumes.length === 0) return;

  const { misplacements } = await import('../../restore-engine/volume/placement.ts');
  const warnings = await misplacements({ ...api, clock: systemClock }, volumes).catch((error: unknown) => [
    `cannot check that the pods fit on the nodes of their volumes: ${errorMessage(error)}`,
  ]);
  for (const warning of warnings) say(`Warning: ${warning}`, stderr);
}

async function beforeDeletion(api: Api, subject: string): Promise<{ revision: string }> {
  const { revision } = await request<HistoryMoment>(api, '/kontiki/history/before-deletion', { of: subject }).catch(
    (error: Error) => {
      if (!isReason(error.cause, 'NotFound')) throw error;
      throw commandFailed(`${error.message}; to restore it as of a given time: --at 1h`, error);
    },
  );
  return { revision: String(revision) };
}

/** Whether the serving node failed to respond. */
function isLost(error: unknown): boolean {
  const cause = error instanceof CliError ? error.cause : error;
  return !(cause instanceof StatusError) || isReason(cause, 'ServiceUnavailable') || isReason(cause, 'Timeout');
}

/** Lists the user's recent restores and their outcomes. */
async function listRecentRestores(api: Api): Promise<void> {
  const { items } = await request<{ items: RestorationRun[] }>(api, '/kontiki/history/restorations', {});
  const rows = items.map((run) => [timeText(run.began), run.namespace ?? '', run.object, timeText(run.at), runText(run, 'it')]);
  stdout.write(textTable([['STARTED', 'NAMESPACE', 'OBJECT', 'AS OF', 'STATE'], ...rows]));
}

const volumeFix =
  'nothing was changed, to avoid restoring an empty PVC. If the node is permanently lost, remove it (kontiki member remove) and restore again';

const deletionFix = 'nothing was changed: retry when the deletion has finished, or exclude the objects with --except TYPE/NAME';

const clashFix =
  'nothing was changed because of conflicts: exclude the objects with --except TYPE/NAME, or assign new node ports with --new-ports';

function showDryRun({ refused }: DryRunResult): void {
  if (!refused) stdout.write('Quota and admission checks run only once the namespace exists.\n');
  else if (refused.length > 0) throw commandFailed(`nothing would be changed:\n${refused.map(failureText).join('\n')}`);
}

/** Resolves a time to a revision, which is the same on every node. */
export function momentAt(source: Source, at: string): Promise<HistoryMoment> {
  const query = queryOf(momentOf(at, Date.now()));
  return withHistory({}, (api) => request<HistoryMoment>(api, '/kontiki/history/moment', query), source);
}

/** Only the live API serves history. */
function withHistory<T>(options: AccessOptions, use: (api: Api) => Promise<T>, source = sourceOf(options)): Promise<T> {
  return withApi(options, use, { ...source, kubeconfig: presentOf(source.kubeconfig) });
}

/** List values become repeated query parameters. */
function request<T>(
  api: Api,
  path: string,
  query: Record<string, string | string[]>,
  method: 'GET' | 'POST' = 'GET',
): Promise<T> {
  const words = Object.entries({ ...query, namespace: api.namespace }).flatMap(([name, value]) =>
    [value].flat().map((one): [string, string] => [name, one]),
  );
  return api.request(method, `${path}?${new URLSearchParams(words)}`);
}
