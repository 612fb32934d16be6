/** Finds warnings that a daemon repeats while the cluster lists no problem. Pure. */
import type { LogLine } from '../../../support/log-lines.ts';
import type { Mismatch } from './comparison.ts';

/** A problem appears some time after its first warning, and retries outlast it. */
const marginMs = 30_000;
/** Lines within this time count once, as when one event is logged for each pod. */
const burstMs = 5_000;
const repeatsMin = 3;

/** A moment at which `why cluster` listed a problem. */
export interface Sighting {
  timeMs: number;
  /** A problem in a namespace explains only lines that name its object. */
  objectName?: string;
}

/** `lines` are those of one run of the daemon, in order. */
export function repeatedWarnings(node: string, lines: readonly LogLine[], sightings: readonly Sighting[]): Mismatch[] {
  const isExplained = (line: LogLine) =>
    sightings.some(
      ({ timeMs, objectName = '' }) => Math.abs(timeMs - timeOf(line)) < marginMs && JSON.stringify(line).includes(objectName),
    );
  const warnings = lines.filter((line) => (line.level === 'warn' || line.level === 'error') && !isExplained(line));

  return [...Map.groupBy(warnings, ({ code, msg }) => code ?? msg).values()]
    .filter((same) => burstsIn(same) >= repeatsMin)
    .map(([first]) => ({ type: 'repeated-warning', subject: node, text: JSON.stringify(first) }));
}

const timeOf = ({ time = '' }: LogLine) => Date.parse(time);

function burstsIn(lines: readonly LogLine[]): number {
  const starts: number[] = [];
  for (const timeMs of lines.map(timeOf)) if (timeMs - (starts.at(-1) ?? -Infinity) >= burstMs) starts.push(timeMs);
  return starts.length;
}
