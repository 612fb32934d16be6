/** The snapshot file: any changed or missing byte is detected. */
import { execFileSync, spawnSync } from 'node:child_process';
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { encrypted, newRecoveryKey } from '../../../src/backup/encryption.ts';
import { withSnapshotFile } from '../../../src/cluster/backup/recovery/linux/restore.ts';
import { verifySnapshotFile } from '../../../src/cluster/backup/recovery/linux/snapshot-files.ts';
import { readSnapshotFile } from '../../../src/cluster/backup/recovery/snapshot-file.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { readImage } from '../../../src/store/index.ts';
import { test } from '../../support/uvu.ts';
import {
  clusterRecords,
  codeOf,
  put,
  saveUnencrypted,
  snapshotPieces,
  withDir,
  write,
} from '../../unit/cluster/backup/recovery/cluster-files.ts';

const kontiki = ['--disable-warning=ExperimentalWarning', 'dist/main.js'];

async function* pieces(bytes: Uint8Array, length = bytes.length): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += length) yield bytes.subarray(at, at + length);
}

const read = (bytes: Uint8Array, length?: number) => readSnapshotFile(pieces(bytes, length), (_, chunks) => readImage(chunks));
const small = async () => Buffer.concat(await snapshotPieces([write(1, 1, clusterRecords('old', ['one']))]));

test('what was written is read, wherever the bytes were cut on their way', async () => {
  const whole = await small();
  for (const length of [1, 7, 1000, whole.length]) {
    const { header, bytes, result } = await read(whole, length);
    assert.is(header.clusterId, 'old');
    assert.is(bytes, whole.length);
    assert.is(result.revision, 1);
    assert.is(result.records.flat().length, 7);
  }
});

test('every byte that is changed is noticed', async () => {
  const whole = await small();
  const random = seededRandom(5);
  for (let at = 0; at < whole.length; at++) {
    const bad = Buffer.from(whole);
    bad[at] = whole[at]! ^ (1 + random.int(255));
    const expected = at < 17 ? 'NotASnapshot' : 'SnapshotDamaged';
    assert.is(await codeOf(read(bad)), expected, `byte ${at}`);
  }
});

test('a file that ends early is cut off, at whatever length', async () => {
  const whole = await small();
  for (let length = 0; length < whole.length; length++) {
    assert.is(await codeOf(read(whole.subarray(0, length))), 'SnapshotTruncated', `length ${length}`);
  }
});

test('anything else is recognized: other files, later formats, trailing bytes, reordered parts', async () => {
  assert.is(await codeOf(read(Buffer.from('apiVersion: v1\nkind: List\n'))), 'NotASnapshot');
  assert.is(await codeOf(read(Buffer.concat([await small(), Buffer.from([0])]))), 'SnapshotDamaged');
  const later = Buffer.concat(await snapshotPieces([write(1, 1, clusterRecords('old', ['one']))], { format: 2 }));
  assert.is(await codeOf(read(later)), 'SnapshotFormat');
  const [magic, head, header, chunkHead, chunk, endHead, digest] = (await snapshotPieces([
    write(1, 1, clusterRecords('old', ['one'])),
  ])) as [Buffer, Buffer, Buffer, Buffer, Buffer, Buffer, Buffer];
  for (const order of [
    [magic, chunkHead, chunk, head, header, endHead, digest],
    [magic, head, header, endHead, digest],
    [magic, head, header, chunkHead, chunk, chunkHead, chunk, endHead, digest],
  ]) {
    assert.is(await codeOf(read(Buffer.concat(order))), 'SnapshotDamaged');
  }
});

test('a file of several chunks is verified and counted by kind', async () => {
  await withDir(async (dir) => {
    const file = join(dir, 'snapshot');
    const large = Array.from({ length: 30 }, (_, n) =>
      write(n + 2, 1, [put(`/registry/apps/deployments/default/d${n}`, 'x'.repeat(100_000))]),
    );
    const all = await snapshotPieces([write(1, 1, clusterRecords('old', ['one', 'two'])), ...large]);
    const verified = await saveUnencrypted(file, async () => pieces(Buffer.concat(all), 300_000));
    assert.equal(verified.objects, { configmaps: 1, 'deployments.apps': 30, nodes: 2 });
    assert.is(verified.records, 40);
    assert.is(verified.header.revision, 31);
    assert.is(statSync(file).mode & 0o777, 0o600);
    assert.equal(await verifySnapshotFile(file), verified);
  });
});

