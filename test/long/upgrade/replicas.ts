/** Upgrades the nodes of a mirrored volume one by one and rolls them back, while its pod writes with fsync, moves and fails over. */
import { globSync } from 'node:fs';
import { join, resolve } from 'node:path';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { ifFound } from '../../../src/machinery/values/status.ts';
import { replicasDir, volumesDir } from '../../../src/storage/local/stored-volumes.ts';
import { readTrash } from '../../../src/storage/local/trash-files.ts';
import { unpackPreviousRelease } from '../../support/programs.ts';
import { Cluster, image, type Node, nodes } from '../../system/replicas/cluster.ts';
import { Database } from '../../system/replicas/database.ts';
import { keepLogs, run } from './rolling.ts';

const [one, two, spare] = nodes;
const namespace = 'default';
type Version = 'old' | 'new';

/** Returns the number of acknowledged writes. A failure keeps the daemons' logs; an error line names their directory. */
export async function rollOverReplicas(onStep: (step: string) => void): Promise<number> {
  const cluster = new MixedCluster(onStep);
  try {
    await cluster.up();
    const deleted = new Database(cluster, 'deleted', one, two);
    // While its pod runs, the mirror process of its node is not replaced.
    const anchor = new Database(cluster, 'anchor', one, two);
    await Promise.all([cluster.database, deleted, anchor].map((database) => database.create()));
    await Promise.all([deleted.stop(), anchor.stop()]);

    // An old and a new node, each as the writer and as the follower.
    await cluster.replace(two, 'new');
    await cluster.moveTo(two);
    await cluster.failOverTo(one);
    await cluster.failOverTo(two);
    await cluster.moveTo(one);
    await cluster.delete(deleted, two);

    // The old mirror process keeps running under the new daemon.
    await cluster.startOnFirst(anchor);
    await cluster.replace(spare, 'new');
    await cluster.replace(one, 'new');
    await cluster.moveTo(two);
    await cluster.moveTo(one);
    await anchor.assertIntact();
    await anchor.stop();
    await cluster.failOverTo(two);

    // The old release finds newer state on its disk: first within one term, then across terms.
    await cluster.replace(one, 'old');
    await cluster.upgradeAndTakeOver(one);
    await cluster.moveTo(two);
    await cluster.replace(one, 'old');
    await cluster.moveTo(one);
    await cluster.startOnFirst(anchor);
    await cluster.replace(one, 'new');
    await cluster.moveTo(two);
    await cluster.moveTo(one);

    // The old mirror process is replaced when its last pod has left.
    const oldPid = cluster.mirrorPid(one);
    await cluster.moveTo(two);
    await anchor.stop();
    await cluster.lab.eventually('a new mirror process', async () => (cluster.mirrorPid(one) === oldPid ? undefined : true));
    await cluster.database.assertEqualReplicas();
    await cluster.database.start();
    await cluster.kontiki('volume', 'verify', cluster.database.claim);
    await cluster.database.assertEqualReplicas();
    return cluster.database.acknowledged.length;
  } catch (error) {
    console.error(`the daemons' logs are in ${keepLogs(cluster.lab)}`);
    throw error;
  } finally {
    await cluster.lab.down();
  }
}

/** Starts on the old release. Each step ends with a check of the volume. */
class MixedCluster extends Cluster {
  readonly database = new Database(this, 'database', one, two);
  readonly #programs: Record<Version, string>;
  readonly #versions: Record<Node, Version> = { [one]: 'old', [two]: 'old', [spare]: 'old' };
  readonly #onStep: (step: string) => void;
  #writer: Node = one;

  constructor(onStep: (step: string) => void) {
    super();
    this.#programs = { old: unpackPreviousRelease(join(this.lab.dir, 'release')), new: resolve('kontiki') };
    this.#onStep = onStep;
  }

