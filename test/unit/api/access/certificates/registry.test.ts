import { X509Certificate } from 'node:crypto';
import * as assert from 'uvu/assert';
import { CertificateRegistry } from '../../../../../src/api/access/certificates/registry.ts';
import { authenticated } from '../../../../../src/api/requests/user.ts';
import { caId, fingerprintOf, userIn } from '../../../../../src/machinery/access/credentials.ts';
import { createCa, issueCertificate, renewCa } from '../../../../../src/records/pki.ts';
import { hostWith } from '../../../../support/host.ts';
import { ManualClock } from '../../../../support/manual-clock.ts';
import { test } from '../../../../support/uvu.ts';
import { MemoryCluster } from '../../memory-cluster.ts';

const hour = 3_600_000;
const day = 24 * hour;
const { signal } = new AbortController();

async function setUp() {
  const clock = new ManualClock();
  const store = await MemoryCluster.open();
  const registry = new CertificateRegistry({ store, clock });
  const ca = await createCa(hostWith(clock), 'ca');
  const from = { purpose: 'access' as const, nodeName: 'one', caCert: ca.cert };
  /** An unrecorded certificate, and the user that the API derives from it. */
  const made = async (commonName: string, organizations: string[] = []) => {
    const { cert } = await issueCertificate(ca, { commonName, organizations, usage: 'client', days: 365 }, hostWith(clock));
    const user = userIn(new X509Certificate(cert).toLegacyObject());
    assert.ok(user);
    return { cert, id: fingerprintOf(user) ?? '', user: authenticated(user) };
  };
  const issued = async (name: string, node = 'one') => {
    const one = await made(name);
    await registry.add(one.cert, { ...from, nodeName: node });
    return one;
  };
  return { clock, store, registry, caCert: ca, from, made, issued };
}

test('a revoked certificate is refused, on other nodes too, and later ones of the same name are not', async () => {
  const { registry, store, clock, issued } = await setUp();
  const other = new CertificateRegistry({ store, clock });
  const [first, second, bob] = [await issued('ann'), await issued('ann'), await issued('bob')];
  assert.is(await registry.revoke([first.id]), 1);
  assert.equal(
    [first, second, bob].map(({ user }) => other.refuses(user)),
    [true, false, false],
  );
  assert.is(await registry.revokeName('ann'), 1, 'one was revoked before');
  assert.equal(
    [first, second, bob, await issued('ann')].map(({ user }) => other.refuses(user)),
    [true, true, false, false],
  );
  assert.equal(
    other.live().map(({ name }) => name),
    ['bob', 'ann'],
  );
});

test('certificates of earlier releases are good, get a record when they are used, and end with their name', async () => {
  const { registry, clock, made } = await setUp();
  const [seen, unseen, bob] = [await made('ann', ['dev']), await made('ann'), await made('bob')];
  await registry.noteUse(seen.user, signal);
  const known = registry.find(seen.id);
  assert.equal([known?.purpose, known?.groups, known?.usedMs], ['seen', ['dev'], clock.wallMs()]);
  assert.not(registry.refuses(unseen.user));
  await clock.advance(1_000);
  await registry.revokeName('ann');
  assert.equal(
    [seen, unseen, bob].map(({ user }) => registry.refuses(user)),
    [true, true, false],
  );
  const { certificate, ...undated } = unseen.user;
  assert.ok(registry.refuses(undated), 'without its dates it counts as old');
  await clock.advance(1_000);
  assert.not(registry.refuses((await made('ann')).user), 'a node of an earlier release has made it since');
});

test('a certificate whose name is revoked at the moment of its first use gets no record', async () => {
  const { registry, store, clock, made } = await setUp();
  const old = await made('ann');
  await clock.advance(1_000);
  const other = new CertificateRegistry({ store, clock });
  let revoked: Promise<number> | undefined;
  store.beforeWrite = () => {
    store.beforeWrite = undefined;
    revoked = other.revokeName('ann');
  };
  await registry.noteUse(old.user, signal);
  await revoked;
  assert.is(registry.find(old.id), undefined);
  assert.ok(registry.refuses(old.user));
});

