/** A worker agent's relay in front of a real API: the caller's identity is preserved, and a lost node gives a clear error. */
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import http from 'node:http';
import http2 from 'node:http2';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import * as assert from 'uvu/assert';
import { createRelay } from '../../../../src/api/index.ts';
import type { Relay } from '../../../../src/api/types.ts';
import { deferred } from '../../../../src/lib/async/deferred.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import { createHttpClient } from '../../../../src/machinery/client/http-client.ts';
import { configMaps, services } from '../../../../src/machinery/resources/resources.ts';
import { suite } from '../../../support/uvu.ts';
import { type ListeningApi, listeningApi } from '../listening.ts';

const path = '/api/v1/namespaces/default/configmaps';
const json = { 'content-type': 'application/json' };
const configMap = (name: string) => JSON.stringify({ metadata: { name }, data: { a: 'b' } });

type Target = string | undefined | Promise<string> | (() => Promise<string>);

interface Relayed {
  it: ListeningApi;
  relay: Relay;
  dir: string;
  /** The socket of a relay that sends requests as an administrator. */
  adminSocket: string;
  agentSocket: string;
  /** Sets the target of further requests; undefined for none. */
  lead(socket: Target): void;
  /** Cuts all open connections. */
  cut(): void;
  /** How many connections were made to the other node. */
  connections(): number;
  close(): Promise<void>;
}

const node = { name: 'system:node:here', groups: ['system:nodes'] };

const test = suite<Relayed>('relay');

test.before.each(async (context) => {
  const it = await listeningApi();
  const dir = await mkdtemp(join(tmpdir(), 'ktk-relay-'));
  const entry = `${dir}/entry`;
  // The first listener takes the user that the relay names. Requests on the second are always the agent's.
  const listeners = [true, false].map((namesUsers) =>
    createServer({ allowHalfOpen: true }, (socket) => it.api.takeMember(socket, { user: node, namesUsers })),
  );
  await Promise.all(listeners.map((listener, n) => once(listener.listen(n === 0 ? entry : `${dir}/agents`), 'listening')));
  let to: Target = entry;
  const sockets = new Set<Socket>();
  const relay = createRelay({
    connect: async () => {
      if (to === undefined) throw new Error('no control-plane node can be reached');
      const socket = connect(await (typeof to === 'function' ? to() : to));
      sockets.add(socket);
      await once(socket, 'connect');
      return socket;
    },
    // Frozen, so what the relay has learned never goes stale.
    clock: { ...systemClock, monotonicMs: () => 0 },
    logger: silentLogger,
  });
  const [adminSocket, agentSocket] = [`${dir}/admin`, `${dir}/agent`];
  await relay.listenSocket(adminSocket, { name: 'admin', groups: ['system:masters'] });
  await relay.listenSocket(agentSocket, node);
  Object.assign(context, {
    ...{ it, relay, dir, adminSocket, agentSocket },
    lead: (socket: Target) => {
      to = socket;
    },
    cut: () => {
      for (const socket of sockets) socket.destroy();
    },
    connections: () => sockets.size,
    async close() {
      await relay.close();
      for (const listener of listeners) listener.close();
      await it.close();
      await rm(dir, { recursive: true });
    },
  });
});
test.after.each((context) => context.close());

interface RequestOptions {
  method?: string;
  headers?: Record<string, string>;
  body?: string;
}

/** One request to the relay, by an administrator. */
function sendRequest(
  { adminSocket }: Relayed,
  url: string,
  options: RequestOptions = {},
): Promise<{ code: number; text: string; whole: boolean }> {
  const { method = 'GET', headers = {}, body } = options;
  return new Promise((resolve, reject) => {
    const length = body === undefined ? {} : { 'content-length': String(Buffer.byteLength(body)) };
    const outgoing = http.request(
      { socketPath: adminSocket, path: url, method, headers: { ...length, ...headers }, agent: false },
      (response) => {
        let text = '';
        response.on('error', () => undefined);
        response.on('data', (chunk) => {
          text += chunk;
        });
        response.once('close', () => resolve({ code: response.statusCode ?? 0, text, whole: response.complete }));
      },
    );
    outgoing.on('error', reject);
    outgoing.end(body);
  });
}

const messageOf = ({ text }: { text: string }) => (JSON.parse(text) as { message: string }).message;

