import { execFileSync } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import type { ServerResponse } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createServer } from 'node:tls';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import * as assert from 'uvu/assert';
import type { Executor } from '../../../src/host/executor.ts';
import { createExecutor } from '../../../src/host/linux/executor/executor.ts';
import { ImageError, type ImageErrorCode } from '../../../src/images/errors.ts';
import { createImageStore } from '../../../src/images/image-store.ts';
import { localPuller } from '../../../src/images/puller/local-puller.ts';
import { parseChallenges } from '../../../src/images/registry/registry-token.ts';
import type { ImageStore } from '../../../src/images/types.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { type Clock, systemClock } from '../../../src/lib/time/clock.ts';
import { test } from '../../support/uvu.ts';
import { testCa } from '../../unit/api/certificates.ts';
import { emptied, entry, image, layer, sha256 } from './image-fixtures.ts';
import { hurriedClock, TestRegistry } from './test-registry.ts';

const never = new AbortController().signal;
const shared = layer(entry('base', 'b'.repeat(10_000)));
const built = image([layer(entry('app', 'a'))]);
/** For tests that depend on each layer being unpacked by its own process. */
const layered = image([shared, layer(entry('app', 'a'))]);
/** Pauses between attempts, in milliseconds. */
const pauses: number[] = [];
const clock: Clock = {
  ...hurriedClock,
  setTimer(delayMs, callback) {
    if (delayMs < 10_000) pauses.push(delayMs);
    return hurriedClock.setTimer(delayMs, callback);
  },
};
let executor: Executor;
let dir: string;
let registry: TestRegistry;
let store: ImageStore;

test.before(async () => {
  executor = await createExecutor({ logger: silentLogger });
});
test.after(() => executor.close());
test.before.each(async () => {
  dir = mkdtempSync(join(tmpdir(), 'kontiki-pull-'));
  registry = new TestRegistry();
  await registry.start();
  const insecureRegistries = [registry.host];
  // A puller process would not use this clock.
  const newPuller = () => localPuller({ clock, logger: silentLogger });
  store = await createImageStore({ dataDir: dir, executor, insecureRegistries, newPuller, logger: silentLogger, clock });
});
test.after.each(async () => {
  await registry.stop();
  await emptied(join(dir, 'images/tmp'));
  execFileSync('rm', ['-rf', dir]);
});

const pull = (name: string, ...credentials: { username: string; password: string }[]) =>
  store.pull(`${registry.host}/team/app${name}`, new Map([[registry.host, credentials]]), never);

async function fails(code: ImageErrorCode, promise: Promise<unknown>): Promise<string> {
  const error = await promise.then(
    () => undefined,
    (thrown: unknown) => thrown,
  );
  assert.instance(error, ImageError);
  assert.is((error as ImageError).code, code);
  return (error as ImageError).message;
}

test('a tag is pulled with every compression; name and digest find it', async () => {
  for (const packLayer of [gzipSync, zstdCompressSync, (content: Buffer) => content]) {
    const digest = registry.add('1', built, packLayer as (content: Buffer) => Buffer);
    const pulled = await pull(':1');
    assert.is(pulled.id, built.id);
    assert.equal(pulled.references, [`${registry.host}/team/app:1`]);
    assert.equal(pulled.digests, [`${registry.host}/team/app@${digest}`]);
    assert.is((await store.find(`${registry.host}/team/app@${digest}`))?.id, built.id);
    await store.remove(built.id);
  }
});

test('a digest is pulled without giving the image a tag', async () => {
  const digest = registry.add('1', built);
  const pulled = await pull(`:1@${digest}`);
  assert.equal([pulled.references, pulled.digests.length], [[], 1]);
  assert.is(registry.count('manifests/1'), 0, 'the digest decides, not the tag');
});

test('what is here already is not fetched again', async () => {
  registry.add('1', layered);
  registry.add('2', image([shared, layer(entry('app', 'newer'))]));
  await pull(':1');
  registry.requests.length = 0;
  await pull(':2');
  assert.is(registry.count('blobs/'), 2, 'a config and one layer');
});

test('a name that means the same still costs one HEAD, which no registry counts; one that moved is pulled', async () => {
  const digest = registry.add('1', built);
  await pull(':1');
  await pull(`@${digest}`);
  registry.requests.length = 0;
  assert.is((await pull(':1')).id, built.id);
  assert.is((await pull(`@${digest}`)).id, built.id);
  assert.equal(registry.requests, [`HEAD /v2/team/app/manifests/1`, `HEAD /v2/team/app/manifests/${digest}`]);

  const newer = image([layer(entry('app', 'newer'))]);
  registry.add('1', newer);
  assert.is((await pull(':1')).id, newer.id);
  // Some registries do not support HEAD, or return no digest.
  registry.before = ({ method }, response) => {
    if (method === 'HEAD') response.writeHead(405).end();
    return method === 'HEAD';
  };
  assert.is((await pull(':1')).id, newer.id);
  registry.tags.delete('1');
  assert.match(await fails('ImagePull', pull(':1')), 'not found');
});

