/** Prometheus' text format. Pure. */
import type { Metric } from './declarations.ts';

export const metricsType = 'text/plain; version=0.0.4; charset=utf-8';

const escapes: Record<string, string> = { '\\': '\\\\', '"': '\\"', '\n': '\\n' };

/** `a="1",b="2"`. */
export function labelsText(labels: Readonly<Record<string, string>>): string {
  return Object.entries(labels)
    .map(([name, value]) => `${name}="${value.replace(/[\\"\n]/g, (character) => escapes[character]!)}"`)
    .join(',');
}

export const headOf = ({ name, type, help }: Metric): string => `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`;

/** A metric family with one sample per label text; '' without samples. `wallMs`: the time of measurement. Default: now. */
export function family(metric: Metric, rows: Iterable<readonly [labels: string, value: number]>, wallMs?: number): string {
  const { name } = metric;
  const end = wallMs === undefined ? '\n' : ` ${Math.round(wallMs)}\n`;
  let lines = '';
  for (const [labels, value] of rows) lines += labels === '' ? `${name} ${value}${end}` : `${name}{${labels}} ${value}${end}`;
  return lines && `${headOf(metric)}${lines}`;
}
