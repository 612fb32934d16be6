/** `kontiki member reboot`: a rolling reboot of the nodes' hosts. */

import type { Command } from 'commander';
import { errorMessage } from '../../lib/errors.ts';
import { linesText } from '../../lib/text/printable.ts';
import { delay, systemClock } from '../../lib/time/clock.ts';
import type { RebootChange, RebootReport } from '../../rpc/messages/reboot.ts';
import { type AccessOptions, withAccess } from '../client/api-access.ts';
import { callCluster } from '../client/cluster-call.ts';
import { confirmed } from '../terminal/confirmation.ts';
import { commandFailed, usageError } from '../terminal/errors.ts';
import { print, wantsJson, withOutput } from '../terminal/output.ts';
import { withProgress } from '../terminal/progress.ts';
import { stderr, stdout } from '../terminal/streams.ts';
import { planLines, progressLine, reportLines, windowLines } from './reboot-text.ts';

const planTimeoutMs = 90_000;
const pollMs = 1_000;
/** The server may be the node that reboots. After this many failed requests in a row, the command stops following. */
const failuresMax = 900;

const changes = ['pause', 'resume', 'cancel'] as const satisfies RebootChange[];

interface Options extends AccessOptions, Partial<Record<RebootChange | 'status' | 'all' | 'yes' | 'dryRun', boolean>> {
  output?: string;
}

export function addRebootCommand(member: Command): void {
  const description =
    'drain and reboot nodes, one at a time. It shows the plan and then the progress; the reboots go on without this command';
  withOutput(withAccess(member.command('reboot [names...]').description(description)))
    .option('--all', 'reboot all nodes, and the witness')
    .option('--dry-run', 'only show the plan')
    .option('--yes', 'start without a confirmation')
    .option('--status', 'show the latest reboots and the window')
    .option('--pause', 'pause before the next node')
    .option('--resume', 'continue after a pause, or after a node has stopped the reboots')
    .option('--cancel', 'reboot no further node, and uncordon the current one')
    .runs('anywhere')
    .examples('kontiki member reboot --all', 'kontiki member reboot --status')
    .action(run);
}

async function run(names: string[], options: Options): Promise<void> {
  const isJson = wantsJson(options);
  const requests = [names.length > 0, options.all, options.status, ...changes.map((change) => options[change])];
  if (requests.filter(Boolean).length !== 1)
    throw usageError('give either node names, --all, --status, --pause, --resume or --cancel');
  if (names.length > 0 || options.all) return start(options.all ? 'all' : names, options, isJson);
  if (options.dryRun) throw usageError('--dry-run requires node names or --all');

  const change = changes.find((name) => options[name]);
  const response = await (change ? callCluster(options, 'POST /reboot/change', { change }) : callCluster(options, 'GET /reboot'));
  if (isJson) print(response);
  else stdout.write(linesText([...reportLines(response.reboot), ...(change ? [] : windowLines(response))]));
}

async function start(names: string[] | 'all', options: Options, isJson: boolean): Promise<void> {
  const request = { names, isDryRun: options.dryRun };
  const { plan, refusal } = await withProgress('planning', callCluster(options, 'POST /reboot/plan', request, planTimeoutMs));
  const text = isJson ? stderr : stdout;
  if (options.dryRun && isJson) print({ plan, reboot: null });
  else text.write(linesText(planLines(plan)));
  if (refusal) throw commandFailed(refusal);
  if (options.dryRun) return;
  if (!(await confirmed(options.yes, 'Reboot these nodes?'))) throw commandFailed('nothing was rebooted');

  // Not a node that has joined since the plan.
  const started = await callCluster(options, 'POST /reboot', { names: plan.map(({ node }) => node) });
  text.write('The reboots go on if this command ends. To see them: kontiki member reboot --status\n');
  const reboot = await follow(started.reboot, options, (line) => text.write(linesText([line])));

  if (isJson) print({ plan, reboot });
  else stdout.write(linesText(reportLines(reboot)));
  if (reboot.state !== 'finished') process.exitCode = 1;
}

/** Shows each change, until the reboots have ended or stopped. */
async function follow(started: RebootReport, access: AccessOptions, show: (line: string) => void): Promise<RebootReport> {
  let report = started;
  let shown: string | undefined;
  let failures = 0;
  while (report.state === 'running' || report.state === 'paused' || report.state === 'cancelling') {
    const line = failures > 0 ? 'waiting for the cluster to respond' : progressLine(report);
    if (line !== undefined && line !== shown) show(line);
    shown = line ?? shown;
    await delay(systemClock, pollMs);

    let latest: RebootReport | null;
    try {
      latest = (await callCluster(access, 'GET /reboot')).reboot;
    } catch (error) {
      if (++failures < failuresMax) continue;
      throw commandFailed(`cannot follow the reboots, which may still go on: ${errorMessage(error)}`, error);
    }
    if (latest?.id !== started.id) throw commandFailed('other reboots have replaced these; see: kontiki member reboot --status');
    [report, failures] = [latest, 0];
  }
  return report;
}
