import { randomBytes } from 'node:crypto';
import { setImmediate } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { joinCluster } from '../../../../../src/cluster/membership/join/join.ts';
import { JoinService } from '../../../../../src/cluster/membership/join/join-service.ts';
import { listTokens, revokeToken } from '../../../../../src/cluster/membership/join/tokens.ts';
import { multiaddrOf } from '../../../../../src/cluster/membership/multiaddr.ts';
import { ConsensusStore } from '../../../../../src/cluster/state/consensus-store.ts';
import { Encryption } from '../../../../../src/cluster/state/encryption.ts';
import type { Network, Route } from '../../../../../src/host/interfaces.ts';
import { linuxHost } from '../../../../../src/host/linux/index.ts';
import { deferred } from '../../../../../src/lib/async/deferred.ts';
import { silentLogger } from '../../../../../src/lib/logging/logger.ts';
import { systemRandom } from '../../../../../src/lib/random.ts';
import { decodeJson } from '../../../../../src/lib/text/bytes.ts';
import { systemClock } from '../../../../../src/lib/time/clock.ts';
import {
  caKey,
  encodeRecord,
  type MemberRecord,
  type memberFlags,
  memberKey,
  settingsKey,
  tokenPrefix,
} from '../../../../../src/records/cluster-records.ts';
import { hashOf, joinProof, parseToken } from '../../../../../src/records/join-token.ts';
import { caOf } from '../../../../../src/records/pki.ts';
import { encodeKeys, encryptedBy, encryptionKeysKey, firstKeys, Store } from '../../../../../src/store/index.ts';
import type { ClusterStore } from '../../../../../src/store/types.ts';
import { test } from '../../../../support/uvu.ts';

const member = (id: string, nodeName: string): MemberRecord => ({
  id,
  nodeName,
  addresses: [`/ip4/10.0.0.1/tcp/7420`],
  apiAddress: '10.0.0.1',
  apiPort: 6443,
});

/** A single-node cluster whose log is an array. */
async function cluster() {
  const store = await Store.open();
  let index = 0;
  const replicated: ConsensusStore = new ConsensusStore({
    store,
    consensus: {
      propose: async (data) => {
        index += 1;
        replicated.apply([{ index, term: 1, kind: 'normal', data }]);
        return { index };
      },
      readIndex: async () => index,
    },
    requestPrefix: 'test',
    clock: systemClock,
    random: systemRandom,
    immediate: linuxHost().immediate,
  });
  const put = (key: string, value: Uint8Array) => replicated.write({ conditions: [], operations: [{ type: 'put', key, value }] });
  await put(caKey, encodeRecord({ cert: 'the certificate', key: 'the key' }));
  await put(memberKey('founder'), encodeRecord(member('founder', 'machine-1')));
  return { store: replicated, service: new JoinService(replicated, linuxHost()) };
}

const join = (
  service: JoinService,
  token: string,
  newcomer: MemberRecord,
  replySource = 'founder',
  networks: Network[] = [],
  routes: Route[] = [],
) =>
  joinCluster({
    random: systemRandom,
    networks,
    routes,
    address: '10.0.0.1:7420',
    token,
    self: newcomer,
    isTooOldAt: async () => assert.unreachable('the member has named its version') as never,
    sendRequest: async (_address, request) => ({
      from: replySource,
      response: await service.respond('founder', newcomer.id, request),
    }),
  });

async function refusal(attempt: Promise<unknown>): Promise<string> {
  try {
    await attempt;
  } catch (error) {
    return (error as Error).message;
  }
  throw new Error('it was not refused');
}

test('a node with a valid token learns the members and is recorded', async () => {
  const { store, service } = await cluster();
  const members = await join(service, await service.issueToken(60_000), member('newcomer', 'machine-2'));
  assert.equal(members.map((one) => one.id).sort(), ['founder', 'newcomer']);
  assert.ok(store.get(memberKey('newcomer')));
});

