/**
 * The cost of the state history per create. A daemon's figures vary by more than that between starts, so a bare store is measured
 * alternately with and without history, and the difference is compared with a daemon's cost per create.
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Lab } from '../test/support/lab.ts';
import { measureCreates } from './creates.ts';

const rounds = 8;
const createsPerRound = 6_000;

/** Prints a Markdown row. */
export async function reportHistoryCost(): Promise<void> {
  const [all, history] = [await ofDaemon(), ofHistory()];
  const part = ((history / (all - history)) * 100).toFixed(1);
  console.log(
    `| CPU time of a create; the history's part of it | ${all.toFixed(0)} µs; ${history.toFixed(1)} µs: ${part} % more |`,
  );
}

async function ofDaemon(): Promise<number> {
  const lab = new Lab();
  await lab.up(1);
  try {
    // The first round warms up V8.
    const [, ...figures] = Array.from({ length: rounds + 1 }, () => measureCreates(lab, '--turn', String(createsPerRound)));
    return mean(figures.map(({ cpuUs }) => cpuUs));
  } finally {
    await lab.down();
  }
}

function ofHistory(): number {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-history-'));
  const measure = (argument: string) => {
    const program = [...process.execArgv, join(import.meta.dirname, 'history-writes.ts'), argument];
    return Number(execFileSync(process.execPath, program, { encoding: 'utf8' }));
  };
  try {
    return mean(Array.from({ length: rounds }, (_, round) => measure(mkdtempSync(join(dir, `${round}-`))) - measure('')));
  } finally {
    rmSync(dir, { recursive: true });
  }
}

const mean = (values: readonly number[]) => values.reduce((sum, value) => sum + value, 0) / values.length;
