/** `GET /logs/NAMESPACE/POD/CONTAINER`: a container's log for `kubectl logs`. */

import { once } from 'node:events';
import { stat } from 'node:fs/promises';
import type { ServerResponse } from 'node:http';
import { succeeds } from '../../lib/async/promises.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { ContainerStatus } from '../../machinery/kinds/types.ts';
import { badRequest } from '../../machinery/values/status.ts';
import { lastRotatedFile } from '../pod-facts/linux/log-rotation.ts';
import type { ContainerRecord, ContainerRun } from '../pod-facts/record.ts';
import { containerIdShown } from '../pod-facts/status.ts';
import type { PodManager } from '../pods/pod-manager.ts';
import type { PodWorker } from '../pods/worker.ts';
import { LineCutter, LogFormatter, parseLogLine } from './cri-log.ts';
import { readLog } from './log-file.ts';
import { type ContainerAddress, findPod } from './targets.ts';

interface LogQuery {
  follow: boolean;
  previous: boolean;
  timestamps: boolean;
  tailLines: number;
  sinceMs: number | undefined;
  limitBytes: number | undefined;
}

/** StatusError 400 for malformed numbers and times. */
export function parseLogQuery(query: URLSearchParams, nowMs: number): LogQuery {
  const flag = (name: string) => query.get(name) === 'true' || query.get(name) === '1';
  const sinceSeconds = whole(query, 'sinceSeconds');
  const sinceTime = query.get('sinceTime');
  if (sinceTime && Number.isNaN(Date.parse(sinceTime))) throw badRequest(`sinceTime: "${sinceTime}" is not an RFC 3339 time`);
  return {
    follow: flag('follow'),
    previous: flag('previous'),
    timestamps: flag('timestamps'),
    tailLines: whole(query, 'tailLines') ?? -1,
    sinceMs: sinceTime ? Date.parse(sinceTime) : sinceSeconds === undefined ? undefined : nowMs - sinceSeconds * 1_000,
    limitBytes: whole(query, 'limitBytes'),
  };
}

function whole(query: URLSearchParams, name: string): number | undefined {
  const text = query.get(name);
  if (text === null || text === '') return undefined;
  if (!/^\d{1,15}$/.test(text)) throw badRequest(`${name}: "${text}" is not a non-negative integer`);
  return Number(text);
}

const waitingTexts: Record<string, string> = {
  ErrImagePull: "image can't be pulled",
  ImagePullBackOff: 'trying and failing to pull image',
};

/**
 * While a container waits for its restart, the run that has just ended already counts as the previous one, as in its status. A status that
 * was made before the restart began may name a run whose log is gone.
 */
export function previousRun({ current, last }: ContainerRecord, status: ContainerStatus | undefined): ContainerRun | undefined {
  const shown = status?.lastState?.terminated?.containerID;
  return [current, last].find((run) => run && containerIdShown(run) === shown) ?? last;
}

/** A restarted container's log is that of the previous run until the new one starts. */
export function presentRun({ current, last }: ContainerRecord): ContainerRun | undefined {
  return current?.state === 'creating' && last ? last : current;
}

/** The log of the requested run. StatusError 400 with Kubernetes' message when there is none. */
async function logFileOf({ record, paths }: PodWorker, { pod, container }: ContainerAddress, previous: boolean) {
  const { initContainerStatuses = [], containerStatuses = [], ephemeralContainerStatuses = [] } = record.status ?? {};
  const all = [...initContainerStatuses, ...containerStatuses, ...ephemeralContainerStatuses];
  const status = all.find(({ name }) => name === container);
  const runs = record.containers[container] ?? {};
  const run = previous ? previousRun(runs, status) : presentRun(runs);
  if (previous && !run) throw badRequest(`previous terminated container "${container}" in pod "${pod}" not found`);
  const file = run && paths.log(container, run.attempt);
  const there = file !== undefined && ((await succeeds(stat(file))) || (await lastRotatedFile(file)) !== undefined);
  if (run && there && run.state !== 'creating') return { file, run };
  if (run?.exit)
    throw badRequest(`container "${container}" in pod "${pod}" has no log: ${run.exit.reason}: ${run.exit.message ?? ''}`);
  const waiting = status?.state?.waiting;
  const why = waitingTexts[waiting?.reason ?? ''] ?? waiting?.reason ?? 'ContainerCreating';
  throw badRequest(`container "${container}" in pod "${pod}" is waiting to start: ${why}`);
}

/** A followed log shows an unfinished line after one to two of these intervals. */
const unfinishedLineMs = 250;

/** Streams until the end, the limit, or the client's disconnection. */
export async function serveLogs(
  manager: PodManager,
  address: ContainerAddress,
  search: URLSearchParams,
  response: ServerResponse,
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  const query = parseLogQuery(search, clock.wallMs());
  const worker = findPod(manager, address);
  const { file, run } = await logFileOf(worker, address, query.previous);
  response.writeHead(200, { 'content-type': 'text/plain; charset=utf-8' });
  response.flushHeaders();
  if (query.limitBytes === 0) return void response.end();
  const formatter = new LogFormatter(query);
  const cutter = new LineCutter();
  const running = query.follow && !query.previous ? () => run.state === 'running' : undefined;
  using _timer =
    running &&
    setInterval(() => {
      if (!response.writableNeedDrain) response.write(formatter.overdue());
    }, unfinishedLineMs);

  for await (const chunk of readLog({ file, tailLines: query.tailLines, sinceMs: query.sinceMs, running, signal, clock })) {
    const out: Buffer[] = [];
    for (const bytes of cutter.push(chunk)) {
      const line = parseLogLine(bytes);
      if (line && !formatter.done) out.push(formatter.format(line));
    }
    if (out.length && !response.write(Buffer.concat(out))) await once(response, 'drain', { signal });
    if (formatter.done) break;
  }
  response.end(formatter.end());
}