test('a tag is resolved without pulling, also on registries without HEAD', async () => {
  const name = `${registry.host}/team/app:1`;
  const resolveTag = () => store.tagDigest(name, undefined, never);
  const first = registry.add('1', built);
  assert.is(await resolveTag(), `${registry.host}/team/app@${first}`);
  assert.equal(registry.requests, ['HEAD /v2/team/app/manifests/1']);
  const second = registry.add('1', image([layer(entry('app', 'newer'))]));
  registry.before = ({ method }, response) => {
    if (method === 'HEAD') response.writeHead(405).end();
    return method === 'HEAD';
  };
  assert.is(await resolveTag(), `${registry.host}/team/app@${second}`);
  assert.equal(await store.list(), []);
  registry.tags.delete('1');
  assert.match(await fails('ImagePull', resolveTag()), 'not found');
});

test('pulls of one image at once share the work', async () => {
  registry.add('1', built);
  const pulled = await Promise.all([pull(':1'), pull(':1'), pull(':1')]);
  assert.equal(
    pulled.map(({ id }) => id),
    [built.id, built.id, built.id],
  );
  assert.is(registry.count('manifests/'), 1);
});

test('while a pull is under way, what has come can be asked for', async () => {
  registry.add('1', built);
  const name = `${registry.host}/team/app:1`;
  registry.before = ({ url = '' }, response) => {
    const content = registry.blobs.get(url.slice(url.lastIndexOf('/') + 1));
    if (content?.[0] !== 0x1f) return false; // Not a compressed layer.
    response.writeHead(200).write(content.subarray(0, 1));
    const timer = setInterval(() => {
      if (!store.progress(name)?.arrivedBytes) return;
      clearInterval(timer);
      response.end(content.subarray(1));
    }, 5);
    return true;
  };
  await pull(':1');
  assert.is(store.progress(name), undefined);
});

test('the image for this host is taken from an index, and the digest is that of the index', async () => {
  const manifest = registry.blobs.get(registry.add('1', built))!;
  const architecture = process.arch === 'x64' ? 'amd64' : process.arch;
  const describe = (digest: string, platform: object) => ({ mediaType: 'm', digest, size: manifest.length, platform });
  const index = (entries: object[]) => Buffer.from(JSON.stringify({ schemaVersion: 2, manifests: entries }));
  const foreign = describe(`sha256:${'0'.repeat(64)}`, { os: 'linux', architecture: 's390x' });
  const bytes = index([foreign, describe(`sha256:${sha256(manifest)}`, { os: 'linux', architecture })]);
  registry.tags.set('all', { bytes, type: 'application/vnd.oci.image.index.v1+json' });
  const pulled = await pull(':all');
  assert.is(pulled.id, built.id);
  assert.equal(pulled.digests, [`${registry.host}/team/app@sha256:${sha256(bytes)}`]);
  registry.tags.set('none', { bytes: index([foreign]), type: 'application/vnd.oci.image.index.v1+json' });
  assert.match(await fails('ImagePull', pull(':none')), 'available: linux/s390x');
});

test('the index decides the platform of a cross-compiled image, also after an export', async () => {
  const crossed = image(built.layers, {}, { architecture: 's390x' });
  const digest = registry.add('1', crossed);
  const platform = { os: 'linux', architecture: process.arch === 'x64' ? 'amd64' : process.arch };
  const manifests = [{ digest, size: registry.blobs.get(digest)!.length, platform }];
  registry.tags.set('all', {
    bytes: Buffer.from(JSON.stringify({ manifests })),
    type: 'application/vnd.oci.image.index.v1+json',
  });
  assert.is((await pull(':all')).id, crossed.id);

  const file = join(dir, 'export.tar');
  await store.exportArchive(crossed.id, never, ({ content }) => writeFile(file, content));
  await store.remove(crossed.id);
  assert.equal((await store.importArchive(file, never))[0]?.references, [`${registry.host}/team/app:all`]);
});

test('an index for another architecture is reported before any layer is fetched', async () => {
  const digest = registry.add('wasm', image([shared], {}, { architecture: 'wasm' }));
  const index = { schemaVersion: 2, manifests: [{ digest, size: registry.blobs.get(digest)!.length }] };
  registry.tags.set('1', { bytes: Buffer.from(JSON.stringify(index)), type: 'application/vnd.oci.image.index.v1+json' });
  assert.match(await fails('ImagePull', pull(':1')), /app:1: no match for platform linux\/amd64; available: linux\/wasm$/);
  assert.is(registry.requests.length, 3, 'the index, the manifest and the config');
});

