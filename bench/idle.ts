/**
 * `npm run bench -- idle [--rounds N]`: the CPU time and memory of an idle node in a cluster of three, by
 * process. Alternates between the previous release and the current build. Prints Markdown rows.
 */
import { parseArgs } from 'node:util';
import { delay, systemClock } from '../src/lib/time/clock.ts';
import { Lab } from '../test/support/lab.ts';
import { parts, sum, type Usage, usages } from './node-usage.ts';
import { builds, startProgram } from './release-program.ts';

const { values } = parseArgs({ options: { rounds: { type: 'string', default: '3' } } });
const nodes = 3;
/** V8 compiles hot code and shrinks its heaps during the first minute. */
const settleMs = 75_000;
/** A multiple of the agent's longest frequent period. */
const watchedMs = 60_000;

/** The mean over the nodes: in total, then for each part. */
function cells(figure: (includes: (usage: Usage) => boolean) => number): string[] {
  const each = parts.map((part) => (figure((usage) => usage.part === part) / nodes).toFixed(1));
  return [(figure(() => true) / nodes).toFixed(1), each.join(' / ')];
}

async function measure(name: string): Promise<void> {
  const lab = new Lab();
  try {
    await startProgram(lab, name, nodes);
    await delay(systemClock, settleMs);
    const before = await usages(lab);
    await delay(systemClock, watchedMs);
    const after = await usages(lab);
    const cpu = cells((is) => ((sum(after.filter(is), 'cpuMs') - sum(before.filter(is), 'cpuMs')) * 1_000) / watchedMs);
    console.log(`| ${[name, ...cpu, ...cells((is) => sum(after.filter(is), 'memoryMb'))].join(' | ')} |`);
  } finally {
    await lab.down();
  }
}

console.log(`| build | CPU, ms per s | ${parts.join(' / ')} | memory, MB | ${parts.join(' / ')} |\n|---|---|---|---|---|`);
for (let round = 0; round < Number(values.rounds); round++) for (const name of builds) await measure(name);
