/** Which ResourceClaim drivers count as present, and what happens to the devices that the others have reported. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { ClaimDrivers } from '../../../../../src/agent/devices/claims/claim-drivers.ts';
import { healthCall } from '../../../../../src/agent/devices/claims/driver-calls.ts';
import { deferred } from '../../../../../src/lib/async/deferred.ts';
import { silentLogger } from '../../../../../src/lib/logging/logger.ts';
import type { Client } from '../../../../../src/machinery/client/client.ts';
import { serviceUnavailable } from '../../../../../src/machinery/values/status.ts';
import { served, serveGrpc } from '../../../../../src/protocols/grpc/server.ts';
import { ManualClock } from '../../../../support/manual-clock.ts';
import { test } from '../../../../support/uvu.ts';

const services = ['v1.DRAPlugin'];

function setUp(drivers: string[] = [], onHealth?: () => void) {
  const clock = new ManualClock();
  const state = { slices: drivers, away: false };
  const client = {
    list: async (_: unknown, { fieldSelector }: { fieldSelector: string }) => {
      assert.is(fieldSelector, 'spec.nodeName=n');
      if (state.away) throw serviceUnavailable('the API is away');
      return { items: state.slices.map((driver) => ({ metadata: { name: driver }, spec: { driver } })) };
    },
    delete: async (_: unknown, name: string) => {
      state.slices = state.slices.filter((each) => each !== name);
    },
  } as unknown as Client;
  return { clock, state, drivers: new ClaimDrivers({ nodeName: 'n', client, clock, logger: silentLogger, onHealth }) };
}

test('the devices of drivers that do not come back within half a minute are no longer offered', async () => {
  const { clock, state, drivers } = setUp(['stays', 'restarts', 'gone']);
  drivers.start();
  drivers.register('stays', '/stays', services);
  const forget = drivers.register('restarts', '/restarts', services);
  await clock.advance(29_000);
  assert.is(state.slices.length, 3);
  await clock.advance(1_000);
  assert.equal(state.slices, ['stays', 'restarts']);
  forget();
  await clock.advance(20_000);
  const forgetAgain = drivers.register('restarts', '/new', services);
  await clock.advance(60_000);
  assert.is(state.slices.length, 2);
  state.away = true;
  forgetAgain();
  await clock.advance(35_000);
  state.away = false;
  await clock.advance(10_000);
  assert.equal(state.slices, ['stays']);
  drivers.stop();
});

test('a driver that restarts keeps its ResourceSlices when those of another are removed', async () => {
  const { clock, state, drivers } = setUp(['gone', 'restarts']);
  const forget = drivers.register('restarts', '/restarts', services);
  drivers.register('gone', '/gone', services)();
  await clock.advance(25_000);
  forget();
  await clock.advance(10_000);
  assert.equal(state.slices, ['restarts']);
  await clock.advance(20_000);
  assert.equal(state.slices, []);
  drivers.stop();
});

test('of two versions of a driver the later one is asked, and the other when that is gone', () => {
  const { drivers } = setUp();
  const [, forget] = ['/old', '/new'].map((socket) => drivers.register('d', socket, ['v1beta1.DRAPlugin']));
  assert.is(drivers.demand('d').socket, '/new');
  forget!();
  assert.is(drivers.demand('d').socket, '/old');
  assert.throws(
    () => drivers.register('d', '/x', ['v9.DRAPlugin']),
    /DRA driver d offers v9.DRAPlugin, but none of v1.DRAPlugin or v1beta1/,
  );
  drivers.stop();
});

test('a driver reports device health in the newest version it supports', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'health-'));
  const socket = join(dir, 'dra.sock');
  const devices = [{ device: { poolName: 'p', deviceName: 'a' }, health: 2, message: `too hot${'!'.repeat(1_024)}` }];
  const requested = deferred<string>();
  const server = await serveGrpc(socket, (name) => {
    requested.resolve(name);
    return served(healthCall, async (_, { send, signal }) => {
      send({ devices });
      await new Promise((resolve) => signal.addEventListener('abort', resolve));
      return undefined;
    });
  });
  const reported = deferred<void>();
  const { drivers } = setUp([], reported.resolve);
  drivers.register('d', socket, [...services, 'v1alpha1.DRAResourceHealth', 'v1.DRAResourceHealth']);
  assert.is(await requested.promise, 'v1.DRAResourceHealth/NodeWatchResources');
  await reported.promise;
  const { health, message = '' } = drivers.healthOf('d', 'p', 'a');
  assert.equal([health, message.length, message.slice(0, 8), message.slice(-4)], ['Unhealthy', 1_024, 'too hot!', '!...']);
  assert.equal(drivers.healthOf('d', 'p', 'b'), { health: 'Unknown' });
  drivers.stop();
  await server.close();
  rmSync(dir, { recursive: true });
});

test.run();