test('join credentials and the CA key are encrypted, even if they were stored in plaintext before', async () => {
  const { store, service } = await cluster();
  const before = await service.issueToken(60_000);
  const clusterKey = randomBytes(32);
  const keys = encodeKeys(firstKeys(clusterKey));
  await store.write({ conditions: [], operations: [{ type: 'put', key: encryptionKeysKey, value: keys }] });
  const encryption = new Encryption({ store, clusterKeys: () => clusterKey, resources: [], logger: silentLogger });
  const opening = deferred<ClusterStore>();
  const encrypted = new JoinService(opening.promise, linuxHost());
  const waiting = join(encrypted, before, member('newcomer', 'machine-2'));
  opening.resolve(encryption.store);
  assert.is((await waiting).length, 2, 'a newcomer that asks early is answered when the store is open');
  await encrypted.issueToken(60_000);
  const raw = () => store.list('/kontiki/').records.filter(({ key }) => key === caKey || key.startsWith(tokenPrefix));
  assert.is(raw().filter(({ value }) => encryptedBy(value) !== undefined).length, 1, 'the token that was made since');

  const stop = new AbortController();
  const rewriting = encryption.keepRewriting(stop.signal).catch(() => undefined);
  while (raw().some(({ value }) => encryptedBy(value) === undefined)) await setImmediate();
  stop.abort();
  await rewriting;
  assert.is(caOf(encryption.store).key, 'the key');
  assert.is(listTokens(encryption.store, 0).length, 2);
  assert.is((await join(encrypted, before, member('third', 'machine-3'))).length, 3, 'a token from before is still good');
  encryption.close();
});

test('a witness is admitted once', async () => {
  const { store, service } = await cluster();
  const token = await service.issueToken(60_000);
  const witness = (id: string): MemberRecord => ({ ...member(id, id), log: 'witness' });
  const recorded = (id: string) => decodeJson<MemberRecord>(store.get(memberKey(id))!.value);
  const members = await join(service, token, witness('w'));
  assert.is(members.find(({ id }) => id === 'w')?.log, 'witness');
  assert.is(recorded('w').log, 'witness');
  assert.is((await join(service, token, witness('w'))).length, 2, 'it may not have heard the answer');
  assert.match(await refusal(join(service, token, witness('v'))), /has a witness, w, and needs only one.*member remove w/);

  for (const id of ['two', 'three']) await join(service, token, member(id, id));
  assert.equal([recorded('two').log, recorded('three').log], ['held', 'held'], 'it takes the place of no node');
});

test('a node that shows a release before 1.3.0 is refused, and 1.3.0 gets the record that it needs', async () => {
  const { store, service } = await cluster();
  const token = parseToken(await service.issueToken(60_000));
  async function outcome(id: string, shown: object) {
    const newcomer = { ...member(id, id), ...shown };
    const proof = joinProof('newcomer', hashOf(token.secret), id, 'founder', 'n', JSON.stringify(newcomer));
    const request = Buffer.from(JSON.stringify({ type: 'join', tokenId: token.id, nonce: 'n', member: newcomer, proof }));
    const { type } = decodeJson<{ type: string }>(await service.respond('founder', id, request));
    const record = store.get(memberKey(id));
    return [type, record && decodeJson<typeof memberFlags>(record.value).ownKeysOnly];
  }
  const binary = (build: string) => ({ memoryBytes: 1, program: { build } });

  assert.equal(await outcome('a', {}), ['refused', undefined]);
  assert.equal(await outcome('b', binary('1.2.0-0123456789ab')), ['refused', undefined]);
  assert.equal(await outcome('c', binary('1.3.0-0123456789ab')), ['admitted', true]);
  assert.equal(await outcome('apt', { memoryBytes: 1, program: {} }), ['admitted', true]);
  assert.equal(await outcome('witness', { log: 'witness' }), ['admitted', true]);
});

test('a join through a member that names no version fails if that member is too old', async () => {
  const { service } = await cluster();
  const self = member('new', 'new');
  async function sendRequest(_address: string, request: Uint8Array) {
    const isHello = decodeJson<{ type: string }>(request).type === 'hello';
    return {
      from: 'founder',
      response: isHello ? Buffer.from('{"type":"hello"}') : await service.respond('founder', 'new', request),
    };
  }
  const options = { random: systemRandom, address: '10.0.0.1:7420', token: await service.issueToken(60_000), self, sendRequest };

  const refused = joinCluster({ ...options, isTooOldAt: async () => true });
  assert.match(await refusal(refused), /^machine-1 runs a release before 1\.3\.0/);
  assert.is((await joinCluster({ ...options, isTooOldAt: async () => false })).length, 2);
});

