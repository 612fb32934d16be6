/** gRPC probes against a server that speaks the health protocol. */
import { once } from 'node:events';
import http2 from 'node:http2';
import { type AddressInfo, connect } from 'node:net';
import { mock } from 'node:test';
import * as assert from 'uvu/assert';
import { decodeResponse, encodeRequest, grpcProbe } from '../../../src/agent/pods/probes/linux/grpc-probe.ts';
import { test } from '../../support/uvu.ts';
import { AgentLab, image } from './support/agent-lab.ts';

const statuses: Record<string, number> = { '': 1, up: 1, down: 2 };
const requested: string[] = [];
const server = http2.createServer();
server.on('stream', (stream: http2.ServerHttp2Stream, headers) => {
  const chunks: Buffer[] = [];
  stream.on('error', () => {});
  stream.on('data', (chunk: Buffer) => chunks.push(chunk));
  stream.on('end', () => {
    const service = Buffer.concat(chunks).subarray(7).toString();
    requested.push(`${headers[':path']} ${service}`);
    if (service === 'silent') return;
    const status = statuses[service];
    stream.respond({ ':status': 200, 'content-type': 'application/grpc' }, { waitForTrailers: true });
    stream.on('wantTrailers', () => {
      if (service === 'old') stream.sendTrailers({ 'grpc-status': '12', 'grpc-message': 'unknown%20service' });
      else stream.sendTrailers({ 'grpc-status': status === undefined ? '5' : '0', 'grpc-message': status ? '' : 'unknown' });
    });
    // The compressed flag, the length, an unknown field, then field 1 as a number.
    if (status !== undefined) stream.write(Buffer.from([0, 0, 0, 0, 5, 0x12, 1, 7, 8, status]));
    stream.end();
  });
});
let port: number;
test.before(async () => {
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  port = (server.address() as AddressInfo).port;
});
test.after(() => {
  server.close();
});

const check = (service: string, timeoutMs = 60_000) =>
  grpcProbe({ host: '127.0.0.1', port, service }, timeoutMs, new AbortController().signal);

test('a service that serves passes, with its name or without', async () => {
  assert.equal(await check(''), { ok: true, message: '' });
  assert.equal(await check('up'), { ok: true, message: '' });
  assert.equal(requested, ['/grpc.health.v1.Health/Check ', '/grpc.health.v1.Health/Check up']);
});

test('every other response fails with a reason', async () => {
  assert.is((await check('down')).message, 'service unhealthy (responded with "NOT_SERVING")');
  assert.is((await check('none')).message, 'error: health rpc probe failed: code 5: unknown');
  assert.match((await check('old')).message, /does not implement the grpc health protocol .*: unknown service$/);
  // No server can listen on a client's port.
  const client = connect(port, '127.0.0.1');
  await once(client, 'connect');
  const target = { host: '127.0.0.1', port: client.localPort!, service: '' };
  const refused = await grpcProbe(target, 60_000, new AbortController().signal);
  client.destroy();
  assert.match(refused.message, /^error: failed to connect to service at "127\.0\.0\.1:\d+": .*ECONNREFUSED/);
});

test('a service that was asked and does not answer in time fails', async () => {
  mock.timers.enable({ apis: ['setTimeout'] });
  try {
    const silent = check('silent', 1_000);
    while (!requested.at(-1)?.endsWith('silent')) await new Promise((resolve) => setImmediate(resolve));
    mock.timers.tick(1_000);
    assert.is((await silent).message, 'timeout: health rpc did not complete within 1s');
  } finally {
    mock.timers.reset();
  }
});

test('a probe ends when its container does', async () => {
  const ending = new AbortController();
  const probe = grpcProbe({ host: '127.0.0.1', port, service: 'silent' }, 60_000, ending.signal);
  ending.abort(new Error('ended'));
  assert.is(await probe.catch((error: Error) => error.message), 'ended');
});

test('the messages are those of the protocol', () => {
  assert.equal([...encodeRequest('')], [0, 0, 0, 0, 0]);
  assert.equal([...encodeRequest('ab')], [0, 0, 0, 0, 4, 0x0a, 2, 97, 98]);
  assert.equal([...encodeRequest('x'.repeat(300)).subarray(0, 8)], [0, 0, 0, 1, 47, 0x0a, 0xac, 2]);
  assert.is(decodeResponse(Buffer.from([0, 0, 0, 0, 0])), 0);
  assert.is(decodeResponse(Buffer.from([0, 0, 0, 0, 2, 8, 1])), 1);
  for (const bad of [[], [1, 0, 0, 0, 0], [0, 0, 0, 0, 9, 8, 1], [0, 0, 0, 0, 1, 8], [0, 0, 0, 0, 2, 0x12, 9]])
    assert.is(decodeResponse(Buffer.from(bad)), undefined);
});

test('a container is ready when its service serves', async () => {
  const probe = (service: string) => ({ grpc: { port, service }, periodSeconds: 1, failureThreshold: 1 });
  const container = { name: 'main', image, command: ['sleep', '1000'] };
  const hostNetwork = true;
  // Not earlier: an agent would lose the timers that it sets while a test has replaced them.
  const lab = await AgentLab.open();
  try {
    await lab.createPod('serving', { hostNetwork, containers: [{ ...container, readinessProbe: probe('up') }] });
    await lab.createPod('refusing', { hostNetwork, containers: [{ ...container, readinessProbe: probe('down') }] });
    await lab.running('serving');
    await lab.podUntil('refusing', 'is unhealthy', ({ containerStatuses }) => {
      const hasUnhealthyEvent = lab.events.some(({ pod, reason }) => pod === 'refusing' && reason === 'Unhealthy');
      return hasUnhealthyEvent && containerStatuses?.[0]?.ready === false;
    });
  } finally {
    await lab.close();
  }
});

test.run();
