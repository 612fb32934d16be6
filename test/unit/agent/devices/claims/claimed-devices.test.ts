/** ResourceClaims on a node: prepared once, released after the last pod, and never leaked, wherever the agent crashes. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { ClaimDrivers } from '../../../../../src/agent/devices/claims/claim-drivers.ts';
import { ClaimedDevices } from '../../../../../src/agent/devices/claims/claimed-devices.ts';
import { silentLogger } from '../../../../../src/lib/logging/logger.ts';
import type { Client } from '../../../../../src/machinery/client/client.ts';
import type { ResourceClaim } from '../../../../../src/machinery/kinds/device-types.ts';
import type { Pod } from '../../../../../src/machinery/kinds/types.ts';
import { TestClaimDriver } from '../../../../support/claim-driver.ts';
import { ManualClock } from '../../../../support/manual-clock.ts';
import { test } from '../../../../support/uvu.ts';

const dir = mkdtempSync(join(tmpdir(), 'ktk-claims-'));
test.after(() => rmSync(dir, { recursive: true }));

const driverName = 'gpu.example.com';
const signal = new AbortController().signal;
const uidOf = (name: string) => `uid-of-${name}`;

function claimOf(name: string, devices: Record<string, string>, pods: string[], more: object = {}): ResourceClaim {
  const results = Object.entries(devices).map(([request, device]) => ({
    request,
    driver: driverName,
    pool: 'here',
    device,
    ...more,
  }));
  const reservedFor = pods.map((pod) => ({ resource: 'pods', name: pod, uid: uidOf(pod) }));
  const status = { allocation: { devices: { results } }, reservedFor };
  const metadata = { name, namespace: 'default', uid: uidOf(name) };
  return { apiVersion: 'resource.k8s.io/v1', kind: 'ResourceClaim', metadata, spec: {}, status } as ResourceClaim;
}

const podOf = (name: string, claim: string, claims: object[] = [{ name: 'gpus' }]): Pod => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name, namespace: 'default', uid: uidOf(name) },
  spec: {
    resourceClaims: [{ name: 'gpus', resourceClaimName: claim }],
    containers: [{ name: 'main', resources: { claims } as never }],
  },
});

/** A node whose agent can crash and restart. */
async function node(claims: ResourceClaim[]) {
  const root = mkdtempSync(join(dir, 'm-'));
  const find = async (name: string) => claims.find(({ metadata }) => metadata.name === name)!;
  const client = { get: (_: unknown, name: string) => find(name) } as unknown as Client;
  const driver = new TestClaimDriver({ name: driverName, kubelet: root, claim: ({ name }) => find(name) });
  await driver.start();
  const clock = new ManualClock();
  const agent = async ({ knows = true, onRegistered = () => {}, onReleased = () => {} } = {}) => {
    const drivers = new ClaimDrivers({ nodeName: 'n', client, clock, logger: silentLogger, onRegistered });
    const register = () => drivers.register(driverName, join(root, 'plugins', driverName, 'dra.sock'), ['v1.DRAPlugin']);
    if (knows) register();
    const devices = new ClaimedDevices({ drivers, client, dataDir: root, clock, logger: silentLogger, onReleased });
    await devices.start();
    return { devices, drivers, register };
  };
  return { driver, agent, clock };
}
const why = (work: Promise<unknown>) => work.then(() => 'done').catch((error: Error) => error.message);

test('a claim of two pods is prepared once, and given back after the last of them', async () => {
  const { driver, agent } = await node([claimOf('both', { one: 'a' }, ['p', 'q'])]);
  const { devices } = await agent();
  await Promise.all([devices.prepare(podOf('p', 'both'), signal), devices.prepare(podOf('q', 'both'), signal)]);
  await devices.release(uidOf('p'));
  assert.equal(driver.calls, [['NodePrepareResources', 'both']]);
  await devices.release(uidOf('q'));
  await devices.release(uidOf('q'));
  assert.equal(driver.calls.slice(1), [['NodeUnprepareResources', 'both']]);
  await driver.stop();
});

