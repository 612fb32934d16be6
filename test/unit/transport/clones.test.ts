/** Two hosts with one key. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { multiaddr } from '@multiformats/multiaddr';
import * as assert from 'uvu/assert';
import { silentLogger as logger } from '../../../src/lib/logging/logger.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { identityCertificate } from '../../../src/transport/certificate.ts';
import { CloneGuard, cloneProtocol, cloneReportedMs } from '../../../src/transport/clones.ts';
import { generateIdentity, type Identity, readIdentity } from '../../../src/transport/identity.ts';
import { createNode } from '../../../src/transport/libp2p-node.ts';
import { createTransport } from '../../../src/transport/libp2p-transport.ts';
import { requestOver } from '../../../src/transport/requests.ts';
import type { Transport } from '../../../src/transport/types.ts';
import { test } from '../../support/uvu.ts';
import { addressOf, connectedTo, errorCodeOf, introduce, never, roundTrip } from './peers.ts';

const request = Buffer.from('?');
let cleanups: (() => unknown)[] = [];
let skippedMs = 0;
const clock = { ...systemClock, monotonicMs: () => systemClock.monotonicMs() + skippedMs };
test.after.each(async () => {
  for (const cleanup of cleanups) await cleanup();
  cleanups = [];
});

/** A peer that responds to each request with its IP address. */
async function start({ privateKey }: Identity, ip: string) {
  const { promise: refused, resolve: onCloned } = Promise.withResolvers<string>();
  const transport = await createTransport({ privateKey, listen: [`/ip4/${ip}/tcp/0`], onCloned, clock, logger });
  cleanups.push(() => transport.close());
  transport.onRequest(async () => Buffer.from(ip));
  return Object.assign(transport, { refused });
}

async function linkedPair() {
  const identity = await generateIdentity();
  const member = await start(await generateIdentity(), '127.0.0.1');
  const original = await start(identity, '127.0.0.2');
  introduce([member, original]);
  await Promise.all([connectedTo(member, [original.id]), connectedTo(original, [member.id])]);
  return { identity, member, original };
}

/** libp2p without the transport's protocols. */
async function bareNode({ privateKey }: Identity) {
  const { key } = readIdentity(privateKey);
  const listen = ['/ip4/127.0.0.1/tcp/0'];
  const { node } = await createNode({ privateKey: key, listen, isMember: () => false, admit: () => true });
  await node.start();
  cleanups.push(() => node.stop());
  return node;
}

const responder = async (member: Transport, id: string) =>
  Buffer.from(await member.requestFromMember(id, request, never)).toString();

test('a clone that dials a member is refused, and the original keeps its link and reports it for a while', async () => {
  const { identity, member, original } = await linkedPair();
  const changes: boolean[] = [];
  member.onConnection((_, connected) => changes.push(connected));

  const clone = await start(identity, '127.0.0.3');
  clone.setMembers([addressOf(member)]);
  assert.is(await clone.refused, '127.0.0.2');
  assert.is(await responder(member, original.id), '127.0.0.2');
  assert.equal(changes, []);

  assert.is(original.cloneSighting()?.ip, '127.0.0.2');
  skippedMs += cloneReportedMs;
  assert.is(original.cloneSighting(), undefined);
});

test('a clone cannot send a request, and knows why before that fails', async () => {
  const { identity, member } = await linkedPair();
  const clone = await start(identity, '127.0.0.3');
  const outcome = errorCodeOf(clone.request(member.addresses()[0]!, request, never));
  assert.is(await Promise.race([outcome, clone.refused]), '127.0.0.2');
  assert.is.not(await outcome, 'resolved');
});

test('a clone that a member dials is refused too', async () => {
  const { identity, member, original } = await linkedPair();
  const clone = await start(identity, '127.0.0.3');
  assert.is(await errorCodeOf(member.request(clone.addresses()[0]!, request, never)), 'RequestFailed');
  assert.is(await clone.refused, '127.0.0.2');
  assert.equal(original.cloneSighting(), { ip: '127.0.0.2', cloneIp: '127.0.0.3' });
});

test('further connections of one instance are no clone', async () => {
  const { member, original } = await linkedPair();
  await roundTrip(original, member);
  await roundTrip(member, original);
  assert.is(original.cloneSighting(), undefined);
});

test('a peer that returns at another address after a power failure is admitted, although its old connection is open', async () => {
  const identity = await generateIdentity();
  const member = await start(await generateIdentity(), '127.0.0.1');
  const sockets: Socket[] = [];
  const cable = createServer((near) => {
    const far = connect(Number(member.addresses()[0]!.split('/').at(-1)), '127.0.0.1');
    // Both ends are reset during the test.
    for (const socket of [near, far]) sockets.push(socket.on('error', () => undefined));
    near.pipe(far).pipe(near);
  });
  await once(cable.listen(0, '127.0.0.1'), 'listening');
  cleanups.push(() => [cable.close(), sockets.map((socket) => socket.destroy())]);

  const before = await start(identity, '127.0.0.2');
  member.setMembers([{ id: identity.id, addresses: [] }]);
  before.setMembers([{ id: member.id, addresses: [`/ip4/127.0.0.1/tcp/${(cable.address() as AddressInfo).port}`] }]);
  await connectedTo(member, [identity.id]);
  for (const socket of sockets) socket.unpipe();
  await before.close();

  const after = await start(identity, '127.0.0.3');
  after.setMembers([addressOf(member)]);
  await connectedTo(after, [member.id]);
  await connectedTo(member, [identity.id]);
  assert.is(await responder(member, identity.id), '127.0.0.3');
});

test('a peer ignores an objection that was made against another instance, and gives none to non-members', async () => {
  const { identity, member, original } = await linkedPair();
  const other = await generateIdentity();
  const connection = await (await bareNode(other)).dial(multiaddr(original.addresses()[0]!));
  const challenge = () => requestOver(connection, Buffer.from('{"fingerprint":"other"}'), never, logger, cloneProtocol);
  assert.is((await challenge()).length, 0);

  original.setMembers([addressOf(member), { id: other.id, addresses: [] }]);
  const objection = await challenge();
  assert.ok(objection.length > 0);
  const refusals: string[] = [];
  const guard = await guardOf(identity, { onRefused: (ip) => void refusals.push(ip) });
  for (const reason of [objection, request]) await guard.refused(reason);
  assert.equal(refusals, []);
});

async function guardOf({ privateKey }: Identity, more: Partial<ConstructorParameters<typeof CloneGuard>[0]>) {
  const { key } = readIdentity(privateKey);
  const { cert } = await identityCertificate(key);
  const defaults = { ip: '127.0.0.1', isMember: () => true, connectionsOf: () => [], onRefused: () => undefined };
  return new CloneGuard({ key, cert, clock, logger, ...defaults, ...more });
}

test.run();