test('a use is written once an hour, and never brings a revoked certificate back', async () => {
  const { registry, store, clock, issued } = await setUp();
  const { user, id } = await issued('ann');
  const before = store.writes;
  for (let i = 0; i < 5; i++) await registry.noteUse(user, signal);
  assert.is(store.writes, before + 1);
  await clock.advance(hour);
  const other = new CertificateRegistry({ store, clock });
  store.beforeWrite = () => {
    store.beforeWrite = undefined;
    void other.revoke([id]);
  };
  await registry.noteUse(user, signal);
  await registry.revoke([id]);
  assert.ok(registry.refuses(user));
});

test('a certificate is flagged as copied when three hosts use it within an hour', async () => {
  const { registry, store, clock, issued } = await setUp();
  const { user, id } = await issued('ann');
  const use = async (...addresses: (string | undefined)[]) => {
    for (const address of addresses) await registry.noteUse(user, signal, address);
    return registry.find(id)?.copiedMs;
  };
  assert.is(await use(undefined, '10.0.0.1', '10.0.0.2', '10.0.0.1'), undefined);
  await clock.advance(hour);
  assert.is(await use('10.0.0.3', '10.0.0.1'), undefined, 'a laptop that moves on');
  const now = clock.wallMs();
  assert.is(await use('10.0.0.2'), now);
  const before = store.writes;
  await use('10.0.0.4', '10.0.0.5');
  assert.is(store.writes, before);
  await clock.advance(hour);
  assert.is(await use('10.0.0.1'), now, 'it stays copied');
});

test('after a theft, it lists what a node has issued and what a CA has signed', async () => {
  const { registry, clock, caCert, made, issued } = await setUp();
  const [here, there] = [await issued('ann'), await issued('bob', 'two')];
  await clock.advance(2_000);
  const forged = await made('ann');
  await registry.noteUse(forged.user, signal);
  const id = caId(caCert.cert);
  assert.equal(
    registry.live(id).map(({ name }) => name),
    ['ann', 'bob'],
  );
  assert.is(caId((await renewCa(caCert, hostWith(clock))).cert), id, 'a renewed certificate is of the same CA');
  assert.is(await registry.revokeIssuedOn('two'), 1);
  assert.equal(
    [here, there].map(({ user }) => registry.refuses(user)),
    [false, true],
  );
});

test('records of long-expired certificates are deleted, and node certificates are not recorded', async () => {
  const { registry, clock, caCert, from, issued } = await setUp();
  const { id } = await issued('ann');
  const node = { commonName: 'system:node:one', organizations: ['system:nodes'], usage: 'client' as const, days: 365 };
  await registry.add((await issueCertificate(caCert, node, hostWith(clock))).cert, from);
  assert.equal(
    registry.list().map(({ name }) => name),
    ['ann'],
  );
  await clock.advance(370 * day);
  await issued('bob');
  assert.ok(registry.find(id), 'it says why somebody is refused');
  await clock.advance(30 * day);
  await issued('bob');
  assert.is(registry.find(id), undefined);
});

test('a clock that is briefly years ahead does not make a revoked certificate valid again', async () => {
  const { registry, clock, issued } = await setUp();
  const ann = await issued('ann');
  await registry.revoke([ann.id]);
  await clock.advance(hour);
  clock.offMs = 3_000 * day;
  await issued('bob');
  clock.offMs = 0;
  assert.ok(registry.refuses(ann.user));
});

test('revocations outlast a clock that is years ahead for days, or behind', async () => {
  const { registry, clock, made, issued } = await setUp();
  const [ann, bob, unrecorded] = [await issued('ann'), await issued('bob'), await made('eve')];
  await clock.advance(hour);
  await registry.revoke([ann.id]);
  await registry.revokeName('eve');
  clock.offMs = -400 * day;
  await registry.revokeName('eve');

  clock.offMs = 3_000 * day;
  await registry.revoke([bob.id]);
  for (const name of ['one', 'two', 'three']) {
    await clock.advance(day);
    await issued(name);
  }
  assert.equal(
    registry.list().map(({ name }) => name),
    ['one', 'two', 'three'],
  );

  clock.offMs = 0;
  assert.equal(
    [ann, bob, unrecorded].map(({ user }) => registry.refuses(user)),
    [true, true, true],
  );
});

test('a node whose clock is ahead revokes the certificates that only it takes for expired', async () => {
  const { registry, clock, issued } = await setUp();
  const ann = await issued('ann');
  clock.offMs = 400 * day;
  await registry.revokeName('ann');
  clock.offMs = 0;
  assert.ok(registry.refuses(ann.user));
});

test.run();
