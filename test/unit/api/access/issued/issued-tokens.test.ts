/** The records of tokens: who causes one, their bounds, and when they end. */
import { PassThrough } from 'node:stream';
import * as assert from 'uvu/assert';
import { TokenGuard } from '../../../../../src/api/access/issued/guard.ts';
import { accountsMax, sharedMax, singlesMax } from '../../../../../src/api/access/issued/issued-tokens.ts';
import { issuedRecords } from '../../../../../src/api/access/issued/records.ts';
import { untrustedParts } from '../../../../../src/api/access/tokens/jwt.ts';
import { apiAudiences, podTokenSeconds } from '../../../../../src/api/access/tokens/service-account-tokens.ts';
import type { User } from '../../../../../src/api/requests/user.ts';
import { requestAccountToken } from '../../../../../src/machinery/client/account-tokens.ts';
import { nodes, pods, serviceAccounts } from '../../../../../src/machinery/resources/resources.ts';
import { test } from '../../../../support/uvu.ts';
import { failureOf, testRegistry } from '../../widgets.ts';

const namespace = 'default';
const { signal } = new AbortController();
const hourMs = 3_600_000;
const admin = (name: string): User => ({ name, groups: ['system:masters'] });

async function cluster() {
  const it = await testRegistry();
  const addAccount = (name: string) => it.client.create(serviceAccounts, { metadata: { name } }, { namespace });
  await addAccount('robot');
  return {
    ...it,
    addAccount,
    request: async (user: User, spec = {}, account = 'robot') =>
      (await requestAccountToken(it.clientOf(user), { namespace, account, spec: { audiences: [], ...spec }, signal })).token,
    whose: async (token: string) => (await it.tokens.verify(token, apiAudiences))?.user,
    records: () => issuedRecords(it.store).length,
  };
}

test("a node's token for a pod causes no write; a user's for that pod is listed for as long as it is accepted", async () => {
  const it = await cluster();
  await it.client.create(nodes, { metadata: { name: 'a' } });
  const spec = { nodeName: 'a', serviceAccountName: 'robot', containers: [{ name: 'c', image: 'i' }] };
  const { metadata } = await it.client.create(pods, { metadata: { name: 'web' }, spec }, { namespace });
  const boundObjectRef = { apiVersion: 'v1', kind: 'Pod', name: 'web', uid: metadata.uid };
  const wanted = { expirationSeconds: podTokenSeconds, boundObjectRef };

  const { revision } = it.store;
  const ofNode = await it.request({ name: 'system:node:a', groups: ['system:nodes'] }, wanted);
  assert.is(it.store.revision, revision);

  const ofUser = await it.request(admin('ann'), wanted);
  const [nodesClaims, usersClaims] = [ofNode, ofUser].map((token) => untrustedParts(token)!.claims);
  assert.equal({ ...usersClaims, jti: '' }, { ...nodesClaims, jti: '' });
  assert.match(String(usersClaims?.jti), /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/);
  await it.clock.advance(2 * hourMs);
  assert.equal([Boolean(await it.whose(ofUser)), it.tokens.issued.live().length], [true, 1]);
  await it.client.delete(pods, 'web', { namespace, gracePeriodSeconds: 0 });
  assert.equal(it.tokens.issued.live(), []);
});

test('many concurrent tokens share one record and few writes, and all of them end', async () => {
  const it = await cluster();
  const accounts = Array.from({ length: accountsMax + 5 }, (_, index) => `robot-${index}`);
  for (const name of accounts) await it.addAccount(name);
  const { revision } = it.store;
  const tokens = await Promise.all(
    Array.from({ length: 400 }, (_, index) => it.request(admin('ann'), {}, accounts[index % accounts.length])),
  );
  assert.equal([it.records(), it.store.revision - revision], [singlesMax + 1, singlesMax + accountsMax]);
  assert.is(new Set(tokens.map((token) => untrustedParts(token)?.claims.jti)).size, tokens.length);
  const valid = async () => (await Promise.all(tokens.map(it.whose))).filter(Boolean).length;
  assert.is(await valid(), tokens.length);

  const bobs = await it.request(admin('bob'));
  await it.tokens.issued.revokeMadeBy('ann', signal);
  for (let count = 0; count <= singlesMax; count++) await it.request(admin('ann'));
  assert.is(await valid(), 0, 'new records revive no token');
  assert.ok(await it.whose(bobs));
});

test('chains through many namespaces are refused before they fill the state', async () => {
  const it = await cluster();
  const own = (await it.whose(await it.request(admin('ann'))))!;
  const through = (index: number) => it.request({ ...own, ...admin(`system:serviceaccount:team-${index}:robot`) });
  for (let index = 1; index < singlesMax + sharedMax; index++) await through(index);
  assert.is((await failureOf(through(0))).code, 429);
  assert.is(it.records(), singlesMax + sharedMax);
});

test('a request that was authenticated before the revocation gets no token', async () => {
  const it = await cluster();
  const user = { ...(await it.whose(await it.request(admin('ann'))))!, groups: ['system:masters'] };
  await it.tokens.issued.revokeMadeBy('ann', signal);
  assert.is((await failureOf(it.request(user))).code, 401);
});

test("records expire with their tokens, but not by a briefly wrong clock; an expired token's shell ends only by revocation", async () => {
  const it = await cluster();
  const guard = new TokenGuard(it.store);
  const shell = new PassThrough();
  const token = await it.request(admin('ann'), { expirationSeconds: 7_200 });
  guard.admit((await it.whose(token))!, shell);

  await it.clock.advance(hourMs);
  await it.request(admin('bob'));
  await it.clock.advance(120_000);
  it.clock.offMs = 24 * hourMs;
  await it.request(admin('bob'));
  it.clock.offMs = 0;
  assert.ok(await it.whose(token));

  await it.clock.advance(48 * hourMs);
  assert.equal(it.tokens.issued.live(), []);
  await it.request(admin('bob'));
  assert.equal([it.records(), shell.destroyed], [1, false]);
  await it.tokens.issued.revokeMadeBy('ann', signal);
  assert.ok(shell.destroyed);
  guard.close();
});

test.run();
