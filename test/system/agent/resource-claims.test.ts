/** Devices by ResourceClaims in real containers, with a driver that registers, crashes and comes back. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import type { ResourceClaim } from '../../../src/machinery/kinds/device-types.ts';
import { resourceClaims } from '../../../src/machinery/resources/resources.ts';
import { TestClaimDriver } from '../../support/claim-driver.ts';
import { test } from '../../support/uvu.ts';
import { AgentLab, image, until } from './support/agent-lab.ts';

const name = 'gpu.example.com';
const namespace = 'default';
const cdi = mkdtempSync(join(tmpdir(), 'ktk-cdi-'));
let lab: AgentLab;
let driver: TestClaimDriver;

test.before(async () => {
  lab = await AgentLab.open({ cdiDirs: [cdi] });
  const claim = (reference: { name: string }) => lab.api.get(resourceClaims, reference.name, { namespace });
  driver = new TestClaimDriver({ name, kubelet: join(lab.dataDir, 'kubelet'), claim, cdi });
});
test.after(async () => {
  await lab.close();
  await driver.stop();
  rmSync(cdi, { recursive: true });
});

/** A claim with two devices, reserved for a pod that is already bound, as the scheduler leaves them. */
async function createPair(pod: string, devices: [string, string]): Promise<void> {
  const results = devices.map((device, index) => ({ request: ['small', 'large'][index]!, driver: name, pool: 'here', device }));
  const status = { allocation: { devices: { results } } };
  const requests = results.map(({ request }) => ({ name: request, exactly: { deviceClassName: name } }));
  const claim = await lab.create(resourceClaims, { metadata: { name: pod, namespace }, spec: { devices: { requests } }, status });
  const shell = (container: string, request?: string) => ({
    name: container,
    image,
    command: ['sh', '-c', 'exec sleep 1000'],
    resources: { claims: [{ name: 'gpus', ...(request && { request }) }] },
  });
  const containers = [shell('all'), shell('one', 'large')];
  const { metadata } = await lab.createPod(pod, {
    resourceClaims: [{ name: 'gpus', resourceClaimName: pod }],
    containers,
  } as never);
  const reservedFor = [{ resource: 'pods', name: pod, uid: metadata.uid }];
  await lab.api.patch(resourceClaims, pod, 'merge', { status: { ...status, reservedFor } }, { namespace, subresource: 'status' });
  assert.ok((claim as ResourceClaim).metadata.uid);
}

const devicesIn = async (pod: string, container: string) =>
  (await lab.shell(pod, 'env | grep ^DEVICE | sort', container)).trim().split('\n');

test('a pod waits for its driver and reports that, then each container gets the devices that it names', async () => {
  await createPair('first', ['a', 'b']);
  await until('the missing driver is named', () =>
    lab.events.some(
      ({ reason, message }) =>
        reason === 'FailedPrepareDynamicResources' && message.includes(`DRA driver ${name} is not registered`),
    ),
  );
  await driver.start();
  await lab.running('first');
  assert.equal(await devicesIn('first', 'all'), ['DEVICE_A=here', 'DEVICE_B=here']);
  assert.equal(await devicesIn('first', 'one'), ['DEVICE_B=here']);
});

test('the health of devices stands in the status of their containers', async () => {
  driver.reportHealth({ a: 'Healthy', b: 'Unhealthy' });
  const { status } = await lab.podUntil('first', 'reports the ill device', ({ containerStatuses = [] }) =>
    JSON.stringify(containerStatuses).includes('Unhealthy'),
  );
  const [all, one] = status!.containerStatuses!.map(({ allocatedResourcesStatus }) => allocatedResourcesStatus);
  const ill = { resourceID: `${name}/device=b`, health: 'Unhealthy' };
  assert.equal(all, [{ name: 'claim:gpus', resources: [{ resourceID: `${name}/device=a`, health: 'Healthy' }, ill] }]);
  assert.equal(one, [{ name: 'claim:gpus/large', resources: [ill] }]);
});

test('devices stay with their pod while agent and driver restart, and are given back when both are there', async () => {
  await lab.stopAgent();
  await driver.stop();
  await lab.startAgent();
  await lab.running('first');
  await lab.deletePod('first');
  await driver.start();
  await until('the devices are given back', () => driver.prepared.size === 0);
  await createPair('second', ['a', 'b']);
  await lab.running('second');
  assert.equal(driver.conflicts, []);
});

test.run();
