/** The NetworkUnavailable condition from agent to taint and alert. */

import * as assert from 'uvu/assert';
import {
  type NodeFacts,
  nodeStatus,
  statusDiffers,
  statusPatch,
  withoutNetworkCondition,
} from '../../../../src/agent/node-status/node-object.ts';
import { networkPart } from '../../../../src/api/http/network-part.ts';
import { brokenPodNetworks } from '../../../../src/cluster/problems/detectors/pod-network.ts';
import { planTaints, withoutStaleProbe } from '../../../../src/controllers/node-lifecycle/plan.ts';
import type { Node, NodeCondition } from '../../../../src/machinery/kinds/types.ts';
import { probeAnnotation } from '../../../../src/machinery/network/network-probe.ts';
import { suite } from '../../../support/uvu.ts';

const test = suite('the condition NetworkUnavailable');
const cutOff = { isUnavailable: true, reason: 'FirewallDrop', message: 'chain FORWARD drops them' };

const statusOf = (network: NodeFacts['network'], nowMs = 0) =>
  nodeStatus({
    options: { nodeIp: '10.0.0.1', nodeName: 'n', systemReserved: { cpuMilli: 0, memoryBytes: 0 } },
    hostInfo: { capacity: { cpuMilli: 1, memoryBytes: 1, ephemeralStorageBytes: 1, pods: 1 }, hugePages: {} },
    ...{ images: [], handlers: [], pressure: new Set(), devices: new Map(), conditions: [], nowMs, network },
  } as unknown as NodeFacts);

const nodeWith = (conditions: NodeCondition[] = []): Node => ({
  ...{ apiVersion: 'v1', kind: 'Node', status: { conditions } },
  metadata: { name: 'n', annotations: { [probeAnnotation]: '{}' } },
});

test('a node that is cut off gets no new pods, loses none, and has an alert at once', () => {
  const node = nodeWith(statusOf(cutOff).conditions);
  assert.equal(planTaints(node, 0), [{ key: 'node.kubernetes.io/network-unavailable', effect: 'NoSchedule' }]);
  assert.equal(
    brokenPodNetworks([node]).map(({ name, afterMs }) => [name, afterMs]),
    [['NetworkUnavailable', 0]],
  );
  assert.is(withoutStaleProbe(node), undefined);
  assert.equal(networkPart(node).metadata.annotations, node.metadata.annotations);
});

test('a broken path has an alert, but no taint', () => {
  const node = nodeWith(statusOf({ isUnavailable: false, reason: 'PeerUnreachable', message: '' }).conditions);
  assert.equal([planTaints(node, 0), brokenPodNetworks([node])[0]?.name], [undefined, 'PodPathBroken']);
});

test('a lost node that is back without the probe has its condition removed, and is not probed', () => {
  const probed = statusOf(cutOff).conditions!.find(({ type }) => type === 'NetworkUnavailable')!;
  const reported = statusOf(undefined, 5_000).conditions!;
  const node = nodeWith([...reported, { ...probed, status: 'Unknown', reason: 'NodeStatusUnknown' }]);
  assert.equal(withoutStaleProbe(node), reported);
  assert.equal([brokenPodNetworks([node]), networkPart(node).metadata.annotations], [[], undefined]);
});

test("an agent whose probe fails removes its condition, and never a CNI plugin's", () => {
  const wanted = statusOf(undefined);
  const removes = (stored: typeof wanted) =>
    (statusPatch(wanted, stored) as { conditions: object[] }).conditions.includes(withoutNetworkCondition);
  assert.ok(removes(statusOf(cutOff)));
  const foreign = {
    ...wanted,
    conditions: [...wanted.conditions!, { type: 'NetworkUnavailable', status: 'True', reason: 'CalicoIsDown' }],
  };
  assert.equal(
    [removes(foreign), statusDiffers(wanted, foreign), withoutStaleProbe(nodeWith(foreign.conditions))],
    [false, false, undefined],
  );
});

test.run();