test('joining again with the same identity is harmless', async () => {
  const { service } = await cluster();
  const token = await service.issueToken(60_000);
  await join(service, token, member('newcomer', 'machine-2'));
  assert.is((await join(service, token, member('newcomer', 'machine-2'))).length, 2);
});

test('a single-node token admits one node, even if two race, and the same node repeatedly', async () => {
  const { store, service } = await cluster();
  const token = await service.issueToken(60_000, 1);
  const left = () => listTokens(store, 0)[0]?.nodesLeft;
  const newcomers = ['two', 'three'].map((name) => member(name, name));
  const outcomes = await Promise.allSettled(newcomers.map((one) => join(service, token, one)));
  const [admitted, refused] = ['fulfilled', 'rejected'].map((status) =>
    newcomers.filter((_, index) => outcomes[index]?.status === status),
  );
  assert.equal([admitted?.length, refused?.length, left()], [1, 1, 0]);
  const [lucky, late] = [admitted?.[0], refused?.[0]] as [MemberRecord, MemberRecord];
  assert.is(store.get(memberKey(late.id)), undefined);
  assert.match(await refusal(join(service, token, late)), /kontiki member add.*kontiki token create --nodes N/);
  assert.is((await join(service, token, lucky)).length, 2, 'it may not have heard the answer');
  await store.write({ conditions: [], operations: [{ type: 'delete', key: memberKey(lucky.id) }] });
  assert.match(await refusal(join(service, token, lucky)), /has no uses left/, 'removed, it is a newcomer');
});

test('a multi-node token counts its nodes, and one without a limit admits any number', async () => {
  const { store, service } = await cluster();
  const counted = await service.issueToken(60_000, 3);
  await join(service, counted, member('two', 'two'));
  assert.is(listTokens(store, 0)[0]?.nodesLeft, 2);
  const any = await service.issueToken(60_000);
  await Promise.all(['three', 'four', 'five'].map((name) => join(service, any, member(name, name))));
  assert.is(listTokens(store, 0).find(({ id }) => any.includes(id))?.nodesLeft, undefined);
});

test('who joins by a token for workers is one from the start, and stays one', async () => {
  const { store, service } = await cluster();
  await join(service, await service.issueToken(60_000, 2, true), member('two', 'two'));
  const { log, wanted } = decodeJson<MemberRecord>(store.get(memberKey('two'))!.value);
  assert.equal([log, wanted], ['none', 'client']);
  await join(service, await service.issueToken(60_000), member('three', 'three'));
  assert.is(decodeJson<MemberRecord>(store.get(memberKey('three'))!.value).log, 'held');
});

test('a token that is revoked during a join admits no node', async () => {
  const { store, service } = await cluster();
  const token = await service.issueToken(60_000, 2);
  const [joining] = await Promise.all([
    refusal(join(service, token, member('two', 'two'))),
    revokeToken(store, listTokens(store, 0)[0]?.id ?? ''),
  ]);
  assert.match(joining, /token is invalid/);
  assert.is(store.get(memberKey('two')), undefined);
});

test('a wrong secret, an expired token and a malformed one are rejected with instructions', async () => {
  const { store, service } = await cluster();
  const token = await service.issueToken(60_000);
  const wrong = token.slice(0, -4) + (token.endsWith('0000') ? '1111' : '0000');
  assert.match(await refusal(join(service, wrong, member('newcomer', 'machine-2'))), /token is invalid.*kontiki token create/);
  assert.match(
    await refusal(join(service, await service.issueToken(-1), member('n', 'machine-2'))),
    /expired.*kontiki token create/,
  );
  assert.match(await refusal(join(service, 'secret', member('n', 'machine-2'))), /malformed join token/);
  assert.is(store.get(memberKey('newcomer')), undefined);
});

test('a name that is taken is refused', async () => {
  const { service } = await cluster();
  const message = await refusal(join(service, await service.issueToken(60_000), member('newcomer', 'machine-1')));
  assert.match(message, /node named machine-1 is already a member/);
});

