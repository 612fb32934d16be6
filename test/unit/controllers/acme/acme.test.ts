/** Certificates that the cluster orders from an ACME CA on loopback. */
import { execFile } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import * as assert from 'uvu/assert';
import { AcmeClient } from '../../../../src/controllers/acme/client.ts';
import { acmeController } from '../../../../src/controllers/acme/index.ts';
import { bindingIn, dueInMs, pauseAfterMs } from '../../../../src/controllers/acme/plan.ts';
import { ControllerContext } from '../../../../src/controllers/context.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { systemRandom } from '../../../../src/lib/random.ts';
import { type Clock, delay, systemClock } from '../../../../src/lib/time/clock.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { challengeRouting, thumbprintAnnotation, wantedCertificates } from '../../../../src/routing/ingress/acme.ts';
import { test } from '../../../support/uvu.ts';
import { admissionWorld } from '../../api/admission-objects.ts';
import { testCa } from '../../api/certificates.ts';
import { acmeCa } from './acme-server.ts';

const dayMs = 86_400_000;

test('an Ingress that requests a certificate gets one, or a reason why not', async () => {
  const { client, make, nodeHealth } = await admissionWorld();
  const classOf = () => client.get(r.ingressClasses, 'kontiki');
  // Answers as the nodes do: with the account thumbprint from the class.
  const node = createServer(async (request, response) => {
    const { metadata } = await classOf();
    const isOurs = request.headers.host !== 'elsewhere.test';
    response.end(isOurs ? `${request.url?.split('/').pop()}.${metadata.annotations?.[thumbprintAnnotation]}` : 'nothing');
  });
  node.listen(0, '127.0.0.1');
  await once(node, 'listening');
  const customer = { keyId: 'customer-7', hmacKey: 'c2VjcmV0LW9mLWEtY3VzdG9tZXI_' };
  const ca = await acmeCa(() => (node.address() as AddressInfo).port, 90 * dayMs, customer);
  const stopping = new AbortController();
  /** Callbacks due within minutes; the test decides when they run. */
  const soon: (() => void)[] = [];
  const clock: Clock = {
    ...systemClock,
    setTimer(delayMs, callback) {
      if (delayMs < 60_000 || delayMs > 600_000) return systemClock.setTimer(delayMs, callback);
      soon.push(callback);
      return { cancel: () => undefined };
    },
  };
  const common = {
    client,
    nodeHealth,
    clock,
    random: systemRandom,
    logger: silentLogger,
    clusterCidr: '10.42.0.0/16',
  };
  const options = { namespacedResources: [], ownableResources: [], apiAddresses: () => [] };
  const context = new ControllerContext({ ...common, options }, stopping.signal);
  const controller = acmeController(context);
  const informers = context.startInformers(stopping.signal);
  await informers.synced;
  const ended = controller.run(stopping.signal);
  const annotations = {
    'kontiki.io/acme-directory': ca.directory,
    'kontiki.io/acme-account-binding': 'customer',
  };
  const stringData = { 'key-id': customer.keyId, 'hmac-key': `${customer.hmacKey}\n` };
  await make('Namespace', { metadata: { name: 'kube-system' } }).catch(() => undefined);
  await client.create(r.secrets, { metadata: { name: 'customer' }, stringData } as never, { namespace: 'kube-system' });
  await client.patch(r.ingressClasses, 'kontiki', 'merge', { metadata: { annotations } });
  const send = (name: string, ...hosts: string[]) =>
    make('Ingress', {
      metadata: { name, annotations: { 'kubernetes.io/tls-acme': 'true' } },
      spec: { tls: [{ hosts, secretName: name }], defaultBackend: { service: { name: 'web', port: { number: 80 } } } },
    });
  await send('good', 'a.test', 'b.test');
  await send('bad', 'elsewhere.test');
  const secret = () => client.get(r.secrets, 'good', { namespace: 'default' }).catch(() => undefined);
  const eventMessages = async () =>
    (await client.list(r.events)).items.map(({ reason, message }) => `${reason}: ${message}`).sort();
  const untilMs = performance.now() + 240_000;
  while ((await eventMessages()).length < 2) {
    assert.ok(performance.now() < untilMs, JSON.stringify(await eventMessages()));
    await delay(systemClock, 50);
  }
  assert.equal(await eventMessages(), [
    'CertificateIssued: Stored a new certificate for a.test, b.test in Secret good',
    'CertificateNotIssued: Failed to obtain a certificate from the ACME CA: elsewhere.test was not validated: elsewhere.test answers nothing. This will be retried',
  ]);
  const found = await secret();
  assert.is(found?.type, 'kubernetes.io/tls');
  const hosts = ['a.test', 'b.test'];
  const inDays = (days: number, wanted = hosts, { directory } = ca) =>
    (dueInMs(found, wanted, directory, Date.now() + days * dayMs) ?? Number.NaN) > 0;
  assert.equal([inDays(0), inDays(59), inDays(61), inDays(0, ['a.test'])], [true, true, false, false], 'renewed in time');
  assert.not(inDays(0, hosts, { ...ca, directory: 'http://127.0.0.1:1/' }), 'the class names another CA');
  await client.delete(r.secrets, 'good', { namespace: 'default' });
  ca.forgetAccounts();
  for (const callback of soon) callback();
  while (!(await secret())) {
    assert.ok(performance.now() < untilMs, 'a certificate whose Secret was deleted is ordered again');
    await delay(systemClock, 50);
  }
  stopping.abort(new Error('end of test'));
  await Promise.all([ended, informers.ended]);
  node.close();
  ca.close();
});

