/** ResourceClaims: no device is allocated twice, and only users who may write a claim's status can allocate. */

import * as assert from 'uvu/assert';
import type { User } from '../../../../../src/api/requests/user.ts';
import type { ResourceClaim } from '../../../../../src/machinery/kinds/device-types.ts';
import * as r from '../../../../../src/machinery/resources/resources.ts';
import { suite } from '../../../../support/uvu.ts';
import { asking, driver, gpus, sliceOf } from '../../../scheduler/devices/offers.ts';
import { failureOf, testRegistry } from '../../widgets.ts';

const test = suite('device claims');
const within = { namespace: 'default' };
const status = { ...within, subresource: 'status' };
const result = (device: string) => ({ request: 'gpu', driver, pool: 'a', device });
const allocation = (...devices: string[]) => ({
  devices: { results: devices.map(result) },
  nodeSelector: { nodeSelectorTerms: [{ matchFields: [{ key: 'metadata.name', operator: 'In', values: ['a'] }] }] },
});

async function world() {
  const made = await testRegistry();
  await made.client.create(r.resourceSlices, sliceOf(gpus(2)) as never);
  const claim = (name: string, devices = asking()) =>
    made.client.create(r.resourceClaims, { metadata: { name }, spec: { devices } } as never, within);
  const give = (to: ResourceClaim, ...devices: string[]) =>
    made.client.update(r.resourceClaims, { ...to, status: { allocation: allocation(...devices) } }, status);
  return { ...made, claim, give };
}

test('of two concurrent allocations of a device, one is refused; a device that no driver offers is not reserved', async () => {
  const { claim, give, client } = await world();
  const claims = await Promise.all(['a', 'b', 'c', 'd'].map((name) => claim(name)));
  const outcomes = await Promise.allSettled(claims.map((each) => give(each, 'gpu-0')));
  assert.is(outcomes.filter(({ status }) => status === 'fulfilled').length, 1);
  const refused = outcomes.find((outcome) => outcome.status === 'rejected');
  assert.match(String(refused?.reason), /device gpu\.example\.com\/a\/gpu-0 is in use/);
  const free = claims.find((_, index) => outcomes[index]?.status === 'rejected') as ResourceClaim;
  await give(free, 'gpu-1');
  const owner = claims[outcomes.findIndex(({ status }) => status === 'fulfilled')] as ResourceClaim;
  const now = await client.get(r.resourceClaims, owner.metadata.name, within);
  await client.update(r.resourceClaims, { ...now, status: {} }, status);
  const third = claims.find((each) => each !== free && each !== owner) as ResourceClaim;
  await give(third, 'gpu-0');
  await give(await claim('e'), 'unknown');
  await give(await claim('f'), 'unknown');
});

test('a driver applies what it knows of its devices, and leaves those of other drivers alone', async () => {
  const { claim, give, client } = await world();
  const given = await give(await claim('mine'), 'gpu-0', 'gpu-1');
  const apply = (device: string, fieldManager: string) => {
    const devices = [{ driver, pool: 'a', device, networkData: { interfaceName: fieldManager } }];
    const { name } = given.metadata;
    const object = { apiVersion: 'resource.k8s.io/v1', kind: 'ResourceClaim', metadata: { name }, status: { devices } };
    return client.patch(r.resourceClaims, name, 'apply', object, { ...status, fieldManager });
  };
  await apply('gpu-0', 'one');
  const { status: now } = await apply('gpu-1', 'two');
  assert.equal(
    now?.devices?.map(({ device, networkData }) => `${device} ${networkData?.interfaceName}`),
    ['gpu-0 one', 'gpu-1 two'],
  );
});

test('a quota counts devices by their class', async () => {
  const { claim, client } = await world();
  const hard = { 'gpu.deviceclass.resource.k8s.io/devices': '3' };
  await client.create(r.resourceQuotas, { metadata: { name: 'few' }, spec: { hard } } as never, within);
  await claim('two', asking({ count: 2 }));
  const { code, message } = await failureOf(claim('more', asking({ count: 2 })));
  assert.is(code, 403);
  assert.match(message, 'exceeded quota: few, requested: gpu.deviceclass.resource.k8s.io/devices=2, used: ');
  await claim('one');
});

test('access to devices in use is for namespaces that have the label', async () => {
  const { claim, client } = await world();
  const { code, message } = await failureOf(claim('spy', asking({ adminAccess: true })));
  assert.is(code, 422);
  assert.match(message, 'requires the `resource.kubernetes.io/admin-access: true` label on the containing namespace');
  const labels = { 'resource.kubernetes.io/admin-access': 'true' };
  await client.patch(r.namespaces, 'default', 'merge', { metadata: { labels } });
  await claim('spy', asking({ adminAccess: true }));
});

test('a driver reports only on its own devices, on its own node', async () => {
  const { claim, give, client, clientOf } = await world();
  const role = (name: string, verb: string) => ({
    metadata: { name },
    rules: [
      { apiGroups: [r.devicesGroup], resources: ['resourceclaims/status'], verbs: ['get', 'update', 'patch'] },
      { apiGroups: [r.devicesGroup], resources: ['resourceclaims/driver'], verbs: [verb], resourceNames: [driver] },
    ],
  });
  await client.create(r.clusterRoles, role('near', 'associated-node:update') as never);
  const roleRef = { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'near' };
  const subjects = [{ apiGroup: 'rbac.authorization.k8s.io', kind: 'User', name: 'driver' }];
  await client.create(r.clusterRoleBindings, { metadata: { name: 'near' }, roleRef, subjects } as never);
  const on = (node: string): User => ({
    name: 'driver',
    groups: ['system:authenticated'],
    extra: { 'authentication.kubernetes.io/node-name': [node] },
  });
  const given = await give(await claim('mine'), 'gpu-0');
  const conditions = [{ type: 'Ready', status: 'True', reason: 'Set', message: '', lastTransitionTime: '2030-01-01T00:00:00Z' }];
  const devices = [{ driver, pool: 'a', device: 'gpu-0', conditions }];
  const report = (user: User, more: object) =>
    clientOf(user).update(r.resourceClaims, { ...given, status: { ...given.status, ...more } } as never, status);
  assert.match((await failureOf(report(on('b'), { devices }))).message, 'requires "arbitrary-node:update" permission');
  assert.match((await failureOf(report(on('a'), { allocation: undefined }))).message, '"resourceclaims/binding"');
  await report(on('a'), { devices });
});

test.run();
