/** Pods and PVCs that wait for a CSI driver. */
import * as assert from 'uvu/assert';
import { findingAnnotation } from '../../../../src/machinery/diagnosis/findings.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { selectedNode } from '../../../../src/machinery/volumes/binding.ts';
import type { WhyResponse } from '../../../../src/why/index.ts';
import { test } from '../../../support/uvu.ts';
import { inShop } from '../../cluster/problems/cases.ts';
import { ago, problemCluster, type Stored } from '../../cluster/problems/cluster.ts';

const driver = 'san.example.com';
const classOf = (provisioner: string, volumeBindingMode: string): Stored => [
  r.storageClasses,
  { metadata: { name: 'san' }, provisioner, volumeBindingMode },
];
const claim = (spec: object = {}, annotations: object = {}): Stored => [
  r.persistentVolumeClaims,
  { metadata: { name: 'web', namespace: 'shop', annotations }, spec: { storageClassName: 'san', ...spec } },
];
const nodeWith = (name: string): Stored => [r.csiNodes, { metadata: { name: 'a' }, spec: { drivers: [{ name, nodeID: 'a' }] } }];

for (const [what, objects, provisioner, code] of [
  ['no node has the driver', [classOf(driver, 'Immediate'), claim(), nodeWith('other')], driver, 'volume-not-provisioned'],
  [
    'its pod has a node',
    [classOf(driver, 'WaitForFirstConsumer'), claim({}, { [selectedNode]: 'a' })],
    driver,
    'volume-not-provisioned',
  ],
  [
    'it has a data source',
    [classOf(driver, 'Immediate'), claim({ dataSource: { kind: 'PersistentVolumeClaim', name: 'old' } })],
    driver,
    'volume-not-provisioned',
  ],
  ['it has no pod yet', [classOf(driver, 'WaitForFirstConsumer'), claim()], driver, undefined],
  ['the driver is registered', [classOf(driver, 'Immediate'), claim(), nodeWith(driver)], driver, undefined],
  ['it is no CSI driver', [classOf('example.com/nfs', 'Immediate'), claim()], 'example.com/nfs', 'volume-not-provisioned'],
] as const) {
  test(`the fix for a new PVC names its provisioner: ${what}`, async () => {
    await using cluster = await problemCluster(objects);
    const { fixes, causes } = await cluster.why<WhyResponse>('administrator', 'pvc/web');
    assert.match(fixes.join(), provisioner);
    assert.is(causes?.[0]?.code, code);
  });
}

test('the owner of a pod that cannot end learns which driver is missing', async () => {
  const spec = {
    nodeName: 'a',
    containers: [{ name: 'c' }],
    volumes: [{ name: 'd', persistentVolumeClaim: { claimName: 'web' } }],
  };
  const annotations = { [findingAnnotation]: JSON.stringify({ type: 'driver-missing', driver }) };
  const event = { involvedObject: { kind: 'Pod', name: 'web' }, lastTimestamp: ago(5), type: 'Warning', reason: 'FailedUnmount' };
  await using cluster = await problemCluster([
    [r.pods, { metadata: { name: 'web', namespace: 'shop', deletionTimestamp: ago(60) }, spec, status: { phase: 'Running' } }],
    inShop(r.events, { ...event, message: 'its words' }, { annotations }),
  ]);

  const { why, fixes } = await cluster.why<WhyResponse>('owner', 'pod/web');
  assert.match(why[0] ?? '', 'its words');
  assert.match(fixes[0] ?? '', driver);
});

test.run();
