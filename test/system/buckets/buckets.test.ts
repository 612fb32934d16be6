/** Backups in real S3 servers, directly and behind proxies. The long form adds SeaweedFS, object locks and killed uploads. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect } from 'node:net';
import { join, resolve } from 'node:path';
import { pipeline } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { createServer } from 'node:tls';
import * as assert from 'uvu/assert';
import { oneChunk } from '../../../src/backup/chunks.ts';
import { encrypted, newRecoveryKey } from '../../../src/backup/encryption.ts';
import { maintainPoints } from '../../../src/backup/points/maintain.ts';
import { backupName } from '../../../src/backup/state-names.ts';
import { type BackupTarget, openRepository, openTarget } from '../../../src/backup/targets/index.ts';
import { S3Target } from '../../../src/backup/targets/s3.ts';
import { writeChecked } from '../../../src/backup/volumes/blobs.ts';
import { saveBackup } from '../../../src/cluster/backup/linux/tasks.ts';
import { errorCode, errorMessage } from '../../../src/lib/errors.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { blocksOf, readGuide } from '../../long/ordinary/page.ts';
import { isLongForm } from '../../support/long-form.ts';
import { until } from '../../support/until.ts';
import { test } from '../../support/uvu.ts';
import { backUpImage, restoredImage } from '../../support/volume-backups.ts';
import { clusterRecords, snapshotPieces, write } from '../../unit/cluster/backup/recovery/cluster-files.ts';
import { Terminal } from '../manual/reader.ts';
import { resumesState } from './restarts.ts';
import { account, clientOf, configure, makeBucket, placeAt, proxies, type Running, servers } from './servers.ts';

const day = 86_400_000;
/** The least that S3 allows. */
const partBytes = 5 << 20;
const clusterId = '01234567';

const started = new Map<keyof typeof servers, Promise<Running>>();
function running(name: keyof typeof servers): Promise<Running> {
  if (!started.has(name)) started.set(name, servers[name]());
  return started.get(name)!;
}
test.after(async () => {
  for (const server of started.values()) await (await server)[Symbol.asyncDispose]();
});

const namesIn = async (target: BackupTarget, dir: string) => (await target.list(dir)).map(({ name }) => name);

/** Makes each kind of request, with each character that is special in a URL or in XML. */
async function keepsBackups(endpoint: string, bucket: string, name: string): Promise<void> {
  const client = clientOf(endpoint, bucket);
  const prefix = `${name} (ü!*'+&=~,@$)/`;
  const target = new S3Target({ client, prefix, partBytes });
  await target.examine('write');

  const { recipient, secret } = await newRecoveryKey();
  const names = [0, 1, 2].map((each) => backupName(each * day, clusterId));
  for (const name of names) await saveBackup(target, name, encrypted(oneChunk(randomBytes(1_000)), recipient));
  const { removed } = await maintainPoints(target, { clusterId, retention: { keep: 2 } });
  assert.equal([removed, await namesIn(target, '')], [[names[0]], names.slice(1)]);
  assert.is(await buffer(target.read(names[0]!)).catch(errorCode), 'NoSuchBackup');
  await writeChecked(target, 'empty', Buffer.alloc(0));
  await target.extendLocks(['empty', 'missing'], names[2]!);

  const large = randomBytes(2 * partBytes + 1);
  async function* broken(): AsyncGenerator<Uint8Array> {
    yield large;
    throw new Error('broken off');
  }
  let uploadId: string | undefined;
  const onStarted = async (id: string) => {
    uploadId = id;
  };
  assert.is(await target.write('large', broken(), buffer, { onStarted }).catch(errorMessage), 'broken off');
  const resumption = { uploadId, onStarted: () => Promise.reject(new Error('the upload started again')) };
  assert.ok(large.equals(await target.write('large', oneChunk(large), buffer, resumption)));
  await target.tidy('', () => true);

  const series = { claim: 'b c', encryption: { recipient, salt: 'salt' }, keep: 1 };
  await backUpImage(target, 0, Buffer.from('first'), series);
  const last = await backUpImage(target, day, Buffer.from('second'), series);
  assert.is(String(await restoredImage(target, last.path, secret)), 'second');
  assert.equal([await target.dirs('volumes'), await target.dirs('volumes/a')], [['a'], ['b c']]);

  const whole = [await target.list(''), await target.dirs('')];
  const listing = client.listing.bind(client);
  client.listing = (query) => listing({ ...query, 'max-keys': '2' });
  assert.equal([await target.list(''), await target.dirs('')], whole);
}

for (const name of isLongForm ? (['MinIO', 'SeaweedFS'] as const) : (['MinIO'] as const)) {
  const buckets = isLongForm ? ['open', 'locked'] : ['locked'];
  test(`${name} keeps backups`, async () => {
    for (const bucket of buckets) await keepsBackups((await running(name)).endpoint, bucket, 'direct');
  });

  for (const [proxyName, startProxy] of Object.entries(proxies)) {
    test(`${name} keeps backups behind ${proxyName}`, async () => {
      await using proxy = await startProxy((await running(name)).endpoint);
      for (const bucket of buckets) await keepsBackups(proxy.endpoint, bucket, proxyName);
    });
  }

  test(`the advice for a versioned bucket of ${name} ends once it is followed`, async () => {
    const { endpoint } = await running(name);
    const advice = async (bucket: string) => {
      const target = await openTarget(placeAt(endpoint, `s3://${bucket}/kontiki`), systemClock);
      return (await target.examine!('write')).map(({ code }) => code);
    };
    assert.equal([await advice('open'), await advice('locked')], [[], ['KeepsVersions']]);

    const expiration = '<NoncurrentVersionExpiration><NoncurrentDays>30</NoncurrentDays></NoncurrentVersionExpiration>';
    const rule = `<Rule><ID>a</ID><Status>Enabled</Status><Filter><Prefix>kontiki/</Prefix></Filter>${expiration}</Rule>`;
    await configure(endpoint, 'locked', 'lifecycle', `<LifecycleConfiguration>${rule}</LifecycleConfiguration>`);
    assert.equal(await advice('locked'), []);
  });

  if (!isLongForm) continue;
  test(`a killed upload to ${name} resumes`, async () => {
    const { port, dir } = await running(name);
    for (const bucket of buckets) await resumesState(port, bucket, dir);
  });

  test(`${name} lists more files than a page has`, async () => {
    const client = clientOf((await running(name)).endpoint, 'open');
    const names = Array.from({ length: 1_100 }, (_, index) => `${index}`).sort();
    for (const each of names) await client.text({ method: 'PUT', key: `many/${each}`, body: Buffer.from('x') });
    assert.equal(await namesIn(new S3Target({ client, prefix: '' }), 'many'), names);
  });
}