test('a header that does not belong to its content is damage', async () => {
  await withDir(async (dir) => {
    const file = join(dir, 'snapshot');
    const all = await snapshotPieces([write(1, 1, clusterRecords('old', ['one']))], { revision: 9 });
    writeFileSync(file, Buffer.concat(all));
    assert.is(await codeOf(verifySnapshotFile(file)), 'SnapshotDamaged');
  });
});

test('a save that breaks off leaves the older file, and nothing else', async () => {
  await withDir(async (dir) => {
    const file = join(dir, 'snapshot');
    const whole = await small();
    await saveUnencrypted(file, async () => pieces(whole));
    async function* broken() {
      yield whole.subarray(0, 200);
      throw new Error('the daemon went away');
    }
    assert.match(await codeOf(saveUnencrypted(file, async () => broken())), /went away/);
    assert.is(await codeOf(saveUnencrypted(file, async () => pieces(whole.subarray(0, 200)))), 'SnapshotTruncated');
    assert.ok(readFileSync(file).equals(whole));
    assert.equal(readdirSync(dir), ['snapshot']);
  });
});

test('a snapshot is saved to a device or a pipe, checked on its way, and read from one', async () => {
  await withDir(async (dir) => {
    const whole = await small();
    const [device, pipe] = [join(dir, 'null'), join(dir, 'pipe')];
    execFileSync('mknod', [device, 'c', '1', '3']);
    execFileSync('mkfifo', [pipe]);
    const { bytes, objects } = await saveUnencrypted(device, async () => pieces(whole, 100));
    assert.equal([bytes, objects], [whole.length, { configmaps: 1, nodes: 1 }]);
    assert.ok(statSync(device).isCharacterDevice());
    assert.is(await codeOf(saveUnencrypted(device, async () => pieces(whole.subarray(0, 200)))), 'SnapshotTruncated');
    const dataDir = join(dir, 'data');
    const [, verified] = await Promise.all([
      saveUnencrypted(pipe, async () => pieces(whole, 100)),
      withSnapshotFile(dataDir, pipe, async (file) => [await verifySnapshotFile(file), await verifySnapshotFile(file)]),
    ]);
    assert.equal(
      verified.map((one) => one.bytes),
      [whole.length, whole.length],
    );
    assert.equal(readdirSync(dataDir), []);
    const output = execFileSync(process.execPath, [...kontiki, 'backup', 'verify', '-'], { input: whole, encoding: 'utf8' });
    assert.match(output, /^-: valid, checksum verified/);
  });
});

test('commands take the recovery key from a file or the environment, and report up front when it is missing', async () => {
  await withDir(async (dir) => {
    const { secret, recipient } = await newRecoveryKey();
    const [file, keyFile] = [join(dir, 'snapshot'), join(dir, 'key')];
    await saveUnencrypted(file, async () => encrypted(pieces(await small(), 100), recipient));
    writeFileSync(keyFile, `# created: some day\n${secret}\n`);
    const verify = (words: string[], env = {}) =>
      spawnSync(process.execPath, [...kontiki, 'backup', 'verify', file, ...words], {
        encoding: 'utf8',
        input: '',
        env: { PATH: process.env.PATH, ...env },
      });
    assert.match(verify([]).stderr, /^kontiki: the backup is encrypted: .* --recovery-key, or set KONTIKI_RECOVERY_KEY\n$/);
    for (const found of [verify(['--recovery-key', keyFile]), verify([], { KONTIKI_RECOVERY_KEY: secret })])
      assert.match(found.stdout, /snapshot: valid, checksum verified\n/);
    const other = await newRecoveryKey();
    assert.match(
      verify([], { KONTIKI_RECOVERY_KEY: other.secret }).stderr,
      /^kontiki: this recovery key cannot decrypt the backup/,
    );
  });
});

test.run();
