/** `kontiki alerts`: active alerts and their notification status. */
import type { Command } from 'commander';
import type { Alert, AlertRecord } from '../../rpc/messages/alerts.ts';
import { type AccessOptions, withAccess } from '../client/api-access.ts';
import { callCluster } from '../client/cluster-call.ts';
import { print, wantsJson, withOutput } from '../terminal/output.ts';

export function addAlertsCommand(program: Command): void {
  const alert = program.command('alert').description('list active alerts');
  const command = alert.command('list').description('list active alerts, their fixes and their notification status');
  withOutput(withAccess(command)).action(async (options: AccessOptions & { output?: string }) => {
    const isJson = wantsJson(options);
    const record = await callCluster(options, 'GET /alerts');
    if (isJson) print(record);
    else process.stdout.write(alertsText(record));
  });
}

const timeOf = (ms: number) => `${new Date(ms).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
const isOver = ({ endedMs }: Alert) => endedMs !== undefined;

export function alertsText(record: AlertRecord): string {
  const present = record.alerts.filter((alert) => !isOver(alert)).sort((a, b) => a.sinceMs - b.sinceMs);
  const over = record.alerts.filter(isOver).sort((a, b) => a.sinceMs - b.sinceMs);
  const lines = [
    ...(present.length === 0 ? ['no active alerts'] : []),
    ...present.flatMap(({ sinceMs, cause, cure }) => [`since ${timeOf(sinceMs)}: ${cause}`, `  → ${cure}`]),
    ...over.map(({ sinceMs, endedMs = 0, cause }) => `resolved, ${timeOf(sinceMs)} to ${timeOf(endedMs)}: ${cause}`),
    ...receiverLines(record),
  ];
  return `${lines.join('\n')}\n`;
}

function receiverLines({ receivers, by }: AlertRecord): string[] {
  if (by === '') return ['the leader has not evaluated the alert rules yet'];
  if (receivers.length === 0) return ['no receivers are configured: add alerts.receivers with kubectl edit clustersettings'];
  const problems = receivers.flatMap(({ problem }) => (problem === undefined ? [] : [`NOT SENT: ${problem}`]));
  return [`receivers: ${receivers.map(({ name }) => name).join(', ')}`, ...problems];
}

/** The alerts' lines for `kontiki status`. */
export function alertLines(record: AlertRecord): string[] {
  const present = record.alerts.filter((alert) => !isOver(alert));
  const problems = record.receivers.filter(({ problem }) => problem !== undefined).map(({ name }) => name);
  const unsent = problems.length > 0 ? `; NOT SENT to ${problems.join(', ')}` : '';
  const notificationNote = record.receivers.length === 0 ? '; no receivers are configured (alerts.receivers)' : unsent;
  if (present.length === 0) return [`alerts: none${notificationNote}`];
  return [
    `alerts: ${present.length}${notificationNote}; see kontiki alert list`,
    ...present.slice(0, 5).map(({ cause }) => `  ${cause}`),
  ];
}