  override async up(): Promise<void> {
    await run(this.#programs.old, 'dev', 'up', '--no-ports', '--nodes', String(nodes.length), '--dir', this.lab.dir);
    const archive = join(this.lab.dir, 'image.tar');
    writeImageArchive(archive, busyboxImage(image));
    await this.lab.dev('image', 'import', archive);
    // It only keeps the quorum.
    await this.#cordon(spare, true);
  }

  /** Restarts a node's daemon with this version. Its pods keep running. */
  async replace(node: Node, version: Version): Promise<void> {
    this.#onStep(`${version === 'new' ? 'upgrade' : 'roll back'} ${node}`);
    await this.#restart(node, version);
    await this.#check();
  }

  async moveTo(node: Node): Promise<void> {
    const from = this.#writer;
    this.#onStep(`move from ${this.#describe(from)} to ${this.#describe(node)}`);
    await this.#cordon(from, true);
    await this.lab.request((client) => client.delete(r.pods, this.database.pod, { namespace }));
    this.#writer = node;
    await this.#check();
    await this.#cordon(from, false);
  }

  /** The pod only prefers the first node, which counts for less than that node's taint after repeated failures. */
  async startOnFirst(database: Database): Promise<void> {
    await this.#cordon(two, true);
    await database.start();
    await this.#cordon(two, false);
  }

  async failOverTo(node: Node): Promise<void> {
    const from = this.#writer;
    this.#onStep(`fail over from ${this.#describe(from)} to ${this.#describe(node)}`);
    await this.powerOff(from);
    await this.database.writes(3, node);
    this.#writer = node;
    await this.#start(from);
    await this.#check();
  }

  /** Upgrades the follower while no pod runs, and starts the pod there while the last writer is down. */
  async upgradeAndTakeOver(node: Node): Promise<void> {
    const from = this.#writer;
    this.#onStep(`upgrade ${node} while the volume is idle, and take over from ${this.#describe(from)}`);
    await this.database.stop();
    await this.#restart(node, 'new');
    await this.powerOff(from);
    await this.#cordon(from, true);
    await this.database.start();
    this.#writer = node;
    await this.#start(from);
    await this.#check();
    await this.#cordon(from, false);
  }

  /** Deletes a PVC. No replica remains, except in the trash of the `upgraded` node. */
  async delete(database: Database, upgraded: Node): Promise<void> {
    this.#onStep('delete a PVC');
    const { name } = (await database.volume()).metadata;
    await this.lab.request((client) => client.delete(r.persistentVolumeClaims, database.claim, { namespace }));
    await this.lab.eventually(`the deletion of ${name}`, async () => {
      assert.is(await ifFound(database.volume()), undefined);
      assert.equal(this.#files(`${name}*.ext4{,.json,.marks}`), []);
      return true;
    });
    const trashed = readTrash(this.dataPath(upgraded, 'agent', volumesDir)).map(({ handle }) => handle);
    assert.equal(trashed, [name]);
  }

  async #check(): Promise<void> {
    const { conflict } = await this.database.until(
      `two replicas in sync, written by ${this.#writer}`,
      ({ writer, current, conflict }) => conflict !== undefined || (writer === this.#writer && current.length === 2),
    );
    // Only an administrator resolves a conflict, so none can have come and gone.
    assert.is(conflict, undefined);
    await this.database.assertIntact();
    assert.equal(this.#files('*-orphan-*'), []);
  }

  async #restart(node: Node, version: Version): Promise<void> {
    await this.lab.dev('stop', node);
    this.#versions[node] = version;
    await this.#start(node);
  }

  async #start(node: Node): Promise<void> {
    await this.lab.startPeer(node, {}, [this.#programs[this.#versions[node]]]);
    const peer = nodes.indexOf(node) + 1;
    await this.lab.eventually(`${node} serves`, () => this.lab.ok(['get', '--raw', '/readyz'], { peer }));
  }

  /** The files of volumes and replicas on all nodes whose names match. */
  #files(pattern: string): string[] {
    return nodes.flatMap((node) => globSync(this.dataPath(node, 'agent', `{${volumesDir},${replicasDir}}`, pattern)));
  }

  async #cordon(node: Node, unschedulable: boolean): Promise<void> {
    await this.lab.request((client) => client.patch(r.nodes, node, 'merge', { spec: { unschedulable } }));
  }

  #describe(node: Node): string {
    return `${node} (${this.#versions[node]})`;
  }
}
