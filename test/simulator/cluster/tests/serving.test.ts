/** What keeps serving while a node has no contact with the quorum, and when it returns. */
import '../kernel/index.ts';
import * as assert from 'uvu/assert';
import { isUnreachable } from '../../../../src/machinery/objects/conditions.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { test } from '../../../support/uvu.ts';
import { containerHooks, containerSpec, runningContainers } from '../agent/index.ts';
import { nodeOf } from '../agent/node.ts';
import { eventually, isolate, logged, withCluster } from './story.ts';

test('the last node to reconnect after a network outage stays Ready', () =>
  withCluster(3, async (cluster) => {
    const lost: string[] = [];
    cluster.state.onChange(r.nodes, ({ key, object }) => isUnreachable(object!) && lost.push(key));
    const [healFirst, healLast] = cluster.nodes.slice(1).map((node) => isolate(cluster, node));
    await cluster.sleep(30_000);

    healFirst!();
    await eventually(cluster, () => cluster.leader);
    await cluster.sleep(4_000);
    healLast!();
    await cluster.sleep(20_000);
    assert.equal(lost, []);
  }));

test('a container restarts at once without quorum, although its token is due for renewal', () =>
  withCluster(2, async (cluster) => {
    const { world, leader } = cluster;
    const runSeconds = 500;
    const spec = {
      nodeName: cluster.nodes.find((node) => node !== leader)!.name,
      containers: [containerSpec({ runSeconds })],
      volumes: [{ name: 'token', projected: { sources: [{ serviceAccountToken: { path: 'token', expirationSeconds: 600 } }] } }],
    };
    await cluster.client(leader!).create(r.pods, { metadata: { name: 'web', namespace: 'default' }, spec });
    await eventually(cluster, () => runningContainers(world).length === 1);

    let restarts = 0;
    containerHooks(world).onStart.add(() => restarts++);
    leader!.host.powerOff();
    await cluster.sleep((runSeconds + 3) * 1_000);
    assert.is(restarts, 1);
  }));

test("clients of a Service's only pod never wait for an address that is gone", () =>
  withCluster(3, async (cluster) => {
    const { world, nodes } = cluster;
    const api = cluster.client(cluster.leader!);
    const [metadata, labels] = [{ name: 'db', namespace: 'default' }, { app: 'db' }];
    const template = { metadata: { labels }, spec: { containers: [containerSpec()] } };
    await api.create(r.services, { metadata, spec: { selector: labels, ports: [{ port: 5432 }] } });
    await api.create(r.statefulSets, { metadata, spec: { selector: { matchLabels: labels }, template } });
    const routedOn = ({ host }: (typeof nodes)[number]) =>
      nodeOf(host).services.flatMap(({ port, backends }) => (port === 5432 ? backends.map(({ ip }) => ip) : []));
    async function served() {
      await eventually(cluster, () => nodes.every((node) => routedOn(node).length === 1));
      return nodes.find(({ host }) => host === runningContainers(world)[0]!.host)!;
    }
    const codes = nodes.map((node) => logged(cluster, node));
    const resets = () => codes.map((ofNode) => ofNode.filter((code) => code === 'ConnectionsReset').length);

    // A deleted pod loses its network only after it has left all Service rules.
    const { podIps } = nodeOf((await served()).host);
    const detach = podIps.delete.bind(podIps);
    let routedAtDetach: string[] | undefined;
    podIps.delete = (uid) => {
      routedAtDetach ??= nodes.flatMap(routedOn);
      return detach(uid);
    };
    await api.delete(r.pods, 'db-0', { namespace: 'default' });
    await eventually(cluster, () => routedAtDetach);
    assert.equal(routedAtDetach, []);

    // A dead node's pod keeps its connections until it is removed.
    const dead = await served();
    const survivors = nodes.filter((node) => node !== dead);
    dead.host.powerOff();
    await eventually(cluster, () => survivors.every((node) => routedOn(node).length === 0));
    assert.equal(resets(), [0, 0, 0]);
    await eventually(cluster, () => survivors.every((node) => routedOn(node).length === 1));
    assert.equal(
      resets(),
      nodes.map((node) => Number(node !== dead)),
    );
  }));

test.run();
