/** Which node is sent which images and secrets, and what its Node then says. */
import * as assert from 'uvu/assert';
import type { Node, Pod, Secret } from '../../../../src/machinery/kinds/types.ts';
import { mirrorAnnotation } from '../../../../src/machinery/pods/mirror-pods.ts';
import {
  type ImageState,
  prefetchPatch,
  type StandbyImage,
  standbyAnnotation,
  standbyState,
} from '../../../../src/machinery/pods/standby-images.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { serviceUnavailable } from '../../../../src/machinery/values/status.ts';
import { isStandbyFor } from '../../../../src/machinery/volumes/standby-nodes.ts';
import { test } from '../../../support/uvu.ts';
import { copied, type Mirrored, namespace, withNodes } from '../volume-replicas/mirrored-cluster.ts';

class Agents {
  readonly lists = new Map<string, readonly StandbyImage[]>();
  /** Undefined: they are unreachable. */
  state: ImageState | undefined = { state: 'pending' };

  readonly keepImages = async ({ node, images }: { node: string; images: readonly StandbyImage[] }) => {
    const { state } = this;
    if (!state) throw serviceUnavailable('unreachable');
    this.lists.set(node, images);
    return Object.fromEntries(images.map(({ key }) => [key, state]));
  };

  referencesOn(node: string): string {
    return (this.lists.get(node) ?? []).map(({ reference }) => reference).join(' ');
  }
}

function withAgents(run: (cluster: Mirrored, agents: Agents) => Promise<void>) {
  const agents = new Agents();
  return withNodes(['a', 'b', 'c'], (cluster) => run(cluster, agents), { drivers: { keepImages: agents.keepImages } });
}

const nodeOf = (cluster: Mirrored, name: string) => cluster.client.all(r.nodes).find(({ metadata }) => metadata.name === name)!;
const podOf = (cluster: Mirrored, name: string) => cluster.pods().find(({ metadata }) => metadata.name === name)!;

test('only the other node with a replica gets the images, follows a rollout, and ends with an empty list', () =>
  withAgents(async (cluster, agents) => {
    const { client, clock } = cluster;
    await cluster.claim();
    await cluster.workload('StatefulSet');
    const [, standby] = await copied(cluster);
    const state = () => standbyState(podOf(cluster, 'db-0'), nodeOf(cluster, standby)).state;
    await clock.until(() => agents.referencesOn(standby) === 'db', 'the first list');
    assert.equal([[...agents.lists.keys()], state()], [[standby], 'pending']);
    agents.state = { state: 'ready' };
    await clock.until(() => state() === 'ready', 'the report');

    const spec = {
      initContainers: [{ name: 'init', image: 'init:1' }],
      containers: [{ name: 'db', image: 'db:2' }],
      volumes: [{ name: 'model', image: { reference: 'model:1' } }],
    };
    await client.patch(r.statefulSets, 'db', 'strategic', { spec: { template: { spec } } }, { namespace });
    const other = () => cluster.copies()!.current.find((name) => name !== podOf(cluster, 'db-0')?.spec?.nodeName)!;
    await clock.until(() => agents.referencesOn(other()) === 'init:1 db:2 model:1', 'the rollout');

    agents.lists.clear();
    cluster.changeLeader();
    await clock.until(() => agents.referencesOn(other()) !== '', 'the list of the next leader');

    await client.delete(r.statefulSets, 'db', { namespace });
    const hasReport = ({ metadata }: Node) => metadata.annotations?.[standbyAnnotation];
    await clock.until(() => !client.all(r.nodes).some(hasReport), 'no report');
    assert.equal([...agents.lists.values()].flat(), []);
  }));

test("a request counts only on the pod's own node, and brings only the registry credentials that the pod names", () =>
  withAgents(async (cluster, agents) => {
    const { client, clock } = cluster;
    const data = { '.dockerconfigjson': btoa('{}'), password: btoa('other') };
    for (const name of ['named', 'other']) await client.create<Secret>(r.secrets, { metadata: { name }, data }, { namespace });
    const imagePullSecrets = [{ name: 'named' }, { name: 'missing' }];
    for (const name of ['web', 'unasked']) await cluster.pod(name, '', { nodeName: 'a', volumes: [], imagePullSecrets });
    const request = prefetchPatch([{ pod: podOf(cluster, 'web'), node: 'b' }]);
    const state = () => standbyState(podOf(cluster, 'web'), nodeOf(cluster, 'b'));

    await client.patch(r.nodes, 'b', 'merge', request);
    await clock.advance(60_000);
    assert.is(agents.lists.size, 0);

    agents.state = undefined;
    await client.patch(r.nodes, 'a', 'merge', request);
    await clock.until(() => state().state === 'failed', 'the failure');
    agents.state = { state: 'ready' };
    await clock.until(() => state().state === 'ready', 'the retry');
    const sent = agents.lists.get('b')?.map(({ secrets }) => secrets.map(({ metadata, data }) => [metadata.name, data]));
    assert.equal(sent, [[['named', { '.dockerconfigjson': btoa('{}') }]]]);

    agents.state = undefined;
    await clock.advance(60_000);
    assert.is(state().state, 'ready', 'a restart of the agent loses no image');

    agents.state = { state: 'ready' };
    await client.patch(r.nodes, 'a', 'merge', prefetchPatch([]));
    await clock.until(() => agents.referencesOn('b') === '', 'the withdrawal');
  }));

test('a node cannot get images by way of a mirror pod', () => {
  const isStandby = (annotations: object) => {
    const pod = { metadata: { name: 'p', uid: 'u', annotations }, spec: { nodeName: 'a' } } as Pod;
    return isStandbyFor('b', pod, prefetchPatch([{ pod, node: 'b' }]) as Node, []);
  };
  assert.equal([isStandby({}), isStandby({ [mirrorAnnotation]: 'hash' })], [true, false]);
});

test.run();
