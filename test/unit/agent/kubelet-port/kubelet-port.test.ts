/** The kubelet port: authorization, and conflicts with another process. */
import { once } from 'node:events';
import https from 'node:https';
import { type AddressInfo, createServer } from 'node:net';
import * as assert from 'uvu/assert';
import { KubeletPort, type KubeletPortOptions } from '../../../../src/agent/kubelet-port/kubelet-port.ts';
import type { NodeConfig } from '../../../../src/config/config.ts';
import { examineKubeletPort } from '../../../../src/doctor/kubelet-port.ts';
import { linuxHost } from '../../../../src/host/linux/index.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import type { SubjectAccessReview, TokenReview } from '../../../../src/machinery/kinds/types.ts';
import { createCa, type IssuedCertificate, issueCertificate } from '../../../../src/records/pki.ts';
import { freePort } from '../../../support/free-port.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';

const ca = await createCa(linuxHost(), 'ca');
const issue = (commonName: string, organizations: string[], usage: 'server' | 'client', by = ca) =>
  issueCertificate(
    by,
    { commonName, organizations, usage, names: usage === 'server' ? ['127.0.0.1'] : [], days: 1 },
    linuxHost(),
  );
const tls = { ca: ca.cert, ...(await issue('one', [], 'server')) };

/** Who may use which subresources of the node. */
const rights: Record<string, string[]> = { prometheus: ['metrics'], admin: ['proxy'], 'system:node:two': ['proxy'] };
const requested: string[] = [];
const client = {
  async create(_: unknown, review: object) {
    const { spec } = review as TokenReview | SubjectAccessReview;
    if ('token' in spec) {
      requested.push('token');
      const username = Object.keys(rights).find((name) => spec.token === `token-of-${name}`);
      // Only the leaver's token has a record.
      const jti = `JTI=00000000-0000-${username === 'leaver' ? 8 : 4}000-8000-000000000000`;
      const user = { username, groups: ['system:authenticated'], extra: { 'authentication.kubernetes.io/credential-id': [jti] } };
      return { status: username ? { authenticated: true, user } : { user: {} } };
    }
    const { verb, resource, subresource = '', name } = spec.resourceAttributes!;
    requested.push(`${spec.user} ${verb} ${subresource}`);
    return { status: { allowed: resource === 'nodes' && name === 'one' && !!rights[spec.user!]?.includes(subresource) } };
  },
} as unknown as KubeletPortOptions['client'];

async function open(more: Partial<KubeletPortOptions> = {}) {
  const listening = Promise.withResolvers<void>();
  const port = await freePort();
  const kubelet = new KubeletPort({
    ...{ nodeName: 'one', address: '127.0.0.1', port, client, clock: systemClock, logger: silentLogger },
    respond: (request, response) => response.end(`${request.method} ${request.url}`),
    warn: () => undefined,
    onChange: () => listening.resolve(),
    ...more,
  });
  return { kubelet, port, listening: listening.promise };
}

interface Caller {
  token?: string;
  certificate?: IssuedCertificate;
  method?: string;
}

function send(port: number, path: string, { token, certificate, method = 'GET' }: Caller = {}): Promise<[number, string]> {
  return new Promise((resolve, reject) => {
    const headers = token === undefined ? {} : { authorization: `Bearer ${token}` };
    const trust = { ca: ca.cert, ...certificate, agent: false };
    const request = https.request({ host: '127.0.0.1', port, path, method, headers, ...trust }, async (response) => {
      resolve([response.statusCode!, (await response.toArray()).join('')]);
    });
    request.once('error', reject).end();
  });
}

test('only who may use the fitting subresource of the node gets an answer', async () => {
  const { kubelet, port } = await open();
  kubelet.renewTls(tls);
  try {
    const prometheus = { token: 'token-of-prometheus' };
    const admin = { certificate: await issue('admin', [], 'client') };
    for (const path of ['/metrics', '/healthz', '/pods', '/']) assert.is((await send(port, path))[0], 401, path);
    assert.is((await send(port, '/metrics', { token: 'guessed' }))[0], 401);
    const foreign = await issue('admin', [], 'client', await createCa(linuxHost(), 'ca'));
    assert.is((await send(port, '/pods', { certificate: foreign }))[0], 401, 'of another authority');
    assert.equal(await send(port, '/metrics/cadvisor?a=1', prometheus), [200, 'GET /metrics/cadvisor?a=1']);
    const refusal = 'Forbidden (user=prometheus, verb=get, resource=nodes, subresource(s)=[pods proxy])\n';
    assert.equal(await send(port, '/pods', prometheus), [403, refusal]);
    assert.is((await send(port, '/metrics/../pods', prometheus))[0], 403, 'dots lead nowhere else');
    assert.is((await send(port, '/constructor', prometheus))[0], 403);
    assert.equal(await send(port, '/pods', admin), [200, 'GET /pods']);
    assert.equal(await send(port, '/containerLogs/a/b/c?follow=1', admin), [200, 'GET /logs/a/b/c?follow=1']);
    assert.is((await send(port, '/metrics', admin))[0], 403, 'proxy is another permission');
    assert.is((await send(port, '/images', admin))[0], 404, 'the agent answers that to the API alone');
    assert.is((await send(port, '/pods', { ...admin, method: 'POST' }))[0], 405);
    const node = { certificate: await issue('system:node:two', ['system:nodes'], 'client') };
    assert.is((await send(port, '/pods', node))[0], 403, "nodes may not read each other's kubelet API");
  } finally {
    await kubelet.close();
  }
});

