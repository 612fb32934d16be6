/** Downloads from a registry on loopback that breaks, stalls, redirects and answers Range requests badly. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { deserialize, serialize } from 'node:v8';
import { gzipSync } from 'node:zlib';
import * as assert from 'uvu/assert';
import type { ImageError } from '../../../../src/images/errors.ts';
import { type Descriptor, digestOf } from '../../../../src/images/manifest.ts';
import { parseReference } from '../../../../src/images/reference.ts';
import { type BlobSink, Endpoints } from '../../../../src/images/registry/endpoints.ts';
import { noRegistries } from '../../../../src/images/registry/registries.ts';
import { errorCode, errorMessage } from '../../../../src/lib/errors.ts';
import { silentLogger as logger } from '../../../../src/lib/logging/logger.ts';
import { type Clock, systemClock } from '../../../../src/lib/time/clock.ts';
import { until } from '../../../support/until.ts';
import { suite } from '../../../support/uvu.ts';

type Handler = (request: IncomingMessage, response: ServerResponse) => unknown;

const test = suite('registry downloads');
const { signal } = new AbortController();
const content = randomBytes(10_000);
const blob: Descriptor = {
  mediaType: '',
  digest: digestOf(content),
  sizeBytes: content.length,
  annotations: {},
  platform: undefined,
};
const ann = [{ username: 'ann', password: 'secret' }];
const login = `Basic ${btoa('ann:secret')}`;
const servers: Server[] = [];

/** The running timers for silence, with their delays. Tests fire them; pauses elapse at once. */
const stallTimers = new Map<() => void, number>();
const clock: Clock = {
  ...systemClock,
  setTimer(delayMs, callback) {
    if (delayMs < 30_000) return systemClock.setTimer(0, callback);
    stallTimers.set(callback, delayMs);
    return { cancel: () => void stallTimers.delete(callback) };
  },
};

test.after.each(() => {
  for (const server of servers.splice(0)) server.close().closeAllConnections();
});

class MemorySink implements BlobSink {
  bytes: Buffer;
  resets = 0;
  onWrite = () => {};

  constructor(bytes: Buffer = Buffer.alloc(0)) {
    this.bytes = bytes;
  }

  get sizeBytes() {
    return this.bytes.length;
  }

  write(part: Buffer) {
    this.onWrite();
    this.bytes = Buffer.concat([this.bytes, part]);
    assert.ok(this.sizeBytes <= content.length);
  }

  digest = () => digestOf(this.bytes);

  reset() {
    this.bytes = Buffer.alloc(0);
    this.resets++;
  }
}

async function serve(handler: Handler, port = 0) {
  const requests: IncomingMessage[] = [];
  const server = createServer((request, response) => {
    requests.push(request);
    handler(request, response);
  });
  servers.push(server);
  await once(server.listen(port, '127.0.0.1'), 'listening');
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { host, url: `http://${host}`, requests, header: (name: string) => requests.map(({ headers }) => headers[name]) };
}

/** Plain HTTP is found by the fallback for localhost. */
function endpointsAt(host: string, mirrors: string[] = [], logins = ann): Endpoints {
  const reference = parseReference(`${host}/app:1`);
  const credentials = new Map([[host, logins]]);
  const settings = { mirrors: { '*': mirrors }, insecureRegistries: [], registries: noRegistries };
  return new Endpoints({ reference, credentials, ...settings, clock, logger });
}

async function download(endpoints: Endpoints, sink = new MemorySink()): Promise<MemorySink> {
  await endpoints.download(blob, sink, signal);
  assert.ok(sink.bytes.equals(content));
  assert.is(stallTimers.size, 0);
  return sink;
}

const startOf = ({ headers }: IncomingMessage) => Number(/\d+/.exec(headers.range ?? '0'));
const rangeFrom = (start: number) => ({ 'content-range': `bytes ${start}-${content.length - 1}/${content.length}` });
const half = () => new MemorySink(content.subarray(0, 5_000));

/** Obeys Range, and closes the connection after `bytesMax` bytes. */
function sendRange(request: IncomingMessage, response: ServerResponse, bytesMax = Infinity, bytes = content): void {
  const start = startOf(request);
  const rest = bytes.subarray(start);
  response.writeHead(start > 0 ? 206 : 200, { 'content-length': rest.length, ...(start > 0 && rangeFrom(start)) });
  if (rest.length <= bytesMax) response.end(rest);
  else response.write(rest.subarray(0, bytesMax), () => request.socket.end());
}

