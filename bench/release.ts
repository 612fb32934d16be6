/**
 * `bash scripts/bench.sh release [--rounds N]`: compares the current build with each release, alternately, on clusters of one and
 * three nodes: writes, idle CPU time, and the memory of daemon and agent when idle and with 50,000 objects of 1 KiB. Prints
 * Markdown rows.
 */
import { readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { pidOf } from '../src/cli/lab-state/state.ts';
import { delay, systemClock } from '../src/lib/clock.ts';
import { Lab } from '../test/support/lab.ts';
import { releases } from '../test/support/programs.ts';
import { measureCreates } from './creates.ts';
import { cpuNs, memoryMb, treeOf } from './process-usage.ts';
import { startProgram } from './release-program.ts';

const { values } = parseArgs({ options: { rounds: { type: 'string', default: '3' } } });
const settleMs = 15_000;
const idleMs = 30_000;
const objects = 50_000;

/** The memory of a node's daemon and agent, in MB. */
function memoryOf(daemon: number): string {
  const agent = treeOf(daemon).find((pid) => readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes('agent.js'));
  return [daemon, agent as number].map((pid) => memoryMb(pid).toFixed(0)).join(' + ');
}

async function measure(name: string, peers: number): Promise<void> {
  const lab = new Lab();
  try {
    await startProgram(lab, name, peers);
    await delay(systemClock, settleMs);
    const daemons = lab.state.peers.map((peer) => pidOf(peer) as number);
    const usedNs = () => daemons.map((pid) => treeOf(pid).reduce((sum, each) => sum + cpuNs(each), 0));
    const before = usedNs();
    await delay(systemClock, idleMs);
    const idle = usedNs().map((ns, index) => `${((ns - before[index]!) / idleMs / 1e4).toFixed(1)} %`);
    const idleMemory = daemons.map(memoryOf);
    const { p50, p99, ratePerSecond, cpuUs } = measureCreates(lab, '--fill', String(objects));
    const creates = [`${p50.toFixed(2)}, ${p99.toFixed(1)} ms`, `${ratePerSecond.toFixed(0)} per s`, `${cpuUs.toFixed(0)} µs`];
    const nodes = [idle, idleMemory, daemons.map(memoryOf)].map((each) => each.join(', '));
    console.log(`| ${[name, peers, ...creates, ...nodes].join(' | ')} |`);
  } finally {
    await lab.down();
  }
}

const columns = ['program', 'nodes', 'create, one client: p50, p99', '32 clients', 'CPU time of a create, all nodes'];
columns.push('of a core, idle', 'MB idle', `MB with ${objects} objects`);
console.log(`| ${columns.join(' | ')} |\n|${columns.map(() => '---|').join('')}`);
for (let round = 0; round < Number(values.rounds); round++) {
  for (const peers of [1, 3]) for (const name of [...releases, 'today']) await measure(name, peers);
}
