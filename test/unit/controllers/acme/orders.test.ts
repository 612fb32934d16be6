/** DNS-01 orders against the real API. The test plays lego's pod, and a new leader takes every step. */
import 'reflect-metadata';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as x509 from '@peculiar/x509';
import * as assert from 'uvu/assert';
import { redaction } from '../../../../src/controllers/acme/lego-script.ts';
import { Orders } from '../../../../src/controllers/acme/orders.ts';
import { ControllerContext } from '../../../../src/controllers/context.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { systemRandom } from '../../../../src/lib/random.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { ifFound } from '../../../../src/machinery/values/status.ts';
import type { WantedCertificate } from '../../../../src/routing/ingress/acme.ts';
import { orderIn, orderName, textIn } from '../../../../src/routing/ingress/acme-orders.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { testCa } from '../../api/certificates.ts';
import { testClient } from '../../api/test-client.ts';
import { acmeCa } from './acme-server.ts';

const minute = 60_000;
const day = 1_440 * minute;
const system = { namespace: 'kube-system' };
const tenant = { namespace: 'default' };
const { signer } = await testCa();

async function world() {
  const client = await testClient();
  const ca = await acmeCa(() => 0, day);
  const clock = new ManualClock();
  const { signal } = new AbortController();
  const context = new ControllerContext(
    { client, clock, random: systemRandom, logger: silentLogger, options: {} } as never,
    signal,
  );
  if (!(await ifFound(client.get(r.namespaces, 'kube-system'))))
    await client.create(r.namespaces, { metadata: { name: 'kube-system' } });
  await client.create(r.secrets, { metadata: { name: 'dns' }, data: { TOKEN: btoa('old') } }, system);

  const annotations = {
    'kontiki.io/acme-directory': ca.directory,
    'kontiki.io/acme-dns-provider': 'rfc2136',
    'kontiki.io/acme-dns-credentials': 'dns',
    'kontiki.io/acme-dns-names': 'default=**.test',
  };
  const wanted = new Map<string, WantedCertificate>();
  const jobs = async () => (await client.list(r.jobs, system)).items;
  const order = async (name: string) => orderIn(await ifFound(client.get(r.secrets, orderName(`default/${name}`), system)));

  async function settle(): Promise<void> {
    for (let round = 0; round < 4; round++) {
      const orders = new Orders(context);
      orders.wanted = wanted;
      for (const target of new Set([...(await orders.resume(signal)), ...wanted.keys()])) await orders.step(target, signal);
    }
  }

  async function want(secret: string, ...hosts: string[]): Promise<void> {
    const owner = { apiVersion: 'networking.k8s.io/v1', kind: 'Ingress', metadata: { name: secret, ...tenant } };
    wanted.set(`default/${secret}`, { ...tenant, secret, hosts, owner, ownerClass: { metadata: { annotations } } as never });
    await settle();
  }

  async function exit(secret: string, exitCode: number, message: string): Promise<void> {
    const { name } = (await order(secret))!.job!;
    const { metadata, spec } = await client.get(r.jobs, name, system);
    const ownerReferences = [{ apiVersion: 'batch/v1', kind: 'Job', name, uid: metadata.uid! }];
    await client.create(
      r.pods,
      { metadata: { ...spec!.template.metadata, name, ownerReferences }, spec: spec!.template.spec },
      system,
    );

    const initContainerStatuses = [{ name: 'lego', state: { terminated: { exitCode, message } } }];
    const status = { phase: exitCode ? 'Failed' : 'Succeeded', initContainerStatuses };
    await client.patch(r.pods, name, 'merge', { status }, { ...system, subresource: 'status' });
    await settle();
  }

  async function issue(secret: string): Promise<string> {
    const { publicKey } = new x509.Pkcs10CertificateRequest((await order(secret))!.job!.csr);
    const certificate = await x509.X509CertificateGenerator.create({
      publicKey,
      signingKey: signer.keys.privateKey as never,
      signingAlgorithm: { name: 'ECDSA', hash: 'SHA-256' },
      notBefore: new Date(clock.wallMs()),
      notAfter: new Date(clock.wallMs() + 90 * day),
    });
    await exit(secret, 0, certificate.toString('pem'));
    return certificate.toString('pem');
  }

  async function pass(ms: number): Promise<void> {
    clock.stall(ms);
    await settle();
  }

  const stored = async (name: string) => textIn(await ifFound(client.get(r.secrets, name, tenant)), 'tls.crt');
  return { client, annotations, wanted, jobs, order, stored, settle, want, exit, issue, pass, [Symbol.dispose]: ca.close };
}

