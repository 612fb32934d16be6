/** Rare faults, most of which destroy or roll back data. Each run draws a few kinds, so that many runs keep all invariants. */

import {
  changedReplicaRecord,
  isOnHold,
  type ReplicaRecord,
  replicaNodesOf,
} from '../../../src/machinery/volumes/replica-record.ts';
import type { Audit } from './audit.ts';
import type { Node } from './node.ts';
import { blocks, type DiskImage } from './simulated-disk.ts';
import { disasters, type World } from './world.ts';

interface Scene {
  world: World;
  audit: Audit;
  node: Node;
  /** An earlier state to roll back to. */
  snapshot: { record: ReplicaRecord; disks: Map<Node, DiskImage> };
}

export async function injectDisasters(world: World, audit: Audit): Promise<void> {
  const kinds = disasters.filter(() => world.chance(0.3));
  const snapshots: Scene['snapshot'][] = [];

  while (kinds.length > 0) {
    const imaged = kinds.includes('restoredDisk') ? world.nodes : [];
    snapshots.push({ record: world.record, disks: new Map(imaged.map((node) => [node, node.disk.image()])) });
    await world.pause(6_000);
    if (world.isHealing) return;
    if (world.nowMs < world.calmUntilMs || world.chance(0.5)) continue;

    const kind = world.pick(kinds);
    const node = world.node(world.pick(replicaNodesOf(world.record)));
    const isAlone = !world.record.current.some((name) => name !== node.name && world.node(name).isUsable);
    // Losing the only replica usually leaves nothing to test.
    if (isAlone && (kind === 'lostFile' || kind === 'restoredDisk') && world.chance(0.9)) continue;
    world.outcome[kind]++;
    inject[kind]({ world, audit, node, snapshot: world.pick(snapshots) });
  }
}

const inject: Record<(typeof disasters)[number], (scene: Scene) => void> = {
  restoredRecord({ world, audit, snapshot: { record } }) {
    for (const node of world.nodes) world.takeDown(node, 8_000);
    // `backup restore` marks the record. Restoring the control plane's disks from images does not.
    const isMarked = world.chance(0.7);
    world.record = (isMarked && changedReplicaRecord(record, { type: 'restore' })) || { ...record };
    audit.onRecordRestored({ isMarked });
  },

  restoredDisk({ world, audit, node, snapshot }) {
    world.takeDown(node, 3_000);
    // After a power failure of all nodes, the stale one may start first.
    if (world.chance(0.5)) for (const each of world.nodes) world.takeDown(each, 15_000);
    node.disk.restore(snapshot.disks.get(node)!);
    audit.onDiskRestored(node);
  },

  lostFile({ world, audit, node }) {
    world.takeDown(node, 6_000);
    node.disk.loseFile();
    audit.onFileLost(node);
  },

  rejoin({ world, node }) {
    world.takeDown(node, 15_000);
    if (world.record.writer === node.name) world.apply({ type: 'end', term: world.record.term, equal: false });
    if (!isOnHold(world.record)) world.apply({ type: 'drop', node: node.name });
  },

  hungDisk({ world, node: { name, disk } }) {
    if (disk.isHung) return;
    disk.hangsUntilMs = world.nowMs + (world.chance(0.5) ? 40_000 : world.random.float() * 15_000);
    // Otherwise another fault nearly always ends the term before the writer gives up on its disk.
    if (name === world.record.writer && world.chance(0.5)) world.calmUntilMs = disk.hangsUntilMs;
  },

  flippedBlock({ world, node: { disk } }) {
    const written = [...disk.storedNumbers.entries()].filter(([, number]) => number > 0);
    // A scrub must also find damage where no mark says that there is data.
    disk.flip(written.length > 0 && world.chance(0.7) ? world.pick(written)[0] : world.random.int(blocks));
  },
};