test('what is missing or forbidden fails at once, in words', async () => {
  assert.match(await fails('ImagePull', pull(':missing')), /team\/app:missing: not found/);
  assert.is(registry.requests.length, 1);
  registry.before = (_, response) => {
    response.writeHead(403).end();
    return true;
  };
  assert.match(await fails('ImagePull', pull(':1')), /access denied.*there are no credentials for 127/);
  await fails('InvalidImageName', pull(':-'));
});

test('a busy registry, a cut connection and damaged content are tried again', async () => {
  registry.add('1', layered);
  let problem = 0;
  registry.before = (request, response) => {
    problem++;
    if (problem === 1) response.writeHead(503).end();
    else if (problem === 2) request.socket.destroy();
    else if (problem === 5 && request.url?.includes('blobs')) response.writeHead(200).end('damaged');
    else if (problem === 6) {
      response.writeHead(200, { 'content-length': 10_000 }).write('half');
      setImmediate(() => request.socket.destroy());
    } else return false;
    return true;
  };
  assert.is((await pull(':1')).id, layered.id);
  assert.ok(problem >= 8);
});

test('a registry that stays broken is given up with its reason', async () => {
  registry.before = (_, response) => {
    response.writeHead(500).end();
    return true;
  };
  assert.match(await fails('ImagePull', pull(':1')), 'returned status 500');
  assert.is(registry.requests.length, 5);
});

test('an unreachable registry is reported at once, whatever credentials there are', async () => {
  registry.add('1', built);
  await pull(':1');
  await registry.stop();
  const credentials = ['a', 'b'].map((username) => ({ username, password: 'p' }));
  // The first pull may hit a closed keep-alive connection, which proves nothing about the registry.
  for (const tag of [':1', ':2']) {
    pauses.length = 0;
    const message = await fails('ImagePull', pull(tag, ...credentials));
    assert.match(message, /^http:\/\/127\.0\.0\.1:\d+: connect ECONNREFUSED 127\.0\.0\.1:\d+$/);
  }
  assert.equal(pauses, []);
  await registry.start();
});

test('a registry that goes down during a pull is retried for a while', async () => {
  registry.add('1', built);
  registry.before = ({ url = '' }) => {
    const isBlob = url.includes('blobs');
    if (isBlob) void registry.stop();
    return isBlob;
  };
  pauses.length = 0;
  assert.match(await fails('ImagePull', pull(':1')), 'ECONNREFUSED');
  assert.equal(pauses, [250, 500, 1_000, 2_000]);
  await registry.start();
});

