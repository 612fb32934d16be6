/** The table of suites at the end of a run, and the times of files. Pure. */

export interface SuiteTime {
  name: string;
  /** Since the beginning of the run. */
  startSeconds: number;
  seconds: number;
  /** Of all the host's CPUs while the suite ran, from 0 to 1. */
  idleShare: number;
}

function minutesText(seconds: number): string {
  const whole = Math.round(seconds);
  return `${Math.floor(whole / 60)}:${String(whole % 60).padStart(2, '0')}`;
}

const line = (cells: string[], name: string) => `${cells.map((cell) => cell.padStart(7)).join('')}  ${name}`;

/** The longest first. A suite that ends last while CPUs are idle should start earlier. */
export function timesTable(times: readonly SuiteTime[]): string {
  const rows = times
    .toSorted((a, b) => b.seconds - a.seconds)
    .map(({ name, startSeconds, seconds, idleShare }) =>
      line([...[seconds, startSeconds, startSeconds + seconds].map(minutesText), `${Math.round(100 * idleShare)}%`], name),
    );
  return [line(['time', 'start', 'end', 'idle'], 'suite'), ...rows].join('\n');
}

/** The wall time of each test file in the lines of TEST_TIMES. A file has a line for each of its uvu suites. */
export function secondsByFile(lines: string): Record<string, number> {
  const times: Record<string, number> = {};
  for (const [, seconds, file = ''] of lines.matchAll(/^(\S+)\t\S+\t(test\/\S+\.test\.ts)$/gm))
    times[file] = (times[file] ?? 0) + Number(seconds);
  return times;
}
