/** Clients connected to another node, which forwards their connections unchanged. */
import { once } from 'node:events';
import http2 from 'node:http2';
import https from 'node:https';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import * as assert from 'uvu/assert';
import type { AuditEvent } from '../../../../src/api/audit/audit.ts';
import { parsePolicy } from '../../../../src/api/audit/policy.ts';
import { ApiProxy } from '../../../../src/daemon/api-proxy.ts';
import { listenTcp } from '../../../../src/host/linux/sockets.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import { test } from '../../../support/uvu.ts';
import { testCa } from '../certificates.ts';
import { listeningApi } from '../listening.ts';

const policyOf = (rules: object[]) => parsePolicy({ rules }).policy;
const path = '/api/v1/namespaces/default/configmaps';

async function serve(proxy: ApiProxy, names: string[]) {
  const listener = await listenTcp(
    { address: '127.0.0.1', port: 0 },
    (client, address) => void proxy.accept(client, address, names),
  );
  const close = () => {
    listener.close();
    return proxy.close();
  };
  return { port: listener.port, close };
}

/** An API, and another node that only forwards connections to it. */
async function passing() {
  const ca = await testCa();
  const events: AuditEvent[] = [];
  const sink = { record: (event: AuditEvent) => events.push(event) };
  const it = await listeningApi({
    issuer: ca,
    audit: { policy: policyOf([{ level: 'Metadata' }]), sink, confidential: () => [] },
  });
  const listener = createServer({ allowHalfOpen: true }, (socket) => {
    socket.once('readable', () => {
      const seen = socket.read() as Buffer;
      const end = seen.indexOf(10);
      if (end + 1 < seen.length) socket.unshift(seen.subarray(end + 1));
      void it.api.takeClient(socket, JSON.parse(seen.subarray(0, end).toString()));
    });
  });
  await once(listener.listen(0, '127.0.0.1'), 'listening');
  const to = (listener.address() as AddressInfo).port;
  const relay = {
    connect: async () => {
      const socket = connect({ port: to, host: '127.0.0.1', allowHalfOpen: true });
      await once(socket, 'connect');
      return socket;
    },
  };
  const proxy = new ApiProxy(relay, systemClock, silentLogger);
  const { port, close } = await serve(proxy, ['worker-1', '127.0.0.1']);
  return {
    ...{ it, issuer: ca, events, port },
    async close() {
      const closed = it.close();
      await close();
      listener.close();
      await closed;
    },
  };
}

test('forwarded clients are served like any other, under the names of the node that they connected to', async () => {
  const { it, issuer, events, port, close } = await passing();
  const request = (options: https.RequestOptions) =>
    new Promise<{ message?: string; shown: string }>((resolve, reject) => {
      const requested = https.get({ host: '127.0.0.1', port, path, ca: issuer.ca, agent: false, ...options }, (response) => {
        const shown = String((response.socket as TLSSocket).getPeerCertificate().subjectaltname);
        let text = '';
        response.on('data', (chunk) => {
          text += chunk;
        });
        response.on('end', () => resolve({ ...JSON.parse(text), shown }));
      });
      requested.on('error', reject);
    });
  const someone = await issuer.issue('CN=someone, O=staff');
  const forged = { 'kontiki-user': Buffer.from('{"name":"admin","groups":["system:masters"]}').toString('base64url') };
  const refused = await request({ ...someone, headers: forged });
  assert.match(refused.message ?? '', /User "someone" cannot list/);
  assert.match(refused.shown, /DNS:worker-1/);
  assert.match((await request({ headers: forged })).message ?? '', /User "system:anonymous" cannot list/);
  assert.is((await request({ headers: { authorization: 'Bearer nonsense' } })).message, 'Unauthorized');
  assert.is((await request(it.admin)).message, undefined);
  assert.equal(
    [...new Set(events.flatMap(({ sourceIPs }) => sourceIPs as string[]))],
    ['127.0.0.1'],
    'the audit log knows from where',
  );
  await close();
});

test('a stopping worker accepts no new connections, and waits for pending responses', async () => {
  const sockets = new Set<Socket>();
  const api = createServer((socket) => void sockets.add(socket));
  await once(api.listen(0, '127.0.0.1'), 'listening');
  const relay = {
    connect: async () => {
      const socket = connect({ port: (api.address() as AddressInfo).port, host: '127.0.0.1', allowHalfOpen: true });
      await once(socket, 'connect');
      return socket;
    },
  };
  const proxy = new ApiProxy(relay, systemClock, silentLogger, 60_000);
  const { port, close } = await serve(proxy, []);
  const [asking, idle] = [connect(port, '127.0.0.1'), connect(port, '127.0.0.1')];
  asking.write('how are you?');
  while (sockets.size < 2) await once(api, 'connection');
  const requested = await Promise.race(
    [...sockets].map(async (socket) => {
      for await (const chunk of socket.iterator({ destroyOnReturn: false })) if (String(chunk).includes('?')) break;
      return socket;
    }),
  );
  const closed = close();
  const refused = connect(port, '127.0.0.1');
  const [error] = (await once(refused, 'error')) as [NodeJS.ErrnoException];
  assert.is(error.code, 'ECONNREFUSED');
  await once(idle.resume(), 'close');
  requested.write('well');
  const [response] = (await once(asking, 'data')) as [Buffer];
  assert.is(String(response), 'well');
  await Promise.all([once(asking, 'close'), closed]);
  for (const socket of sockets) socket.destroy();
  api.close();
});

test('a watch over HTTP/2 goes on until the API ends', async () => {
  const { it, issuer, port, close } = await passing();
  const session = http2.connect(`https://127.0.0.1:${port}`, { ca: issuer.ca, ...it.admin });
  session.on('error', () => undefined);
  const watch = session.request({ ':path': `${path}?watch=true` });
  watch.on('error', () => undefined).resume();
  const [head] = (await once(watch, 'response')) as [http2.IncomingHttpHeaders];
  assert.is(head[':status'], 200);
  const idle = new https.Agent({ keepAlive: true });
  const request = https.get({ host: '127.0.0.1', port, path: '/livez', ca: issuer.ca, agent: idle });
  ((await once(request, 'response')) as [NodeJS.ReadableStream])[0].resume();
  const ended = once(session, 'close');
  await close();
  await ended;
  idle.destroy();
});

test.run();