test("a registry's error is reported verbatim, and its requested delay is honored", async () => {
  registry.add('1', built);
  const busy = [{ 'retry-after': '2' }, { 'retry-after': new Date(systemClock.wallMs() + 4_500).toUTCString() }];
  const errors = [{ code: 'TOOMANYREQUESTS', message: 'You have reached your\npull rate limit.' }];
  const refuse = (response: ServerResponse, status: number, headers = {}) => {
    response.writeHead(status, headers).end(JSON.stringify({ errors }));
    return true;
  };
  registry.before = (_, response) => busy.length > 0 && refuse(response, 429, busy.shift());
  pauses.length = 0;
  assert.is((await pull(':1')).id, built.id);
  assert.is(pauses[0], 2_000);
  assert.ok(pauses[1]! > 1_000 && pauses[1]! <= 4_500, `${pauses[1]}`);

  registry.requests.length = 0;
  registry.before = (_, response) => refuse(response, 429, { 'retry-after': '3600' });
  const limited = await store.pull(`${registry.host}/team/app:2`, undefined, never).catch((error: ImageError) => error);
  assert.instance(limited, ImageError);
  const expectedMessage = `http://${registry.host} returned status 429 (You have reached your pull rate limit.)`;
  assert.equal([(limited as ImageError).message, (limited as ImageError).fields.retryAfterMs], [expectedMessage, 3_600_000]);
  assert.is(registry.requests.length, 1, 'nobody is asked again before');
  registry.before = (_, response) => refuse(response, 404);
  assert.match(await fails('ImagePull', pull(':2')), /app:2: not found \(You have reached/);
});

test('content is never taken on trust', async () => {
  const digest = registry.add('1', built);
  registry.blobs.set(digest, registry.blobs.get(registry.add('2', image([shared])))!);
  assert.match(await fails('ImagePull', pull(`@${digest}`)), 'sent a manifest with digest');
  const endless = registry.add('3', image([layer(entry('endless', 'e'))]));
  const manifest = JSON.parse(registry.blobs.get(endless)!.toString()) as { layers: { digest: string }[] };
  registry.blobs.set(manifest.layers[0]!.digest, Buffer.alloc(100_000));
  assert.match(await fails('ImagePull', pull(':3')), 'exceeds the limit of');
});

test('a pull without remaining waiters is aborted', async () => {
  registry.add('1', built);
  const pending = Promise.withResolvers<void>();
  const closed = Promise.withResolvers<void>();
  registry.before = (request) => {
    pending.resolve();
    request.on('close', () => closed.resolve());
    return true;
  };
  const abort = new AbortController();
  const pulling = store.pull(`${registry.host}/team/app:1`, undefined, abort.signal);
  await pending.promise;
  abort.abort(new Error('enough'));
  await pulling.then(
    () => assert.unreachable(),
    (error) => assert.is(error.message, 'enough'),
  );
  await closed.promise;
});

test('Basic and token authentication: works with credentials, and reports their absence', async () => {
  registry.add('1', built);
  const basic = `Basic ${Buffer.from('user:secret').toString('base64')}`;
  const challenge = (response: ServerResponse, header: string) => {
    response.writeHead(401, { 'www-authenticate': header }).end();
    return true;
  };
  registry.before = ({ headers }, response) => headers.authorization !== basic && challenge(response, 'Basic realm="r"');
  const credentials = { username: 'user', password: 'secret' };
  assert.match(await fails('ImagePull', pull(':1')), 'imagePullSecrets');
  assert.is((await pull(':1', credentials)).id, built.id);
  await store.remove(built.id);

  registry.before = ({ url, headers }, response) => {
    if (url?.startsWith('/token')) {
      const { searchParams } = new URL(url, 'http://x');
      const allowed = headers.authorization === basic && searchParams.get('scope') === 'repository:team/app:pull';
      response.writeHead(allowed ? 200 : 401).end(JSON.stringify({ token: 'tok' }));
      return true;
    }
    const header = `Bearer realm="http://${registry.host}/token",service="s, with comma",scope="repository:team/app:pull"`;
    return headers.authorization !== 'Bearer tok' && challenge(response, header);
  };
  assert.match(await fails('ImagePull', pull(':1')), 'requires credentials');
  const wrong = { username: 'user', password: 'wrong' };
  assert.match(await fails('ImagePull', pull(':1', wrong)), 'rejected the credentials');
  assert.is((await pull(':1', credentials)).id, built.id);
  assert.is(registry.count('/token'), 3, 'one token serves the whole pull');
  assert.is((await pull(':1', wrong, credentials)).id, built.id, 'one after the other is tried');
});

test('a token whose answer is cut off is asked for again', async () => {
  registry.add('1', built);
  let cuts = 1;
  registry.before = ({ url, headers, socket }, response) => {
    if (url?.startsWith('/token')) {
      const token = JSON.stringify({ token: 'tok' });
      response.writeHead(200, { 'content-length': token.length });
      if (cuts-- <= 0) response.end(token);
      else response.write('{', () => socket.destroy());
      return true;
    }
    if (headers.authorization === 'Bearer tok') return false;
    response.writeHead(401, { 'www-authenticate': `Bearer realm="http://${registry.host}/token"` }).end();
    return true;
  };
  assert.is((await pull(':1')).id, built.id);
  assert.is(registry.count('/token'), 2);
});

test('challenges are read with their quotes and commas', () => {
  assert.equal(parseChallenges('Bearer realm="https://a/t",service="x, \\"y\\"" , Basic realm=r'), [
    { scheme: 'bearer', parameters: { realm: 'https://a/t', service: 'x, "y"' } },
    { scheme: 'basic', parameters: { realm: 'r' } },
  ]);
  assert.equal(parseChallenges(''), []);
});

test('a registry on the host itself needs neither TLS nor a trusted certificate', async () => {
  registry.add('1', built);
  const dataDir = join(dir, 'another');
  const plain = await createImageStore({ dataDir, executor, insecureRegistries: [], logger: silentLogger, clock });
  const from = (host: string, tag = '1') => plain.pull(`${host}/team/app:${tag}`, new Map(), never);
  assert.is((await from(registry.host)).id, built.id);
  assert.is(await fails('ImagePull', from(registry.host, '2')), `${registry.host}/team/app:2: not found`);

  const ca = await testCa();
  const secure = createServer(await ca.issue('CN=r', ['registry.test']), (socket) => {
    const [host, port] = registry.host.split(':');
    const onward = connect(Number(port), host);
    for (const end of [socket, onward]) end.on('error', () => [socket, onward].map((each) => each.destroy()));
    onward.pipe(socket).pipe(onward);
  });
  await new Promise<void>((resolve) => secure.listen(0, '127.0.0.1', resolve));
  try {
    registry.add('3', image([layer(entry('app', 'by TLS'))]));
    const { port } = secure.address() as AddressInfo;
    assert.is((await from(`localhost:${port}`, '3')).references[0], `localhost:${port}/team/app:3`);
  } finally {
    secure.close();
  }
});

test.run();
