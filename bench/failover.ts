/**
 * `npm run bench -- failover [CASE…] --rounds N`: the longest time between two commits that a client of PostgreSQL sees while a node
 * fails or is serviced, and the steps in between. Each round has a new local cluster, since a node that soon fails again is expected
 * to return. bench/README.md has the method.
 */
import { parseArgs } from 'node:util';
import { delay, systemClock } from '../src/lib/time/clock.ts';
import { peerOf } from '../src/local-cluster/state/state.ts';
import { Writer } from '../test/long/postgres/writer.ts';
import { imageOrigins, sharedHost } from '../test/support/image-origins.ts';
import { execute, Lab } from '../test/support/lab.ts';
import { Node } from '../test/support/lab-node.ts';
import { awaitImage, deploy, psqlOn, pushImage, type Roles, settled } from './failover/database.ts';
import { Timeline } from './failover/timeline.ts';
import { median } from './measure.ts';

const commitIntervalMs = 10;
/** Before a case, and after it. */
const steadyCommits = 100;

interface Case {
  aimSeconds: number;
  /** `resumed` resolves once the database has taken further commits. */
  run(lab: Lab, roles: Roles, resumed: () => Promise<void>): Promise<void>;
}

const drain = (lab: Lab, node: string) => lab.ok(['drain', node, '--ignore-daemonsets']);

/** What the database sees of `kontiki member reboot`. A node of a local cluster has no host of its own. */
async function reboot(lab: Lab, node: string): Promise<void> {
  await drain(lab, node);
  await settled(lab);
  await new Node(lab, node).shutDown();
  await delay(systemClock, 8_000);
  await lab.startPeer(node);
  await lab.ok(['uncordon', node]);
}

/** In the order of a round: the evacuation leaves too few nodes for another case. */
const cases: Record<string, Case> = {
  'power-cut': {
    aimSeconds: 10,
    async run(lab, { primary }, resumed) {
      await new Node(lab, primary).die();
      await resumed();
      await lab.dev('heal');
      await lab.startPeer(primary);
    },
  },
  drain: {
    aimSeconds: 3,
    async run(lab, { primary }, resumed) {
      await drain(lab, primary);
      await resumed();
      await lab.ok(['uncordon', primary]);
    },
  },
  reboot: { aimSeconds: 3, run: (lab, { primary }) => reboot(lab, primary) },
  'reboot-standby': { aimSeconds: 3, run: (lab, { standby }) => reboot(lab, standby) },
  evacuation: {
    aimSeconds: 3,
    async run(lab, { primary, client }) {
      // Forced, since two nodes remain.
      const { configFile } = peerOf(lab.state, client);
      await lab.on(client, './kontiki', 'member', 'remove', primary, '--evacuate', '--yes', '--force', '--config', configFile);
    },
  },
};

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { rounds: { type: 'string', default: '1' }, 'initial-delay': { type: 'string', default: '0' } },
});
const unknown = positionals.find((name) => !Object.hasOwn(cases, name));
if (unknown) throw new Error(`unknown case "${unknown}"; the cases: ${Object.keys(cases).join(', ')}`);
const selected = Object.entries(cases).filter(([name]) => positionals.length === 0 || positionals.includes(name));

async function query([program = '', ...words]: string[], sql: string): Promise<string> {
  const { code, stdout, stderr } = await execute(program, [...words, '-c', sql]);
  if (code !== 0) throw new Error(`${sql}: ${stderr}`);
  return stdout;
}

/** The longest pause, in ms. Throws if an acknowledged commit is lost. */
async function measure(lab: Lab, name: string, { run }: Case, roles: Roles): Promise<number> {
  const psql = await psqlOn(lab, roles.client);
  await lab.eventually('a new table', () => query(psql, 'drop table if exists log; create table log (number int primary key)'));
  const leader = `peer-${await lab.leader()}`;
  const timeline = new Timeline(lab, roles);
  await timeline.start();
  const writer = new Writer(psql, process.env, commitIntervalMs);
  const steady = async () => {
    const wanted = writer.acknowledged.length + steadyCommits;
    await lab.eventually('commits', async () => writer.acknowledged.length >= wanted || undefined);
  };

  try {
    writer.start();
    await steady();
    await run(lab, roles, steady);
    await settled(lab);
    await steady();
  } finally {
    timeline.stop();
    await writer.end();
  }

  const { acknowledged, pauseMsMax, pauseEndMs } = writer;
  const stored = new Set((await query(psql, 'select number from log')).split('\n').map(Number));
  const lost = acknowledged.filter((number) => !stored.has(number));
  console.log(`\n${name}: ${seconds(pauseMsMax)}; ${lost.length} of ${acknowledged.length} acknowledged commits lost`);
  const { primary } = await settled(lab);
  console.log(
    `database on ${roles.primary}, then on ${primary}; standby ${roles.standby}, client on ${roles.client}, leader ${leader}\n`,
  );
  console.log(timeline.table(pauseEndMs - pauseMsMax, pauseEndMs));
  if (lost.length > 0) throw new Error(`lost commits: ${lost.join(', ')}`);
  return pauseMsMax;
}

const seconds = (ms: number) => `${(ms / 1_000).toFixed(1)} s`;

const pauses = new Map(selected.map(([name]) => [name, [] as number[]]));
for (let round = 0; round < Number(values.rounds); round++) {
  const lab = new Lab();
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => lab.down());
  await lab.up(3, { agent: { insecureRegistries: [sharedHost] } });
  const registry = await imageOrigins(lab).start(sharedHost, 'registry');
  cleanup.defer(registry.stop);
  await pushImage(lab, registry);
  await deploy(lab, Number(values['initial-delay']));

  for (const [name, each] of selected) {
    const roles = await settled(lab);
    await awaitImage(lab, roles.standby);
    await registry.stop();
    pauses.get(name)?.push(await measure(lab, name, each, roles));
  }
}

console.log('\n| case | between two commits, p50 | max | aim |\n|---|---|---|---|');
for (const [name, ms] of pauses)
  console.log(`| ${name} | ${seconds(median(ms))} | ${seconds(Math.max(...ms))} | ${cases[name]?.aimSeconds} s |`);