test('the API is asked once for a while, and sooner after a refusal', async () => {
  const clock = new ManualClock(Date.now());
  const { kubelet, port } = await open({ clock });
  kubelet.renewTls(tls);
  try {
    const prometheus = { token: 'token-of-prometheus' };
    requested.length = 0;
    for (let round = 0; round < 3; round++) await send(port, '/metrics', prometheus);
    assert.equal(requested, ['token', 'prometheus get metrics']);
    await send(port, '/stats/summary', prometheus);
    await clock.advance(11_000);
    await send(port, '/stats/summary', prometheus);
    assert.equal(requested.slice(2), ['prometheus get stats', 'prometheus get stats']);
    await clock.advance(120_000);
    await send(port, '/metrics', prometheus);
    assert.equal(requested.slice(4), ['token', 'prometheus get metrics']);
  } finally {
    await kubelet.close();
  }
});

test('the expiry of a certificate is checked for each request, not only in the handshake', async () => {
  const clock = new ManualClock(Date.now());
  const { kubelet, port } = await open({ clock });
  kubelet.renewTls(tls);
  try {
    const certificate = await issue('admin', [], 'client');
    assert.is((await send(port, '/pods', { certificate }))[0], 200);

    clock.offMs = 2 * 86_400_000;
    assert.is((await send(port, '/pods', { certificate }))[0], 401);
    assert.is((await send(port, '/metrics', { certificate, token: 'token-of-prometheus' }))[0], 200);
  } finally {
    await kubelet.close();
  }
});

for (const kind of ['certificate', 'token'])
  test(`a revoked ${kind} is rejected at once, and its log stream ends`, async () => {
    const clock = new ManualClock(Date.now());
    const { kubelet, port } = await open({ clock, respond: (_, response) => void response.writeHead(200).write('a line') });
    kubelet.renewTls(tls);
    try {
      const caller: Caller =
        kind === 'token' ? { token: 'token-of-leaver' } : { certificate: await issue('leaver', [], 'client') };
      rights.leaver = ['proxy'];
      const headers = caller.token ? { authorization: `Bearer ${caller.token}` } : {};
      const trust = { ca: ca.cert, ...caller.certificate, headers, agent: false };
      const request = https.get({ host: '127.0.0.1', port, path: '/containerLogs/a/b/c?follow=1', ...trust });
      const [response] = await once(request, 'response');
      await once(response, 'data');
      const broken = once(response, 'error');
      rights.leaver = [];
      await clock.advance(1_000);
      assert.match(String((await broken)[0]), 'aborted');
      assert.is((await send(port, '/pods', caller))[0], 403);
    } finally {
      await kubelet.close();
    }
  });

const configOf = (kubeletPort: number) =>
  ({ nodeName: 'one', nodeIp: '127.0.0.1', api: { address: '0.0.0.0' }, agent: { kubeletPort } }) as NodeConfig;

test('a port in use by another process is reported, and bound once it is free', async () => {
  const clock = new ManualClock(Date.now());
  const warnings: string[] = [];
  let changed = Promise.withResolvers<void>();
  const { kubelet, port } = await open({ clock, warn: (text) => warnings.push(text), onChange: () => changed.resolve() });
  const other = createServer((socket) => socket.resume().end('what?')).listen(port, '127.0.0.1');
  await once(other, 'listening');
  assert.is(kubelet.port, port, 'nothing is known against it');
  kubelet.renewTls(tls);
  await changed.promise;
  assert.is(kubelet.port, 0);
  const [finding] = await examineKubeletPort(configOf(port));
  assert.match(warnings.join(), new RegExp(`port ${port} is in use by another process`));
  assert.equal([finding?.state, finding?.message.includes(`port ${port} is in use by another process`)], ['warning', true]);
  await new Promise((resolve) => other.close(resolve));
  changed = Promise.withResolvers();
  await clock.advance(10_000);
  await changed.promise;
  const [code] = await send(port, '/metrics', { token: 'token-of-prometheus' });
  const [later] = await examineKubeletPort(configOf(port));
  await kubelet.close();
  assert.equal([kubelet.port, code, warnings.length, later?.state], [port, 200, 1, 'good']);
  assert.equal(await examineKubeletPort(configOf(port)), [], 'nobody has it');
});

test('doctor does not take a hung agent for another process', async () => {
  await using hung = createServer((socket) => socket.resume()).listen(0, '127.0.0.1');
  await once(hung, 'listening');
  const [finding] = await examineKubeletPort(configOf((hung.address() as AddressInfo).port), 50);
  assert.is(finding?.state, 'unknown');
});

test.run();
