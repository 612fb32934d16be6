/** Which member lists a node accepts from a peer that it does not know. */

import * as assert from 'uvu/assert';
import { queryStrangers } from '../../../../../src/cluster/membership/rejoin/member-search.ts';
import { caPublicKeyOf, type MembersRequest, signMembers } from '../../../../../src/cluster/membership/rejoin/signed-members.ts';
import type { Identity } from '../../../../../src/data-dir/identity.ts';
import { linuxHost } from '../../../../../src/host/linux/index.ts';
import { silentLogger as logger } from '../../../../../src/lib/logging/logger.ts';
import { createCa, issueCertificate, renewCa, replaceCa } from '../../../../../src/records/pki.ts';
import { readPeerMessage, type SendPeerRequest } from '../../../../../src/rpc/peer-requests.ts';
import { test } from '../../../../support/uvu.ts';

const host = linuxHost();
const ca = await createCa(host, 'kontiki-ca');
const members = [{ id: 'new', nodeName: 'two', addresses: [] }];

function found(respond: (request: MembersRequest) => unknown, trusted = ca) {
  const identity = { id: 'own', caPublicKey: caPublicKeyOf(trusted) } as Identity;
  const sendRequest: SendPeerRequest = async (_address, request) => {
    const signed = respond({ from: 'own', nonce: String(readPeerMessage(request)?.nonce) });
    return { from: 'new', response: Buffer.from(JSON.stringify({ type: 'members', signed })) };
  };
  return queryStrangers({ identity, sendRequest, host, logger }, [{ id: 'new', address: 'there' }]);
}

test('the known CA is accepted, also after a renewal and after rotations', async () => {
  for (const signer of [ca, await renewCa(ca, host), await replaceCa(await replaceCa(ca, host), host)]) {
    assert.equal(await found((request) => signMembers(signer, request, members)), members);
  }
});

test("another cluster, a former CA and a user's certificate are not", async () => {
  const other = await createCa(host, 'kontiki-ca');
  assert.is(await found((request) => signMembers(other, request, members)), undefined);
  assert.is(await found((request) => signMembers(ca, request, members), await replaceCa(ca, host)), undefined);

  const user = await issueCertificate(ca, { commonName: 'ann', organizations: [], usage: 'client', days: 1 }, host);
  assert.is(await found((request) => ({ ...signMembers(user, request, members), bridges: [user.cert] })), undefined);
});

test('nor is a replayed, changed or malformed response', async () => {
  assert.is(await found((request) => signMembers(ca, { ...request, nonce: 'earlier' }, members)), undefined);
  assert.is(await found((request) => ({ ...signMembers(ca, request, []), members })), undefined);
  for (const signed of [undefined, {}, { bridges: ['junk'] }]) assert.is(await found(() => signed), undefined);
});

test.run();
