/** Each attempt opens the staging directory anew, as after a restart. */
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import { oneChunk } from '../../../src/backup/chunks.ts';
import { saveImages } from '../../../src/backup/points/image-backups.ts';
import { maintainPoints } from '../../../src/backup/points/maintain.ts';
import { measured } from '../../../src/backup/read-back.ts';
import { expireStaged, type Send, StagedUpload, type StagingOptions } from '../../../src/backup/staged-upload.ts';
import { backupName } from '../../../src/backup/state-names.ts';
import { type BackupTarget, TargetError } from '../../../src/backup/target.ts';
import { DirectoryTarget } from '../../../src/backup/targets/directory.ts';
import { S3Target } from '../../../src/backup/targets/s3.ts';
import { S3Client } from '../../../src/backup/targets/s3-client.ts';
import { errorCode } from '../../../src/lib/errors.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { accessKey, startS3Server } from '../../support/s3-server.ts';
import { test } from '../../support/uvu.ts';

const mebibyte = 1 << 20;
const content = Buffer.alloc(3 * mebibyte, 'content');
const clusterId = '01234567';
const name = backupName(0, clusterId);

async function* broken(bytes: AsyncIterable<Uint8Array>, code: 'Server' | 'Full'): AsyncGenerator<Uint8Array> {
  let count = 0;
  for await (const chunk of bytes) {
    if (count++ === 2) throw new TargetError(code, 'broken');
    yield chunk;
  }
}

async function setUp(kind: 'bucket' | 'directory') {
  const root = mkdtempSync(join(tmpdir(), 'ktk-staged-'));
  const [dir, nas] = [join(root, 'staged'), join(root, 'nas')];
  mkdirSync(nas);
  const server = await startS3Server();
  const credentials = { accessKeyId: accessKey.id, secretAccessKey: accessKey.secret };
  const client = new S3Client({
    bucket: 'backups',
    settings: { endpoint: server.url, addressing: 'auto' },
    credentials,
    clock: systemClock,
  });
  const target: BackupTarget =
    kind === 'bucket'
      ? new S3Target({ client, prefix: '', partBytes: mebibyte / 4 })
      : new DirectoryTarget({ dir: nas, onRootDisk: true });

  const open = (options?: Partial<StagingOptions>) =>
    StagedUpload.open(target, { dir, context: 'a', limits: { bytesMin: 0, bytesMax: content.length }, ...options });
  const send: Send<unknown> = (bytes, resumption) => target.write(name, bytes, measured, resumption);
  const partials = () => [...server.uploads.keys(), ...readdirSync(nas).filter((file) => file.endsWith('.partial'))];
  return {
    dir,
    nas,
    server,
    target,
    open,
    send,
    partials,
    async interrupt(code: 'Server' | 'Full' = 'Server') {
      const upload = (await open()).start({ name }, oneChunk(content), (bytes, resumption) =>
        send(broken(bytes, code), resumption),
      );
      assert.is(await upload.catch(errorCode), code);
    },
    async assertFinished() {
      assert.ok(content.equals(await buffer(target.read(name))));
      assert.equal([partials(), existsSync(dir)], [[], false]);
    },
    async [Symbol.asyncDispose]() {
      await server.close();
      rmSync(root, { recursive: true });
    },
  };
}

test('a bucket gets only the parts that it lacks, also after pruning', async () => {
  await using on = await setUp('bucket');
  await on.interrupt();
  await maintainPoints(on.target, { clusterId, retention: { keep: 1 } });
  on.server.uploads.get(on.partials()[0]!)!.parts.delete(2);
  on.server.requests.length = 0;

  await (await on.open()).resume(on.send);
  assert.is(on.server.requests.flatMap((request) => /partNumber=(\d+)/.exec(request)?.[1] ?? []).join(), '2,9,10,11,12');
  await on.assertFinished();
});

test('a partial file is written only where it differs', async () => {
  await using on = await setUp('directory');
  await on.interrupt();
  const partial = join(on.nas, on.partials()[0]!);
  utimesSync(partial, 0, 0);
  await (await on.open()).resume((bytes, resumption) => on.send(broken(bytes, 'Server'), resumption)).catch(errorCode);
  assert.equal([statSync(partial).mtimeMs, statSync(partial).size], [0, 2 * mebibyte]);

  writeFileSync(partial, 'torn', { flag: 'r+' });
  await (await on.open()).resume(on.send);
  await on.assertFinished();
});

for (const kind of ['bucket', 'directory'] as const) {
  test(`an upload that a ${kind} has lost starts again`, async () => {
    await using on = await setUp(kind);
    await on.interrupt();
    await on.target.tidy('', () => true);
    await (await on.open()).resume(on.send);
    await on.assertFinished();
  });

  test(`obsolete, corrupt and expired uploads are removed from a ${kind}, and so is one that fills it`, async () => {
    await using on = await setUp(kind);
    const causes = [
      () => on.open({ context: 'b' }),
      () => writeFileSync(join(on.dir, 'content'), 'rot', { flag: 'r+' }),
      () => expireStaged(on.dir, Date.now() + 4 * 86_400_000),
    ];
    for (const cause of causes) {
      await on.interrupt();
      await cause();
      assert.equal([(await on.open()).pending, on.partials(), existsSync(on.dir)], [undefined, [], false]);
    }

    await on.interrupt('Full');
    assert.equal([on.partials(), existsSync(on.dir)], [[], false]);
  });

  test(`an image resumes in a ${kind} without a new export`, async () => {
    await using on = await setUp(kind);
    const images = [{ id: 'a', references: [], sizeBytes: 1, pinned: false, addedAtMs: 0 }];
    const save = async (data: Buffer) =>
      saveImages(on.target, { clusterId, nodeName: 'one', images }, () => oneChunk(data), 0, await on.open());
    const write = on.target.write.bind(on.target);
    on.target.write = (path, bytes, ...rest) => write(path, broken(bytes, 'Server'), ...rest);
    assert.is(await save(content).catch(errorCode), 'Server');

    on.target.write = write;
    await save(Buffer.from('another export'));
    assert.equal(
      (await on.target.list(`images/${clusterId}`)).map(({ bytes }) => bytes),
      [content.length],
    );
  });
}

test('a full or unusable local disk does not stop the upload', async () => {
  for (const options of [{ limits: { bytesMin: 0, bytesMax: mebibyte } }, { dir: '/dev/null/staged' }]) {
    await using on = await setUp('directory');
    await (await on.open(options)).start({ name }, oneChunk(content), on.send);
    await on.assertFinished();
  }
});

test.run();
