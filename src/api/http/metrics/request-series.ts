/**
 * Request metrics by resource, with Kubernetes' names and labels. Series lookup is fast, and thousands of series are rendered in
 * chunks.
 */
import { apiMetrics } from '../../../machinery/metrics/declarations.ts';
import { Distribution } from '../../../machinery/metrics/distribution.ts';
import { headOf } from '../../../machinery/metrics/text.ts';

export interface SeriesLabels {
  verb: string;
  group: string;
  version: string;
  resource: string;
  subresource: string;
  /** `resource`, `namespace` or `cluster`. */
  scope: string;
  dry_run: string;
}

/** Seconds. */
const bounds = [...[0.005, 0.025, 0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1, 1.25, 1.5], ...[2, 3, 4, 5, 6, 8, 10, 15, 20, 30, 45, 60]];
/** Further series are counted together as one. */
const seriesMax = 5_000;

export class Series {
  /** The labels in text format, with and without `dry_run`. */
  readonly labels: string;
  readonly fewerLabels: string;
  readonly codes = new Map<number, number>();
  /** Total request duration. */
  readonly whole = new Distribution(bounds);
  /** The duration without queue time. */
  readonly served = new Distribution(bounds);
  /** Open watches, logs and streams; undefined if there never were any. */
  underWay: number | undefined;

  constructor(labels: SeriesLabels) {
    const { dry_run: _, ...fewer } = labels;
    this.labels = written(labels);
    this.fewerLabels = written(fewer);
  }

  /** Counts an open watch, log or stream; returns the function that ends it. */
  opened(): () => void {
    this.underWay = (this.underWay ?? 0) + 1;
    return () => {
      this.underWay = (this.underWay ?? 1) - 1;
    };
  }

  responded(code: number): void {
    this.codes.set(code, (this.codes.get(code) ?? 0) + 1);
  }
}

export class AllSeries {
  readonly #series = new Map<string, Series>();

  of(labels: SeriesLabels): Series {
    const { verb, group, version, resource, subresource, scope, dry_run } = labels;
    const key = `${verb} ${group} ${version} ${resource} ${subresource} ${scope} ${dry_run}`;
    const known = this.#series.get(key);
    if (known) return known;
    const isFull = this.#series.size >= seriesMax && resource !== 'other';
    if (isFull) return this.of({ ...labels, group: '', version: '', resource: 'other', subresource: '', scope: '' });
    const made = new Series(labels);
    this.#series.set(key, made);
    return made;
  }

  /** Prometheus' text format in pieces, since thousands of series at once would take too long. */
  *text(): Generator<string> {
    const all = [...this.#series.values()];
    const {
      apiserver_request_total: total,
      apiserver_request_duration_seconds: duration,
      apiserver_longrunning_requests: longRunning,
      apiserver_request_sli_duration_seconds: servedDuration,
    } = apiMetrics;
    yield headOf(total);
    for (const { codes, labels } of all) {
      for (const [code, count] of codes) yield `${total.name}{${labels},code="${code}"} ${count}\n`;
    }
    yield headOf(duration);
    for (const { whole, labels } of all) yield whole.lines(duration, labels);
    yield headOf(longRunning);
    for (const { underWay, fewerLabels } of all) {
      if (underWay !== undefined) yield `${longRunning.name}{${fewerLabels}} ${underWay}\n`;
    }
    yield headOf(servedDuration);
    for (const { served, fewerLabels } of all) yield served.lines(servedDuration, fewerLabels);
  }
}

const written = (labels: Partial<SeriesLabels>) =>
  Object.entries({ ...labels, component: 'apiserver' })
    .map(([name, value]) => `${name}=${JSON.stringify(value)}`)
    .join();
