/** A control-plane node introduces workers that have no link to each other. */

import * as assert from 'uvu/assert';
import { seededRandom } from '../../../../src/lib/random.ts';
import { Introductions } from '../../../../src/peer/images/introductions.ts';
import type { Member } from '../../../../src/peer/peer-protocol.ts';
import { knownAmong } from '../../../../src/records/links.ts';
import { ManualClock, settle } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';

interface TestNode {
  introductions: Introductions;
  /** The peers that its transport must admit, with their addresses. */
  admitted: Map<string, string[]>;
  connected: Set<string>;
}

const nameOf = (id: string) => `node-${id}`;

/** A cluster whose only control-plane node is 'holder'. Frames arrive sequentially. */
function cluster(workers: number) {
  const clock = new ManualClock();
  const members: Member[] = ['holder', ...Array.from({ length: workers }, (_, at) => `w${at}`)].map((id) => ({
    ...{ id, nodeName: nameOf(id), addresses: [`/ip4/10.0.0.1/tcp/${id.length}`] },
    log: id === 'holder' ? 'held' : 'none',
  }));
  const all = new Map<string, TestNode>();
  /** The message type of each frame. */
  const sent: string[] = [];
  const world = { silent: new Set<string>(), away: new Set<string>(), have: [] as string[] };
  for (const { id } of members) {
    const known = knownAmong(members)(id);
    const admitted: TestNode['admitted'] = new Map();
    const connected = new Set<string>();
    const linked = () => known.flatMap((member) => (member.id === id || world.away.has(member.id) ? [] : member.id));
    const introductions = new Introductions({
      nodeName: nameOf(id),
      transport: {
        ...{ id, connected: linked, connectedGuests: () => [...connected] },
        introduce: (peer) => void admitted.set(peer.id, peer.addresses),
        dismiss: (peer) => void admitted.delete(peer),
        isGuest: (peer) => admitted.has(peer),
        callGuest: (peer) => void all.get(peer)?.connected.add(id),
      },
      send(to, frame) {
        if (!linked().includes(to)) return false;
        sent.push(JSON.parse(Buffer.from(frame.subarray(1)).toString()).type);
        if (!world.silent.has(to)) queueMicrotask(() => all.get(to)?.introductions.receive(id, frame));
        return true;
      },
      members: () => known,
      holdsState: (peer) => peer === 'holder',
      hasImage: async (image, requester) => requester === 'holder' && world.have.includes(`${id} ${image}`),
      clock,
      random: seededRandom(1),
    });
    all.set(id, { introductions, admitted, connected });
  }
  return { clock, members, all, sent, world, node: (id: string) => all.get(id)! };
}

/** A query's result and duration. */
async function timed<T>(clock: ManualClock, request: Promise<T>): Promise<[T, number]> {
  const startMs = clock.monotonicMs();
  let response: { value: T } | undefined;
  void request.then((value) => {
    response = { value };
  });
  await clock.until(() => response !== undefined, 'an answer');
  return [response!.value, clock.monotonicMs() - startMs];
}

const ids = (found: { id: string }[]) => found.map(({ id }) => id).sort();

test('a worker meets those that it names, and both let each other in', async () => {
  const { clock, sent, node } = cluster(20);
  const seeker = node('w1');
  const found = await seeker.introductions.guests(['node-w2', 'node-w3', 'node-w1', 'node-gone']);
  assert.equal(found, [
    { id: 'w2', nodeName: 'node-w2' },
    { id: 'w3', nodeName: 'node-w3' },
  ]);
  assert.equal([...seeker.admitted.keys()], ['w2', 'w3']);
  assert.equal([...node('w2').admitted], [['w1', ['/ip4/10.0.0.1/tcp/2']]]);
  assert.equal([clock.monotonicMs(), clock.timers], [0, 0], 'nobody waits for more than there are');
  const frames = sent.length;
  assert.equal(ids(await seeker.introductions.guests(['node-w2'])), ['w2']);
  assert.equal(await seeker.introductions.guests([]), []);
  assert.is(sent.length, frames, 'they know each other');
  node('w2').connected.add('w1');
  assert.equal(ids(await node('w2').introductions.guests([])), ['w1'], 'a connection that is there can be used');
});

test('who cannot reach another one is called by it', async () => {
  const { sent, node } = cluster(20);
  const { introductions, connected } = node('w1');
  introductions.missed('w2');
  assert.equal(sent, [], 'no guest');
  await introductions.guests(['node-w2']);
  introductions.missed('w2');
  await settle();
  assert.equal([...connected], ['w2']);
  const frames = sent.length;
  introductions.missed('w2');
  assert.is(sent.length, frames, 'there is a connection meanwhile');
});

