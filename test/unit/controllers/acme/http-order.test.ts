/** HTTP-01 orders at a CA that is busy, slow or wrong, and its renewal information. */
import { X509Certificate } from 'node:crypto';
import * as assert from 'uvu/assert';
import { Orders } from '../../../../src/controllers/acme/orders.ts';
import { certificateId } from '../../../../src/controllers/acme/renewal-info.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { until } from '../../../support/until.ts';
import { test } from '../../../support/uvu.ts';
import { day, minute, tenant, world } from './world.ts';

type World = Awaited<ReturnType<typeof world>>;

const problem = (status: number, type: string, more?: object) => ({
  status,
  body: { type: `urn:ietf:params:acme:error:${type}`, detail: type, ...more },
});
const count = ({ ca }: World, what: string) => ca.requests.filter((one) => one === what).length;
const signed = ({ ca }: World) => ca.orders.flatMap(({ chain }) => chain ?? []);

async function passSeconds(acme: World, seconds: number, stepSeconds = 5): Promise<void> {
  for (let passed = 0; passed < seconds; passed += stepSeconds) await acme.pass(stepSeconds * 1_000);
}

async function advise(acme: World, secret: string, fromNowMs: number): Promise<string> {
  const id = (await certificateId(await acme.stored(secret)))!;
  const startMs = acme.clock.wallMs() + fromNowMs;
  acme.ca.control.windows.set(id, { start: new Date(startMs), end: new Date(startMs + minute) });
  return id;
}

const errors = [
  problem(503, 'rateLimited'),
  problem(500, 'serverInternal'),
  { status: 403, body: '<html>a proxy</html>' },
  { status: 200, body: '<html>a portal</html>' },
];

test('an error of any request loses neither the order nor its key', async () => {
  using acme = await world('http-01');
  const paths = ['directory', 'nonce', 'new', 'order', 'authorization', 'challenge', 'finalize', 'certificate'];
  // These have no body to be wrong.
  const left = new Map(paths.map((what) => [what, errors.slice(0, ['new', 'challenge'].includes(what) ? 3 : 4)]));
  acme.ca.control.override = (what) => left.get(what)?.pop();
  await acme.want('web', 'a.test');
  for (let polls = 0; polls < 60 && !(await acme.stored('web')); polls++) await acme.pass(10 * minute);

  assert.equal([...left.values()].flat(), []);
  assert.equal([acme.ca.orders.length, signed(acme), await acme.order('web')], [1, [await acme.stored('web')], undefined]);
});

test('a slow CA is asked when it says so, for as long as it signs; other orders go on', async () => {
  using acme = await world('http-01');
  acme.ca.control.signingSeconds = 900;
  for (let index = 0; index < 6; index++) await acme.want(`slow-${index}`, `${index}.test`);
  await passSeconds(acme, 15);
  assert.is(signed(acme).length, 6);

  const polls = count(acme, 'order');
  await passSeconds(acme, 840, 420);
  assert.is(count(acme, 'order'), polls);
  await acme.pass(minute);
  assert.is(count(acme, 'order'), polls + 6);

  acme.ca.control.signingSeconds = 0;
  await acme.want('quick', 'quick.test');
  await passSeconds(acme, 10);
  assert.equal([Boolean(await acme.stored('quick')), await acme.stored('slow-0')], [true, '']);
  await acme.pass(5 * 60 * minute);
  assert.equal([await acme.stored('slow-0'), acme.ca.orders.length], [acme.ca.orders[0]!.chain, 7]);
});

test('a request that hangs delays no other order of the namespace', async () => {
  using acme = await world('http-01');
  await acme.want('hanging', 'a.test');
  acme.clock.stall(minute);
  const leader = new Orders(acme.context);
  leader.wanted = acme.wanted;
  const stop = new AbortController();
  acme.ca.control.override = () => 'hang';
  const before = acme.ca.requests.length;
  const hanging = leader.step('default/hanging', stop.signal).catch(() => 'stopped');
  await until('the CA has the request', () => acme.ca.requests.length > before);

  acme.ca.control.override = () => undefined;
  acme.wanted.set('default/web', { ...acme.wanted.get('default/hanging')!, secret: 'web', hosts: ['b.test'] });
  for (let steps = 0; steps < 4; steps++) acme.clock.stall((await leader.step('default/web', stop.signal))!);
  assert.ok(await acme.stored('web'));
  stop.abort();
  assert.is(await hanging, 'stopped');
});

