/** Backup targets: directories, and buckets on an S3 server that checks every signature. */
import { chmodSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { requireEncryptionChoice } from '../../../../src/backup/encryption-choice.ts';
import { DirectoryTarget } from '../../../../src/backup/targets/directory.ts';
import { type BackupTarget, openTarget } from '../../../../src/backup/targets/index.ts';
import { S3Target } from '../../../../src/backup/targets/s3.ts';
import { S3Client } from '../../../../src/backup/targets/s3-client.ts';
import { readCredentials, withoutKeys } from '../../../../src/backup/targets/s3-credentials.ts';
import { errorMessage } from '../../../../src/lib/errors.ts';
import { accessKey, type S3Quirks, type S3Server, signatureOf, startS3Server } from '../../../support/s3-server.ts';
import { test } from '../../../support/uvu.ts';

const instant = {
  wallMs: () => Date.now(),
  monotonicMs: () => 0,
  setTimer: (_: number, then: () => void) => {
    setImmediate(then);
    return { cancel: () => undefined };
  },
};
const credentials = { accessKeyId: accessKey.id, secretAccessKey: accessKey.secret };
const sizeOf = async (written: AsyncIterable<Uint8Array>) => (await all(written)).length;

async function all(bytes: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const pieces: Uint8Array[] = [];
  for await (const piece of bytes) pieces.push(piece);
  return Buffer.concat(pieces);
}

async function* pieces(...texts: string[]): AsyncGenerator<Uint8Array> {
  for (const text of texts) yield Buffer.from(text);
}

async function refused(work: Promise<unknown>): Promise<string> {
  return work.then(
    () => 'no error',
    (error) => `${error.code}: ${errorMessage(error)}`,
  );
}

async function withDir(work: (dir: string) => Promise<void>): Promise<void> {
  const dir = mkdtempSync(join(tmpdir(), 'ktk-place-'));
  await work(dir).finally(() => rmSync(dir, { recursive: true }));
}

async function withServer(
  work: (server: S3Server, backupTarget: S3Target) => Promise<void>,
  secret = accessKey.secret,
  behavior: S3Quirks = {},
): Promise<void> {
  const server = await startS3Server(behavior);
  const settings = { endpoint: server.url, addressing: 'auto' as const };
  const client = new S3Client({
    bucket: 'backups',
    settings,
    credentials: { ...credentials, secretAccessKey: secret },
    clock: instant,
  });
  await work(server, new S3Target({ client, prefix: 'of us/', partBytes: 4 })).finally(() => server.close());
}

test('a new bucket gets no unencrypted data before an explicit choice, and one with backups keeps working', () =>
  withServer(async (_, backupTarget) => {
    const settings = (to: string) => ({ to, onRootDisk: false, s3: { addressing: 'auto' as const } });
    const request = () => refused(requireEncryptionChoice(settings('s3://backups/of us'), backupTarget));
    assert.match(await request(), /^Undecided: .*kontiki backup key create/);
    assert.is(await refused(requireEncryptionChoice(settings('/nas'), backupTarget)), 'no error');
    await backupTarget.write('repository/a.id', pieces('x'), sizeOf);
    assert.match(await request(), /^Undecided/);
    await backupTarget.write('a', pieces('content'), sizeOf);
    assert.is(await request(), 'no error');
  }));

/** The contract of every backup target. */
async function keeps(backupTarget: BackupTarget): Promise<void> {
  assert.equal(await backupTarget.list(''), []);
  for (const name of ['b', 'a', 'c & d', 'sub/e', 'f'])
    assert.is(await backupTarget.write(name, pieces('con', 'tent', ' of ', name), sizeOf), 11 + name.length);
  assert.equal(await backupTarget.list(''), [
    { name: 'a', bytes: 12 },
    { name: 'b', bytes: 12 },
    { name: 'c & d', bytes: 16 },
    { name: 'f', bytes: 12 },
  ]);
  assert.equal(await backupTarget.list('sub'), [{ name: 'e', bytes: 16 }]);
  assert.equal([await backupTarget.dirs(''), await backupTarget.dirs('sub')], [['sub'], []]);
  assert.is((await all(backupTarget.read('sub/e'))).toString(), 'content of sub/e');
  assert.match(await refused(all(backupTarget.read('g'))), /^NoSuchBackup: /);
  const bad = async () => {
    throw new Error('damaged');
  };
  assert.match(await refused(backupTarget.write('g', pieces('x'), bad)), /damaged/);
  const broken = async function* () {
    yield* pieces('long enough', 'for two');
    throw new Error('broken off');
  };
  assert.match(await refused(backupTarget.write('h', broken(), sizeOf)), /broken off/);
  for (const name of ['a', 'a', 'b', 'c & d']) await backupTarget.remove(name);
  assert.equal(await backupTarget.list(''), [{ name: 'f', bytes: 12 }]);
}

test('a directory keeps completely written files, readable by their owner only', async () => {
  await withDir(async (dir) => {
    const backupTarget = new DirectoryTarget({ dir, onRootDisk: true });
    await keeps(backupTarget);
    assert.is(statSync(join(dir, 'f')).mode & 0o777, 0o600);
    for (const name of ['mine.0123abcd.partial', 'yours.0123abcd.partial']) writeFileSync(join(dir, name), '');
    assert.is((await backupTarget.list('')).length, 1);
    await backupTarget.tidy('', (name) => name === 'mine');
    assert.equal(readdirSync(dir).sort(), ['f', 'sub', 'yours.0123abcd.partial']);
  });
});

test('an unmounted disk is detected, whether its directory is missing or empty', async () => {
  await withDir(async (dir) => {
    const { dev } = statSync(dir);
    const on = (rootDevice: number, name = '', onRootDisk = false) =>
      refused(new DirectoryTarget({ dir: join(dir, name), onRootDisk, rootDevice: async () => rootDevice }).checkWritable());
    assert.match(
      await on(dev, 'missing'),
      /^NoPlace: directory .*missing does not exist: mount the backup disk, or create the directory with mkdir/,
    );
    assert.match(await on(dev), /^OnRootDisk: .* mount the backup disk there, or set backup.onRootDisk: true/);
    assert.equal([await on(dev, '', true), await on(dev + 1)], ['no error', 'no error']);
  });
});

test('a bucket keeps what was written whole, in one piece or in parts, listed by pages', async () => {
  await withServer(async (server, backupTarget) => {
    await backupTarget.checkWritable();
    await keeps(backupTarget);
    assert.equal([...server.objects.keys()].sort(), ['backups/of us/f', 'backups/of us/sub/e']);
    assert.is(server.uploads.size, 0);
    for (const key of ['of us/mine', 'of us/yours']) server.uploads.set(key, { key, parts: new Map() });
    await backupTarget.tidy('', (name) => name === 'mine');
    assert.equal([...server.uploads.keys()], ['of us/yours']);
  });
});

const others: Record<string, S3Quirks> = {
  'with an object lock': { demandsChecksum: true },
  'that demands equal parts': { demandsEqualParts: true },
  'that does not know unfinished uploads': { uploadList: 'ignored' },
  'whose unfinished uploads the account may not see': { uploadList: 'denied' },
};
for (const [which, behavior] of Object.entries(others)) {
  test(`backups are kept in a bucket ${which}`, async () => {
    await withServer(
      async (server, backupTarget) => {
        await keeps(backupTarget);
        // Chunks from a pipe, not aligned with the parts.
        await backupTarget.write('long', pieces('a', 'bcdef', 'ghijklmno', 'pq'), sizeOf);
        await backupTarget.tidy('', () => true);
        assert.is((await all(backupTarget.read('long'))).toString(), 'abcdefghijklmnopq');
        assert.equal((await backupTarget.list('')).length, 2);
        assert.is(server.uploads.size, 0);
      },
      accessKey.secret,
      behavior,
    );
  });
}

test('what a server ignores of a question does no harm', async () => {
  await withServer(
    async (server, backupTarget) => {
      for (const name of ['a', 'sub/b']) await backupTarget.write(name, pieces('0123456789'), sizeOf);
      assert.equal(await backupTarget.list(''), [{ name: 'a', bytes: 10 }]);
      let left = 1;
      server.disturb = (_, response) => {
        if (left-- < 1) return false;
        response.writeHead(200, { 'content-length': 10, etag: '"781e5e245d69b566979b86e28d23f2c7"' });
        response.write('0123', () => response.destroy());
        return true;
      };
      assert.match(await refused(all(backupTarget.read('a'))), /^Server: .* the download of a cannot be resumed$/);
    },
    accessKey.secret,
    { ignoresDelimiter: true, ignoresRange: true },
  );
});

test('slashes too many in the name of a bucket change nothing', async () => {
  const server = await startS3Server();
  const dir = mkdtempSync(join(tmpdir(), 'ktk-place-'));
  const credentialsFile = join(dir, 'credentials');
  writeFileSync(credentialsFile, `aws_access_key_id=${accessKey.id}\naws_secret_access_key=${accessKey.secret}`, { mode: 0o600 });
  const open = (to: string) =>
    openTarget({ to, onRootDisk: false, s3: { endpoint: server.url, addressing: 'auto', credentialsFile } }, instant);
  try {
    await (await open('s3://backups//team//kontiki/')).write('a', pieces('content'), sizeOf);
    assert.equal([...server.objects.keys()], ['backups/team/kontiki/a']);
    for (const to of ['s3://backups/team//kontiki', 's3://backups/team/kontiki'])
      assert.equal(await (await open(to)).list(''), [{ name: 'a', bytes: 7 }]);
  } finally {
    rmSync(dir, { recursive: true });
    await server.close();
  }
});

test('a busy server is retried, a broken connection is resumed, and no secret is leaked', async () => {
  await withServer(async (server, backupTarget) => {
    let left = 3;
    server.disturb = (_, response) => left-- > 0 && !!response.writeHead(503).end('<Error><Code>SlowDown</Code></Error>');
    await backupTarget.write('a', pieces('0123456789'), sizeOf);
    left = 1;
    server.disturb = (request, response) => {
      if (request.method !== 'GET' || left-- < 1) return false;
      response.writeHead(200, { 'content-length': 10, etag: '"781e5e245d69b566979b86e28d23f2c7"' });
      response.write('0123', () => response.destroy());
      return true;
    };
    assert.is((await all(backupTarget.read('a'))).toString(), '0123456789');
    server.disturb = (_, response) => !!response.writeHead(501).end();
    await backupTarget.tidy('', () => true);
    server.disturb = (_, response) => !!response.writeHead(503).end();
    assert.match(await refused(backupTarget.list('')), /^Server: http:\S+ responded with 503$/);
  });
  await withServer(async (_, backupTarget) => {
    assert.match(await refused(backupTarget.list('')), /^Server: .* 403: SignatureDoesNotMatch; either the secret/);
  }, 'wrong');
});

test('an outage is waited for only if the server was up, and it removes no uploaded object', () =>
  withServer(async (server, backupTarget) => {
    let left = 30;
    server.disturb = (_, response) => left-- > 0 && !!response.destroy();
    assert.match(await refused(backupTarget.list('')), /^Server/);
    assert.is(server.requests.length, 5);

    left = 0;
    await backupTarget.checkWritable();
    left = 30;
    assert.is(await backupTarget.write('a', pieces('abc'), sizeOf), 3);

    server.disturb = ({ method }, response) => method === 'GET' && !!response.destroy();
    assert.match(await refused(backupTarget.write('b', pieces('abc'), sizeOf)), /^Server/);
    assert.ok(server.objects.has('backups/of us/b'));
  }));

test('an unreadable object and a full bucket fail soon, and name the object', () =>
  withServer(async (server, backupTarget) => {
    await backupTarget.checkWritable();
    server.disturb = ({ method, url }, response) =>
      !url?.includes('?') && !!response.writeHead(method === 'GET' ? 503 : 507).end();
    assert.match(await refused(all(backupTarget.read('a'))), /^Server: .*of us\/a/);
    assert.match(await refused(backupTarget.write('b', pieces('x'), sizeOf)), /^Full: .*of us\/b/);
    assert.ok(server.requests.length < 10);
  }));

test("each retry is reported, and MinIO's full disk ends them", () =>
  withServer(async (server) => {
    const retried: string[] = [];
    const client = new S3Client({
      bucket: 'backups',
      settings: { endpoint: server.url, addressing: 'auto' },
      credentials,
      clock: instant,
      onRetry: (error) => retried.push(errorMessage(error)),
    });
    const replies: [number, string][] = [
      [503, '<Code>SlowDown</Code>'],
      [500, '<Code>InternalError</Code><Message>write /data/x: no space left on device</Message>'],
    ];
    server.disturb = ({ method }, response) => {
      const [status, error] = replies[Math.min(retried.length, 1)]!;
      return method === 'PUT' && !!response.writeHead(status).end(`<Error>${error}</Error>`);
    };

    assert.match(await refused(new S3Target({ client, prefix: '' }).write('a', pieces('x'), sizeOf)), /^Full: /);
    assert.is(retried.length, 1);
    assert.match(retried[0]!, 'SlowDown');
  }));

test('only shorter locks are extended, and a bucket without locks costs two requests', () =>
  withServer(async (server, backupTarget) => {
    server.objects.set('backups/of us/new', Buffer.alloc(1));
    await backupTarget.extendLocks(['old'], 'new');
    assert.is(server.requests.length, 2);

    const years: Record<string, number> = { old: 2030, new: 2031, longer: 2032 };
    server.disturb = ({ url = '' }, response) => {
      const year = years[new URL(url, server.url).pathname.split('/').at(-1)!];
      const lock = { 'x-amz-object-lock-mode': 'COMPLIANCE', 'x-amz-object-lock-retain-until-date': `${year}-01-01T00:00:00Z` };
      return !!year && !!response.writeHead(200, lock).end();
    };
    await backupTarget.extendLocks(['old', 'missing', 'longer'], 'new');
    assert.equal(
      server.requests.filter((request) => request.startsWith('PUT')),
      ['PUT /backups/of%20us/old?retention='],
    );
  }));

test('a lock that the account may not read is an error, unlike a missing one', () =>
  withServer(async (server, backupTarget) => {
    server.objects.set('backups/of us/new', Buffer.alloc(1));
    const outcome = (ofBucket: number, ofObject: number) => {
      server.disturb = ({ method, url = '' }, response) =>
        method === 'GET' &&
        !url.includes('list-type') &&
        !!response.writeHead(url.includes('object-lock') ? ofBucket : ofObject).end('<DefaultRetention/>');
      return refused(backupTarget.extendLocks(['old'], 'new'));
    };
    assert.match(await outcome(200, 403), /^Credentials/);
    assert.equal([await outcome(200, 404), await outcome(404, 403), await outcome(403, 403)], Array(3).fill('no error'));
  }));

test('a bucket may stand in the host, which its address then names', async () => {
  const server = await startS3Server();
  const settings = { endpoint: server.url.replace('127.0.0.1', 's3.test'), addressing: 'host' as const };
  const lookup = (name: string, _: unknown, found: (error: null, addresses: { address: string; family: number }[]) => void) =>
    found(null, name === 'backups.s3.test' ? [{ address: '127.0.0.1', family: 4 }] : []);
  const client = new S3Client({ bucket: 'backups', settings, credentials, clock: instant, lookup: lookup as never });
  await keeps(new S3Target({ client, prefix: '' })).finally(() => server.close());
  assert.ok(server.requests.includes('PUT /f'));
});

test('signatures are those of the example in the documentation', () => {
  const headers = {
    host: 'examplebucket.s3.amazonaws.com',
    range: 'bytes=0-9',
    'x-amz-content-sha256': 'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855',
    'x-amz-date': '20130524T000000Z',
    authorization:
      'AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request, SignedHeaders=host;range;x-amz-content-sha256;x-amz-date, Signature=',
  };
  assert.is(
    signatureOf({ method: 'GET', url: '/test.txt', headers }, 'wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY'),
    'f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41',
  );
});

test('keys in the settings are readable by processes, but hidden from listings', async () => {
  const s3 = { addressing: 'auto' as const, accessKeyId: 'id', secretAccessKey: 'secret', credentialsFile: '/none' };
  const { task, env } = withoutKeys({ keep: 1, place: { to: 's3://b', onRootDisk: false, s3 } });
  assert.equal(task, { keep: 1, place: { to: 's3://b', onRootDisk: false, s3: { addressing: 'auto' } } });
  const [found, direct] = [
    await readCredentials(task.place.s3, { AWS_SESSION_TOKEN: 'old', ...env }),
    await readCredentials(s3, {}),
  ];
  assert.equal([found, direct], Array(2).fill({ accessKeyId: 'id', secretAccessKey: 'secret' }));
});

test('credentials come from a file that not everybody may read, or from the environment', async () => {
  await withDir(async (dir) => {
    const file = join(dir, 'credentials');
    writeFileSync(file, '[other]\naws_access_key_id = no\n[default]\naws_access_key_id = id\naws_secret_access_key=se=cret \n', {
      mode: 0o600,
    });
    assert.equal(await readCredentials({ credentialsFile: file }, {}), { accessKeyId: 'id', secretAccessKey: 'se=cret' });
    assert.match(await refused(readCredentials({ credentialsFile: file }, { AWS_PROFILE: 'other' })), /lacks credentials/);
    chmodSync(file, 0o644);
    assert.match(await refused(readCredentials({ credentialsFile: file }, {})), /world-readable: run chmod 600/);
    mkdirSync(join(dir, 'empty'));
    assert.match(await refused(readCredentials({}, {})), /backup.s3.credentialsFile/);
    const env = { AWS_ACCESS_KEY_ID: 'a', AWS_SECRET_ACCESS_KEY: 'b', AWS_SESSION_TOKEN: 'c' };
    assert.equal(await readCredentials({}, env), { accessKeyId: 'a', secretAccessKey: 'b', sessionToken: 'c' });
  });
  assert.match(
    await refused(openTarget({ to: 's3://', onRootDisk: false, s3: { addressing: 'auto' } }, instant)),
    /has no bucket name/,
  );
});

test('an object that the server lists but cannot read is damaged, unlike a throttled one', () =>
  withServer(async (server, backupTarget) => {
    await backupTarget.write('a', pieces('x'), sizeOf);
    for (const [code, expected] of Object.entries({ SlowDownRead: /^Damaged/, SlowDown: /^Server/ })) {
      server.disturb = ({ url }, response) =>
        !url?.includes('?') && !!response.writeHead(503).end(`<Error><Code>${code}</Code></Error>`);
      assert.match(await refused(all(backupTarget.read('a'))), expected);
    }
  }));

test.run();