test('reads, writes and errors are those of the other node', async (context) => {
  const made = await sendRequest(context, path, { method: 'POST', headers: json, body: configMap('one') });
  assert.is(made.code, 201);
  assert.is(context.it.store.revision, Number(JSON.parse(made.text).metadata.resourceVersion));
  assert.is((await sendRequest(context, `${path}/one`)).code, 200);
  assert.is((await sendRequest(context, `${path}/two`)).code, 404);
  assert.is((await sendRequest(context, path, { method: 'POST', headers: json, body: '{' })).code, 400);
  assert.is((await sendRequest(context, `${path}/one`, { method: 'DELETE' })).code, 200);
});

test('a watch goes on event by event, and many at once', async (context) => {
  const open = () => http.get({ socketPath: context.adminSocket, path: `${path}?watch=true&resourceVersion=0`, agent: false });
  const watches = await Promise.all(
    Array.from({ length: 20 }, async () => ((await once(open(), 'response')) as [http.IncomingMessage])[0]),
  );
  assert.is((await sendRequest(context, path, { method: 'POST', headers: json, body: configMap('seen') })).code, 201);
  for (const watch of watches) {
    const lines = createInterface({ input: watch })[Symbol.asyncIterator]();
    for (;;) {
      const event = JSON.parse((await lines.next()).value as string);
      if (event.object.metadata.name === 'seen') break;
    }
    watch.destroy();
  }
});

test('reads and watches share a connection, which breaks for all of them, and writes have their own', async (context) => {
  const { adminSocket, connections, cut } = context;
  const watch = async () => {
    const asking = http.get({ socketPath: adminSocket, path: `${path}?watch=true&resourceVersion=0`, agent: false });
    return ((await once(asking, 'response')) as [http.IncomingMessage])[0];
  };
  const watches = await Promise.all(Array.from({ length: 20 }, watch));
  assert.is((await sendRequest(context, path)).code, 200);
  assert.is(connections(), 1);
  assert.is((await sendRequest(context, path, { method: 'POST', headers: json, body: configMap('one') })).code, 201);
  const made = connections();
  assert.ok(made > 1);
  const ends = watches.map(
    (one) =>
      new Promise((resolve) =>
        one
          .on('error', () => undefined)
          .resume()
          .once('close', resolve),
      ),
  );
  cut();
  await Promise.all(ends);
  assert.is(
    watches.some(({ complete }) => complete),
    false,
  );
  (await watch()).destroy();
  assert.is(connections(), made + 1);
});

test('the agent acts as its node, whatever identity is claimed', async (context) => {
  const { agentSocket, adminSocket, dir, lead } = context;
  const client = createHttpClient({ socketPath: agentSocket });
  await client.list(services, { namespace: 'default' });
  await client.create(configMaps, { metadata: { name: 'x', namespace: 'default' } }).then(
    () => assert.unreachable(),
    (error: Error) => assert.match(error.message, /User "system:node:here" cannot create/),
  );
  client.close();
  context.cut();
  lead(`${dir}/agents`);
  const forged = createHttpClient({ socketPath: adminSocket });
  await forged.create(configMaps, { metadata: { name: 'x', namespace: 'default' } }).then(
    () => assert.unreachable(),
    (error: Error) => assert.match(error.message, /User "system:node:here" cannot create/),
  );
  forged.close();
});

test('without a serving node the response is 503 at once, and later requests succeed again', async (context) => {
  const { dir, lead } = context;
  lead(undefined);
  const refused = await sendRequest(context, path, { method: 'POST', headers: json, body: configMap('late') });
  assert.is(refused.code, 503);
  assert.match(messageOf(refused), /no control-plane node can be reached/);
  lead(`${dir}/entry`);
  assert.is((await sendRequest(context, path, { method: 'POST', headers: json, body: configMap('late') })).code, 201);
});

/** A node that accepts connections and calls `onData` for each. */
async function dying(dir: string, onData: (socket: Socket) => void): Promise<{ socket: string; server: Server }> {
  const server = createServer((socket) => {
    socket.on('error', () => undefined);
    socket.once('data', () => onData(socket));
  });
  const socket = `${dir}/dying`;
  await new Promise<void>((resolve) => server.listen(socket, resolve));
  return { socket, server };
}

test('what was lost is asked for elsewhere', async (context) => {
  const { dir, lead } = context;
  // From here on the relay knows a revision, and sends only the requests that it forwards.
  assert.is((await sendRequest(context, path, { method: 'POST', headers: json, body: configMap('known') })).code, 201);
  context.cut();
  let lost = 0;
  const { socket, server } = await dying(dir, (connection) => {
    lost++;
    connection.destroy();
    lead(`${dir}/entry`);
  });
  lead(socket);
  assert.is((await sendRequest(context, path)).code, 200);
  assert.is(lost, 1);
  lead(socket);
  context.cut();
  assert.is((await sendRequest(context, path, { method: 'POST', headers: json, body: configMap('unknown') })).code, 201);
  assert.is(lost, 2);
  server.close();
});

