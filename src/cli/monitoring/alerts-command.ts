/** `kontiki alert list`: active alerts and their notification status. */

import type { Command } from 'commander';
import { quorumAlertId } from '../../cluster/alerts/cli.ts';
import { linesText } from '../../lib/text/printable.ts';
import type { ProblemList } from '../../machinery/diagnosis/problems.ts';
import { quorumLossText } from '../../machinery/diagnosis/quorum-loss.ts';
import { alertRecordCodec } from '../../rpc/codecs.ts';
import type { Alert, AlertRecord, AlertReport } from '../../rpc/messages/alerts.ts';
import { type AccessOptions, withAccess } from '../client/api-access.ts';
import { callCluster } from '../client/cluster-call.ts';
import { localStateFor, readAlerts } from '../client/local-state.ts';
import { problemsTimeoutMs, readProblems } from '../client/problems.ts';
import { print, wantsJson, withOutput } from '../terminal/output.ts';
import { stdout } from '../terminal/streams.ts';
import { problemLines } from './problem-lines.ts';

export function addAlertsCommand(program: Command): void {
  const alert = program.command('alert').topic('Monitoring and troubleshooting', 2).description('list active alerts');
  const command = alert.command('list').description('list active alerts, their fixes and their notification status');
  withOutput(withAccess(command))
    .runs('anywhere')
    .examples('kontiki alert list')
    .action(async (options: AccessOptions & { output?: string }) => {
      const isJson = wantsJson(options);
      const record = await readAlerts(options);
      if (isJson) return print(alertRecordCodec.encode(record));

      const request = () => callCluster(options, 'GET /problems', undefined, problemsTimeoutMs);
      stdout.write(alertsText(record, Date.now(), await readProblems(localStateFor(options), request)));
    });
}

const timeOf = (ms: number) => `${new Date(ms).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
const isOver = ({ endedMs }: Alert) => endedMs !== undefined;

export function alertsText(record: AlertReport, nowMs = Date.now(), problems?: ProblemList): string {
  const { noQuorum, heartbeat } = record;
  const present = record.alerts
    .filter((alert) => !isOver(alert) && alert.id !== quorumAlertId)
    .sort((a, b) => a.sinceMs - b.sinceMs);
  const over = record.alerts.filter(isOver).sort((a, b) => a.sinceMs - b.sinceMs);
  const lines = [
    ...(present.length === 0 && !noQuorum ? ['no active alerts'] : []),
    ...present.flatMap(({ sinceMs, cause, fix }) => [`since ${timeOf(sinceMs)}: ${cause}`, `  → ${fix}`]),
    ...over.map(({ sinceMs, endedMs = 0, cause }) => `resolved, ${timeOf(sinceMs)} to ${timeOf(endedMs)}: ${cause}`),
    ...(problems ? unalertedLines(problems, present) : []),
    ...receiverLines(record),
  ];
  if (heartbeat)
    lines.push(
      heartbeat.problem ? `heartbeat NOT SENT: ${heartbeat.problem}` : `heartbeat: ${noQuorum ? 'needs a quorum' : 'sent'}`,
    );
  return `${noQuorum ? quorumLossText(noQuorum, nowMs) : ''}${linesText(lines)}`;
}

function unalertedLines(problems: ProblemList, firing: readonly Alert[]): string[] {
  const items = problems.items.filter(({ id }) => !firing.some((alert) => alert.id === id));
  return items.length + problems.unknown.length > 0 ? problemLines('problems without an alert', { ...problems, items }) : [];
}

function receiverLines({ receivers, by, noQuorum }: AlertReport): string[] {
  if (by === '' && noQuorum) return ['other alerts are unknown on this node'];
  if (by === '') return ['the leader has not evaluated the alert rules yet'];
  if (receivers.length === 0) return ['no receivers are configured: add alerts.receivers with kontiki setup alerts TYPE'];
  const problems = receivers.flatMap(({ problem }) => (problem === undefined ? [] : [`NOT SENT: ${problem}`]));
  return [`receivers: ${receivers.map(({ name }) => name).join(', ')}`, ...problems];
}

/** The alerts' lines for `kontiki status`, which has already shown the `listed` problems. */
export function alertLines(record: AlertRecord, listed: readonly { id: string }[] = []): string[] {
  const present = record.alerts.filter((alert) => !isOver(alert));
  const problems = record.receivers.filter(({ problem }) => problem !== undefined).map(({ name }) => name);
  if (record.heartbeat?.problem) problems.push('the heartbeat URL');
  const unsent = problems.length > 0 ? `; NOT SENT to ${problems.join(', ')}` : '';
  const notificationNote = record.receivers.length === 0 ? '; no receivers are configured (alerts.receivers)' : unsent;
  if (present.length === 0) return [`alerts: none${notificationNote}`];
  return [
    `alerts: ${present.length}${notificationNote}; see kontiki alert list`,
    ...present
      .filter(({ id }) => !listed.some((problem) => problem.id === id))
      .slice(0, 5)
      .map(({ cause }) => `  ${cause}`),
  ];
}
