/** How nodes join, leave and change their role. */
import '../kernel/index.ts';
import { existsSync, readFileSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { removeNodeData } from '../../../../src/cluster/membership/linux/reset.ts';
import { deadVoterGraceMs } from '../../../../src/cluster/membership/plan.ts';
import { snapshotFiles } from '../../../../src/daemon/witness/linux/snapshot-files.ts';
import { configMaps } from '../../../../src/machinery/resources/resources.ts';
import type { MemberView } from '../../../../src/rpc/messages/membership.ts';
import { test } from '../../../support/uvu.ts';
import type { SimCluster } from '../nodes/cluster.ts';
import { smallLimits } from '../nodes/limits.ts';
import type { SimNode } from '../nodes/node.ts';
import { eventually, withCluster } from './story.ts';

const votes = ({ role }: MemberView) => role === 'voter' || role === 'leader';
const votersOf = (members: MemberView[]) => members.filter(votes).map(({ name }) => name);
const nodeOf = ({ nodes }: SimCluster, members: MemberView[], role: string) =>
  nodes.find(({ name }) => members.some((member) => member.name === name && member.role === role))!;
const isWhole = (members: MemberView[]) =>
  members.length === 4 && votersOf(members).length === 3 && members.every(({ verdict }) => verdict === 'alive');

async function membersWhen(cluster: SimCluster, holds: (members: MemberView[]) => boolean): Promise<MemberView[]> {
  let members: MemberView[] = [];
  async function check(): Promise<boolean> {
    members = (await cluster.call(cluster.leader, 'GET /members', undefined)) ?? [];
    return holds(members);
  }

  // A voter's grace period begins only when it is declared dead.
  await eventually(cluster, check, 60_000 + deadVoterGraceMs);
  return members;
}

test('a voter that dies is replaced by the worker, and returns as a worker', () =>
  withCluster(4, async (cluster) => {
    const before = await membersWhen(cluster, isWhole);
    const [dead, worker] = [nodeOf(cluster, before, 'voter'), nodeOf(cluster, before, 'client')];
    dead.host.powerOff();
    const after = votersOf(await membersWhen(cluster, (members) => nodeOf(cluster, members, 'client') === dead));
    assert.equal([after.length, after.includes(worker.name)], [3, true]);
    dead.boot();
    assert.equal(votersOf(await membersWhen(cluster, isWhole)), after);
  }));

test('nodes whose data directories were wiped rejoin by themselves, a voter as well as a worker', () =>
  withCluster(4, async (cluster) => {
    const before = await membersWhen(cluster, isWhole);
    const wiped = [nodeOf(cluster, before, 'voter'), nodeOf(cluster, before, 'client')];
    for (const node of wiped) {
      node.host.powerOff();
      node.host.disk.root.delete('kontiki');
      // The join token is used up.
      node.join = undefined;
      node.boot();
    }
    const isNew = ({ id }: MemberView) => !before.some((member) => member.id === id);
    await membersWhen(cluster, (members) => isWhole(members) && members.filter(isNew).length === wiped.length);
  }));

async function addWitness(cluster: SimCluster): Promise<SimNode> {
  const witness = cluster.install(true);
  await cluster.join(witness, cluster.leader);
  await membersWhen(cluster, (members) => votersOf(members).length === 3);
  return witness;
}

/** Wipes the data directory of one of three voters, and waits until it votes under a new identity. */
async function wipeAndRejoin(cluster: SimCluster, node: SimNode): Promise<void> {
  const before = await membersWhen(cluster, (members) => votersOf(members).length === 3);
  const formerId = before.find(({ name }) => name === node.name)!.id;

  node.host.powerOff();
  node.host.disk.root.delete('kontiki');
  node.boot();
  await membersWhen(cluster, (members) => votersOf(members).length === 3 && members.every(({ id }) => id !== formerId));
  await eventually(cluster, () => node.isReady);
}

test('a witness that lost its data rejoins, although its service still has --join', () =>
  withCluster(2, async (cluster) => {
    const witness = await addWitness(cluster);
    assert.ok(witness.join);
    await wipeAndRejoin(cluster, witness);
  }));

test('a witness that lost its data rejoins, although both nodes got new identities since it started', () =>
  withCluster(2, async (cluster) => {
    const nodes = [...cluster.nodes];
    const witness = await addWitness(cluster);
    for (const node of nodes) await wipeAndRejoin(cluster, node);

    // The witness looks for the members in this file after it has lost its data.
    const members = await membersWhen(cluster, (found) => found.length === 3);
    const others = members.filter(({ name }) => name !== witness.name);
    await eventually(cluster, () => others.every(({ id }) => readFileSync(witness.config.noteFile, 'utf8').includes(id)));
    await wipeAndRejoin(cluster, witness);
  }));

test('a witness whose snapshots keep failing is a problem, until it stores one', () =>
  withCluster(2, async (cluster) => {
    smallLimits.set(cluster.world, {
      logEntriesMax: 20,
      segmentBytes: 1 << 20,
      snapshotChunkBytes: 1 << 16,
      windowRevisionsMax: 1_000,
    });
    await addWitness(cluster);
    async function failingLoops(): Promise<string> {
      const metadata = { generateName: 'entry-' };
      await cluster.client(cluster.leader!).create(configMaps, { metadata }, { namespace: 'default' });
      await cluster.sleep(2_000);
      const { items = [] } = (await cluster.call(cluster.leader, 'GET /problems', undefined)) ?? {};
      return items.flatMap(({ name, about }) => (name === 'SyncFailing' ? about : [])).join();
    }

    const { write } = snapshotFiles;
    snapshotFiles.write = () => Promise.reject(new Error('no space'));
    try {
      await eventually(cluster, async () => (await failingLoops()) === "sync loop the witness's snapshot", 180_000);
    } finally {
      snapshotFiles.write = write;
    }
    await eventually(cluster, async () => (await failingLoops()) === '');
  }));

test('a reset survives a power failure right after it', () =>
  withCluster(1, async (cluster) => {
    const node = cluster.nodes[0]!;
    const { config, host, daemon } = node;
    await node.stop();
    await host.spawn('cli').run(() => removeNodeData(config, 'keep', daemon!.logger));
    host.powerOff();
    assert.not.ok(existsSync(config.dataDir));
  }));

test('two voters that were cut off together and dismissed meanwhile learn of it, and do not keep asking each other', () =>
  withCluster(5, async (cluster) => {
    await membersWhen(cluster, (members) => votersOf(members).length === 5);
    const cutOff = cluster.nodes.filter((node) => node !== cluster.leader).slice(0, 2);
    const others = cluster.nodes.filter((node) => !cutOff.includes(node));
    const { network } = cluster;
    const heals = cutOff.flatMap(({ host }) =>
      others.flatMap((other) => [network.cut(host, other.host), network.cut(other.host, host)]),
    );
    await membersWhen(cluster, (members) => votersOf(members).length === 3);
    await cluster.sleep(5_000);
    for (const heal of heals) heal();
    await membersWhen(cluster, (members) => votersOf(members).length === 5);
  }));

test('a voter whose disk image is from its time as a worker catches up', () =>
  withCluster(4, async (cluster) => {
    const node = nodeOf(cluster, await membersWhen(cluster, isWhole), 'voter');
    async function become(role: string, change: 'promote' | 'demote'): Promise<void> {
      await cluster.call(cluster.leader, `POST /members/${change}`, { name: node.name });
      await membersWhen(cluster, (members) => members.some((member) => member.name === node.name && member.role === role));
      await cluster.sleep(5_000);
    }
    await become('client', 'demote');
    const image = node.host.disk.takeImage();
    await become('voter', 'promote');
    node.host.powerOff();
    node.host.disk.putBack(image);
    node.boot();
    await eventually(cluster, () => cluster.servers.includes(node) && node.isReady);
  }));

test('a leader whose clock is wrong after a boot keeps the join tokens', () =>
  withCluster(1, async (cluster) => {
    const node = cluster.nodes[0]!;
    const valid = async () => (await cluster.call(cluster.leader, 'GET /tokens', undefined))?.filter(({ expired }) => !expired);
    await cluster.call(node, 'POST /members/add', {});
    for (const skewMs of [86_400_000, -86_400_000]) {
      await cluster.sleep(5_000);
      node.host.powerOff();
      node.host.skewMs = skewMs;
      node.boot();
      await eventually(cluster, valid);
      await cluster.sleep(5_000);
      node.host.skewMs = 0;
      assert.is((await valid())?.length, 1);
    }
  }));

test.run();