test('a failed renewal keeps the old certificate, and backs off until the credentials change', async () => {
  using acme = await world();
  await acme.want('web', '*.a.test');
  assert.is((await acme.jobs()).length, 1);
  const first = await acme.issue('web');
  assert.equal([await acme.stored('web'), await acme.order('web'), await acme.jobs()], [first, undefined, []]);

  await acme.pass(61 * day);
  for (let minutes = 0; minutes < 60; minutes++) {
    if ((await acme.jobs()).length > 0)
      await acme.exit('web', 1, '2030/01/01 00:00:00 [INFO] solving\n2030/01/01 00:00:01 REFUSED\n');
    await acme.pass(minute);
  }
  const { count, reason } = (await acme.order('web'))!.failure!;
  assert.equal([count, reason, await acme.stored('web')], [4, 'lego failed: REFUSED', first]);

  await acme.client.patch(r.secrets, 'dns', 'merge', { data: { TOKEN: btoa('new') } }, system);
  await acme.settle();
  assert.is(await acme.issue('web'), await acme.stored('web'));
  assert.not(await acme.order('web'));
});

test('a stuck Job blocks no other order, and times out; equal orders of a namespace share one Job', async () => {
  using acme = await world();
  await acme.want('stuck', 'stuck.test');
  await acme.want('web', '*.a.test');
  await acme.want('twin', '*.a.test');
  assert.is((await acme.jobs()).length, 2);
  assert.is(await acme.issue('web'), await acme.stored('twin'));

  await acme.pass(11 * minute);
  assert.equal([(await acme.order('stuck'))?.failure?.count, await acme.jobs()], [1, []]);
});

test('a certificate that cannot be stored is kept, and not ordered again', async () => {
  using acme = await world();
  const metadata = { name: 'web', annotations: { 'kontiki.io/acme-hosts': '' } };
  await acme.client.create(r.secrets, { metadata, immutable: true }, tenant);
  await acme.want('web', 'a.test');
  const chain = await acme.issue('web');
  await acme.pass(day);
  assert.ok((await acme.order('web'))?.failure);
  assert.equal(await acme.jobs(), []);

  await acme.client.delete(r.secrets, 'web', tenant);
  await acme.settle();
  assert.is(await acme.stored('web'), chain);
});

test("another's Secret is unchanged, even if it appears during the order, until it is handed over", async () => {
  using acme = await world();
  await acme.want('web', 'a.test');
  await acme.client.create(r.secrets, { metadata: { name: 'web' }, data: { 'tls.crt': btoa('theirs') } }, tenant);
  await acme.issue('web');
  assert.equal([await acme.stored('web'), await acme.jobs()], ['theirs', []]);

  await acme.client.patch(r.secrets, 'web', 'merge', { metadata: { annotations: { 'kontiki.io/acme-hosts': '' } } }, tenant);
  await acme.settle();
  assert.is(await acme.issue('web'), await acme.stored('web'));
});

test('a revoked grant ends the Job, and a deleted route ends the order', async () => {
  using acme = await world();
  await acme.want('web', '*.a.test');
  acme.annotations['kontiki.io/acme-dns-names'] = 'default=www.a.test';
  await acme.settle();
  assert.equal([(await acme.order('web'))?.failure?.count, await acme.jobs()], [1, []]);

  acme.wanted.clear();
  await acme.settle();
  assert.not(await acme.order('web'));
});

