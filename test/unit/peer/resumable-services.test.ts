/** Streams between two nodes in outages: on a network in memory with simulated time, and on the real transport. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { Duplex } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { seededRandom, systemRandom } from '../../../src/lib/random.ts';
import { encodeFrame } from '../../../src/lib/streams/frames.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { outageMsMax } from '../../../src/machinery/nodes/stream-outage.ts';
import { acceptedMax, ResumableServices } from '../../../src/peer/resumable-services.ts';
import { windowBytesMax } from '../../../src/peer/resumable-stream.ts';
import { VoterRelay } from '../../../src/peer/voter-relay.ts';
import { TransportError } from '../../../src/transport/errors.ts';
import type { ServiceHandler, Transport } from '../../../src/transport/types.ts';
import { ManualClock, settle } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';
import { addressOf, connectedTo, never, startPeer } from '../transport/peers.ts';

const service = 'door-clients';
const latencyMs = 1;

/** The node `near` opens streams to `far`. What is in flight at a cut is lost, and each end notices the cut by itself. */
class Network {
  readonly clock = new ManualClock();
  readonly services = new Map<string, ServiceHandler>();
  readonly accepted: { stream: Duplex; id: string }[] = [];
  readonly near = this.#start();
  far = this.#serve();
  #carriers: Duplex[] = [];
  #isCut = false;

  async open({ isHeld = true } = {}): Promise<[near: Duplex, far: Duplex]> {
    const near = await this.near.open('far', service, never, { isHeld });
    await this.clock.advance(latencyMs);
    return [near, this.accepted.at(-1)!.stream];
  }

