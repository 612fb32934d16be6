/** Additional faults for databases on mirrored volumes: their node or its disk fails, and they fail over. */

import type { Random } from '../../../src/lib/random.ts';
import { delay, systemClock } from '../../../src/lib/time/clock.ts';
import { persistentVolumeClaims, persistentVolumes, pods } from '../../../src/machinery/resources/resources.ts';
import { replicaRecordOf } from '../../../src/machinery/volumes/replica-record.ts';
import { assertBulkWrites } from '../../support/bulk-writer.ts';
import { failover, volumeOf } from '../../support/failover.ts';
import type { Lab } from '../../support/lab.ts';
import { Node } from '../../support/lab-node.ts';

/** The disks are small, so that one can be filled. */
export const diskMiB = 1_536;
const growthMiB = 32;
const healTimeoutMs = 300_000;

export interface MirroredFaults {
  lab: Lab;
  databases: readonly string[];
  random: Random;
  /** A client connected through a node that was down may hang forever. */
  renew(): void;
  /** `kontiki dev …`, for commands that start daemons. */
  dev(...words: string[]): Promise<void>;
  /** Possible only without io_uring. */
  slowsDisks: boolean;
}

/** Each fault returns what it did. `name`: the target database. */
export function mirroredFaults({
  lab,
  databases,
  random,
  renew,
  dev,
  slowsDisks,
}: MirroredFaults): ((name: string) => Promise<string>)[] {
  const nodeOf = (name: string) =>
    lab.request(async (client) => (await client.get(pods, name, { namespace: 'default' })).spec?.nodeName ?? '');
  const pause = (minMs: number, maxMs: number) => delay(systemClock, minMs + random.int(maxMs - minMs));

  /** Fails a database's node, and reports the downtime of each database on it. */
  async function leave(name: string, fail: (node: Node) => Promise<void>): Promise<{ host: Node; text: string }> {
    const node = await nodeOf(name);
    const host = new Node(lab, node);
    const peer = (Number(node.replace('peer-', '')) % 3) + 1;
    const nodes = await Promise.all(databases.map(nodeOf));
    const there = databases.filter((_, index) => nodes[index] === node);
    const volumes = await Promise.all(there.map((each) => volumeOf(lab, `data-${each}`)));
    const failovers = there.map((each, index) => {
      const leaving = {
        labelSelector: `statefulset.kubernetes.io/pod-name=${each}`,
        volume: volumes[index] as string,
        from: node,
      };
      return failover(lab, leaving, peer);
    });
    const [results] = await Promise.all([Promise.all(failovers), fail(host)]);
    renew();
    const texts = results.map(({ ms, text }, index) => `${there[index]} elsewhere after ${(ms / 1_000).toFixed(1)} s (${text})`);
    return { host, text: `${node}: ${texts.join('; ')}` };
  }

  async function slowDown(name: string): Promise<string> {
    const node = new Node(lab, await nodeOf(name));
    const ms = 50 + random.int(1_000);
    await node.slow(ms);
    await pause(5_000, 20_000);
    await node.heal();
    return `slowed each sync of ${node.name} by ${ms} ms, where ${name} runs`;
  }

  return [
    async function die(name) {
      const { host, text } = await leave(name, (found) => found.die());
      await pause(0, 10_000);
      await lab.dev('heal');
      await dev('start', host.name);
      return `switched off ${text}`;
    },
    async function cutOff(name) {
      const { text } = await leave(name, (node) => node.cutOff());
      await pause(0, 10_000);
      await lab.dev('heal');
      return `cut off ${text}`;
    },
    async function freeze(name) {
      const { host, text } = await leave(name, (found) => found.freeze());
      await pause(0, 10_000);
      await host.thaw();
      return `froze ${text}`;
    },
    async function freezeShortly(name) {
      const node = new Node(lab, await nodeOf(name));
      await node.freeze();
      await pause(200, 6_000);
      await node.thaw();
      renew();
      return `froze ${node.name} for a moment, where ${name} ran`;
    },
    async function loseFollower(name) {
      const volume = await volumeOf(lab, `data-${name}`);
      const record = async () => replicaRecordOf(await lab.request((client) => client.get(persistentVolumes, volume)));
      const follower = await lab.eventually(`a follower of ${name}`, async () => (await record())?.current[1]);
      await new Node(lab, follower).withBlockedReplication(() => assertBulkWrites(lab, name));
      return `blocked the replication to ${follower}, and the bulk writer of ${name} went on`;
    },
    async function fill(name) {
      const node = await nodeOf(name);
      await lab.dev('fill', node);
      await pause(2_000, 15_000);
      await lab.dev('free', node);
      // A daemon may have exited on the full disk.
      await dev('up', '--no-ports');
      renew();
      return `filled the disk of ${node}, where ${name} ran`;
    },
    ...(slowsDisks ? [slowDown] : []),
    async function grow(name) {
      return lab.request(async (client) => {
        const claim = await client.get(persistentVolumeClaims, `data-${name}`, { namespace: 'default' });
        const size = `${Number.parseInt(claim.status?.capacity?.storage ?? '', 10) + growthMiB}Mi`;
        const patch = { spec: { resources: { requests: { storage: size } } } };
        await client.patch(persistentVolumeClaims, claim.metadata.name, 'merge', patch, { namespace: 'default' });
        // Not every kernel allows growing a mounted file system.
        await client.delete(pods, name, { namespace: 'default', gracePeriodSeconds: 1 });
        await lab.eventually(`${size} for ${name}`, async () => {
          const { status } = await client.get(persistentVolumeClaims, claim.metadata.name, { namespace: 'default' });
          return status?.capacity?.storage === size || undefined;
        });
        return `grew the volume of ${name} to ${size}`;
      });
    },
  ];
}

/** Resolves when each volume has its desired number of replicas. */
export async function healed(lab: Lab): Promise<void> {
  const poll = async () => {
    const { items } = await lab.request((client) => client.list(persistentVolumes));
    const texts = items.flatMap((volume) => {
      const copies = replicaRecordOf(volume);
      const isWhole = copies && copies.current.length >= copies.wanted && Object.keys(copies.behind).length === 0;
      return isWhole ? [] : [`${volume.metadata.name}: ${JSON.stringify(copies)}`];
    });
    if (texts.length > 0) throw new Error(texts.join('; '));
    return true;
  };
  await lab.eventually('all copies of all volumes', poll, healTimeoutMs);
}
