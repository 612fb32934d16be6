/** DNS-01 orders, and the bounds on orders. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { redaction } from '../../../../src/controllers/acme/lego-script.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { ifFound } from '../../../../src/machinery/values/status.ts';
import { test } from '../../../support/uvu.ts';
import { day, minute, system, tenant, world } from './world.ts';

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

for (const result of ['failure', 'undeliverable certificate'])
  test(`a Job is deleted although its leader stopped after it had stored the ${result}`, async () => {
    using acme = await world();
    const metadata = { name: 'web', annotations: { 'kontiki.io/acme-hosts': '' } };
    await acme.client.create(r.secrets, { metadata, immutable: true }, tenant);
    await acme.want('web', 'a.test');
    await acme.want('other', 'b.test');

    const remove = acme.client.delete;
    acme.client.delete = () => Promise.reject(new Error('stopped'));
    const ended = result === 'failure' ? acme.exit('web', 1, 'REFUSED') : acme.issue('web');
    assert.is(await ended.catch(({ message }) => message), 'stopped');
    acme.client.delete = remove;

    await acme.settle();
    const names = (await acme.jobs()).map((job) => job.metadata.name);
    assert.equal(names, [(await acme.order('other'))?.job?.name]);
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
