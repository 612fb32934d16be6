/** Which calls a node may make through the peer thread, by its role in the cluster. */
import { mkdtempSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { listenForPeers } from '../../../../src/daemon/control/peer-rpc-listener.ts';
import { linuxHost } from '../../../../src/host/linux/index.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { encodeRecord, type MemberRecord, memberKey } from '../../../../src/records/cluster-records.ts';
import type { AuthorizedCall } from '../../../../src/rpc/authorize.ts';
import { authorize } from '../../../../src/rpc/authorize.ts';
import type { CallingNode, CallName } from '../../../../src/rpc/table.ts';
import { test } from '../../../support/uvu.ts';
import { storeOfOne } from '../../cluster/state/single-node-store.ts';

const all = { 'GET /cluster/members': async (body: unknown) => body, 'POST /tokens': async () => 'a token' } as never;

async function callsOf(record: Partial<MemberRecord>): Promise<(name: CallName) => AuthorizedCall | undefined> {
  const { store, put } = await storeOfOne();
  const member = { id: 'b', nodeName: 'node-b', addresses: [], apiAddress: '10.0.0.1', apiPort: 6443, ...record };
  await put(memberKey('b'), encodeRecord(member));
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-rpc-'));
  const given = Promise.withResolvers<CallingNode>();
  const rpcListener = await listenForPeers(join(dir, 'rpc'), {
    host: linuxHost(),
    store,
    api: {} as never,
    peer: {} as never,
    control: {
      take(socket, caller) {
        socket.destroy();
        given.resolve(caller);
      },
    },
    logger: silentLogger,
  });
  try {
    const socket = connect(join(dir, 'rpc'));
    socket.on('error', () => undefined);
    socket.write('door-control b\n');
    const caller = await given.promise;
    return (name) => authorize(all, name, caller);
  } finally {
    rpcListener.close();
    rmSync(dir, { recursive: true });
  }
}

test('the member feed identifies its caller, so a demoted node receives only its own peers', async () => {
  const { signal } = new AbortController();
  const client = async (record: Partial<MemberRecord>) =>
    (await callsOf(record))('GET /cluster/members')?.handle(undefined, signal);
  assert.equal(await client({ log: 'none' }), { worker: 'b' });
  assert.equal(await client({ log: 'dismissed' }), { worker: 'b' });
});

test('only a control-plane node may create tokens', async () => {
  assert.ok((await callsOf({ log: 'held' }))('POST /tokens'));
  assert.not.ok((await callsOf({ log: 'none' }))('POST /tokens'));
});

test.run();