test('a node inside the pod or Service CIDRs is rejected, unless the cluster already has such an overlap', async () => {
  const { store, service } = await cluster();
  const settings = { clusterId: 'c', podCidr: '10.42.0.0/16', serviceCidr: '10.43.0.0/16', nodePorts: { from: 1, to: 2 } };
  const put = (podCidr: string) =>
    store.write({
      conditions: [],
      operations: [{ type: 'put', key: settingsKey, value: encodeRecord({ ...settings, podCidr }) }],
    });
  const newcomer = { ...member('newcomer', 'machine-2'), apiAddress: '10.42.7.7' };
  await put('10.42.0.0/16');
  const refused = await refusal(join(service, await service.issueToken(60_000), newcomer));
  assert.match(refused, /cluster\.podCidr 10\.42\.0\.0\/16 contains this node's nodeIp 10\.42\.7\.7/);
  const nearby = member('newcomer', 'machine-2');
  const token = await service.issueToken(60_000);
  const overlapping = await refusal(join(service, token, nearby, 'founder', [{ device: 'docker0', range: '10.43.8.1/20' }]));
  assert.match(overlapping, "cluster.serviceCidr 10.43.0.0/16 overlaps this host's subnet 10.43.8.1/20 (docker0)");
  const via = (gateway: string) => [{ device: 'tun0', range: '10.42.5.0/24', gateway }];
  assert.match(await refusal(join(service, token, nearby, 'founder', [], via('192.0.2.1'))), '10.42.5.0/24 via 192.0.2.1');
  const throughMember = via(member('founder', 'machine-1').apiAddress);
  const unreadable = await refusal(join(service, token, nearby, 'founder', [{ device: 'eth0', range: '10.43.8.1/99' }]));
  assert.match(unreadable, 'malformed request');
  assert.is(store.get(memberKey('newcomer')), undefined);
  await put('10.0.0.0/8');
  assert.is((await join(service, await service.issueToken(60_000), newcomer)).length, 2);
  await put('10.42.5.0/24');
  assert.is((await join(service, token, member('third', 'machine-3'), 'founder', [], throughMember)).length, 3);
});

test('a request to the API port gets the peer port in reply', async () => {
  const { service } = await cluster();
  const sendRequest = () => Promise.reject(new Error('read ECONNRESET'));
  const request = {
    token: await service.issueToken(60_000),
    self: member('newcomer', 'machine-2'),
    sendRequest,
    isTooOldAt: async () => false,
  };
  assert.match(
    await refusal(joinCluster({ random: systemRandom, ...request, address: '10.0.0.1:6443' })),
    /6443 is the API server port; use the peer port: 7420/,
  );
  assert.match(
    await refusal(joinCluster({ random: systemRandom, ...request, address: '10.0.0.1:7420' })),
    /10\.0\.0\.1:7420: read ECONNRESET/,
  );
});

test('an address may come from a file with line ends of Windows, as the token may', () => {
  assert.is(multiaddrOf('10.0.0.1:7420\r'), '/ip4/10.0.0.1/tcp/7420');
});

test('a proof made for one member is worthless to another', async () => {
  const { service } = await cluster();
  const message = await refusal(join(service, await service.issueToken(60_000), member('newcomer', 'machine-2'), 'impostor'));
  assert.match(message, /token is invalid/);
});

test('a member of another cluster is found out by the newcomer', async () => {
  const { service } = await cluster();
  const token = (await service.issueToken(60_000)).replace(/^kontiki\.[0-9a-f]{32}/, `kontiki.${'0'.repeat(32)}`);
  assert.match(
    await refusal(join(service, token, member('newcomer', 'machine-2'))),
    /not a member of the cluster that issued this token/,
  );
});

test('requests that are no requests are refused', async () => {
  const { service } = await cluster();
  for (const text of ['', '{', '{"type":"join"}', '{"type":"join","member":{"nodeName":"A B"}}']) {
    const response = JSON.parse(Buffer.from(await service.respond('founder', 'x', Buffer.from(text))).toString());
    assert.is(response.type, 'refused');
  }
});

test.run();