test("a rate limit's Retry-After outlasts the leader; a refusal ends the attempt, with all of the CA's reasons", async () => {
  using acme = await world('http-01');
  const limited = { ...problem(429, 'rateLimited'), headers: { 'retry-after': '7200' } };
  acme.ca.control.override = (what) => (what === 'new' ? limited : undefined);
  await acme.want('web', 'a.test');
  await acme.pass(119 * minute);
  assert.is(count(acme, 'new'), 1);

  const refused = problem(403, 'compound', { subproblems: [{ detail: 'a.test is blocked' }], instance: 'https://ca.test/help' });
  acme.ca.control.override = (what) => (what === 'new' ? refused : undefined);
  await acme.pass(minute);
  const { http, failure } = (await acme.order('web'))!;
  assert.not(http);
  assert.match(failure!.reason, /a\.test is blocked.*https:\/\/ca\.test\/help/);
});

test("an order that is gone, stuck for a day, or signed for another key is replaced, and the Secret gets no other's chain", async () => {
  using acme = await world('http-01');
  await acme.want('other', 'other.test');
  await passSeconds(acme, 10);
  const foreign = { status: 200, body: await acme.stored('other') };

  const faults = [
    () => (acme.ca.control.override = (what) => (what === 'order' ? problem(404, 'malformed') : undefined)),
    () => (acme.ca.control.override = (what) => (what === 'certificate' ? foreign : undefined)),
    () => (acme.ca.control.signingSeconds = 60),
  ];
  for (const [index, breakCa] of faults.entries()) {
    breakCa();
    await acme.want(`web-${index}`, `${index}.test`);
    await passSeconds(acme, 10);
    if (acme.ca.control.signingSeconds) await acme.pass(day);
    assert.equal([(await acme.order(`web-${index}`))?.http, await acme.stored(`web-${index}`)], [undefined, '']);

    Object.assign(acme.ca.control, { override: () => undefined, signingSeconds: 0 });
    await acme.pass(minute);
    await passSeconds(acme, 10);
    assert.ok(await acme.stored(`web-${index}`));
  }
});

test('orders for the same names take turns, since a CA may merge them', async () => {
  using acme = await world('http-01');
  for (const name of ['a', 'b']) await acme.want(name, 'a.test');
  assert.is(acme.ca.orders.length, 1);
  await passSeconds(acme, 30);
  assert.equal([await acme.stored('a'), await acme.stored('b')], signed(acme));
});

test('a certificate is replaced when its CA says so, also if the next leader cannot ask', async () => {
  using acme = await world('http-01');
  await acme.want('web', 'a.test');
  await passSeconds(acme, 10);
  const first = await acme.stored('web');
  const id = await advise(acme, 'web', day);
  assert.equal([new X509Certificate(first).serialNumber, id], ['82', 'aYhbaw.AII']);
  await acme.pass(day - minute);
  assert.is(acme.ca.orders.length, 1);

  await acme.pass(3 * minute);
  acme.ca.control.windows.clear();
  await passSeconds(acme, 10);
  assert.equal([signed(acme), acme.ca.orders[1]!.replaces], [[first, await acme.stored('web')], id]);

  // As after a restore.
  await acme.client.patch(r.secrets, 'web', 'merge', { data: { 'tls.crt': btoa(first) } }, tenant);
  await advise(acme, 'web', -day);
  await passSeconds(acme, 15);
  assert.equal([await acme.stored('web'), acme.ca.orders[2]!.replaces], [acme.ca.orders[2]!.chain, undefined]);
});

test('one leader asks for renewal information as often as the CA says; no advice delays a renewal', async () => {
  using acme = await world('http-01');
  await acme.want('web', 'a.test');
  await passSeconds(acme, 10);
  await advise(acme, 'web', 89 * day);

  const leader = new Orders(acme.context);
  leader.wanted = acme.wanted;
  const before = count(acme, 'renewal');
  for (let steps = 0; steps < 30; steps++) acme.clock.stall((await leader.step('default/web', new AbortController().signal))!);
  assert.is(count(acme, 'renewal'), before + 3, 'in 150 minutes');

  await acme.pass(60 * day);
  assert.is(acme.ca.orders.length, 2);
});

test('by DNS-01, a revoked certificate is not copied from a Secret that shares it', async () => {
  using acme = await world();
  await acme.want('web', '*.a.test');
  await acme.issue('web');
  await acme.want('twin', '*.a.test');
  await advise(acme, 'web', -day);
  await acme.settle();
  const second = await acme.issue('web');
  assert.equal([await acme.stored('web'), await acme.stored('twin'), await acme.jobs()], [second, second, []]);
});

test.run();
