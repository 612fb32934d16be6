/** The daemon's side of a snapshot save: linearizable, bounded, and with interruptions detected by the client. */

import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { request } from 'node:http';
import { createServer } from 'node:net';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { newRecoveryKey } from '../../../src/backup/encryption.ts';
import { backupName } from '../../../src/backup/state-names.ts';
import { DirectoryTarget } from '../../../src/backup/targets/directory.ts';
import { requestStream } from '../../../src/cli/client/control-client.ts';
import { marked, unmarked } from '../../../src/cluster/backup/linux/end-marker.ts';
import { saveBackup } from '../../../src/cluster/backup/linux/tasks.ts';
import { restoreSnapshot } from '../../../src/cluster/backup/recovery/linux/restore.ts';
import { verifySnapshotFile } from '../../../src/cluster/backup/recovery/linux/snapshot-files.ts';
import { SnapshotSource } from '../../../src/cluster/backup/snapshot-source.ts';
import { reachableMembers } from '../../../src/cluster/membership/reachable.ts';
import { readClusterKeys } from '../../../src/data-dir/cluster-key-file.ts';
import { linuxFiles, linuxHost } from '../../../src/host/linux/index.ts';
import { linuxSockets } from '../../../src/host/linux/sockets.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { ControlServer } from '../../../src/rpc/control-server.ts';
import { encodeKeys, encryptionKeysKey, firstKeys, Store } from '../../../src/store/index.ts';
import { test } from '../../support/uvu.ts';
import {
  clusterRecords,
  codeOf,
  configOf,
  put,
  saveUnencrypted,
  withDir,
  write,
} from '../../unit/cluster/backup/recovery/cluster-files.ts';

const clusterKey = randomBytes(32);

async function source(barrier: (store: Store) => Promise<void> = async () => undefined) {
  const store = await Store.open();
  store.apply([write(1, 1, clusterRecords('one-cluster', ['one']))]);
  const cluster = { barrier: () => barrier(store) };
  const about = { nodeName: 'one', peer: 'id-one', clock: systemClock };
  return { store, snapshots: new SnapshotSource({ store, cluster, clusterKeys: () => clusterKey, ...about }) };
}

test('a snapshot holds what was written before the barrier, and nothing that came later', async () => {
  await withDir(async (dir) => {
    const { store, snapshots } = await source(async (own) => {
      own.apply([write(2, 1, [put('/registry/core/configmaps/default/before')])]);
    });
    const bytes = await snapshots.open();
    store.apply([write(3, 1, [put('/registry/core/configmaps/default/after')])]);
    const { header, objects } = await saveUnencrypted(join(dir, 'file'), async () => bytes);
    assert.equal([header.clusterId, header.revision, header.index, header.term], ['one-cluster', 2, 2, 1]);
    assert.equal(
      header.members.map(({ nodeName }) => nodeName),
      ['one'],
    );
    assert.is(objects.configmaps, 2);
  });
});

test('with a recovery key a snapshot is encrypted for its owner, who needs nothing else to restore it', async () => {
  await withDir(async (dir) => {
    const { store, snapshots } = await source();
    assert.is(await codeOf(snapshots.open({ mustBeEncrypted: true })), 'NotEncrypted');
    const { secret, recipient } = await newRecoveryKey();
    const keys = { type: 'put' as const, key: encryptionKeysKey, value: encodeKeys(firstKeys(clusterKey)) };
    store.apply([write(2, 1, [put('/kontiki/backups/key', { recipient, sinceMs: 0 }), keys])]);
    const backupTarget = new DirectoryTarget({ dir, onRootDisk: true });
    const name = backupName(Date.UTC(2030, 0), 'one-clus');
    const { bytes, encrypted } = await saveBackup(backupTarget, name, await snapshots.open({ mustBeEncrypted: true }));
    const file = join(dir, name);
    assert.equal([encrypted, bytes], [true, readFileSync(file).length]);
    const saved = await saveUnencrypted(join(dir, 'by-hand'), () => snapshots.open());
    assert.equal(Object.keys(saved).sort(), ['bytes', 'encrypted', 'file', 'sha256']);

    const secrets = async () => [secret];
    assert.is(await codeOf(verifySnapshotFile(file, async () => [])), 'WrongKey');
    const verified = await verifySnapshotFile(file, secrets);
    assert.is(verified.header.revision, 2);
    assert.not.match(JSON.stringify(verified), /clusterKey/);
    const config = configOf(join(dir, 'data'), 'new');
    const options = { keyFiles: [], discard: false };
    assert.is(await codeOf(restoreSnapshot(config, file, { ...options, secrets: async () => [] })), 'WrongKey');
    assert.is((await restoreSnapshot(config, file, { ...options, secrets })).formerClusterId, 'one-cluster');
    assert.ok(readClusterKeys(linuxFiles, join(config.dataDir, 'cluster.key'))[0]?.equals(clusterKey));
  });
});