const challenge = (response: ServerResponse, realm: string) =>
  response.writeHead(401, { 'www-authenticate': `Bearer realm="${realm}"` }).end();

test('a download continues after each break, however many there are', async () => {
  const registry = await serve((request, response) => sendRange(request, response, 1_000));
  await download(endpointsAt(registry.host));
  assert.equal(
    registry.requests.map(startOf),
    Array.from({ length: 10 }, (_, at) => at * 1_000),
  );
});

test('progress renews the attempts; five in a row without it fail', async () => {
  let count = 0;
  const flaky = await serve((request, response) =>
    ++count % 4 ? response.writeHead(503).end() : sendRange(request, response, 2_000),
  );
  await download(endpointsAt(flaky.host));

  const stuck = await serve((request, response) => sendRange(request, response, startOf(request) > 0 ? 0 : 1_000));
  assert.match(await download(endpointsAt(stuck.host)).then(String, errorMessage), 'the connection was closed');
  assert.is(stuck.requests.length, 6);
});

test('the next endpoint continues where a mirror stopped', async () => {
  const mirror = await serve((request, response) =>
    startOf(request) > 0 ? response.writeHead(404).end() : sendRange(request, response, 3_000),
  );
  const registry = await serve(sendRange);
  await download(endpointsAt(registry.host, [mirror.url]));
  assert.equal(registry.requests.map(startOf), [3_000]);
});

test('any answer to a Range request leads to the right bytes', async () => {
  const responses: Record<string, (response: ServerResponse) => unknown> = {
    ignored: (response) => response.end(content),
    refused: (response) => response.writeHead(416).end(),
    earlier: (response) => response.writeHead(206, rangeFrom(4_000)).end(content.subarray(4_000)),
    later: (response) => response.writeHead(206, rangeFrom(6_000)).end(content.subarray(6_000)),
    unnamed: (response) => response.writeHead(206).end(content.subarray(5_000)),
    'the rest as the whole': (response) => response.end(content.subarray(5_000)),
    'the rest as the whole, in chunks': (response) => response.writeHead(200).end(content.subarray(5_000)),
    'the whole as the rest': (response) => response.writeHead(206, rangeFrom(5_000)).end(content),
    'other bytes': (response) => response.writeHead(206, rangeFrom(5_000)).end(content.subarray(0, 5_000)),
  };
  for (const [name, respond] of Object.entries(responses)) {
    const registry = await serve(({ headers }, response) => (headers.range ? respond(response) : response.end(content)));
    assert.instance(await download(endpointsAt(registry.host), half()).catch(errorMessage), MemorySink, name);
  }
});

test('a complete sink costs no request, and wrong content is forgotten', async () => {
  const registry = await serve(sendRange);
  await download(endpointsAt(registry.host), new MemorySink(content));
  assert.is(registry.requests.length, 0);
  assert.is((await download(endpointsAt(registry.host), new MemorySink(Buffer.alloc(100)))).resets, 1);

  const damaged = await serve((request, response) => sendRange(request, response, 4_000, Buffer.alloc(content.length)));
  const sink = new MemorySink();
  assert.match(await download(endpointsAt(damaged.host), sink).then(String, errorMessage), 'digest mismatch');
  assert.equal([sink.resets, sink.sizeBytes], [5, 0]);
});

test("the sink's error ends the download", async () => {
  const registry = await serve(sendRange);
  const sink = new MemorySink();
  sink.onWrite = () => {
    throw Object.assign(new Error('full'), { code: 'ENOSPC' });
  };
  assert.is(await download(endpointsAt(registry.host), sink).catch(errorCode), 'ENOSPC');
  assert.is(registry.requests.length, 1);
});

test('a connection is dead after a time without data, before or after the headers; writing takes no part of them', async () => {
  const stall = () => {
    assert.is(stallTimers.size, 1);
    for (const fire of stallTimers.keys()) fire();
  };
  const registry = await serve((request, response) => {
    if (registry.requests.length === 1) response.writeHead(200).write(content.subarray(0, 100));
    else if (registry.requests.length === 2) stall();
    else sendRange(request, response);
  });
  const sink = new MemorySink();
  sink.onWrite = () => {
    assert.is(stallTimers.size, 0);
    if (sink.sizeBytes === 0) setImmediate(stall);
  };

  await download(endpointsAt(registry.host), sink);
  assert.equal(registry.requests.map(startOf), [0, 100, 100]);
});

