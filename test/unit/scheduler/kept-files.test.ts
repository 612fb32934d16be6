/** Where a Compose service starts again after a stop. */
import * as assert from 'uvu/assert';
import type { Node, Pod } from '../../../src/machinery/kinds/types.ts';
import { composeProjectLabel, composeServiceLabel } from '../../../src/machinery/pods/anonymous-volumes.ts';
import { formerPodOf, keptFilesAnnotation } from '../../../src/machinery/pods/compose-kept-files.ts';
import { needsOf } from '../../../src/scheduler/pod-needs.ts';
import { schedule } from '../../../src/scheduler/schedule.ts';
import { test } from '../../support/uvu.ts';
import { cacheOf, nodeOf, podOf } from './decide.ts';

const labels = { [composeProjectLabel]: 'shop', [composeServiceLabel]: 'web' };
const open = ['a', 'b', 'c'].map((name) => nodeOf(name));

function web(name: string, { kind = 'ReplicaSet', image = 'one' } = {}): Pod {
  const pod = podOf(name, { containers: [{ name: 'web', image }] }, 'web');
  pod.metadata.labels = labels;
  pod.metadata.ownerReferences![0]!.kind = kind;
  return pod;
}

/** `former`: the node of each former pod, by its name. */
function placed(pods: Pod[], former: Record<string, string>, nodes: Node[] = open): (string | undefined)[] {
  const listed = Object.entries(former).map(([name, node]) => ({ ...formerPodOf(web(name)), node }));
  const annotations = { [keptFilesAnnotation]: JSON.stringify({ pods: listed, followsTag: false }) };
  const service = { apiVersion: 'v1', kind: 'Service', metadata: { name: 'web', namespace: 'default', labels, annotations } };
  const cache = cacheOf(nodes, []);

  return pods.map((pod) => {
    const { node } = schedule(needsOf(pod), { ...cache.snapshot(), servicesWithFiles: () => [service] }, () => 0);
    if (node) cache.assume(needsOf(pod), node);
    return node;
  });
}

test('each node gets as many replicas as it had, and a further one goes anywhere', () => {
  const pods = ['w', 'x', 'y', 'z'].map((name) => web(name));
  const nodes = placed(pods, { one: 'c', two: 'c', three: 'b' });
  assert.equal([nodes.slice(0, 3).sort(), nodes[3]], [['b', 'c', 'c'], 'a']);
});

test('a pod of a StatefulSet returns to the node of its name', () => {
  const pods = ['web-1', 'web-0'].map((name) => web(name, { kind: 'StatefulSet' }));
  assert.equal(placed(pods, { 'web-0': 'b', 'web-1': 'c' }), ['c', 'b']);
});

test('a pod waits for a full node, but not for one that is down or gone, or that ran another image', () => {
  const withLast = (change: (node: Node) => void) => [nodeOf('a'), nodeOf('c', change)];
  const full = withLast(({ status }) => Object.assign(status!.allocatable!, { pods: '0' }));
  const down = withLast((node) =>
    Object.assign(node, { spec: { taints: [{ key: 'node.kubernetes.io/unreachable', effect: 'NoSchedule' }] } }),
  );

  assert.equal(placed([web('x')], { one: 'c' }, full), [undefined]);
  assert.equal(placed([web('x')], { one: 'c' }, down), ['a']);
  assert.equal(placed([web('x')], { one: 'gone' }), ['a']);
  assert.equal(placed([web('x', { image: 'two' })], { one: 'c' }), ['a']);
});

test.run();