/** Forwards requests to the real API, and dies at the first response byte of a write, which has taken effect by then. */
async function forgetful(dir: string, lost: () => void): Promise<{ socket: string; server: Server }> {
  const server = createServer((socket) => {
    const behind = connect(`${dir}/entry`);
    let written = false;
    socket.on('error', () => undefined);
    behind.on('error', () => undefined);
    socket.on('data', (data) => {
      written ||= data.includes('kontiki-write');
    });
    socket.pipe(behind);
    behind.on('data', (data) => {
      if (!written) return void socket.write(data);
      lost();
      socket.destroy();
      behind.destroy();
    });
  });
  const socket = `${dir}/forgetful`;
  await new Promise<void>((resolve) => server.listen(socket, resolve));
  return { socket, server };
}

test('a write whose answer was lost has one effect, and is answered with what it did, whatever came since', async (context) => {
  const { it, dir, lead } = context;
  const made: { revision: number; meanwhile: () => Promise<unknown> } = { revision: 0, meanwhile: async () => undefined };
  let losses = 0;
  const { socket, server } = await forgetful(dir, () => {
    losses++;
    made.revision = it.store.revision;
    // The next node is found only after another write.
    lead(made.meanwhile().then(() => `${dir}/entry`));
  });
  /** A write that takes effect but whose response is lost. */
  const write = async (url: string, options: RequestOptions, meanwhile = async (): Promise<unknown> => undefined) => {
    made.meanwhile = meanwhile;
    context.cut();
    lead(socket);
    const before = it.store.revision;
    const response = await sendRequest(context, url, options);
    assert.is(made.revision, before + 1, 'it took effect once, before it was lost');
    return { ...response, object: JSON.parse(response.text) };
  };
  const patchOf = (body: unknown) => ({
    method: 'PATCH',
    headers: { 'content-type': 'application/json-patch+json' },
    body: JSON.stringify(body),
  });
  const put = (data: Record<string, string>) =>
    it.request(`${path}/one`, { method: 'PUT', headers: json, body: JSON.stringify({ metadata: { name: 'one' }, data }) });

  const one = await write(path, { method: 'POST', headers: json, body: configMap('one') }, () => put({ a: 'changed' }));
  assert.is(one.code, 201);
  assert.equal(one.object.data, { a: 'b' }, 'as it was created, though it was changed since');
  assert.is(one.object.metadata.resourceVersion, String(made.revision));
  const now = (await it.request(`${path}/one`)).json<{ metadata: { uid: string }; data: object }>();
  assert.is(now.metadata.uid, one.object.metadata.uid);
  assert.equal(now.data, { a: 'changed' });

  const named = JSON.stringify({ metadata: { generateName: 'some-' } });
  const some = await write(path, { method: 'POST', headers: json, body: named });
  assert.is(some.code, 201);
  const names = (await it.request(path))
    .json<{ items: { metadata: { name: string } }[] }>()
    .items.map(({ metadata }) => metadata.name);
  assert.equal(
    names.filter((name) => name.startsWith('some-')),
    [some.object.metadata.name],
  );

  const patched = await write(`${path}/one`, patchOf([{ op: 'move', from: '/data/a', path: '/data/b' }]));
  assert.is(patched.code, 200, 'a second time it would have failed');
  assert.equal(patched.object.data, { b: 'changed' });

  const version = patched.object.metadata.resourceVersion;
  const updated = { metadata: { name: 'one', resourceVersion: version }, data: { c: 'd' } };
  const put2 = await write(`${path}/one`, { method: 'PUT', headers: json, body: JSON.stringify(updated) }, () => put({ e: 'f' }));
  assert.is(put2.code, 200, 'a second time it would have been a conflict');
  assert.equal(put2.object.data, { c: 'd' });

  const again = { method: 'POST', headers: json, body: configMap('one') };
  const deleted = await write(`${path}/one`, { method: 'DELETE' }, () => it.request(path, again));
  assert.is(deleted.code, 200);
  assert.is(deleted.object.details.uid, one.object.metadata.uid);
  assert.is((await it.request(`${path}/one`)).code, 200, 'the one that was made since is still there');
  assert.is(losses, 5);

  context.cut();
  lead(socket);
  made.meanwhile = async () => undefined;
  const all = await sendRequest(context, path, { method: 'DELETE' });
  assert.is(all.code, 503, 'a collection is deleted by many writes');
  assert.match(messageOf(all), /may still have taken effect/);
  server.close();
});

