/** Certificates of webhooks, extension servers and OIDC providers are verified as Go's clients do. */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import https from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import * as assert from 'uvu/assert';
import { Upstreams } from '../../../../src/api/upstream/upstream.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import { suite } from '../../../support/uvu.ts';
import { testCa } from '../certificates.ts';

const test = suite('trust in upstream servers');
const root = await testCa();
const middle = await testCa(root);
const own = await middle.issue('CN=hook');
const server = https.createServer({ key: own.key, cert: `${own.cert}\n${middle.ca}` }, (_, response) => response.end('welcome'));
const stop = new AbortController();
const dir = mkdtempSync(join(tmpdir(), 'kontiki-trust-'));

test.before(() => new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve)));
test.after(() => {
  stop.abort(new Error('end of test'));
  server.close();
  rmSync(dir, { recursive: true });
});

const portOf = () => (server.address() as AddressInfo).port;

async function respondWith(ca: string): Promise<string> {
  const agents = { connect: () => Promise.reject(new Error('no agents here')) };
  const upstreams = new Upstreams({ agents, clock: systemClock, closing: stop.signal });
  const serverAddress = () => ({ type: 'address' as const, host: '127.0.0.1', port: portOf() });
  const request = { method: 'GET', path: '/', headers: {}, body: Buffer.alloc(0), bytesMax: 100, signal: stop.signal };
  return upstreams.request({ key: ca, destination: serverAddress, tls: { serverName: '127.0.0.1', ca } }, request).then(
    ({ body }) => String(body),
    (error: { code: string }) => error.code,
  );
}

test('a bundle may hold the root, an intermediate or the certificate of the server itself', async () => {
  assert.is(await respondWith(root.ca), 'welcome');
  assert.is(await respondWith(middle.ca), 'welcome');
  assert.is(await respondWith(own.cert), 'welcome');
  const untrustedCa = await testCa();
  assert.is(await respondWith(untrustedCa.ca), 'CERT_SIGNATURE_FAILURE');
});

test('hundreds of requests that are given up while their connections begin end nothing else', async () => {
  const agents = { connect: () => Promise.reject(new Error('no agents here')) };
  const upstreams = new Upstreams({ agents, clock: systemClock, closing: stop.signal });
  const gone = new AbortController();
  const serverAddress = () => ({ type: 'address' as const, host: '127.0.0.1', port: portOf() });
  const request = { method: 'GET', path: '/', headers: {}, body: Buffer.alloc(0), bytesMax: 100, signal: gone.signal };
  const of = { key: 'many', destination: serverAddress, tls: { serverName: '127.0.0.1', ca: root.ca } };
  const all = Array.from({ length: 300 }, () => upstreams.request(of, request));
  setImmediate(() => gone.abort(new Error('given up')));
  assert.ok((await Promise.allSettled(all)).some(({ status }) => status === 'rejected'));
  // An unhandled error would crash this process meanwhile.
  for (let n = 0; n < 5; n++) assert.is(await respondWith(root.ca), 'welcome');
});

test('without a bundle the host’s trust store is used', async () => {
  const file = join(dir, 'company.crt');
  writeFileSync(file, root.ca);
  // The trust store is read once per process.
  const program = `
    import { Upstreams } from '${new URL('../../../../src/api/upstream/upstream.ts', import.meta.url)}';
    import { systemClock } from '${new URL('../../../../src/lib/time/clock.ts', import.meta.url)}';
    const stop = new AbortController();
    const upstreams = new Upstreams({ clock: systemClock, closing: stop.signal });
    const place = () => ({ type: 'address', host: '127.0.0.1', port: ${portOf()} });
    const asked = { method: 'GET', path: '/', headers: {}, body: Buffer.alloc(0), bytesMax: 100, signal: stop.signal };
    const server = { key: 'a', destination: place, tls: { serverName: '127.0.0.1' } };
    console.log(await upstreams.request(server, asked).then(({ body }) => String(body), ({ code }) => code));
    stop.abort(new Error('done'));`;
  const respond = async (environment: object) => {
    const options = { env: { ...process.env, ...environment } };
    const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], options);
    return stdout.trim();
  };
  assert.is(await respond({ SSL_CERT_FILE: file }), 'welcome');
  assert.match(await respond({}), /^(UNABLE_TO|SELF_SIGNED)/);
});

test.run();
