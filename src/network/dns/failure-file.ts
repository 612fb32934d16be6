/** The DNS process outlives agents and has no connection to them. So it leaves its failing loops in a file. */
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { RecentFailure } from '../../machinery/diagnosis/failing-loops.ts';

export const failureFileIntervalMs = 6_000;
/** An older file is from a process that has ended. */
const validMs = 3 * failureFileIntervalMs;

const fileBeside = (apiSocket: string) => join(dirname(apiSocket), 'dns-failures.json');

export function writeDnsFailures(apiSocket: string, failures: readonly RecentFailure[], nowMs: number): void {
  const file = fileBeside(apiSocket);
  if (failures.length === 0) {
    rmSync(file, { force: true });
    return;
  }

  writeFileSync(`${file}.new`, JSON.stringify({ atMs: nowMs, failures }), { mode: 0o600 });
  renameSync(`${file}.new`, file);
}

export function readDnsFailures(apiSocket: string, nowMs: number): RecentFailure[] {
  const file = fileBeside(apiSocket);
  if (!existsSync(file)) return [];

  try {
    const { atMs, failures } = JSON.parse(readFileSync(file, 'utf8')) as { atMs: number; failures: RecentFailure[] };
    return Math.abs(nowMs - atMs) > validMs ? [] : failures.map((one) => ({ ...one, loop: `${one.loop} in the DNS process` }));
  } catch {
    // It was just removed, or a power loss has damaged it. The process writes it again while it has failures.
    return [];
  }
}