/** Sends a create as a member's relay does, and returns the status code. */
async function relayed(dir: string, write: string, body: string): Promise<number | undefined> {
  const user = Buffer.from(JSON.stringify({ name: 'admin', groups: ['system:masters'] })).toString('base64url');
  const headers = { ...json, 'kontiki-user': user, 'kontiki-write': write };
  const client = http.request({ socketPath: `${dir}/entry`, path, method: 'POST', headers });
  client.end(body);
  const [response] = (await once(client, 'response')) as [http.IncomingMessage];
  response.resume();
  return response.statusCode;
}

test('a write that no node has accepted yet takes effect once, or not at all when it comes late', async ({ it, dir }) => {
  const id = '0123-abcd';
  const since = it.store.revision;
  const send = (attempt: number, name: string) => relayed(dir, `${id} ${attempt} ${since}`, configMap(name));
  assert.is(await send(2, 'one'), 201, 'the first attempt was never heard of');
  assert.is(await send(3, 'one'), 201, 'and has its outcome from now on');
  assert.is(await send(1, 'two'), 503, 'what was under way is given up where it meets the one that took it over');
  assert.is((await it.request(`${path}/two`)).code, 404);
  const forged = { ...json, 'kontiki-write': `${id} 2 ${since}` };
  assert.is(
    (await it.request(path, { method: 'POST', headers: forged, body: configMap('three') })).code,
    201,
    'a client has no ids',
  );
});

/** Makes as many writes as the store remembers. */
async function forgetAll({ store }: ListeningApi): Promise<void> {
  for (let n = 0; n < 10_000; n++) {
    await store.write({ conditions: [], operations: [{ type: 'put', key: '/much', value: Buffer.from(`${n}`) }] });
  }
}

const generated = JSON.stringify({ metadata: { generateName: 'some-' } });
const countOf = async ({ request }: ListeningApi) => (await request(path)).json<{ items: unknown[] }>().items.length;

test('a write whose outcome was forgotten before another node took it over is not repeated', async (context) => {
  const { it, dir, lead } = context;
  const before = await countOf(it);
  const { socket, server } = await forgetful(dir, () => lead(forgetAll(it).then(() => `${dir}/entry`)));
  lead(socket);
  const response = await sendRequest(context, path, { method: 'POST', headers: json, body: generated });
  assert.is(response.code, 503);
  assert.match(messageOf(response), /may have taken effect/);
  assert.is(await countOf(it), before + 1);
  server.close();
});

test('a late write has no effect, even when its takeover by another node was forgotten', async ({ it, dir }) => {
  const before = await countOf(it);
  const since = it.store.revision;
  assert.is(await relayed(dir, `0123-abcd 2 ${since}`, generated), 201);
  await forgetAll(it);
  assert.is(await relayed(dir, `0123-abcd 1 ${since}`, generated), 503);
  assert.is(await countOf(it), before + 1);
});

test('a relay that closes ends watches, and finishes a write that has come already', async (context) => {
  const { relay, dir, adminSocket, lead } = context;
  const asking = http.get({ socketPath: adminSocket, path: `${path}?watch=true`, agent: false });
  const [watch] = (await once(asking, 'response')) as [http.IncomingMessage];
  watch.on('error', () => undefined).resume();
  const ended = new Promise((resolve) => watch.once('close', resolve));
  const pendingTarget = deferred<string>();
  const requested = deferred<void>();
  lead(() => {
    requested.resolve();
    return pendingTarget.promise;
  });
  const write = sendRequest(context, path, { method: 'POST', headers: json, body: configMap('late') });
  await requested.promise;
  const closed = relay.close();
  await ended;
  pendingTarget.resolve(`${dir}/entry`);
  assert.is((await write).code, 201);
  await closed;
});

test('an answer that breaks off is not taken for a whole one', async (context) => {
  const { dir, lead } = context;
  const server = http2.createServer(({ stream }, response) => {
    response.write('{"a":', () => stream.session?.ping(() => stream.session?.destroy()));
  });
  await once(server.listen(`${dir}/dying`), 'listening');
  lead(`${dir}/dying`);
  const { code, whole } = await sendRequest(context, path);
  assert.is(code, 200);
  assert.is(whole, false);
  server.close();
});

test.run();