test('a snapshot that breaks off on its way to the backup process is no backup', async () => {
  const content = async function* () {
    for (const text of ['some', 'thing', '']) yield Buffer.from(text);
  };
  const all = async (bytes: AsyncIterable<Uint8Array>) => {
    const pieces: Uint8Array[] = [];
    for await (const piece of bytes) pieces.push(piece);
    return Buffer.concat(pieces).toString();
  };
  assert.is(await all(unmarked(marked(content()))), 'something');
  assert.is(await codeOf(all(unmarked(content()))), 'BackupFailed');
});

test('two saves at a time; a slot is freed when one completes, fails or is abandoned', async () => {
  let refuse = false;
  const { snapshots } = await source(async () => {
    if (refuse) throw new Error('no quorum');
  });
  const open = async () => (await snapshots.open())[Symbol.asyncIterator]();
  const [first, second] = [await open(), await open()];
  assert.is(await codeOf(snapshots.open()), 'Busy');
  await first.return?.();
  await first.return?.();
  const third = await open();
  assert.is(await codeOf(snapshots.open()), 'Busy');
  for (let next = await second.next(); !next.done;) next = await second.next();
  refuse = true;
  assert.match(await codeOf(snapshots.open()), /no quorum/);
  refuse = false;
  await open();
  await third.next();
  assert.is(await codeOf(snapshots.open()), 'Busy');
});

test('over the control socket bytes come as they are made, and a break is an error, not an end', async () => {
  await withDir(async (dir) => {
    const { snapshots } = await source();
    async function* broken() {
      yield Buffer.from('kontiki snapshot\n');
      throw new Error('something went wrong');
    }
    const control = new ControlServer(
      {
        'POST /snapshot': () => snapshots.open(),
        'POST /upgrade/file': async () => broken(),
        'POST /past/file': async () => {
          throw new Error('not now');
        },
      },
      silentLogger,
    );
    const socket = join(dir, 's');
    await control.listen(linuxSockets, socket);
    try {
      const saved = await saveUnencrypted(join(dir, 'file'), () => requestStream(socket, 'POST /snapshot'));
      assert.is(saved.records, 7);
      const breaks = saveUnencrypted(join(dir, 'other'), () => requestStream(socket, 'POST /upgrade/file'));
      assert.is(await codeOf(breaks), 'CommandFailed');
      assert.is(await codeOf(requestStream(socket, 'POST /past/file')), 'CommandFailed');
      assert.is(await codeOf(requestStream(join(dir, 'none'), 'POST /snapshot')), 'DaemonNotRunning');
      const given = request({ socketPath: socket, method: 'POST', path: '/snapshot' });
      given.on('error', () => undefined);
      given.on('response', (response) => response.destroy());
      given.end();
      await new Promise((resolve) => given.on('close', resolve));
    } finally {
      control.close();
    }
  });
});

test('a node that still responds is reported', async () => {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as { port: number };
  try {
    const members = [
      { id: 'a', nodeName: 'alive', addresses: [`/ip4/127.0.0.1/tcp/${port}`] },
      { id: 'b', nodeName: 'gone', addresses: ['/ip4/127.0.0.1/tcp/1/p2p/b'] },
      { id: 'c', nodeName: 'strange', addresses: ['/unix/x'] },
    ];
    assert.equal(await reachableMembers(linuxHost().network, members), [{ nodeName: 'alive', address: `127.0.0.1:${port}` }]);
  } finally {
    server.close();
  }
});

test.run();
