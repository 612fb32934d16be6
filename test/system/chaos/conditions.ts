/** Degraded network and disk conditions for a local cluster. Each lasts until it is stopped. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { delay, systemClock } from '../../../src/lib/time/clock.ts';
import { LabNetwork } from '../../../src/local-cluster/network.ts';
import { run } from '../../../src/local-cluster/state/commands.ts';
import type { Lab } from '../../support/lab.ts';

export const conditionNames = ['none', 'loss', 'delay', 'one-way loss', 'one-way', 'flapping', 'slow disk', 'swapping'] as const;
export type ConditionName = (typeof conditionNames)[number];

const lossPercent = 5;
/** One node's outgoing packet loss: enough to degrade its connections without breaking them. */
const oneWayLossPercent = 20;
export const delayMs = 100;
const flapEveryMs = 20_000;
const flapMs = 3_000;
/** The sync latency of a swapping host. Leaders transfer leadership above 250 ms. */
const syncMs = 400;
/** How long its daemon and agent occasionally stall on a page fault. */
const pageMs = 600;
const pageEveryMs = 20_000;

/** Starts the condition on node `victim`, unless it is cluster-wide. Resolves with a function that stops it. */
export async function begin(lab: Lab, name: ConditionName, victim: number): Promise<() => Promise<void>> {
  const { id, peers } = lab.state;
  const network = new LabNetwork(id);
  const other = (victim % peers.length) + 1;
  switch (name) {
    case 'none':
      return async () => undefined;
    case 'loss':
      return loss(network, 'oifname "p*"', lossPercent);
    case 'one-way loss':
      return loss(network, `iifname "p${victim}"`, oneWayLossPercent);
    case 'delay':
      return delays(
        network,
        peers.map(({ number }) => number),
      );
    case 'one-way':
      await network.cutPair(victim, other, true);
      return () => network.heal();
    case 'flapping':
      return flapping(network, victim);
    case 'slow disk':
      await lab.dev('slow-disk', String(victim), '--ms', String(syncMs));
      return () => lab.dev('heal');
    case 'swapping': {
      const heal = await begin(lab, 'slow disk', victim);
      const end = await repeated(pageEveryMs, async () => {
        await lab.dev('pause', String(victim));
        await delay(systemClock, pageMs);
        await lab.dev('resume', String(victim));
      });
      return async () => {
        await end();
        await heal();
      };
    }
  }
}

const inBridge = (network: LabNetwork) => ['netns', 'exec', network.bridgeFile.replace(/.*\//, '')];

/** The kernel times out each outage: on a busy host a command would come late. */
async function flapping(network: LabNetwork, victim: number): Promise<() => Promise<void>> {
  const nft = (text: string) => run('ip', [...inBridge(network), 'nft', '-f', '-'], text);
  await nft(`table bridge flapping {
  set out { type ifname; flags timeout; }
  chain forward {
    type filter hook forward priority 0;
    iifname @out drop
    oifname @out drop
  }
}
`);
  const end = await repeated(flapEveryMs, async () => {
    await nft(`add element bridge flapping out { "p${victim}" timeout ${flapMs}ms }\n`);
  });
  return async () => {
    await end();
    await nft('delete table bridge flapping\n');
  };
}

async function loss(network: LabNetwork, of: string, percent: number): Promise<() => Promise<void>> {
  const nft = (text: string) => run('ip', [...inBridge(network), 'nft', '-f', '-'], text);
  await nft(`table bridge loss {
  chain forward {
    type filter hook forward priority 0;
    ${of} numgen random mod 100 < ${percent} drop
  }
}
`);
  return async () => void (await nft('delete table bridge loss\n'));
}

/** Resolves with a function that removes the delays. */
export async function delays(network: LabNetwork, peers: readonly number[]): Promise<() => Promise<void>> {
  const script = new URL('slow-port.pl', import.meta.url).pathname;
  const ports: ReturnType<typeof spawn>[] = [];
  for (const peer of peers) {
    const args = [...inBridge(network), 'perl', script, `p${peer}`, String(delayMs)];
    const port = spawn('ip', args, { stdio: ['pipe', 'pipe', 'inherit'] });
    ports.push(port);
    const [said] = await Promise.race([once(port.stdout!, 'data'), once(port, 'exit')]);
    if (String(said) !== 'ready\n') throw new Error(`the cable of peer-${peer} cannot be made slow`);
  }
  return async () => {
    for (const port of ports) {
      port.stdin!.end();
      await once(port, 'exit');
    }
  };
}

/** Runs `once` periodically. Resolves with a function that stops it after the current run. */
async function repeated(everyMs: number, once: () => Promise<void>): Promise<() => Promise<void>> {
  const stop = new AbortController();
  const run = async () => {
    while (!stop.signal.aborted) {
      const startedMs = systemClock.monotonicMs();
      await once();
      const leftMs = startedMs + everyMs - systemClock.monotonicMs();
      await delay(systemClock, Math.max(0, leftMs), stop.signal).catch(() => undefined);
    }
  };
  const over = run();
  return async () => {
    stop.abort();
    await over;
  };
}
