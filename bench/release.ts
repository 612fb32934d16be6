/**
 * `npm run bench -- release [--rounds N]`: compares the current build with the previous release, alternately, on
 * clusters of one and three nodes: start-up, pod starts, writes, and the memory of daemon and agent when idle and with 50,000
 * objects of 1 KiB. Prints Markdown rows.
 */
import { readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { delay, systemClock } from '../src/lib/time/clock.ts';
import { pidOf } from '../src/local-cluster/state/state.ts';
import { Lab } from '../test/support/lab.ts';
import { measureCreates } from './creates.ts';
import { median } from './measure.ts';
import { importBusybox, podStartTimes } from './pod-starts.ts';
import { ageMs, familyMs, memoryMb, treeOf } from './process-usage.ts';
import { builds, startProgram } from './release-program.ts';

const { values } = parseArgs({ options: { rounds: { type: 'string', default: '3' } } });
/** The code cache is written by then: see src/lib/process/run-program.ts. */
const settleMs = 8_000;
const restarts = 3;
const objects = 50_000;

/** The memory of a node's daemon and agent, in MB. */
function memoryOf(daemon: number): string {
  const agent = treeOf(daemon).find((pid) => readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes('agent.js'));
  return [daemon, agent as number].map((pid) => memoryMb(pid).toFixed(0)).join(' + ');
}

/** The CPU time and wall time of a daemon's restart, until it responds. */
async function startUp(lab: Lab, program: string): Promise<string> {
  const [cpu, wall]: [number[], number[]] = [[], []];
  for (let count = 0; count < restarts; count++) {
    await lab.kontiki('dev', 'stop', '1');
    await lab.startPeer('1', {}, [program]);
    const daemon = pidOf(lab.state.peers[0]!)!;
    cpu.push(familyMs(daemon));
    wall.push(ageMs(daemon));
    await lab.ok(['wait', '--for=condition=Ready', 'node', '--all']);
  }
  return `${median(cpu).toFixed(0)}, ${median(wall).toFixed(0)} ms`;
}

async function measure(name: string, peers: number): Promise<void> {
  const lab = new Lab();
  try {
    const program = await startProgram(lab, name, peers);
    await importBusybox(lab);
    await delay(systemClock, settleMs);
    const started = await startUp(lab, program);
    await delay(systemClock, settleMs);
    const daemons = lab.state.peers.map((peer) => pidOf(peer) as number);
    const idleMemory = daemons.map(memoryOf);
    const podStart = `${median(await podStartTimes(lab, 20)).toFixed(0)} ms`;
    const { p50, p99, ratePerSecond, cpuUs } = measureCreates(lab, '--fill', String(objects));
    const creates = [`${p50.toFixed(2)}, ${p99.toFixed(1)} ms`, `${ratePerSecond.toFixed(0)} per s`, `${cpuUs.toFixed(0)} µs`];
    const nodes = [idleMemory, daemons.map(memoryOf)].map((each) => each.join(', '));
    console.log(`| ${[name, peers, started, podStart, ...creates, ...nodes].join(' | ')} |`);
  } finally {
    await lab.down();
  }
}

const columns = ['build', 'nodes', 'start-up: CPU, wall time', 'pod start, p50', 'create, one client: p50, p99', '32 clients'];
columns.push('CPU time of a create, all nodes', 'MB idle', `MB with ${objects} objects`);
console.log(`| ${columns.join(' | ')} |\n|${columns.map(() => '---|').join('')}`);
for (let round = 0; round < Number(values.rounds); round++) {
  for (const peers of [1, 3]) for (const name of builds) await measure(name, peers);
}
