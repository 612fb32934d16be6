/** Which calls a machine gets that comes through the peer thread, by its place in the cluster. */
import { mkdtempSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { workerCalls } from '../../../../src/cluster/membership/workers/worker-calls.ts';
import { MemberDoor } from '../../../../src/daemon/control/member-door.ts';
import { silentLogger } from '../../../../src/lib/logger.ts';
import { encodeRecord, type MemberRecord, memberKey } from '../../../../src/records/cluster-records.ts';
import type { ControlRoutes } from '../../../../src/rpc/control-server.ts';
import { storeOfOne } from '../../cluster/state/store-of-one.ts';

const all: ControlRoutes = { 'GET /cluster/members': async (body) => body, 'POST /tokens': async () => 'a token' };

async function callsOf(record: Partial<MemberRecord>): Promise<ControlRoutes> {
  const { store, put } = await storeOfOne();
  const member = { id: 'b', nodeName: 'node-b', addresses: [], apiAddress: '10.0.0.1', apiPort: 6443, ...record };
  await put(memberKey('b'), encodeRecord(member));
  const folder = mkdtempSync(join(tmpdir(), 'kontiki-door-'));
  const given = Promise.withResolvers<ControlRoutes>();
  const door = new MemberDoor({
    store,
    api: {} as never,
    control: {
      take(socket, routes) {
        socket.destroy();
        given.resolve(routes);
      },
    },
    routes: all,
    workerRoutes: (worker) => workerCalls(worker, all, {} as never),
    logger: silentLogger,
  });
  try {
    await door.listen(join(folder, 'door'));
    const socket = connect(join(folder, 'door'));
    socket.on('error', () => undefined);
    socket.write('door-control b\n');
    return await given.promise;
  } finally {
    door.close();
    rmSync(folder, { recursive: true });
  }
}

test('who is told of members is known, so that one that becomes a worker hears of its links only', async () => {
  const { signal } = new AbortController();
  const asker = async (record: Partial<MemberRecord>) => (await callsOf(record))['GET /cluster/members']?.(undefined, signal);
  assert.equal(await asker({ log: 'none', ownKeysOnly: true }), { worker: 'b' });
  assert.equal(await asker({ log: 'dismissed', ownKeysOnly: true }), { worker: 'b' });
  assert.is(await asker({ log: 'none' }), undefined, 'a worker of an earlier release has links to all');
});

test('only a machine with the state may make tokens', async () => {
  assert.ok('POST /tokens' in (await callsOf({ log: 'held', ownKeysOnly: true })));
  assert.not.ok('POST /tokens' in (await callsOf({ log: 'none', ownKeysOnly: true })));
});

test.run();
