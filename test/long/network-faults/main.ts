/**
 * `npm run test:long -- network-faults [--seed S] [--rounds N] [--routes auto|tunnel] [FAULT…]`, as root: breaks one part of a
 * random node's network in each round. Within 15 s, traffic must recover or the node must report the right cause. A repair of
 * Kontiki's own devices, routes and rules may take only 5 s.
 */
import { parseArgs } from 'node:util';
import { seededRandom } from '../../../src/lib/random.ts';
import { type Fault, faultNamed, faults } from '../../system/network-probe/faults.ts';
import { nodeNumbers, type Result, World } from '../../system/network-probe/world.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seed: { type: 'string', default: String(Date.now() % 100_000) },
    rounds: { type: 'string', default: '100' },
    routes: { type: 'string' },
  },
});
const [seed, rounds] = [Number(values.seed), Number(values.rounds)];
const { routes = seed % 2 === 0 ? 'auto' : 'tunnel' } = values;
if (!Number.isInteger(seed) || !(rounds > 0) || (routes !== 'auto' && routes !== 'tunnel')) {
  console.error('usage: npm run test:long -- network-faults [--seed S] [--rounds N] [--routes auto|tunnel] [FAULT…]');
  process.exit(2);
}

const repairLimitMs = 5_000;
const reportLimitMs = 15_000;
const random = seededRandom(seed);
const named = positionals.map(faultNamed);
const times = { repaired: [] as number[], reported: [] as number[] };
const seconds = (ms: number) => `${(ms / 1_000).toFixed(1)} s`;
let failures = 0;

function flawOf({ causes, undo }: Fault, { afterMs, marked }: Result): string {
  if (marked && !causes.some((cause) => cause === marked.reason)) return 'WRONG CAUSE ';

  // Another program's rule stays, but traffic can get around it: the next check of direct routes ends the use of a blocked tunnel.
  const isRepair = !marked && undo === undefined;
  return afterMs > (isRepair ? repairLimitMs : reportLimitMs) ? 'TOO LATE ' : '';
}

console.log(`seed ${seed}, podRoutes ${routes}`);
const world = new World();
try {
  await world.up(routes);
  for (let round = 0; round < (named.length || rounds); round++) {
    const fault = named[round] ?? faults[random.int(faults.length)]!;
    const victim = nodeNumbers[random.int(nodeNumbers.length)]!;
    const othersMarked = () => nodeNumbers.reduce((sum, number) => sum + (number === victim ? 0 : world.markings(number)), 0);
    const markedBefore = othersMarked();
    const result = await world.break(fault, victim, 60_000);
    const { afterMs, marked } = result;
    const kind = marked ? 'reported' : 'repaired';
    times[kind].push(afterMs);
    const flaw = flawOf(fault, result);
    if (flaw) failures++;
    const detail = marked ? `: ${marked.reason}: ${marked.message}` : '';
    console.log(`${round + 1}. ${fault.name} on peer-${victim}: ${flaw}${kind} after ${seconds(afterMs)}${detail}`);
    await world.run(fault, 'undo', victim);
    await world.healthy();
    if (othersMarked() > markedBefore)
      throw new Error(`${fault.name} on peer-${victim} marked another node\n${world.lab.logs()}`);
  }
} finally {
  await world.lab.down();
}
for (const [kind, all] of Object.entries(times)) {
  const sorted = all.toSorted((a, b) => a - b);
  if (all.length > 0)
    console.log(`${all.length} ${kind}: median ${seconds(sorted[all.length >> 1]!)}, longest ${seconds(sorted.at(-1)!)}`);
}
console.log(`seed ${seed}: ${failures} rounds failed`);
process.exitCode = failures > 0 ? 1 : 0;
