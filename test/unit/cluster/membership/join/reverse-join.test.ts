import * as assert from 'uvu/assert';
import { JoinService } from '../../../../../src/cluster/membership/join/join-service.ts';
import { Inviter, invitationWaitMs, Joiner, parseDialTarget } from '../../../../../src/cluster/membership/join/reverse-join.ts';
import { revokeToken } from '../../../../../src/cluster/membership/join/tokens.ts';
import { ConsensusStore } from '../../../../../src/cluster/state/consensus-store.ts';
import { linuxHost } from '../../../../../src/host/linux/index.ts';
import { silentLogger } from '../../../../../src/lib/logging/logger.ts';
import { systemRandom } from '../../../../../src/lib/random.ts';
import { systemClock } from '../../../../../src/lib/time/clock.ts';
import { caKey, encodeRecord, type MemberRecord, memberKey } from '../../../../../src/records/cluster-records.ts';
import { parseToken } from '../../../../../src/records/join-token.ts';
import { Store } from '../../../../../src/store/index.ts';
import { hostWith } from '../../../../support/host.ts';
import { ManualClock } from '../../../../support/manual-clock.ts';
import { test } from '../../../../support/uvu.ts';

const server = '192.0.2.2';
const recordOf = (id: string, ip: string): MemberRecord => ({
  id,
  nodeName: id,
  addresses: [`/ip4/${ip}/tcp/7420`],
  apiAddress: ip,
  apiPort: 6443,
});

/** A single-node cluster behind NAT, and a new node. Their network is two functions. */
async function world() {
  let index = 0;
  const propose = async (data: Uint8Array) => {
    store.apply([{ index: ++index, term: 1, kind: 'normal', data }]);
    return { index };
  };
  const store: ConsensusStore = new ConsensusStore({
    store: await Store.open(),
    consensus: { propose, readIndex: async () => index },
    ...{ requestPrefix: 'test', clock: systemClock, random: systemRandom },
    immediate: setImmediate,
  });
  const put = (key: string, value: Uint8Array) => store.write({ conditions: [], operations: [{ type: 'put', key, value }] });
  await put(caKey, encodeRecord({ cert: 'the certificate', key: 'the key' }));
  await put(memberKey('home'), encodeRecord(recordOf('home', '10.0.0.1')));
  const clock = new ManualClock();
  const service = new JoinService(store, hostWith(clock));
  const joiner = new Joiner(clock);
  const dialed: string[] = [];
  let onDial = () => {};
  const inviter = new Inviter({
    network: linuxHost().network,
    ...{ ownId: 'home', store: Promise.resolve(store), clock, logger: silentLogger, signal: new AbortController().signal },
    async sendRequest(address, request) {
      dialed.push(address);
      onDial();
      const response = await joiner.respond('home', request);
      if (!response) throw new Error('the invitation was not taken');
      return { from: 'server', response };
    },
  });
  /** Resolves with the members, or with the message of the failure. `failedDials`: after these, the member is reachable. */
  const join = (token: string, ip = server, failedDials = Number.POSITIVE_INFINITY) =>
    joiner
      .join({
        ...{ address: '10.0.0.1:7420', token, self: recordOf('server', ip), random: linuxHost().random },
        isTooOldAt: async () => false,
        async sendRequest(_address, request, peer) {
          if (peer !== 'home' && failedDials-- > 0) throw new Error('timed out');
          return { from: 'home', response: await service.respond('home', 'server', request) };
        },
      })
      .then(
        (members) => members.map(({ id }) => id).join(),
        (error: Error) => error.message,
      );
  /** Resolves after the first dial. */
  const invite = (token: string) =>
    new Promise<void>((resolve) => {
      onDial = resolve;
      inviter.invite([parseDialTarget(server)], token);
    });
  const pass = async (ms: number) => {
    for (let passed = 0; passed < ms; passed += 500) await clock.advance(500);
  };
  return { store, service, dialed, join, invite, pass };
}

test('a node that cannot reach the cluster joins through the member that dials it, which then stops', async () => {
  const { service, dialed, join, invite, pass } = await world();
  const token = await service.issueToken(60_000, 1);
  await invite(token);
  await pass(2_000);
  const joined = join(token);
  await pass(2_000);
  assert.is(await joined, 'home,server');
  assert.equal([...new Set(dialed.splice(0))], [`/ip4/${server}/tcp/7420`]);
  await pass(10_000);
  assert.equal(dialed, []);
});

test('a node dials again when a busy member has refused its handshake', async () => {
  const { service, join, pass } = await world();
  const joined = join(await service.issueToken(60_000), server, 2);
  await pass(invitationWaitMs);
  assert.is(await joined, 'home,server');
});

test('an invitation for another token is ignored, and the node reports its own failure with the fix', async () => {
  const { service, store, join, invite, pass } = await world();
  const joined = join(await service.issueToken(60_000));
  await invite(await service.issueToken(60_000));
  await pass(invitationWaitMs);
  assert.match(await joined, /cannot join through 10\.0\.0\.1:7420: timed out; .* --dial/);
  assert.is(store.get(memberKey('server')), undefined);
});

test('a node that is dialed at an address that it does not announce names the option, and uses up nothing', async () => {
  const { service, store, join, invite } = await world();
  const token = await service.issueToken(60_000, 1);
  const joined = join(token, '172.31.0.9');
  await invite(token);
  assert.match(await joined, `--node-external-ip ${server}`);
  assert.is(store.get(memberKey('server')), undefined);
});

test('a member stops dialing when the token is revoked or has expired', async () => {
  for (const end of ['revoked', 'expired']) {
    const { service, store, dialed, invite, pass } = await world();
    const token = await service.issueToken(end === 'expired' ? 3_000 : 60_000);
    await invite(token);
    if (end === 'revoked') await revokeToken(store, parseToken(token).id);
    await pass(5_000);
    dialed.length = 0;
    await pass(5_000);
    assert.equal(dialed, [], end);
  }
});

test('an address to dial is a host with an optional port', () => {
  assert.equal(['a.example', 'a.example:1', '2001:db8::1', '[2001:db8::1]', '[2001:db8::1]:9'].map(parseDialTarget), [
    { host: 'a.example', port: 7420 },
    { host: 'a.example', port: 1 },
    { host: '2001:db8::1', port: 7420 },
    { host: '2001:db8::1', port: 7420 },
    { host: '2001:db8::1', port: 9 },
  ]);
  for (const bad of ['', 'a:0', 'a:65536', 'a b', 'root@a', 'a/tcp/1', '[zz]', '[1:2]', 7420, null])
    assert.throws(() => parseDialTarget(bad), /is not an address to dial/, String(bad));
});

test.run();
