/** What fits into a response. test/system/dns-oracle compares many more with CoreDNS. */
import { type Answer, decode, encode, type Packet } from 'dns-packet';
import * as assert from 'uvu/assert';
import { seededRandom } from '../../../../src/lib/random.ts';
import type { EndpointSlice, Service } from '../../../../src/machinery/kinds/types.ts';
import { AnswerCache } from '../../../../src/network/dns/cache.ts';
import { codeOf, codes } from '../../../../src/network/dns/message.ts';
import { Resolver } from '../../../../src/network/dns/resolver.ts';
import { Zone } from '../../../../src/network/dns/zone.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';

const name = 'db.default.svc.cluster.local';
const ips = (length: number) => Array.from({ length }, (_, index) => `10.42.0.${index + 1}`);
const queryOf = (name: string, type = 'A') => encode({ id: 7, questions: [{ type: type as 'A', name }] });

function resolverOf(pods: number, forward?: (query: Packet, tcp: boolean) => Buffer): Resolver {
  const zone = new Zone('cluster.local');
  const endpoints = ips(pods).map((ip) => ({ addresses: [ip] }));
  zone.set({ metadata: { name: 'db', namespace: 'default' }, spec: { clusterIP: 'None' } } as Service, [
    { addressType: 'IPv4', ports: [{ port: 80 }], endpoints } as EndpointSlice,
  ]);
  const forwarder = {
    ask: async (query: Buffer, _: unknown, { tcp }: { tcp: boolean }) => forward?.(decode(query), tcp),
  } as never;
  return new Resolver({ zone, hosts: new Map(), cache: new AnswerCache(new ManualClock()), forwarder, random: seededRandom(1) });
}

async function plainAnswer(resolver: Resolver, query: Buffer) {
  const message = (await resolver.answer(query))!;
  assert.ok(message.length <= 512, `${message.length} bytes`);
  const { answers = [], flag_tc } = decode(message);
  return { answers, isTruncated: flag_tc, code: codeOf(message) };
}

test('a packet of 512 bytes holds 29 addresses, and as many beside the flag for truncation', async () => {
  for (const [pods, type, ...expected] of [
    [10, 'A', 10, false],
    [29, 'A', 29, false],
    [60, 'A', 29, true],
    [5, 'SRV', 5, false],
    [60, 'SRV', 7, true],
  ] as const) {
    const { answers, isTruncated } = await plainAnswer(resolverOf(pods), queryOf(name, type));
    assert.equal([answers.length, isTruncated], expected, `${type} of ${pods} pods`);
  }
});

test('a client without TCP gets what fits of an external answer, however its server truncates', async () => {
  const records = (count: number): Answer[] => [
    { type: 'CNAME', name: 'www.example', ttl: 30, data: 'Edge.cdn.example' },
    ...ips(count).map((data): Answer => ({ type: 'A', name: 'Edge.cdn.example', ttl: 30, data })),
  ];
  for (const truncates of [true, false]) {
    for (const count of [20, 60]) {
      const resolver = resolverOf(0, ({ id, questions }, tcp) =>
        encode({ type: 'response', id, questions, ...(truncates && !tcp ? { flags: 0x0200 } : { answers: records(count) }) }),
      );
      const { answers, isTruncated } = await plainAnswer(resolver, queryOf('www.example'));
      assert.equal([answers, isTruncated], [decode(encode({ answers: records(Math.min(count, 28)) })).answers, count > 28]);
    }
  }
});

test('a label may have any byte, and a dot in it separates nothing', async () => {
  for (const byte of ['.', '\xe4', '\0']) {
    const query = queryOf(name.replace('.', '?'));
    query.write(byte, query.indexOf('?'), 'latin1');
    const answer = (await resolverOf(1).answer(query))!;
    assert.is(codeOf(answer), codes.NXDOMAIN);
    assert.equal(answer.subarray(12, query.length), query.subarray(12));
    assert.is(decode(answer).authorities?.[0]?.name, 'cluster.local');
  }
});

test.run();
