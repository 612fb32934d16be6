/** `npm run coverage`: V8 writes the raw coverage of each test process, and c8 merges it into reports. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync } from 'node:fs';
import { resolve } from 'node:path';

const directory = 'coverage';
const raw = resolve(directory, 'raw');

interface Count {
  covered: number;
  total: number;
}
type FileCoverage = Record<'lines' | 'branches', Count>;

/** Removes the previous report. Returns the environment of the test processes. */
export function startCoverage(): NodeJS.ProcessEnv {
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(raw, { recursive: true });
  // V8 does not count blocks in functions that come from the compile cache.
  return { NODE_V8_COVERAGE: raw, NODE_DISABLE_COMPILE_CACHE: '1' };
}

/** One row for each directory of src, from c8's json-summary. `root` is the checkout. */
export function summaryByDirectory(files: Record<string, FileCoverage>, root: string): string {
  const inSrc = Object.entries(files).filter(([path]) => path.startsWith(`${root}/src/`));
  const groups = Map.groupBy(inSrc, ([path]) => `src/${path.slice(`${root}/src/`.length).split('/')[0]}`);
  const row = (name: string, ...cells: string[]) => `${name.padEnd(18)}${cells.map((cell) => cell.padStart(10)).join('')}`;
  const percent = (entries: typeof inSrc, field: keyof FileCoverage) => {
    const sum = (part: keyof Count) => entries.reduce((total, [, file]) => total + file[field][part], 0);
    return sum('total') === 0 ? '-' : `${((100 * sum('covered')) / sum('total')).toFixed(1)}%`;
  };
  const rows = [...[...groups].sort(([a], [b]) => a.localeCompare(b)), ['total', inSrc] as const];
  return [
    row('DIRECTORY', 'LINES', 'BRANCHES'),
    ...rows.map(([name, entries]) => row(name, percent(entries, 'lines'), percent(entries, 'branches'))),
  ].join('\n');
}

export function reportCoverage(): void {
  // With --all, files that no test has loaded count as uncovered.
  const sources = ['--all', '--src=src', '--include=src/**', '--exclude=**/*.d.ts'];
  const reports = ['--reporter=lcov', '--reporter=json-summary', `--reports-dir=${directory}`];
  const c8 = ['node_modules/c8/bin/c8.js', 'report', '--merge-async', `--temp-directory=${raw}`, ...sources, ...reports];
  execFileSync(process.execPath, c8, { stdio: 'inherit' });
  rmSync(raw, { recursive: true });
  const summary = JSON.parse(readFileSync(`${directory}/coverage-summary.json`, 'utf8')) as Record<string, FileCoverage>;
  console.log(`\n${summaryByDirectory(summary, resolve())}`);
  console.log(`coverage reports: ${directory}/lcov-report/index.html, ${directory}/lcov.info\n`);
}
