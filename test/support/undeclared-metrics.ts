import type { Metric } from '../../src/machinery/metrics/declarations.ts';

/** The series in Prometheus text whose name or label is not in the metrics table. */
export function undeclaredSeries(text: string, metrics: Readonly<Record<string, Metric>>): string[] {
  const parts: Record<Metric['type'], string> = { counter: '', gauge: '', histogram: '(?:_bucket|_sum|_count)' };
  const names = Object.values(metrics).map(({ name, type, labelNames }) => ({
    pattern: new RegExp(`^${name}${parts[type]}$`),
    labels: new Set<string>([...labelNames, ...(type === 'histogram' ? ['le'] : [])]),
  }));
  const series = text.split('\n').filter((line) => line !== '' && !line.startsWith('#'));
  return series.filter((line) => {
    const [, name = '', labels = ''] = /^(\w+)(?:\{(.*)\})? /.exec(line) ?? [];
    const metric = names.find(({ pattern }) => pattern.test(name));
    return !metric || [...labels.matchAll(/(\w+)="(?:[^"\\]|\\.)*"/g)].some(([, label]) => !metric.labels.has(label!));
  });
}
