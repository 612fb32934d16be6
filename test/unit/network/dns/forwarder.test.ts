/** Lookups of external names while upstream servers are slow, silent or failing. The sockets are real, and the time is not. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { decode, encode } from 'dns-packet';
import * as assert from 'uvu/assert';
import { seededRandom } from '../../../../src/lib/random.ts';
import type { Service } from '../../../../src/machinery/kinds/types.ts';
import { AnswerCache } from '../../../../src/network/dns/cache.ts';
import { Forwarder } from '../../../../src/network/dns/forwarder.ts';
import { codeOf, codes } from '../../../../src/network/dns/message.ts';
import { Resolver } from '../../../../src/network/dns/resolver.ts';
import { Zone } from '../../../../src/network/dns/zone.ts';
import { freePort } from '../../../support/free-port.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { until } from '../../../support/until.ts';
import { test } from '../../../support/uvu.ts';

type Code = keyof typeof codes;
const probe = '.';

const cleanups: (() => void)[] = [];
test.after.each(() => {
  for (const cleanup of cleanups.splice(0)) cleanup();
});

/** A server that answers only when the test says so. */
async function upstream(address: string, port: number) {
  const received: { name: string; reply: (code?: Code) => void }[] = [];
  const socket = createSocket('udp4', (query, from) => {
    const { id, questions = [] } = decode(query);
    const reply = (code: Code = 'NOERROR') =>
      socket.send(encode({ type: 'response', id, flags: codes[code], questions }), from.port, from.address);
    received.push({ name: questions[0]!.name, reply });
  });
  await once(socket.bind(port, address), 'listening');
  cleanups.push(() => socket.close());

  /** Waits for the next query for a name. */
  const next = async (name: string) => {
    const query = await until(`a query for ${name}`, () => received.find((one) => one.name === name));
    received.splice(received.indexOf(query), 1);
    return query;
  };
  return { next, received };
}

/** Of the three servers, the resolver knows the first `count`. `closed` puts one without a listener before them. */
async function world(count: number, { closed = false } = {}) {
  const [clock, port] = [new ManualClock(), await freePort()];
  const addresses = ['127.0.0.1', '127.0.0.2', '127.0.0.3'] as const;
  const [first, second, third] = [
    await upstream(addresses[0], port),
    await upstream(addresses[1], port),
    await upstream(addresses[2], port),
  ];
  const servers = [...(closed ? ['127.0.0.4'] : []), ...addresses.slice(0, count)];
  const forwarder = new Forwarder({ clock, port, serversFor: async () => servers });
  cleanups.push(() => forwarder.close());

  const zone = new Zone('cluster.local');
  const spec = { type: 'ExternalName', externalName: 'target.example' };
  zone.set({ metadata: { name: 'alias', namespace: 'default' }, spec } as Service, []);
  const resolver = new Resolver({ zone, hosts: new Map(), cache: new AnswerCache(clock), forwarder, random: seededRandom(1) });

  /** The code, and how long it took. */
  const ask = async (name: string) => {
    const startMs = clock.monotonicMs();
    const answer = await resolver.answer(encode({ id: 7, questions: [{ type: 'A', name }] }));
    return `${Object.keys(codes)[codeOf(answer!)]} after ${clock.monotonicMs() - startMs} ms`;
  };
  return { clock, ask, first, second, third };
}

test('an answer to the first try counts until the client is about to give up', async () => {
  const { clock, ask, first } = await world(1);
  const result = ask('slow.example');
  const query = await first.next('slow.example');
  await clock.advance(3_900);
  query.reply();
  assert.is(await result, 'NOERROR after 3900 ms');
});

test('a lost query is repeated', async () => {
  const { clock, ask, first } = await world(1);
  const result = ask('lost.example');
  await first.next('lost.example');
  await clock.advance(2_000);
  (await first.next('lost.example')).reply();
  assert.is(await result, 'NOERROR after 2000 ms');
});

for (const answersProbe of [true, false]) {
  test(`dead domains fail no other lookup, and no later one, on a server that ${answersProbe ? 'answers' : 'ignores'} the probe`, async () => {
    const { clock, ask, first } = await world(1);
    const dead = Promise.all(['a', 'b', 'c', 'd'].map((name) => ask(`${name}.dead.example`)));
    await clock.advance(2_000);
    if (answersProbe) (await first.next(probe)).reply();
    await clock.advance(2_000);
    assert.equal(new Set(await dead), new Set(['SERVFAIL after 4000 ms']));

    const other = ask('other.example');
    const query = await first.next('other.example');
    await clock.advance(600);
    query.reply();
    assert.is(await other, 'NOERROR after 600 ms');

    first.received.length = 0;
    const again = ask('a.dead.example');
    (await first.next('a.dead.example')).reply();
    assert.is(await again, 'NOERROR after 0 ms');
  });
}

