/** Metrics of the daemon and its requests, served at /metrics under Kubernetes' names. */

import { threadCpuMs } from '../../../lib/process/process-state.ts';
import { apiMetrics } from '../../../machinery/metrics/declarations.ts';
import { daemonMetricsText, registerCollector } from '../../../machinery/metrics/meters.ts';
import { labelsText } from '../../../machinery/metrics/text.ts';
import { versionInfo } from '../../version.ts';
import type { ResourceRoute } from '../routes.ts';
import { AllSeries, type SeriesLabels } from './request-series.ts';
import { type LoopTimes, StallMeter } from './stall-meter.ts';

const series = new AllSeries();
const chunkLength = 64 * 1024;

/** All metrics in Prometheus' text format, after `others`. The series can take over 50 MB, so they are rendered as they are read. */
export async function metricsChunks(others: string): Promise<AsyncIterable<Buffer>> {
  return withSeries(others + (await daemonMetricsText()));
}

/** Yields to other work after each chunk. */
async function* withSeries(head: string): AsyncGenerator<Buffer> {
  let text = head;
  for (const piece of series.text()) {
    text += piece;
    if (text.length < chunkLength) continue;

    yield Buffer.from(text);
    text = '';
    await new Promise((resolve) => setImmediate(resolve));
  }
  yield Buffer.from(text);
}

registerCollector(apiMetrics.process_cpu_seconds_total, () => {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
});
registerCollector(apiMetrics.process_resident_memory_bytes, () => process.memoryUsage.rss());
registerCollector(apiMetrics.process_start_time_seconds, () => performance.timeOrigin / 1000);

const { major, minor, gitVersion, gitCommit, platform } = versionInfo;
const build = labelsText({ major, minor, git_version: gitVersion, git_commit: gitCommit, platform });
registerCollector(apiMetrics.kubernetes_build_info, () => [[build, 1]]);

const inFlight = { readOnly: 0, mutating: 0 };
registerCollector(apiMetrics.apiserver_current_inflight_requests, () =>
  Object.entries(inFlight).map(([request_kind, count]) => [labelsText({ request_kind }), count]),
);

/** The label sets of requested deprecated APIs. */
const deprecated = new Set<string>();
registerCollector(apiMetrics.apiserver_requested_deprecated_apis, () => [...deprecated].map((labels) => [labels, 1]));

const readingVerbs = new Set(['get', 'list', 'watch']);
/** The verbs' names in Kubernetes' metrics. */
const shownVerbs: Record<string, string> = { create: 'POST', update: 'PUT', deletecollection: 'DELETE' };
const connecting = new Set(['log', 'exec', 'portforward', 'attach', 'proxy']);

interface Counted {
  /** `seconds` until the response, including `waitedSeconds` in the queue. Both are recorded only for short requests. */
  end(code: number, seconds?: number, waitedSeconds?: number): void;
}

export interface MeteredRequest {
  route: ResourceRoute;
  verb: string;
  /** A server-side apply patch. */
  apply?: boolean;
  dryRun?: boolean;
  /** A long-running request. */
  long: boolean;
}

/** Counts a request from now to its end. */
export function countRequest(requested: MeteredRequest): Counted {
  const labels = labelsOf(requested);
  const { route, verb, long } = requested;
  const removed = route.resolved?.version.removedRelease;
  if (removed !== undefined) {
    const { group, version, resource, subresource } = labels;
    deprecated.add(labelsText({ group, version, resource, subresource, removed_release: removed }));
  }
  const close = long ? series.of({ ...labels, dry_run: '' }).opened() : undefined;
  const kind = readingVerbs.has(verb) ? 'readOnly' : 'mutating';
  if (!close) inFlight[kind]++;
  return {
    end(code, seconds = 0, waitedSeconds = 0) {
      const counted = series.of(labels);
      counted.responded(code);
      if (close) return close();
      inFlight[kind]--;
      counted.whole.observe(seconds);
      counted.served.observe(seconds - waitedSeconds);
    },
  };
}

function labelsOf({ route, verb, apply, dryRun }: MeteredRequest): SeriesLabels {
  const { group, version, resource, resolved, subresource = '', name, namespace } = route;
  const dry_run = dryRun ? 'All' : '';
  const shown = connecting.has(subresource) ? 'CONNECT' : apply ? 'APPLY' : (shownVerbs[verb] ?? verb.toUpperCase());
  // Callers may request anything, so only existing resources get a series.
  if (!resolved) return { verb: shown, group: '', version: '', resource: 'other', subresource: '', scope: '', dry_run };
  const scope = name !== undefined || verb === 'create' ? 'resource' : namespace !== undefined ? 'namespace' : 'cluster';
  return { verb: shown, group, version, resource, subresource, scope, dry_run };
}

function loopTimes(): LoopTimes {
  // Refreshes this thread's CPU time. Linux updates it only when the whole process is read; otherwise it lags by up to 4 ms.
  process.cpuUsage();
  return { nowMs: performance.now(), idleMs: performance.nodeTiming.idleTime, cpuMs: threadCpuMs() };
}

let measured: StallMeter | undefined;

/**
 * Starts on the first scrape, so it costs nothing if metrics are unused. An unreferenced immediate runs once per event loop
 * iteration.
 */
function stalls(): StallMeter {
  if (measured) return measured;
  const meter = new StallMeter(loopTimes);
  const sample = () => {
    meter.round();
    setImmediate(sample).unref();
  };
  setImmediate(sample).unref();
  measured = meter;
  return meter;
}

registerCollector(apiMetrics.kontiki_event_loop_stall_seconds, () => stalls().takeSeconds());
registerCollector(apiMetrics.kontiki_event_loop_stall_processor_seconds, () => stalls().takeCpuSeconds());