test("doctor trusts the host's CAs, as backups do", async () => {
  const { port, dir } = await running('MinIO');
  const [key, cert] = [join(dir, 'tls.key'), join(dir, 'tls.crt')];
  const terminal = new Terminal(dir);
  const subject = '-subj /CN=s3 -addext subjectAltName=IP:127.0.0.1';
  await terminal.run(`openssl req -x509 -newkey ed25519 -nodes -keyout ${key} -out ${cert} ${subject}`);
  await using front = createServer({ key: readFileSync(key), cert: readFileSync(cert) }, (client) => {
    // The client leaves without closing its connection.
    pipeline(client, connect(port, '127.0.0.1'), client, () => undefined);
  });
  await once(front.listen(0, '127.0.0.1'), 'listening');

  const place = placeAt(`https://127.0.0.1:${(front.address() as AddressInfo).port}`, 's3://open/trusted');
  const config = { backup: { ...place, every: '6h' }, backupTargetFile: join(dir, 'none') };
  const script = `const { examineBackupTarget } = await import(${JSON.stringify(resolve('src/doctor/backups.ts'))});
    console.log((await examineBackupTarget(${JSON.stringify(config)})).map(({ state }) => state).join());`;
  const states = async (caFile: string) =>
    (await terminal.run(`SSL_CERT_FILE=${caFile} ${process.execPath} --input-type=module`, script)).trim();
  // The hint is that there are no backups yet.
  assert.equal([await states(cert), await states('/dev/null')], ['hint', 'problem']);
});

test('the steps of the manual bring back backups that a stolen node has deleted or overwritten', async () => {
  const { endpoint, dir } = await running('MinIO');
  await makeBucket(endpoint, 'my-backups', false);
  await configure(
    endpoint,
    'my-backups',
    'versioning',
    '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>',
  );
  const { target } = await openRepository({ place: placeAt(endpoint, 's3://my-backups/kontiki') }, systemClock);
  const { recipient, secret } = await newRecoveryKey();
  const state = Buffer.concat(await snapshotPieces([write(1, 1, clusterRecords(clusterId, ['one']))]));
  const [pruned = '', kept = '', forged = ''] = [0, 1, 2].map((each) => backupName(each * day, clusterId));
  for (const name of [pruned, kept]) await saveBackup(target, name, encrypted(oneChunk(state), recipient));
  await target.remove(pruned);
  const volume = await backUpImage(target, day, Buffer.from('orders'), { encryption: { recipient, salt: 'salt' } });

  // The manual's time has whole seconds.
  const beforeTheft = new Date(Math.floor(Date.now() / 1_000 + 1) * 1_000);
  await until(() => Date.now() > beforeTheft.getTime() + 1);
  const removeAll = async (path: string): Promise<void> => {
    for (const name of await namesIn(target, path)) await target.remove(join(path, name));
    for (const name of await target.dirs(path)) await removeAll(join(path, name));
  };
  for (const name of [kept, volume.path]) await writeChecked(target, name, Buffer.from('ransom'));
  await removeAll('');
  for (const name of [kept, forged]) await writeChecked(target, name, Buffer.from('ransom'));

  const home = join(dir, 'home');
  const rescue = join(home, 'rescue');
  mkdirSync(home);
  writeFileSync(join(home, 'recovery.key'), secret);
  const steps = blocksOf(readGuide('stolen-node.md'), 'sh')
    .join('')
    .replace('https://s3.example.com:9000', endpoint)
    .replace('=KEY_ID', `=${account.accessKeyId}`)
    .replace('=SECRET', `=${account.secretAccessKey}`)
    .replace(/\d{4}-\d\d-\d\dT[\d:]+Z/, beforeTheft.toISOString())
    .replaceAll('/mnt/rescue', rescue)
    .replaceAll(/^kontiki /gm, `${resolve('kontiki')} `);
  // The developer's settings for Amazon must play no part.
  const isolation = 'unset $(compgen -v AWS_); export AWS_EC2_METADATA_DISABLED=true';
  assert.match(steps, 'backup verify');
  await new Terminal(home).run(`${isolation}\n${steps}`);

  const copy = await openTarget({ ...placeAt(endpoint, rescue), onRootDisk: true }, systemClock);
  assert.equal(await namesIn(copy, ''), [kept]);
  writeFileSync(join(home, 'config.json'), JSON.stringify({ nodeName: 'new', nodeIp: '127.0.0.1', dataDir: join(home, 'data') }));
  const restore = `${resolve('kontiki')} backup restore ${rescue} --recovery-key recovery.key --config config.json --yes -o json`;
  assert.equal(JSON.parse(await new Terminal(home).run(restore)).outcome.nodes, ['one']);
  assert.is(String(await restoredImage(copy, volume.path, secret)), 'orders');
});

test.run();
