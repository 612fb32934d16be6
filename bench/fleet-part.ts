/**
 * A part of the simulated machines of fleet.ts, in a process of its own: FIRST LAST ADDRESS JOIN TOKEN. Prints a line when all have joined. A line
 * with a name on its standard input stops that machine, and the end of that input ends the process.
 */
import { existsSync, writeFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout as wait } from 'node:timers/promises';
import { FleetNode } from './fleet-node.ts';

const [first, last, address = '', join = '', token = ''] = process.argv.slice(2);
const nodes = new Map<string, FleetNode>();
/** The number of machines that join at the same time. */
const atOnce = 2;
/** Real machines have processors of their own. Here one that joins must not keep the others from sending their heartbeats. */
const lateMsMax = 50;
const sessionNice = '/proc/self/autogroup';

// Real machines are not late because the voters are busy. Linux shares the processor between sessions, and this process has its own.
if (existsSync(sessionNice)) writeFileSync(sessionNice, '-12');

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
/** How late a timer comes: so much work is waiting. */
async function lateMs(): Promise<number> {
  const afterMs = 200;
  const beganMs = performance.now();
  await wait(afterMs);
  return performance.now() - beganMs - afterMs;
}

/** Whoever reads the figures must know when machines were called dead because this process stood still. */
async function tellStandstills(): Promise<void> {
  for (;;) {
    const ms = await lateMs();
    if (ms > 1_000)
      console.error(`${new Date().toISOString()} machines ${first} to ${last} stood still for ${Math.round(ms)} ms`);
  }
}

void tellStandstills();
createInterface({ input: process.stdin })
  .on('line', async (name) => {
    await nodes.get(name)?.stop();
    console.log(`stopped ${name}`);
  })
  .on('close', () => process.exit(0));
await Promise.all(Array.from({ length: atOnce }, joinSome));
console.log('joined');