test('a CA that requires an external account binding gets one, or users learn what is missing', async () => {
  const ca = await acmeCa(() => 0, dayMs, { keyId: 'a', hmacKey: 'b2s' });
  const { privateKey: key } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const { signal } = new AbortController();
  const request = async (binding: () => ReturnType<typeof bindingIn> | undefined) => {
    const client = new AcmeClient({ directory: ca.directory, key, clock: systemClock, binding: async () => binding() });
    return client.register(signal).then(String, (error: Error) => error.message);
  };
  const data = (keyId: string, hmacKey: string) =>
    ({ data: { 'key-id': Buffer.from(keyId).toString('base64'), 'hmac-key': Buffer.from(hmacKey).toString('base64') } }) as never;
  assert.match(await request(() => undefined), 'kontiki.io/acme-account-binding');
  assert.match(await request(() => bindingIn('x', undefined)), 'Secret kube-system/x does not exist');
  assert.match(await request(() => bindingIn('x', data('a', ' '))), 'lacks key-id or hmac-key');
  assert.match(await request(() => bindingIn('x', data('a', 'wrong'))), 'the account is tied to no customer');
  ca.close();
});

test('after a restart the account is used as it is: its binding is good once, and may be gone', async () => {
  const ca = await acmeCa(undefined, dayMs, { keyId: 'a', hmacKey: 'b2s' });
  const { privateKey: key } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const { signal } = new AbortController();
  let kept: string | undefined;
  let bindings = 0;
  const order = async (account?: string) => {
    const client = new AcmeClient({
      ...{ directory: ca.directory, key, clock: systemClock, account },
      onAccount: async (address) => {
        kept = address;
      },
      binding: async () => {
        bindings++;
        return { keyId: 'a', hmacKey: Buffer.from('b2s', 'base64url') };
      },
    });
    await client.post((await client.directory(signal)).newOrder, { identifiers: [] }, signal);
  };
  for (const account of [() => undefined, () => undefined, () => kept, () => `${kept}7`]) await order(account());
  assert.equal([ca.accounts.length, bindings], [1, 1]);
  assert.match(kept ?? '', /\/known\/0$/);
  ca.close();
});

test('Secrets of others are left alone, and failures are not repeated soon', async () => {
  const { cert } = await testCa().then((one) => one.issue('CN=x'));
  const theirs = { metadata: { name: 'x' }, data: { 'tls.crt': Buffer.from(cert).toString('base64') } } as never;
  assert.is(dueInMs(theirs, ['a.test'], '', Date.now()), undefined);
  assert.is(dueInMs(undefined, ['a.test'], '', Date.now()), 0);
  assert.equal([1, 2, 3, 9].map(pauseAfterMs), [60_000, 240_000, 960_000, dayMs / 4]);
});

test('nodes answer challenges for the hosts of requesting Ingresses, using the class that an administrator has set up', () => {
  const ownClass = (annotations: object) =>
    ({ metadata: { name: 'kontiki', annotations }, spec: { controller: 'kontiki.io/ingress' } }) as never;
  const ingress = {
    metadata: { name: 'a', namespace: 'default', annotations: { 'kubernetes.io/tls-acme': 'true' } },
    spec: { ingressClassName: 'kontiki', tls: [{ secretName: 'a', hosts: ['a.test', '*.a.test'] }] },
  } as never;
  const eventMessages = (annotations: object) => {
    const { routes, ports } = challengeRouting(wantedCertificates([ingress], [ownClass(annotations)], [], []));
    return [...routes.map(({ port, host, path, toTls }) => `${port} ${host}${path} ${toTls}`), ports.length];
  };
  const directory = { 'kontiki.io/acme-directory': 'http://127.0.0.1:1/' };
  assert.equal(eventMessages({}), [0]);
  assert.equal(eventMessages(directory), [0]);
  const known = { ...directory, [thumbprintAnnotation]: 'x'.repeat(43) };
  assert.equal(eventMessages(known), ['80 a.test/.well-known/acme-challenge false', 1]);
});

test('a private CA is reached through a certificate that the host trusts', async () => {
  const company = await testCa();
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-acme-'));
  const file = join(dir, 'company.crt');
  writeFileSync(file, company.ca);
  const server = createSecureServer(await company.issue('CN=acme'), (_, response) => response.writeHead(418).end());
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const url = (path: string) => new URL(`../../../../src/${path}`, import.meta.url);
  // The trust store is read once per process.
  const program = `
    import { AcmeClient } from '${url('controllers/acme/client.ts')}';
    import { systemClock as clock } from '${url('lib/time/clock.ts')}';
    const client = new AcmeClient({ directory: 'https://127.0.0.1:${(server.address() as AddressInfo).port}/', clock });
    const { signal } = new AbortController();
    console.log(await client.register(signal).catch(({ message }) => message));`;
  const options = { env: { ...process.env, SSL_CERT_FILE: file } };
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], options).finally(() => {
    server.close();
    rmSync(dir, { recursive: true });
  });
  assert.match(stdout, 'the ACME directory returned status 418');
});

test.run();
