import * as assert from 'uvu/assert';
import { type Logger, silentLogger } from '../../../src/lib/logging/logger.ts';
import { readFrames } from '../../../src/transport/frame-stream.ts';
import { generateIdentity, type Identity, readIdentity } from '../../../src/transport/identity.ts';
import { createNode } from '../../../src/transport/libp2p-node.ts';
import { createTransport } from '../../../src/transport/libp2p-transport.ts';
import { frameProtocol, purposes } from '../../../src/transport/link.ts';
import { Services, serviceProtocol } from '../../../src/transport/services.ts';
import { test } from '../../support/uvu.ts';
import { addressOf, connectedTo, never, startPeer } from './peers.ts';

const listen = ['/ip4/127.0.0.1/tcp/0'];
const servicesOf = { '1.2.0': ['agent'], '1.3.0': ['agent', 'agent/resumable'] };

/** A node that accepts links, and has that release's services. It takes the first `strangerAsks` for those of a non-member. */
async function released(release: keyof typeof servicesOf, { id, privateKey }: Identity, strangerAsks = 0) {
  const { node } = await createNode({
    privateKey: readIdentity(privateKey).key,
    listen,
    isMember: () => true,
    admit: () => true,
  });
  const services = new Services(silentLogger, () => strangerAsks-- <= 0);
  for (const name of servicesOf[release]) services.handle(name, (_from, stream) => stream.resume());
  await node.handle(serviceProtocol, (stream, connection) => services.accept(stream, connection));

  const seen = { connections: 0, links: 0 };
  const ignore = () => 0;
  for (const purpose of purposes) {
    await node.handle(frameProtocol(purpose), (stream) => {
      if (purpose === 'consensus') seen.links++;
      readFrames(stream, ignore, ignore);
    });
  }
  const thirdClosed = new Promise<void>((resolve) =>
    node.addEventListener('connection:close', () => ++seen.connections === 3 && resolve()),
  );
  await node.start();

  const addresses = node.getMultiaddrs().map((address) => address.decapsulateCode(421).toString());
  return { id, addresses, seen, thirdClosed, [Symbol.asyncDispose]: async () => await node.stop() };
}

async function current() {
  const errors: unknown[] = [];
  const logger: Logger = { ...silentLogger, error: ({ code, nodeName }) => void errors.push([code, nodeName]) };
  const transport = await createTransport({ privateKey: (await generateIdentity()).privateKey, listen, logger });
  return { transport, errors, [Symbol.asyncDispose]: () => transport.close() };
}

test('a node of 1.2.0 is refused, and gets a link once it is upgraded', async () => {
  const identity = await generateIdentity();
  await using own = await current();
  const { transport, errors } = own;
  {
    await using old = await released('1.2.0', identity);
    transport.setMembers([{ id: old.id, addresses: old.addresses, nodeName: 'old' }]);
    await old.thirdClosed;
    assert.ok(old.seen.links <= 1, 'only the first link does not wait for the answer');
    assert.equal([transport.connected(), errors], [[], [['PeerTooOld', 'old']]]);
  }
  {
    await using upgraded = await released('1.3.0', identity);
    transport.setMembers([{ id: upgraded.id, addresses: upgraded.addresses }]);
    await connectedTo(transport, [upgraded.id]);
  }
  assert.is(errors.length, 1);
});

test('a witness keeps its link: its heartbeats show its release', async () => {
  await using own = await current();
  await using witness = await released('1.2.0', await generateIdentity());
  own.transport.setMembers([{ id: witness.id, addresses: witness.addresses, isWitness: true }]);
  await connectedTo(own.transport, [witness.id]);

  assert.ok(await own.transport.isTooOldAt(witness.addresses[0]!, never));
  assert.equal([own.transport.connected(), own.errors], [[witness.id], []]);
});

test('a joining node learns the release of a member as soon as that knows it', async () => {
  await using own = await current();
  const { transport } = own;
  await using old = await released('1.2.0', await generateIdentity(), 2);
  await using previous = await released('1.3.0', await generateIdentity(), 2);
  const same = await startPeer();
  try {
    same.setMembers([{ ...addressOf(transport), addresses: [] }]);
    const responses = [old, previous, addressOf(same)].map(({ addresses }) => transport.isTooOldAt(addresses[0]!, never));
    assert.equal(await Promise.all(responses), [true, false, false]);
  } finally {
    await same.close();
  }
});

test.run();