test('after an attempt that got nothing, the next waits longer, before or after the headers', async () => {
  for (const sendsHeaders of [false, true]) {
    const waits: number[] = [];
    const registry = await serve(async (request, response) => {
      if (registry.requests.length === 1) return sendRange(request, response);

      const [first] = stallTimers.keys();
      waits.push(...stallTimers.values());
      if (waits.length > 1) return sendRange(request, response);
      if (sendsHeaders) {
        response.flushHeaders();
        await until(() => !stallTimers.has(first!) && stallTimers.size === 1);
      }
      for (const fire of stallTimers.keys()) fire();
    });
    const endpoints = endpointsAt(registry.host);
    await endpoints.blob(blob, signal);

    await download(endpoints);
    assert.equal(waits, [45_000, 300_000]);
  }
});

test("a registry's first answer gets a second, longer attempt, and no third", async () => {
  for (const stalls of [1, 2]) {
    const waits: number[] = [];
    const registry = await serve((_, response) => {
      waits.push(...stallTimers.values());
      if (waits.length > stalls) response.end(content);
      else for (const fire of stallTimers.keys()) fire();
    });
    const outcome = await endpointsAt(registry.host)
      .blob(blob, signal)
      .then(digestOf, ({ fields }: ImageError) => fields.refusal);
    assert.equal([outcome, waits], [stalls === 1 ? blob.digest : 'failing', [45_000, 300_000]]);
  }
});

test('a registry that is silent about a tag is away after one attempt, also if it has answered before', async () => {
  for (const hasServed of [false, true]) {
    const waits: number[] = [];
    const registry = await serve(({ method }, response) => {
      if (method === 'GET') return response.end(content);
      waits.push(...stallTimers.values());
      for (const fire of stallTimers.keys()) fire();
    });
    const endpoints = endpointsAt(registry.host);
    if (hasServed) await endpoints.blob(blob, signal);

    const isAway = await endpoints.digest('1', signal).catch(({ fields }: ImageError) => fields.isAway);
    assert.equal([isAway, waits], [true, [45_000]]);
  }
});

test('an image that may be only at an unreachable mirror is away, unless the registry rejects a login', async () => {
  const silent = await serve(() => {
    for (const fire of stallTimers.keys()) fire();
  });
  const isAway = async (status: number, logins: typeof ann) => {
    const { host } = await serve((_, response) => response.writeHead(status).end());
    const endpoints = endpointsAt(host, [silent.url], logins);
    const resolving = endpoints.digest('1', signal).then(() => endpoints.manifest('1', signal));
    return resolving.then(String, ({ fields }: ImageError) => fields.isAway === true);
  };
  assert.equal([await isAway(404, ann), await isAway(403, []), await isAway(403, ann)], [true, true, false]);
});

test('a layer that no endpoint has comes from its URLs, which get no credentials and cost no endpoint', async () => {
  const files = await serve((request, response) => {
    if (request.url === '/layer?v=1') sendRange(request, response);
    else response.writeHead(401, { 'www-authenticate': 'Basic realm="r"' }).end();
  });
  const lacking: Handler = (_, response) => response.writeHead(404).end();
  const [mirror, registry] = [await serve(lacking), await serve(lacking)];
  const endpoints = endpointsAt(registry.host, [mirror.url]);

  const sink = new MemorySink();
  await endpoints.download({ ...blob, urls: [`${files.url}/private`, `${files.url}/layer?v=1`] }, sink, signal);
  assert.ok(sink.bytes.equals(content));
  assert.equal(files.header('authorization').filter(Boolean), []);
  assert.is(endpoints.snapshot().endpoints.length, 2);

  const failing = endpoints.download({ ...blob, urls: [`${files.url}/private`] }, new MemorySink(), signal);
  assert.is(await failing.catch(({ fields }: ImageError) => fields.refusal), 'damaged', 'no pull secret would help');
});

test('a silent mirror takes none of the time of the registry, whose own answer says whether it is away', async () => {
  const silent = await serve(() => {
    for (const fire of stallTimers.keys()) fire();
  });
  const healthy = await serve((_, response) => response.writeHead(200, { 'docker-content-digest': blob.digest }).end());
  assert.is(await endpointsAt(healthy.host, [silent.url]).digest('1', signal), blob.digest);
  assert.is(silent.requests.length, 1);

  const isAway = async (ofMirror: number, ofRegistry: Handler) => {
    const mirror = await serve((_, response) => response.writeHead(ofMirror).end());
    const endpoints = endpointsAt((await serve(ofRegistry)).host, [mirror.url]);
    const resolving = endpoints.digest('1', signal).then(() => endpoints.manifest('1', signal));
    return resolving.then(String, (error: ImageError) => error.fields.isAway === true);
  };
  assert.is(await isAway(404, ({ socket }) => socket.destroy()), true);
  assert.is(await isAway(503, ({ headers }, response) => challenge(response, `http://${headers.host}/token`)), false);
});

