/** `kontiki audit`: who did what. */

import type { Command } from 'commander';
import { programText } from '../../history/client/author-text.ts';
import { linesText } from '../../lib/text/printable.ts';
import {
  type AuditItem,
  type AuditReport,
  actionText,
  actorText,
  auditPath,
  gapText,
  objectText,
} from '../../machinery/access/audit-report.ts';
import { presentOf } from '../../machinery/commands/kubeconfig/point-in-time.ts';
import { type Caller, sourceOf, withApi, withCaller } from '../client/api-access.ts';
import { commandFailed, usageError } from '../terminal/errors.ts';
import { sinceOf } from '../terminal/moment.ts';
import { objectName } from '../terminal/object-name.ts';
import { print, textTable, wantsJson, withOutput } from '../terminal/output.ts';
import { stdout } from '../terminal/streams.ts';
import { timeText } from './history-text.ts';

interface Options extends Caller {
  user?: string;
  namespace?: string;
  since?: string;
  until?: string;
  limit: string;
  output?: string;
}

export function addAuditCommand(program: Command): void {
  const description =
    'show who did what: changes, reads of Secrets, exec, new credentials, sign-ins and refused requests. Name an object as TYPE/NAME or TYPE NAME';
  withOutput(withCaller(program.command('audit [object] [name]').description(description)))
    .option('--user <name>', 'only requests by this user, or impersonating them')
    .option('-n, --namespace <namespace>', "only this namespace; default: all, and for an object the context's")
    .option('--since <time>', 'only since this time, such as 2d or "yesterday 14:00"')
    .option('--until <time>', 'only before this time')
    .option('--limit <count>', 'maximum number of entries to show', '200')
    .topic('Object history', 4)
    .runs('anywhere')
    .examples('kontiki audit --user ann --since 7d', 'kontiki audit secret/db -n shop')
    .action(audit);
}

/** `user` is the one to look for, and not the kubeconfig's as in other commands. */
async function audit(first: string | undefined, name: string | undefined, { user, since, until, limit, ...options }: Options) {
  const isJson = wantsJson(options);
  // An unset variable must not turn into "all".
  if (user === '' || options.namespace === '') throw usageError(`--${user === '' ? 'user' : 'namespace'} is empty`);
  const subject = first === undefined ? undefined : objectName(first, name);
  if (subject?.includes('/') === false)
    throw usageError(`${JSON.stringify(subject)} does not name an object: use TYPE/NAME, or for a user: --user ${subject}`);
  const untilMs = until === undefined ? undefined : sinceOf(until, Date.now(), '--until');
  const sinceMs = since === undefined ? 0 : Math.max(0, sinceOf(since, Date.now()));
  if (untilMs !== undefined && untilMs <= sinceMs) throw usageError('--until must be after --since');

  const period = { since: String(sinceMs), ...(untilMs && { until: String(untilMs) }) };
  const source = sourceOf(options);
  const report = await withApi(
    options,
    (api) => {
      const namespace = subject === undefined ? options.namespace : api.namespace;
      const query = { ...period, limit, ...(user && { user }), ...(namespace && { namespace }), ...(subject && { of: subject }) };
      return api.request<AuditReport>('GET', `${auditPath}?${new URLSearchParams(query)}`);
    },
    { ...source, kubeconfig: presentOf(source.kubeconfig) },
  );
  if (isJson) print(report);
  else stdout.write(auditText(report));
  if (report.unknownObject !== undefined)
    throw commandFailed(`no such object is known in this period: ${report.unknownObject}; check its name and namespace`);
  if (report.similarUser !== undefined)
    throw commandFailed(`no entries of user ${JSON.stringify(user)}; did you mean ${JSON.stringify(report.similarUser)}?`);
}

export function auditText({ items, more, missing, namespaces }: AuditReport): string {
  const header = ['TIME', 'USER', 'ACTION', 'NAMESPACE', 'OBJECT', 'DETAILS'];
  const table = items.length === 0 ? 'No entries.\n' : textTable([header, ...items.map(rowOf)]);
  const notes = [
    ...(more ? [`For older entries, use --until ${items[0]?.at}`] : []),
    ...(namespaces ? [`You may see only these namespaces: ${namespaces.join(', ')}.`] : []),
    ...missing.map((gap) => gapText(gap, timeText)),
  ];
  return notes.length === 0 ? table : `${table}\n${linesText(notes)}`;
}

function rowOf(item: AuditItem): string[] {
  const { at, lastAt, count, namespace = '', detail, address, program } = item;
  const details = [
    detail,
    lastAt && `${count} times until ${timeText(lastAt)}`,
    [programText(program), address && `from ${address}`].filter(Boolean).join(' '),
  ];
  return [timeText(at), actorText(item), actionText(item), namespace, objectText(item), details.filter(Boolean).join('; ')];
}
