/** `kontiki logs`: finds and formats the log of this node's daemon, or those of pods. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, readlinkSync, statSync } from 'node:fs';
import { basename } from 'node:path';
import { createInterface } from 'node:readline';
import type { Command } from 'commander';
import { pathsOf } from '../../config/config.ts';
import { loadConfig } from '../../config/linux/load.ts';
import { runningDaemon } from '../../data-dir/cli.ts';
import { logText } from '../../lib/logging/log-text.ts';
import { printable } from '../../lib/text/printable.ts';
import { searchLimits } from '../../machinery/pods/log-search.ts';
import { selectsIdentity, withAccess, withNamespace } from '../client/api-access.ts';
import { packagedUnitFile } from '../client/wrong-host.ts';
import { stdoutClosed } from '../terminal/closed-pipe.ts';
import { CliError, commandFailed, usageError } from '../terminal/errors.ts';
import { objectName } from '../terminal/object-name.ts';
import { wantsJson, withOutput } from '../terminal/output.ts';
import { defaultTail, showDeletedPodLogs } from './deleted-pod-logs.ts';
import { isSearch, type SearchOptions, searchLogs } from './log-search.ts';

interface LogOptions extends SearchOptions {
  follow?: boolean;
}

export function addLogCommands(program: Command): void {
  const command = program
    .command('logs')
    .description("search pods' logs, or show those of deleted pods, or of this node's daemon and agent")
    .argument('[type]', 'a pod or workload: TYPE/NAME or TYPE NAME; a search without one covers the namespace')
    .argument('[name]', 'its name');
  withOutput(withNamespace(withAccess(command), 'pods'))
    .option('--grep <pattern>', 'search running and deleted pods for this regular expression')
    .option('-i, --ignore-case', 'ignore case in --grep')
    .option('--since <time>', 'search from this time, such as 2h or "yesterday 14:00"')
    .option('--until <time>', 'search up to this time')
    .option('-A, --all-namespaces', 'search all namespaces, deleted ones too')
    .option('--deleted-namespace', 'read an earlier namespace of this name')
    .option('--list', 'list the deleted pods that have logs')
    .option('-c, --container <name>', 'show only this container')
    .option('-f, --follow', 'stream new lines')
    .option('--tail <lines>', `number of recent lines to show; default: ${defaultTail}, in a search ${searchLimits.lines}`)
    .topic('This host', 6)
    .runs({
      text: 'The last need a node.',
      of: (options, operands) => (operands.length > 0 || isAboutPods(options) ? 'anywhere' : 'node'),
    })
    .examples(
      'kontiki logs -n shop --since 1d --grep timeout',
      'kontiki logs --follow --tail 20',
      'kontiki logs deployment/web -n shop',
      'kontiki logs --list -n shop',
    )
    .action(show);
}

const isAboutPods = (options: LogOptions): boolean =>
  isSearch(options) ||
  (options.list ?? options.namespace ?? options.allNamespaces ?? options.container ?? options.deletedNamespace) !== undefined;

async function show(type: string | undefined, name: string | undefined, options: LogOptions): Promise<void> {
  const { tail = defaultTail, list, follow, namespace, allNamespaces, deletedNamespace } = options;
  if (!/^\d+$/.test(tail)) throw usageError(`--tail must be a number of lines, not "${tail}"`);
  if (options.ignoreCase && options.grep === undefined) throw usageError('--ignore-case requires --grep');
  if (allNamespaces && !isSearch(options)) throw usageError('--all-namespaces requires --grep, --since or --until');
  if (allNamespaces && (namespace || deletedNamespace))
    throw usageError('--all-namespaces cannot be used with --namespace or --deleted-namespace');

  if (isSearch(options)) {
    if (follow || list) throw usageError(`${follow ? '--follow' : '--list'} cannot be used with --grep, --since or --until`);
    return searchLogs(type && objectName(type, name), options);
  }
  if (type === undefined && !list) {
    if (isAboutPods(options) || selectsIdentity(options))
      throw usageError('name a pod or workload, or use --grep, --since or --list');
    return showDaemonLog(options);
  }
  if (follow) throw usageError('the log of a deleted pod gets no new lines; for a running pod, use kubectl logs --follow');
  return showDeletedPodLogs(type && objectName(type, name), options);
}

async function showDaemonLog({ config, follow = false, tail = defaultTail, ...output }: LogOptions): Promise<void> {
  const isJson = wantsJson(output);
  const [program, ...args] = reader(runningDaemon(pathsOf(loadConfig(config).dataDir)), tail, follow);
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  const ended = once(child, 'close');
  stdoutClosed.addEventListener('abort', () => {
    // With --follow, nothing else would end this command.
    child.kill();
    process.exit(0);
  });
  const colours = process.stdout.isTTY && !process.env.NO_COLOR;
  for await (const line of createInterface({ input: child.stdout })) {
    process.stdout.write(`${isJson ? printable(line) : logText(line, colours)}\n`);
  }
  await ended;
}

/** The command that prints the log's lines. `pid` is undefined while no daemon runs. */
function reader(pid: number | undefined, tail: string, follow: boolean): [string, ...string[]] {
  const journal = (unit: string): [string, ...string[]] => [
    'journalctl',
    ...['--unit', unit, '--output', 'cat', '--lines', tail, '--quiet', ...(follow ? ['--follow'] : ['--no-pager'])],
  ];
  if (pid === undefined) {
    if (existsSync(packagedUnitFile)) return journal(basename(packagedUnitFile));
    throw new CliError(
      'DaemonNotRunning',
      'no daemon is running on this host; the logs of an earlier run are wherever its output was redirected',
    );
  }
  const target = readlinkSync(`/proc/${pid}/fd/2`);
  if (target.startsWith('/') && existsSync(target) && statSync(target).isFile()) {
    return ['tail', '--lines', tail, ...(follow ? ['--follow=name', '--retry'] : []), target];
  }
  const unit = /\/([^/]+\.service)$/m.exec(readFileSync(`/proc/${pid}/cgroup`, 'utf8'))?.[1];
  if (target.startsWith('socket:') && unit) return journal(unit);
  throw commandFailed(`the daemon (process ${pid}) logs to ${target}, which this command cannot read: look there`);
}
