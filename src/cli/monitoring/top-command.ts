/** `kontiki top`: usage history of nodes, pods and volumes. */

import type { Command } from 'commander';
import { type UsageKind, usageKinds } from '../../machinery/metrics/usage.ts';
import { isReason } from '../../machinery/values/status.ts';
import { type AccessOptions, withAccess, withNamespace } from '../client/api-access.ts';
import { queryCluster } from '../client/cluster-query.ts';
import { commandFailed, usageError } from '../terminal/errors.ts';
import { sinceOf } from '../terminal/moment.ts';
import { objectName } from '../terminal/object-name.ts';
import { print, wantsJson, withOutput } from '../terminal/output.ts';
import { withProgress } from '../terminal/progress.ts';
import { stdout } from '../terminal/streams.ts';
import { usageText } from './usage-text.ts';

interface TopOptions extends AccessOptions {
  allNamespaces?: boolean;
  since: string;
  output?: string;
}

const help = `
TYPE is nodes (the default), pods or volumes. For one object: TYPE NAME or TYPE/NAME.
Usage is retained at 1-minute resolution for a day and at 10-minute resolution for a month, also for deleted objects.`;

export function addTopCommand(program: Command): void {
  const command = program
    .command('top [type] [name]')
    .description('graph the resource usage of nodes, pods or volumes')
    .option('-A, --all-namespaces', 'show pods or volumes in all namespaces')
    .option('--since <time>', 'start of the time range, at most 31d ago, such as 30min, 6h or "yesterday 14:00"', '1d')
    .addHelpText('after', help);
  withAccess(withOutput(withNamespace(command, 'pods or volumes')))
    .topic('Monitoring and troubleshooting', 3)
    .runs('anywhere')
    .examples('kontiki top pods -A', 'kontiki top pod web-1 --since 6h', 'kontiki top volumes --since 30d')
    .action(top);
}

/** The width when the output is not a terminal. */
const usualWidth = 120;
const pointsMax = 2_000;

async function top(first = 'nodes', second: string | undefined, options: TopOptions): Promise<void> {
  const json = wantsJson(options);
  const [type = '', ...rest] = objectName(first, second).split('/');
  const name = rest.length > 0 ? rest.join('/') : undefined;
  const kind = kindOf(type);
  const seconds = secondsOf(options.since, Date.now());
  const width = process.stdout.columns || usualWidth;
  const points = String(Math.min(pointsMax, width));
  const query = { of: kind, sinceSeconds: String(seconds), points, ...(name ? { name } : {}) };
  const scope = options.allNamespaces && !name ? { ...options, namespace: '' } : options;
  const response = await withProgress(`fetching the usage of ${name ?? kind}`, queryCluster('usage', query, scope)).catch(
    (error: Error) => {
      if (kind !== 'nodes' || !isReason(error.cause, 'Forbidden')) throw error;
      throw commandFailed('you may not see the nodes; for your namespace, run kontiki top pods or kontiki top volumes', error);
    },
  );
  if (json) return print(response);
  const to = Math.floor(Date.now() / 1_000);
  const unicode = /utf-?8/i.test(process.env.LC_ALL || process.env.LC_CTYPE || process.env.LANG || '');
  const view = { from: to - seconds, to, width, marks: unicode ? 'blocks' : 'letters' } as const;
  stdout.write(usageText(response, name ?? kind, view, name !== undefined));
}

function kindOf(word: string): UsageKind {
  const names: Record<string, UsageKind> = { no: 'nodes', po: 'pods', pvc: 'volumes', persistentvolumeclaims: 'volumes' };
  const kind = names[word] ?? usageKinds.find((kind) => kind === word || kind === `${word}s`);
  if (!kind) throw usageError(`unknown type "${word}": use nodes, pods or volumes`);
  return kind;
}

export function secondsOf(since: string, nowMs: number): number {
  const seconds = Math.ceil((nowMs - sinceOf(since, nowMs)) / 1_000);
  if (seconds >= 60 && seconds <= 31 * 86_400) return seconds;
  throw usageError(`--since ${since} must be between 1min and 31d ago, such as 30min, 6h or 1d`);
}