test('tokens and signed URLs that expire during a download are renewed', async () => {
  for (const expiredStatus of [401, 403]) {
    let epoch = 0;
    const storage = await serve((request, response) => {
      if (request.url !== `/${epoch}`) return response.writeHead(403).end();
      epoch++;
      return sendRange(request, response, 1_000);
    });
    const registry = await serve(({ url, headers: { authorization } }, response) => {
      if (url?.startsWith('/token')) response.end(JSON.stringify({ token: `${epoch}` }));
      else if (authorization === `Bearer ${epoch}`) response.writeHead(307, { location: `${storage.url}/${epoch}` }).end();
      else if (authorization && expiredStatus === 403) response.writeHead(403).end();
      else challenge(response, `${registry.url}/token`);
    });

    await download(endpointsAt(registry.host));
    assert.equal(storage.header('authorization'), Array(10).fill(undefined));
  }
});

test('a host that the registry redirects to gets its own token, without the credentials', async () => {
  const moved = await serve((request, response) => {
    if (request.url?.startsWith('/token')) response.end('{"token": "own"}');
    else if (request.headers.authorization === 'Bearer own') sendRange(request, response);
    else challenge(response, `${moved.url}/token`);
  });
  const registry = await serve(({ url, headers }, response) => {
    if (headers.authorization !== login) response.writeHead(401, { 'www-authenticate': 'Basic realm="r"' }).end();
    else response.writeHead(302, { location: url === '/here' ? moved.url : '/here' }).end();
  });

  await download(endpointsAt(registry.host));
  assert.equal(moved.header('authorization'), [undefined, undefined, 'Bearer own']);
});

test("a token service's redirect keeps the credentials only on its host", async () => {
  const other = await serve((_, response) => response.end('{"token": "t"}'));
  const tokens = await serve(({ url }, response) =>
    response.writeHead(307, { location: url === '/new' ? other.url : '/new' }).end(),
  );
  const registry = await serve((request, response) =>
    request.headers.authorization ? sendRange(request, response) : challenge(response, tokens.url),
  );

  await download(endpointsAt(registry.host));
  assert.equal([tokens.header('authorization'), other.header('authorization')], [[login, login], [undefined]]);
});

test('a loop of redirects ends, and an unreachable target is named', async () => {
  const loop = await serve((_, response) => response.writeHead(307, { location: '/' }).end());
  assert.match(await download(endpointsAt(loop.host)).then(String, errorMessage), 'too many redirects');

  const storage = await serve(sendRange);
  servers.pop()!.close();
  const registry = await serve((_, response) => response.writeHead(307, { location: storage.url }).end());
  assert.match(await download(endpointsAt(registry.host)).then(String, errorMessage), `redirected to ${storage.url}`);
});

test('a snapshot continues with the endpoints, the scheme and the token that were found, on one connection', async () => {
  const mirror = await serve((_, response) => response.writeHead(404).end());
  const registry = await serve((request, response) => {
    if (request.url?.startsWith('/token')) response.end('{"token": "t"}');
    else if (request.headers.authorization) sendRange(request, response);
    else challenge(response, `${registry.url}/token`);
  });
  const first = endpointsAt(registry.host, [mirror.url]);
  await first.blob(blob, signal);

  await download(new Endpoints({ snapshot: deserialize(serialize(first.snapshot())), clock, logger }));
  assert.equal([mirror.requests.length, registry.requests.length], [1, 4]);
  assert.is(new Set(registry.requests.map(({ socket }) => socket)).size, 1);
});

test('a response that a proxy has compressed is decoded', async () => {
  const registry = await serve((_, response) => response.writeHead(200, { 'content-encoding': 'gzip' }).end(gzipSync(content)));
  await download(endpointsAt(registry.host));
});

test('a registry works on a port that browsers block', async () => {
  const onPort = (port: number) => serve(sendRange, port);
  const registry = await Promise.any([10080, 6566, 6665, 6697].map(onPort));
  await download(endpointsAt(registry.host));
});

test.run();
