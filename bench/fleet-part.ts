/**
 * One process with a subset of the simulated nodes: FIRST LAST ADDRESS JOIN TOKEN. Prints a line when all have joined.
 * Standard input takes the commands `stop NAME` and `reconnect`, and EOF ends the process.
 */
import { createInterface } from 'node:readline';
import { setTimeout as wait } from 'node:timers/promises';
import { FleetNode } from './fleet-node.ts';

const [first, last, address = '', join = '', token = ''] = process.argv.slice(2);
const nodes = new Map<string, FleetNode>();
/** The number of concurrent joins. */
const atOnce = 2;
/** Real nodes have their own CPUs. Here a joining node must not delay the others' heartbeats. */
const lateMsMax = 50;

let next = Number(first);
async function joinSome(): Promise<void> {
  while (next <= Number(last)) {
    const name = `sim-${next++}`;
    const node = new FleetNode(name);
    nodes.set(name, node);
    while ((await lateMs()) > lateMsMax);
    await node.join({ address, join, token });
    console.log(name);
  }
}
/** The event loop's lag. */
async function lateMs(): Promise<number> {
  const afterMs = 200;
  const beganMs = performance.now();
  await wait(afterMs);
  return performance.now() - beganMs - afterMs;
}

/** Reports stalls of this process, since they get nodes declared dead and so distort the figures. */
async function reportStalls(): Promise<void> {
  for (;;) {
    const ms = await lateMs();
    if (ms > 1_000) console.error(`${new Date().toISOString()} nodes ${first} to ${last} stood still for ${Math.round(ms)} ms`);
  }
}

void reportStalls();
createInterface({ input: process.stdin })
  .on('line', async (line) => {
    const [command, name = ''] = line.split(' ');
    if (command === 'stop') await nodes.get(name)?.stop();
    else for (const node of nodes.values()) node.reconnect();
  })
  .on('close', () => process.exit(0));
await Promise.all(Array.from({ length: atOnce }, joinSome));
console.log('joined');