const lookingDue = (name: string) => ({ metadata: { name, annotations: { 'kontiki.io/acme-hosts': `${name}.test` } } });
const boundTo = (acme: { annotations: object }, count: number) =>
  Object.assign(acme.annotations, { 'kontiki.io/acme-orders-per-namespace': String(count) });

test('orders beyond the bound wait, also if their routes are deleted and created again', async () => {
  using acme = await world();
  boundTo(acme, 2);
  for (const name of ['a', 'b', 'c']) await acme.want(name, `${name}.test`);
  assert.equal([(await acme.jobs()).length, await acme.order('c')], [2, undefined]);

  acme.wanted.clear();
  await acme.pass(minute);
  await acme.want('d', 'd.test');
  assert.equal(await acme.jobs(), []);
  await acme.pass(180 * minute);
  assert.is((await acme.jobs()).length, 1);

  acme.wanted.clear();
  await acme.pass(180 * minute);
  assert.not(await ifFound(acme.client.get(r.configMaps, 'acme-orders-default', system)));
});

test('due renewals are exempt from the bound, also those of an earlier release; Secrets that only look due are not', async () => {
  using acme = await world();
  await acme.client.create(r.secrets, lookingDue('old'), tenant);
  await acme.pass(1_000);
  await acme.want('web', 'web.test');
  await acme.issue('web');

  boundTo(acme, 0);
  await acme.want('old', 'old.test');
  await acme.issue('old');
  await acme.client.patch(r.secrets, 'web', 'merge', { data: { 'tls.crt': '' } }, tenant);
  await acme.settle();
  assert.equal(await acme.jobs(), []);

  await acme.pass(61 * day);
  assert.is((await acme.jobs()).length, 2);
});

test('new names do not use up the orders of renewals that are not exempt', async () => {
  using acme = await world();
  boundTo(acme, 1);
  await acme.want('new', 'new.test');
  for (const name of ['a', 'b']) {
    await acme.client.create(r.secrets, lookingDue(name), tenant);
    await acme.want(name, `${name}.test`);
  }
  assert.equal([Boolean((await acme.order('a'))?.job), await acme.order('b')], [true, undefined]);
});

test('the quota of Secrets counts before the CA is asked, with the orders that are running', async () => {
  using acme = await world();
  await acme.client.create(r.resourceQuotas, { metadata: { name: 'small' }, spec: { hard: { secrets: '1' } } }, tenant);
  for (const name of ['a', 'b']) await acme.want(name, `${name}.test`);
  assert.is((await acme.jobs()).length, 1);
  await acme.issue('a');
  assert.equal([await acme.jobs(), await acme.order('b')], [[], undefined]);

  await acme.client.delete(r.resourceQuotas, 'small', tenant);
  await acme.settle();
  assert.is((await acme.jobs()).length, 1);
});

test('refused orders keep a bounded number of Secrets in kube-system', async () => {
  using acme = await world();
  await acme.want('0', 'not-granted.example');
  for (let index = 1; index < 35; index++)
    acme.wanted.set(`default/${index}`, { ...acme.wanted.get('default/0')!, secret: String(index) });
  await acme.settle();
  assert.is((await acme.client.list(r.secrets, { ...system, labelSelector: 'kontiki.io/acme-order' })).items.length, 30);
});

test("lego's output loses the credentials, also where they overlap or are quoted in part", () => {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-lego-'));
  const values = { USER: 'ann', PASSWORD: 'ann.*[1\n', FILE: '{\n "key": "0123456789abcdef"\n}', X_TTL: '1' };
  for (const [name, value] of Object.entries(values)) writeFileSync(join(dir, name), value);

  const input = '401 ann ann.*[1 0123456789abcdef "https://u:p@dns.test/set?p=a%2Fb"\n';
  const output = execFileSync('awk', [redaction, ...Object.keys(values)], { cwd: dir, input, encoding: 'utf8' });
  rmSync(dir, { recursive: true });
  assert.is(output, '401 [USER] [PASSWORD] [FILE] "https://dns.test/set?[query]"\n');
});

test.run();
