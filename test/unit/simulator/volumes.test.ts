/** Runs in which the simulator found faults of volumes. */
import '../../simulator/kernel/index.ts';
import { test } from 'uvu';
import { seededRandom } from '../../../src/lib/random.ts';
import { containerHooks, runningContainers } from '../../simulator/agent/index.ts';
import { volumes } from '../../simulator/volumes/index.ts';
import { passes } from './passes.ts';
import { eventually, isolate, withCluster } from './story.ts';

test("the writer's file is deleted just before the other replica is dropped: that one is kept, and the loss is reported", () =>
  passes({
    seed: 116,
    nodes: 3,
    steps: [
      [0, 'volume: create', 104845],
      [3860, 'volume: lost file', 304238],
      [5599, 'volume: set replicas', 607914],
    ],
  }));

test('a pod is replaced when the agent that fenced its volume dies before it has unmounted it', () =>
  withCluster(3, async (cluster) => {
    const { world } = cluster;
    const aspect = volumes.create(cluster);
    await aspect.actions['volume: create'](seededRandom(2));
    await eventually(cluster, () => runningContainers(world).length > 0);
    await cluster.sleep(5_000);
    const { host } = runningContainers(world)[0]!;
    const heals = cluster.nodes.map((node) => isolate(cluster, node));
    await new Promise((resolve) => containerHooks(world).onStop.add(resolve));
    await cluster.sleep(1);
    const processOf = (name: string) => [...host.processes].find((process) => process.name === `${host.name}/${name}`)!;
    processOf('agent').kill();
    // The next agent starts when the lease is back.
    processOf('daemon').block(4_000);
    for (const heal of heals) heal();
    await aspect.finish!();
  }));

test.run();