test('a few are enough, however many have what is wanted', async () => {
  const { sent, node } = cluster(300);
  const all = Array.from({ length: 16 }, (_, at) => `node-w${at + 100}`);
  const found = await node('w1').introductions.guests(all);
  assert.equal(ids(found), ['w100', 'w101', 'w102', 'w103']);
  assert.is(sent.length, 1 + 1 + 3 * 4);
});

test('a node with links to all others requests no introduction', async () => {
  const { all, sent, node } = cluster(15);
  for (const { introductions } of all.values()) assert.equal(await introductions.guests(['node-w2']), []);
  const large = cluster(20);
  assert.equal(await large.node('holder').introductions.guests(['node-w2']), []);
  assert.equal([sent, large.sent], [[], []]);
  assert.is(node('w1').admitted.size, 0);
});

test('nodes that are unreachable or silent cause no long wait', async () => {
  const { clock, world, node } = cluster(20);
  world.away.add('w2');
  assert.equal(await node('w1').introductions.guests(['node-w2']), []);
  assert.is(clock.monotonicMs(), 0);
  world.silent.add('w3');
  for (const silent of ['w3', 'holder']) {
    world.silent.add(silent);
    const [found, ms] = await timed(clock, node('w1').introductions.guests(['node-w3', 'node-w4']));
    assert.equal([ids(found), ms], [['w4'], 300]);
  }
});

test('an image that no Node lists is found, and all that want it ask the others once', async () => {
  const { clock, sent, world, node } = cluster(200);
  world.have.push('w7 a:1', 'w8 a:1', 'w9 a:1', 'w10 b:1');
  const search = (id: string, image = 'a:1') => timed(clock, node(id).introductions.hosts(image));
  const [found, ms] = await search('w1');
  assert.equal([ids(found).slice(0, 2), ms], [['w7', 'w8'], 0]);
  for (let number = 20; number < 100; number++) {
    const [others] = await search(`w${number}`);
    assert.ok(others.length >= 2 && others.every(({ id }) => ['w7', 'w8', 'w9'].includes(id)));
  }
  assert.is(sent.filter((type) => type === 'find').length, 200);
  assert.equal(await search('w1', 'b:1'), [[{ id: 'w10', nodeName: 'node-w10' }], 1_000], 'it might be that another one has it');
  assert.equal(await search('w1', 'none:1'), [[], 1_000]);
  const [byHolder] = await search('holder');
  assert.ok(byHolder.length >= 2, 'it has links to all, but does not ask all');
  for (let number = 0; number < 40; number++) void node('w1').introductions.hosts(`none:${number}`);
  await clock.advance(1_000);
  assert.is(sent.filter((type) => type === 'find').length, 20 * 200, 'not for any number of images at once');
});

test('a small cluster needs no search', async () => {
  const { clock, sent, node } = cluster(15);
  assert.equal(await timed(clock, node('w1').introductions.hosts('a:1')), [[], 0]);
  assert.equal(sent, ['search', 'asked']);
});

test('who was removed is let in no more, and a worker can neither introduce nor remove anybody', async () => {
  const { node } = cluster(20);
  const frame = (message: object) => Buffer.concat([Uint8Array.of(7), Buffer.from(JSON.stringify(message))]);
  const guest = { id: 'thief', nodeName: 'node-thief', addresses: [] };
  const { introductions, admitted } = node('w2');
  introductions.receive('w1', frame({ type: 'admit', number: 1, guest }));
  introductions.receive('w1', frame({ type: 'meet', number: 1, host: guest }));
  assert.is(admitted.size, 0);
  introductions.receive('holder', frame({ type: 'admit', number: 1, guest }));
  introductions.receive('w1', frame({ type: 'removed', peer: 'thief' }));
  assert.is(admitted.size, 1);
  node('holder').introductions.removed(['thief']);
  await settle();
  assert.is(admitted.size, 0);
});

test('the control-plane node queries only for members, and malformed messages are ignored', () => {
  const { node, sent } = cluster(20);
  const { introductions } = node('holder');
  const frame = (message: unknown, kind = 7) => Buffer.concat([Uint8Array.of(kind), Buffer.from(JSON.stringify(message))]);
  introductions.receive('stranger', frame({ type: 'seek', number: 1, names: ['node-w1'] }));
  introductions.receive('w1', frame({ type: 'admitted', number: 1, guest: 'stranger' }));
  const bad = [null, 1, {}, { type: 'seek', number: 1 }, { type: 'seek', names: [] }, { type: 'seek', number: 1, names: [1] }];
  for (const message of [...bad, { type: 'admitted', number: 1 }, { type: 'seek', number: 1, names: Array(17).fill('a') }])
    introductions.receive('w1', frame(message));
  introductions.receive('w1', frame({ type: 'seek', number: 1, names: ['node-w2'] }, 6));
  introductions.receive('w1', Buffer.from([7, 123]));
  introductions.receive('w1', new Uint8Array());
  assert.equal(sent, []);
});

test.run();
