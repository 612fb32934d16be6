/** The pages below /debug/api_priority_and_fairness/, with those of Kubernetes' columns that apply here. */
import type { Level } from './seats.ts';
import type { FlowSeries, Reason } from './series.ts';

const debugDir = '/debug/api_priority_and_fairness/';

type Row = readonly (string | number | boolean)[];
type Page = (levels: readonly Level[], series: readonly FlowSeries[]) => Row[];

const pages: Readonly<Record<string, Page>> = {
  dump_priority_levels: (levels, series) => [
    [
      ...['PriorityLevelName', 'ActiveQueues', 'IsIdle', 'WaitingRequests', 'ExecutingRequests', 'DispatchedRequests'],
      ...['RejectedRequests', 'TimedoutRequests', 'CancelledRequests'],
    ],
    ...levels.map(({ name, queues, waiting, seats }) => {
      const own = series.filter(({ level }) => level === name);
      const sum = (figure: (each: FlowSeries) => number) => own.reduce((all, each) => all + figure(each), 0);
      const refused = (...reasons: Reason[]) =>
        sum(({ rejected }) => reasons.reduce((all, reason) => all + (rejected.get(reason) ?? 0), 0));
      return [
        ...[
          name,
          queues.size,
          seats + waiting === 0,
          waiting,
          sum(({ executing }) => executing),
          sum(({ dispatched }) => dispatched),
        ],
        ...[refused('queue-full', 'concurrency-limit'), refused('time-out'), refused('cancelled')],
      ];
    }),
  ],
  dump_queues: (levels) => [
    ['PriorityLevelName', 'Index', 'PendingRequests'],
    ...levels.flatMap(({ name, queues }) => [...queues].map(([index, pending]) => [name, index, pending])),
  ],
  dump_requests: (levels) => [
    ['PriorityLevelName', 'FlowSchemaName', 'QueueIndex', 'RequestIndexInFlow', 'FlowDistinguisher', 'InitialSeats'],
    ...levels.flatMap(({ name, flows }) =>
      [...flows.values()].flatMap(({ name: flow, waiting }) => {
        const [schema = '', ...distinguisher] = flow.split('/');
        return waiting.map(({ queue, width }, index) => [name, schema, queue, index, distinguisher.join('/'), width]);
      }),
    ),
  ],
};

export function debugPage(path: string, levels: readonly Level[], series: readonly FlowSeries[]): string | undefined {
  const page = debugPaths.includes(path) ? pages[path.slice(debugDir.length)] : undefined;
  return page && tableText(page(levels, series));
}

export const debugPaths = Object.keys(pages).map((name) => `${debugDir}${name}`);

/** Aligns the columns. */
function tableText(rows: readonly Row[]): string {
  const texts = rows.map((row) => row.map(String));
  const widths = (texts[0] ?? []).map((_, column) => Math.max(...texts.map((row) => (row[column] ?? '').length)));
  return texts
    .map(
      (row) =>
        `${row
          .map((cell, column) => `${cell},`.padEnd((widths[column] ?? 0) + 2))
          .join('')
          .trimEnd()}\n`,
    )
    .join('');
}