test('a container gets the devices of the requests that it names', async () => {
  const { driver, agent } = await node([claimOf('c', { small: 'a', large: 'b' }, ['p'])]);
  const { devices } = await agent();
  const edits = async (claims: object[]) => {
    const pod = podOf('p', 'c', claims);
    await devices.prepare(pod, signal);
    return (await devices.edits(pod, pod.spec!.containers[0]!, signal)).flatMap(({ cdiDevices = [] }) => cdiDevices);
  };
  const [a, b] = [`${driverName}/device=a`, `${driverName}/device=b`];
  assert.equal(await edits([{ name: 'gpus' }]), [a, b]);
  assert.equal(await edits([{ name: 'gpus', request: 'large' }]), [b]);
  assert.equal(await edits([]), []);
  await driver.stop();
});

test('a pod reports the missing driver or its error, and can still be deleted', async () => {
  const { driver, agent } = await node([claimOf('c', { one: 'a' }, ['p'])]);
  const { devices, register } = await agent({ knows: false });
  const pod = podOf('p', 'c');
  assert.is(await why(devices.prepare(pod, signal)), `DRA driver ${driverName} is not registered`);
  await devices.release(uidOf('p'));
  assert.match(await why(devices.prepare(podOf('other', 'c'), signal)), /pod other .* is not allowed to use ResourceClaim c/);
  register();
  driver.spoil = () => ({ claims: {} });
  assert.match(
    await why(devices.prepare(pod, signal)),
    /NodePrepareResources: ResourceClaim c: the driver returned no result for this claim/,
  );
  driver.spoil = () => ({ claims: { [uidOf('c')]: { error: 'too hot' } } });
  assert.match(await why(devices.prepare(pod, signal)), /ResourceClaim c: too hot/);
  driver.spoil = (response) => response;
  assert.is(await why(devices.prepare(pod, signal)), 'done');
  await driver.stop();
});

test('wherever the agent dies, the next one asks again, and no device belongs to two claims', async () => {
  const claims = [
    claimOf('old', { one: 'a' }, ['p']),
    claimOf('new', { one: 'a' }, ['q']),
    claimOf('look', { one: 'a' }, ['r'], { adminAccess: true }),
  ];
  // Before and after the driver has handled the request.
  for (const dies of ['before', 'after'] as const) {
    const { driver, agent } = await node(claims);
    const dying = async (work: (devices: ClaimedDevices) => Promise<void>) => {
      const { devices, drivers } = await agent();
      const reached = Promise.withResolvers<void>();
      const hang = () => {
        reached.resolve();
        return new Promise<never>(() => {});
      };
      if (dies === 'before') driver.before = hang;
      else driver.spoil = () => void reached.resolve() as never;
      const end = work(devices).catch(() => undefined);
      await reached.promise;
      drivers.stop();
      await end;
      driver.before = () => {};
      driver.spoil = (response) => response;
      return (await agent()).devices;
    };
    const second = await dying((devices) => devices.prepare(podOf('p', 'old'), signal));
    assert.match(
      await why(second.prepare(podOf('q', 'new'), signal)),
      /device gpu.example.com\/here\/a is still in use by ResourceClaim default\/old/,
    );
    await second.prepare(podOf('p', 'old'), signal);
    const third = await dying((devices) => devices.release(uidOf('p')));
    assert.match(await why(third.prepare(podOf('q', 'new'), signal)), /still in use/);
    await third.prepare(podOf('r', 'look'), signal);
    await third.release(uidOf('p'));
    await third.prepare(podOf('q', 'new'), signal);
    assert.equal([driver.conflicts, driver.prepared.get(uidOf('new')), driver.prepared.has(uidOf('old'))], [[], ['a'], false]);
    await driver.stop();
  }
});

test('what a former pod had is given back soon after its driver has come, and others hear of it', async () => {
  const { driver, agent, clock } = await node([claimOf('old', { one: 'a' }, ['p']), claimOf('new', { one: 'a' }, ['q'])]);
  await (await agent()).devices.prepare(podOf('p', 'old'), signal);
  const received = Promise.withResolvers<string>();
  const onRegistered = () => received.resolve('a driver has come');
  const free = Promise.withResolvers<void>();
  const { devices, register } = await agent({ knows: false, onRegistered, onReleased: () => free.resolve() });
  devices.follow(() => new Set());
  await clock.advance(1_000);
  register();
  assert.is(await received.promise, 'a driver has come');
  assert.match(await why(devices.prepare(podOf('q', 'new'), signal)), /still in use by ResourceClaim default\/old/);
  await clock.advance(5_000);
  await free.promise;
  assert.is(await why(devices.prepare(podOf('q', 'new'), signal)), 'done');
  await devices.stop();
  await driver.stop();
});

test.run();