test('a dead domain does not pass the names of the first server to the second', async () => {
  const { clock, ask, first, second } = await world(2);
  const dead = ask('dead.example');
  await clock.advance(2_000);
  (await first.next(probe)).reply();
  // Its answer follows that to the probe.
  const marker = ask('marker.home');
  (await first.next('marker.home')).reply();
  await marker;
  await clock.advance(2_000);
  await dead;

  const local = ask('nas.home');
  const query = await first.next('nas.home');
  await clock.advance(1_900);
  query.reply();
  assert.is(await local, 'NOERROR after 1900 ms');
  assert.not(second.received.some(({ name }) => name === 'nas.home'));
});

test('a silent server delays no lookup once it has missed the probe, and comes first again when it answers', async () => {
  const { clock, ask, first, second } = await world(2);
  const delayed = ask('one.example');
  await clock.advance(2_000);
  (await second.next('one.example')).reply();
  assert.is(await delayed, 'NOERROR after 2000 ms');
  await clock.advance(2_000);

  const prompt = ask('two.example');
  (await second.next('two.example')).reply();
  assert.is(await prompt, 'NOERROR after 0 ms');
  const failing = ask('failing.example');
  (await second.next('failing.example')).reply('SERVFAIL');
  assert.is(await failing, 'SERVFAIL after 0 ms');

  for (const name of ['three.example', 'four.example']) {
    const result = ask(name);
    (await first.next(name)).reply();
    await result;
  }
  assert.not(second.received.some(({ name }) => name === 'four.example'));
});

test('the last of three servers has its turn', async () => {
  const { clock, ask, third } = await world(3);
  const result = ask('a.example');
  await clock.advance(3_500);
  (await third.next('a.example')).reply();
  assert.is(await result, 'NOERROR after 3500 ms');
});

test('after a refusal or a closed port, the next server is asked at once', async () => {
  const { ask, first, second } = await world(2, { closed: true });
  for (const [name, code, expected] of [
    ['a.example', 'NOERROR', 'NOERROR'],
    ['b.example', 'SERVFAIL', 'REFUSED'],
  ] as const) {
    const result = ask(name);
    (await first.next(name)).reply('REFUSED');
    (await second.next(name)).reply(code);
    assert.is(await result, `${expected} after 0 ms`);
  }
});

test('without a reachable server, a lookup fails at once', async () => {
  for (const closed of [false, true]) assert.is(await (await world(0, { closed })).ask('a.example'), 'SERVFAIL after 0 ms');
});

test('a flood of queries for a dead domain crowds out no other', async () => {
  const { clock, ask, first } = await world(1);
  const flood = [];
  for (let batch = 0; batch < 42; batch++) {
    // In batches that the server's socket can hold.
    for (let index = 0; index < 100; index++) flood.push(ask(`${batch}-${index}.dead.example`));
    await first.next(`${batch}-99.dead.example`);
    first.received.length = 0;
  }

  const other = ask('other.example');
  (await first.next('other.example')).reply();
  assert.is(await other, 'NOERROR after 0 ms');
  assert.is(await flood[0], 'SERVFAIL after 0 ms');
  assert.is(clock.timers, 4_095);
});

test('an ExternalName fails with its target, and is not said to have no address', async () => {
  const { clock, ask, first } = await world(1);
  const alias = 'alias.default.svc.cluster.local';
  const silent = ask(alias);
  await clock.advance(4_000);
  assert.is(await silent, 'SERVFAIL after 4000 ms');

  await first.next('target.example');
  await first.next('target.example');
  for (const [code, expected] of [
    ['REFUSED', 'SERVFAIL'],
    ['SERVFAIL', 'SERVFAIL'],
    ['NXDOMAIN', 'NOERROR'],
  ] as const) {
    const result = ask(alias);
    (await first.next('target.example')).reply(code);
    assert.is(await result, `${expected} after 0 ms`);
    await clock.advance(5_000);
  }
});

test.run();