  carrier(name: string, from = 'near'): Duplex {
    const handler = this.services.get(name);
    if (this.#isCut) throw new TransportError('NotConnected', 'no connection');
    if (!handler) throw new TransportError('NoSuchService', name);

    const carriers = this.#carriers;
    const endOf = (other: () => Duplex) => {
      const later = (deliver: () => void) => this.clock.setTimer(latencyMs, () => carriers === this.#carriers && deliver());
      const send = (chunk: Buffer | null, done: () => void) => {
        later(() => other().push(chunk));
        done();
      };
      return new Duplex({
        read() {},
        write: (chunk: Buffer, _, done) => send(chunk, done),
        final: (done) => send(null, done),
        destroy(error, done) {
          if (!this.writableFinished) later(() => other().destroy());
          done(error);
        },
      });
    };
    const near: Duplex = endOf(() => far);
    const far: Duplex = endOf(() => near);
    carriers.push(near, far);
    handler(from, far);
    return near;
  }

  cut(noticedAfterMs = () => 3_000): void {
    for (const carrier of this.#carriers) this.clock.setTimer(noticedAfterMs(), () => carrier.destroy());
    this.#carriers = [];
    this.#isCut = true;
  }

  heal(): void {
    this.#isCut = false;
  }

  async outage(durationMs: number): Promise<void> {
    this.cut();
    await this.clock.advance(durationMs);
    this.heal();
    await this.clock.advance(500);
  }

  restartFar(): void {
    this.far = this.#serve();
  }

  #start(): ResumableServices {
    const transport: Pick<Transport, 'openStream' | 'handleStream'> = {
      openStream: async (_to, name) => this.carrier(name),
      handleStream: (name, handler) => void this.services.set(name, handler),
    };
    return new ResumableServices({ transport, clock: this.clock, random: systemRandom, logger: silentLogger });
  }

  #serve(): ResumableServices {
    const far = this.#start();
    far.handle(service, (_from, stream, id = '') => void this.accepted.push({ stream, id }));
    return far;
  }
}

function collect(stream: Duplex): () => Buffer {
  const chunks: Buffer[] = [];
  stream.on('data', (chunk: Buffer) => chunks.push(chunk));
  return () => Buffer.concat(chunks);
}

const codeOf = ({ errored }: Duplex) => (errored as TransportError | null)?.code;

test('a quiet stream survives outages of 30 s in a row, and delivers what was written and ended meanwhile', async () => {
  const network = new Network();
  const [near, far] = await network.open();
  const [atNear, atFar] = [collect(near), collect(far)];
  for (let count = 0; count < 3; count++) await network.outage(30_000);

  network.cut();
  near.end('input');
  far.end('exit status');
  await network.outage(30_000);
  assert.equal([String(atNear()), String(atFar())], ['exit status', 'input']);
  assert.equal([near.closed, far.closed, near.errored, far.errored], [true, true, null, null]);
});

test('no byte is lost or repeated, wherever the cuts fall and whichever end notices first', async () => {
  for (let seed = 1; seed <= 12; seed++) {
    const random = seededRandom(seed);
    const network = new Network();
    const ends = await network.open();
    const sent = ends.map(() => randomBytes(random.int(4_000_000)));
    const received = ends.map(collect);
    for (const [index, end] of ends.entries()) {
      for (let rest = sent[index]!; rest.length > 0;) {
        const size = 1 + random.int(random.int(2) ? 100 : 300_000);
        end.write(rest.subarray(0, size));
        rest = rest.subarray(size);
      }
      end.end();
    }

    for (let cuts = 0; cuts < 6; cuts++) {
      await network.clock.advance(random.int(5));
      network.cut(() => random.int(600));
      network.heal();
      await network.clock.until(() => network.clock.timers === 0 || random.int(4) === 0, 'some progress', 2 * outageMsMax);
    }
    await network.clock.until(() => ends.every(({ closed }) => closed), `the end, with seed ${seed}`, 2 * outageMsMax);
    assert.equal(ends.map(codeOf), [undefined, undefined], `seed ${seed}`);
    assert.ok(received[0]!().equals(sent[1]!) && received[1]!().equals(sent[0]!), `seed ${seed}`);
  }
});

test('a writer waits after one window, in an outage and for a slow reader, and the other direction goes on', async () => {
  for (const isCut of [true, false]) {
    const network = new Network();
    const [near, far] = await network.open();
    const atNear = collect(near);
    if (isCut) network.cut();

    const chunk = Buffer.alloc(32 * 1024);
    let takenBytes = 0;
    function writeMore(): void {
      takenBytes += chunk.length;
      if (takenBytes < 1e8) near.write(chunk, (error) => error || writeMore());
    }
    writeMore();
    await network.clock.advance(20_000);
    assert.ok(takenBytes > 0 && takenBytes <= windowBytesMax, String(takenBytes));

    network.heal();
    far.write(Buffer.alloc(3 * windowBytesMax));
    await network.clock.advance(1_000);
    assert.is(atNear().length, 3 * windowBytesMax);
    assert.ok(far.readableLength <= windowBytesMax);
  }
});

test('both ends fail when the other node stays away', async () => {
  const network = new Network();
  const ends = await network.open();
  network.cut(() => 0);
  await network.clock.advance(outageMsMax - 1);
  assert.equal(ends.map(codeOf), [undefined, undefined]);

  await network.clock.advance(1);
  assert.equal(ends.map(codeOf), ['NotConnected', 'NotConnected']);
  await network.clock.advance(1_000);
  assert.is(network.clock.timers, 0);
});

test('a stream fails at once when the other node stops, has restarted, or was rolled back', async () => {
  const cases: [code: string, change: (network: Network) => void][] = [
    ['StreamReset', (network) => network.far.close()],
    ['StreamReset', (network) => [network.cut(() => 0), network.restartFar()]],
    ['NotConnected', (network) => [network.cut(() => 0), network.services.delete(`${service}/resumable`)]],
  ];
  for (const [code, change] of cases) {
    const network = new Network();
    const [near] = await network.open();
    change(network);
    network.heal();
    await network.clock.advance(10);
    assert.is(codeOf(near), code);
  }
});

test('a stream that is not held ends with its connection', async () => {
  const network = new Network();
  const ends = await network.open({ isHeld: false });
  network.cut(() => 0);
  await network.clock.advance(0);
  assert.equal(ends.map(codeOf), ['StreamReset', 'StreamReset']);
});

test('a worker keeps a held client connection when it changes its control-plane node, until that is released', async () => {
  const network = new Network();
  let linked = ['far'];
  const relay = new VoterRelay({
    linked: () => linked,
    voters: () => [],
    openStream: (to, name, signal) => network.near.open(to, name, signal),
    ...{ clock: network.clock, random: systemRandom, logger: silentLogger },
  });
  async function connect() {
    const opened = relay.open(service, never);
    await network.clock.advance(latencyMs);
    const { stream: far, id } = network.accepted.at(-1)!;
    far.write('\n');
    await network.clock.advance(latencyMs);
    return { near: await opened, far, id };
  }
  const [log, watch] = [await connect(), await connect()];
  const atNear = collect(log.near);
  network.far.hold('near', log.id, true);
  await network.clock.advance(latencyMs);

  network.cut();
  linked = ['other'];
  relay.review();
  assert.equal([log.near.destroyed, watch.near.destroyed], [false, true]);

  log.far.write('the last line');
  network.far.hold('near', log.id, false);
  await network.outage(30_000);
  relay.review();
  assert.equal([String(atNear()), log.near.destroyed], ['the last line', true]);
});

test('only its opener can resume a stream, and a member has a limited number', async () => {
  const network = new Network();
  const [, far] = await network.open();
  const atFar = collect(far);

  const other = network.carrier(`${service}/resumable`, 'other').resume();
  other.write(encodeFrame(Buffer.from(`resume ${network.accepted[0]!.id}`)));
  other.write(encodeFrame(Buffer.concat([Buffer.alloc(7), Buffer.from('data')])));
  network.carrier(`${service}/resumable`).write(encodeFrame(Buffer.from('open two\nlines')));
  await network.clock.advance(10);
  assert.equal([atFar().length, other.readableEnded, network.accepted.length], [0, true, 1]);

  for (let count = 0; count <= acceptedMax; count++) {
    const carrier = new Duplex({ read() {}, write: (_chunk, _encoding, done) => done() });
    carrier.push(encodeFrame(Buffer.from(`open ${count}`)));
    network.services.get(`${service}/resumable`)!('other', carrier);
  }
  await settle();
  assert.is(network.accepted.length, 1 + acceptedMax);
});

test('a malformed frame, a gap, or data beyond the window ends the stream', async () => {
  const frame = (type: number, position: number, bytes = 0) => {
    const body = Buffer.alloc(7 + bytes).fill(type, 0, 1);
    body.writeUIntBE(position, 1, 6);
    return encodeFrame(body);
  };
  const flood = Array.from({ length: 50 }, (_, index) => frame(0, index * (60_000 + 256), 60_000));
  for (const frames of [[encodeFrame(Buffer.of(0))], [frame(9, 0)], [frame(0, 1, 1)], [frame(2, 1)], flood]) {
    const network = new Network();
    network.carrier(`${service}/resumable`).write(Buffer.concat([encodeFrame(Buffer.from('open id')), ...frames]));
    await network.clock.advance(10);
    assert.is(codeOf(network.accepted[0]!.stream), 'BadFrame');
  }
});

test('a busy stream between relayed members goes on when the relay or the members reset their connections', async () => {
  const peers = await Promise.all([startPeer(), startPeer(), startPeer()]);
  const [a, b, relay] = peers;
  const servicesOf = (transport: Transport) =>
    new ResumableServices({ transport, clock: systemClock, random: systemRandom, logger: silentLogger });
  const [near, far] = [servicesOf(a), servicesOf(b)];
  try {
    for (const peer of peers) peer.setMembers([addressOf(relay), ...[a, b].map(({ id }) => ({ id, addresses: [] }))]);
    far.handle('echo', (_from, stream) => stream.pipe(stream));
    await Promise.all([connectedTo(a, [b.id]), connectedTo(b, [a.id])]);
    assert.equal(a.relaysTo(b.id), [relay.id]);

    const stream = await near.open(b.id, 'echo', never, { isHeld: true });
    const sent = randomBytes(12 << 20);
    const resets = [() => relay.reconnect(b.id), () => a.reconnect(b.id)];
    let receivedBytes = 0;
    stream.end(sent).on('data', (chunk: Buffer) => {
      receivedBytes += chunk.length;
      if (receivedBytes > (3 - resets.length) * (4 << 20)) resets.shift()?.();
    });
    const [received] = await Promise.all([buffer(stream), once(stream, 'close')]);
    assert.ok(received.equals(sent));
    assert.is(resets.length, 0);
  } finally {
    for (const services of [near, far]) services.close();
    await Promise.all(peers.map((peer) => peer.close()));
  }
});

test.run();
