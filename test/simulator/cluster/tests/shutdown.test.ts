/** All hosts shut down together, as for a UPS, while a database on a replicated volume takes its time to stop. */
import '../kernel/index.ts';
import * as assert from 'uvu/assert';
import { seededRandom } from '../../../../src/lib/random.ts';
import { replicaRecordOf } from '../../../../src/machinery/volumes/replica-record.ts';
import { test } from '../../../support/uvu.ts';
import { runningContainers } from '../agent/index.ts';
import { volumes } from '../volumes/index.ts';
import { VolumeUsers } from '../volumes/users.ts';
import { dataFilesOn, numbersIn } from '../volumes/volume-files.ts';
import { eventually, logged, withCluster } from './story.ts';

const terminatedCode = 143;

/** `lateMs`: how much later than the idle hosts the database's host begins. */
const cases = [
  { nodes: 3, lateMs: 0 },
  { nodes: 3, lateMs: 10_000 },
  { nodes: 2, lateMs: 5_000 },
  { nodes: 2, witness: true, lateMs: 5_000 },
];

for (const { nodes, witness, lateMs } of cases) {
  test(`a pod writes for its whole grace period: ${nodes} nodes${witness ? ' and a witness' : ''}, ${lateMs} ms late`, () =>
    withCluster(nodes, async (cluster) => {
      if (witness) await cluster.join(cluster.install(true), cluster.nodes[0]!);
      volumes.create(cluster);
      const users = new VolumeUsers(cluster);
      await users.create(seededRandom(2), 'mirrored', 1, { stopSeconds: 28 });
      await eventually(cluster, () => users.volumes.some((volume) => replicaRecordOf(volume)?.current.length === 2));
      await cluster.sleep(20_000);

      const [database] = runningContainers(cluster.world);
      const writer = cluster.nodes.find(({ host }) => host === database!.host)!;
      const codes = logged(cluster, writer);
      const lastWrite = () => Math.max(...numbersIn(dataFilesOn(writer.host).find(({ kind }) => kind === 'replica')!));

      const shutdowns = cluster.nodes.map((node) => cluster.sleep(node === writer ? lateMs : 0).then(() => node.shutDownHost()));
      await cluster.sleep(lateMs + 20_000);
      const before = lastWrite();
      await eventually(cluster, () => lastWrite() > before, 7_000);

      await eventually(cluster, () => cluster.nodes.every(({ host }) => !host.isOn), 25_000);
      await Promise.all(shutdowns);
      assert.is(database!.exitCode, terminatedCode);
      assert.not.ok(codes.includes('volumes: I/O error'));

      for (const node of cluster.nodes) node.boot();
      await eventually(cluster, () => runningContainers(cluster.world).length === 1);
    }));
}

test('a host that the quorum does not need shuts down without waiting for others', () =>
  withCluster(3, async (cluster) => {
    const [node] = cluster.nodes;
    const shutdown = node!.shutDownHost();
    await eventually(cluster, () => !node!.host.isOn, 4_000);
    await shutdown;
  }));

test.run();
