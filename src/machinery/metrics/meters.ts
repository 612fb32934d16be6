/** One process's metrics, in Prometheus' text format. */
import type { Metric } from './declarations.ts';
import { Distribution } from './distribution.ts';
import { family, headOf, labelsText } from './text.ts';

/** Labels must have low cardinality, since each combination is kept. */
export class Meters {
  readonly #counts = new Map<Metric, Map<string, number>>();
  readonly #distributions = new Map<Metric, Map<string, Distribution>>();

  count<Label extends string>(metric: Metric<Label>, labels: Readonly<Record<Label, string>>, by = 1): void {
    const all = this.#counts.getOrInsertComputed(metric, () => new Map<string, number>());
    const text = labelsText(labels);
    all.set(text, (all.get(text) ?? 0) + by);
  }

  /** `bounds`: the same for all values of a metric. */
  observe<Label extends string>(
    metric: Metric<Label>,
    bounds: readonly number[],
    labels: Readonly<Record<Label, string>>,
    value: number,
  ): void {
    const all = this.#distributions.getOrInsertComputed(metric, () => new Map<string, Distribution>());
    const text = labelsText(labels);
    const distribution = all.getOrInsertComputed(text, () => new Distribution(bounds));
    distribution.observe(value);
  }

  text(): string {
    const measured = [...this.#distributions].map(
      ([metric, all]) => headOf(metric) + [...all].map(([labels, one]) => one.lines(metric, labels)).join(''),
    );
    return [...measured, ...[...this.#counts].map(([metric, all]) => family(metric, all))].join('');
  }
}

/** The daemon's metrics, except request metrics, which src/api/http/metrics counts faster. */
export const daemonMeters = new Meters();

type Rows = Iterable<readonly [labels: string, value: number]>;
const collectors: (() => Promise<string>)[] = [];

/** Registers a daemon metric that is collected at scrape time: a single value, or rows with label texts. */
export function registerCollector(metric: Metric, values: () => number | Rows | Promise<number | Rows>): void {
  collectors.push(async () => {
    const found = await values();
    return family(metric, typeof found === 'number' ? [['', found]] : found);
  });
}

export const daemonMetricsText = async (): Promise<string> =>
  (await Promise.all(collectors.map((collect) => collect()))).join('') + daemonMeters.text();
