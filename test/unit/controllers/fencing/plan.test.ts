import * as assert from 'uvu/assert';
import { prepareExemption } from '../../../../src/api/kinds/pods/fencing-exemption.ts';
import { isTiedToNode, planExemption, type Replacement } from '../../../../src/controllers/fencing/plan.ts';
import type { PersistentVolume } from '../../../../src/machinery/kinds/kind-types.ts';
import type { Pod } from '../../../../src/machinery/kinds/types.ts';
import { exemptionAnnotation, exemptionPatch, leaseLossAnnotation } from '../../../../src/machinery/pods/lease-loss.ts';
import { onNode } from '../../../../src/machinery/volumes/local.ts';
import { test } from '../../../support/uvu.ts';
import { replicatedVolume } from '../../machinery/volumes/replicated-volume.ts';

const nodes = Object.entries({ a: 'east', b: 'east', c: 'west' }).map(([name, zone]) => ({
  apiVersion: 'v1',
  kind: 'Node',
  metadata: { name, labels: { 'kubernetes.io/hostname': name, 'lvm/node': name, zone } },
}));

const annotationsOf = (policy?: string, exemption?: string) => ({
  ...(policy && { [leaseLossAnnotation]: policy }),
  ...(exemption && { [exemptionAnnotation]: exemption }),
});

function pod(policy?: string, exemption?: string, kind = 'StatefulSet'): Pod {
  const ownerReferences = [{ apiVersion: 'apps/v1', kind, name: 'db', uid: 'set', controller: true }];
  const metadata = { name: 'db-0', ownerReferences, annotations: annotationsOf(policy, exemption) };
  return { apiVersion: 'v1', kind: 'Pod', metadata, spec: { nodeName: 'a', containers: [] } };
}

const anywhere: PersistentVolume = { apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name: 'pv' } };

function volumeAt(key: string, value: string): PersistentVolume {
  const nodeSelectorTerms = [{ matchExpressions: [{ key, operator: 'In', values: [value] }] }];
  return { ...anywhere, spec: { nodeAffinity: { required: { nodeSelectorTerms } } } };
}

test('a pod is tied if its spec and volumes together fit no other node', () => {
  const on = (...names: string[]) => ({
    affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: onNode(...names).required } },
  });
  const cases: [string, Partial<Replacement>, boolean][] = [
    ['no constraint', {}, false],
    ['a PV without affinity', { volumes: [anywhere] }, false],
    ["a CSI driver's own node label", { volumes: [volumeAt('lvm/node', 'a')] }, true],
    ['a zone of two nodes', { volumes: [volumeAt('zone', 'east')] }, false],
    ['affinity for two nodes', { spec: on('a', 'c') }, false],
    ['that zone and that affinity', { spec: on('a', 'c'), volumes: [volumeAt('zone', 'east')] }, true],
    ['a template that names another node', { spec: { nodeName: 'b' } }, false],
    ['one replica', { volumes: [replicatedVolume('db', { current: ['a'] })] }, true],
    ['a replica being built', { volumes: [replicatedVolume('db', { current: ['a'], behind: { b: { since: '' } } })] }, false],
  ];
  for (const [name, given, expected] of cases)
    assert.is(isTiedToNode(pod(), { spec: {}, volumes: [], ...given }, nodes), expected, name);
});

test("only pods that are fenced by default are exempted, and the author's policy wins", () => {
  const plan = (given: Pod, hasAttached = false) =>
    planExemption(given, { isEnabled: false, hasAttached, isTied: () => true, writesOutside: () => true });
  assert.is(plan(pod()), 'TiedToNode');
  assert.is(plan(pod('', '', 'ReplicaSet')), undefined);
  assert.is(plan(pod('', '', 'ReplicaSet'), true), 'TiedToNode');
  assert.is(plan(pod('Stop', '', 'DaemonSet')), undefined);
  assert.is(plan(pod('Keep')), undefined);
});

test('earlier releases read Keep until the node has confirmed a revocation', () => {
  const policyAfter = (...args: Parameters<typeof exemptionPatch>) =>
    exemptionPatch(...args).metadata.annotations[leaseLossAnnotation];
  assert.is(policyAfter(pod(), 'TiedToNode'), 'Keep');
  assert.is(policyAfter(pod('Keep', 'TiedToNode'), 'Revoked'), 'Keep');
  assert.is(policyAfter(pod('Keep', 'Revoked'), undefined), null);
  assert.is(policyAfter(pod('Stop', 'Revoked'), undefined), 'Stop');
});

test("a user's write neither makes nor ends an exemption", () => {
  const cases: [string, Pod | undefined, Pod, object][] = [
    ['a copy', undefined, pod('Keep', 'TiedToNode'), {}],
    ['forged', pod(), pod('', 'TiedToNode'), {}],
    ['stripped', pod('Keep', 'TiedToNode'), pod(), annotationsOf('Keep', 'TiedToNode')],
    ['Stop', pod('Keep', 'TiedToNode'), pod('Stop', 'TiedToNode'), annotationsOf('Stop', 'Revoked')],
    ['Keep is removed', pod('Keep'), pod(), annotationsOf('Keep', 'Revoked')],
    ['adopted', pod('', '', 'Job'), pod(), annotationsOf('Keep', 'Revoked')],
  ];
  for (const [name, previous, next, expected] of cases) {
    prepareExemption(next, previous);
    assert.equal(next.metadata.annotations, expected, name);
  }
});

test('an exemption that has ended stays revoked until the node removes it', () => {
  const facts = { isEnabled: true, hasAttached: false, isTied: () => false, writesOutside: () => false };
  for (const exemption of ['TiedToNode', 'Revoked']) assert.is(planExemption(pod('Keep', exemption), facts), 'Revoked');
});

test.run();
