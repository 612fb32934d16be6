/** Multicast DNS on a simulated network: who owns a name, and what queriers receive. */

import { type Answer, decode, encode, type Packet } from 'dns-packet';
import * as assert from 'uvu/assert';
import { mdnsPort } from '../../../../src/lib/net/mdns-socket.ts';
import { seededRandom } from '../../../../src/lib/random.ts';
import { type Endpoint, Responder } from '../../../../src/network/mdns/responder.ts';
import type { NameState } from '../../../../src/network/mdns/types.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';

const name = 'photos.local';

/** Multicast reaches every node, including the sender, as on a real network. */
class Network {
  readonly clock = new ManualClock();
  readonly said: { packet: Packet; to: Endpoint | undefined }[] = [];
  readonly #responders: Responder[] = [];
  /** Each node receives only its own packets. */
  isCut = false;

  join(seed: number): Responder {
    const from = { address: `192.0.2.${seed}`, port: mdnsPort };
    const responder: Responder = new Responder({
      clock: this.clock,
      random: seededRandom(seed),
      send: (packet, to) => {
        const received = decode(encode(packet));
        this.said.push({ packet: received, to });
        if (to) return;
        const hearers = this.isCut ? [responder] : this.#responders;
        this.clock.setTimer(1, () => {
          for (const one of hearers) one.receive(received, from);
        });
      },
    });
    this.#responders.push(responder);
    return responder;
  }

  /** The replies to a query from that port. */
  async request(type: 'A' | 'AAAA', port = mdnsPort, answers: Answer[] = []): Promise<typeof this.said> {
    const before = this.said.length;
    const packet = decode(encode({ type: 'query', id: 7, questions: [{ name: 'Photos.local', type }], answers }));
    for (const one of this.#responders) one.receive(packet, { address: '192.0.2.99', port });
    await this.clock.advance(5);
    return this.said.slice(before);
  }
}

const states = () => {
  const reported: NameState[] = [];
  return { reported, report: (state: NameState) => void reported.push(state) };
};
const data = (packet: Packet | undefined) => packet?.answers?.map((one) => (one as { data: unknown }).data);

test('a free name is announced within a second, answered for, and taken back in the end', async () => {
  const network = new Network();
  const { reported, report } = states();
  const end = network.join(1).publish({ name, addresses: ['192.0.2.1', '2001:db8::1'] }, report);
  await network.clock.advance(1_010);
  assert.equal(reported, [{ type: 'announced' }]);
  await network.clock.advance(5_000);
  const [toAll] = await network.request('A');
  assert.equal([data(toAll?.packet), toAll?.to], [['192.0.2.1'], undefined]);
  assert.equal(
    toAll?.packet.answers?.[0]?.type === 'A' && toAll.packet.answers[0].flush,
    true,
    'it replaces what others remember',
  );
  assert.equal(await network.request('A'), [], 'not twice in a second');
  await network.clock.advance(1_000);
  assert.equal(
    await network.request('A', mdnsPort, [{ name, type: 'A', ttl: 100, data: '192.0.2.1' }]),
    [],
    'the asker knows it',
  );
  const [plain] = await network.request('AAAA', 40_000);
  assert.equal([plain?.packet.id, data(plain?.packet), plain?.to?.port], [7, ['2001:db8::1'], 40_000]);
  network.said.length = 0;
  end();
  assert.equal(
    network.said[0]?.packet.answers?.map((one) => (one as { ttl?: number }).ttl),
    [0, 0, 0],
  );
  await network.clock.advance(5_000);
  assert.is(network.said.length, 1);
});

test('who asks for a family that the name lacks hears that at once', async () => {
  const network = new Network();
  network.join(1).publish({ name, addresses: ['192.0.2.1'] }, () => {});
  await network.clock.advance(5_000);
  const [answer] = await network.request('AAAA');
  assert.equal(data(answer?.packet), [{ nextDomain: name, rrtypes: ['A'] }]);
  assert.is(answer?.packet.additionals?.[0]?.type, 'A');
});

test('who has a name keeps it, and gives it up to the next one only by going', async () => {
  const network = new Network();
  const [first, second] = [states(), states()];
  const end = network.join(1).publish({ name, addresses: ['192.0.2.1'] }, first.report);
  await network.clock.advance(10_000);
  const other = network.join(2);
  const endOther = other.publish({ name, addresses: ['192.0.2.2'] }, second.report);
  await network.clock.advance(10_000);
  assert.equal([first.reported, second.reported], [[{ type: 'announced' }], [{ type: 'taken', by: '192.0.2.1' }]]);
  endOther();
  end();
  other.publish({ name, addresses: ['192.0.2.2'] }, second.report);
  await network.clock.advance(2_000);
  assert.equal(second.reported.at(-1), { type: 'announced' });
});

test('of nodes that probe for a name simultaneously, one gets it', async () => {
  for (let seed = 1; seed < 40; seed += 2) {
    const network = new Network();
    const both = [states(), states()];
    for (const [at, { report }] of both.entries())
      network.join(seed + at).publish({ name, addresses: [`192.0.2.${seed + at}`] }, report);
    await network.clock.advance(10_000);
    assert.equal(both.map(({ reported }) => reported.at(-1)?.type).sort(), ['announced', 'taken'], `seed ${seed}`);
  }
});

test('two who got the name while the network was cut do not both keep it', async () => {
  const network = new Network();
  const both = [states(), states()];
  network.isCut = true;
  for (const [at, { report }] of both.entries()) network.join(at + 1).publish({ name, addresses: [`192.0.2.${at + 1}`] }, report);
  await network.clock.advance(10_000);
  const last = () => both.map(({ reported }) => reported.at(-1)?.type).sort();
  assert.equal(last(), ['announced', 'announced']);
  network.isCut = false;
  await network.request('A');
  await network.clock.advance(10_000);
  assert.equal(last(), ['announced', 'taken']);
});

test.run();
