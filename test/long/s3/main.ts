/** Backups in buckets of real servers, with and without an object lock. Started by test/long/s3/run.sh. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { encrypted, newRecoveryKey } from '../../../src/backup/encryption.ts';
import { maintainPoints } from '../../../src/backup/points/maintain.ts';
import { backupName } from '../../../src/backup/state-names.ts';
import { type BackupTarget, openTarget } from '../../../src/backup/targets/index.ts';
import { saveBackup } from '../../../src/cluster/backup/linux/tasks.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { test } from '../../support/uvu.ts';
import { backUpImage, restoredImage } from '../../support/volume-backups.ts';
import { resumesState } from './restarts.ts';
import { account, servers, withServer } from './servers.ts';

const day = 86_400_000;

async function all(bytes: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const pieces: Uint8Array[] = [];
  for await (const piece of bytes) pieces.push(piece);
  return Buffer.concat(pieces);
}

async function* pieces(length: number, size = 65_000): AsyncGenerator<Uint8Array> {
  for (let left = length; left > 0; left -= size) yield Buffer.alloc(Math.min(left, size), left % 251);
}

async function keepsBackups(backupTarget: BackupTarget): Promise<void> {
  const { recipient, secret } = await newRecoveryKey();
  const names = [0, 1, 2].map((each) => backupName(each * day, '01234567'));
  for (const name of names) await saveBackup(backupTarget, name, encrypted(pieces(40 << 20), recipient));
  const broken = async function* () {
    yield* pieces(40 << 20);
    throw new Error('broken off');
  };
  await backupTarget.write('broken', broken(), all).then(
    () => assert.unreachable('it broke off'),
    ({ message }) => assert.is(message, 'broken off'),
  );
  const { removed } = await maintainPoints(backupTarget, { clusterId: '01234567', retention: { keep: 2 } });
  assert.equal(removed, [names[0]]);
  assert.equal(
    (await backupTarget.list('')).map(({ name }) => name),
    names.slice(1),
  );

  const series = { claim: 'b c', encryption: { recipient, salt: 'salt' }, keep: 1 };
  const saved = await backUpImage(backupTarget, 0, Buffer.from('first'), series);
  const last = await backUpImage(backupTarget, day, Buffer.from('second'), series);
  assert.not.equal(saved.name, last.name);
  assert.is(String(await restoredImage(backupTarget, last.path, secret)), 'second');
  assert.equal([await backupTarget.dirs('volumes'), await backupTarget.dirs('volumes/a')], [['a'], ['b c']]);
}

for (const [name, server] of Object.entries(servers)) {
  test(`${name} keeps backups, with an object lock as well`, async () => {
    await withServer(server, async (endpoint, dir) => {
      const credentialsFile = join(dir, 'credentials');
      const lines = [`aws_access_key_id=${account.accessKeyId}`, `aws_secret_access_key=${account.secretAccessKey}`];
      writeFileSync(credentialsFile, lines.join('\n'), { mode: 0o600 });
      for (const bucket of ['open', 'locked']) {
        const s3 = { endpoint, addressing: 'auto' as const, credentialsFile };
        await keepsBackups(await openTarget({ to: `s3://${bucket}//of us`, onRootDisk: false, s3 }, systemClock));
        await resumesState(server.port, bucket, dir);
      }
    });
  });
}

test.run();
