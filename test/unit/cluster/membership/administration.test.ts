/** A removal that was interrupted after the leader had deleted the member's record. */
import * as assert from 'uvu/assert';
import { MemberAdministration, type MemberAdministrationOptions } from '../../../../src/cluster/membership/administration.ts';
import { errorCode } from '../../../../src/lib/errors.ts';
import { nodes } from '../../../../src/machinery/resources/resources.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { MemoryCluster } from '../../api/memory-cluster.ts';
import { bareTestClient } from '../../api/test-client.ts';
import { nodeNamed } from '../../controllers/cluster.ts';

test('its repetition deletes the Node, and revokes the credentials that were on the node', async () => {
  const { signal } = new AbortController();
  const client = await bareTestClient({ clock: new ManualClock() });
  await client.create(nodes, nodeNamed('old'));
  const revoked: string[] = [];
  const onRemoved = async (name: string) => void revoked.push(name);
  const authors: string[] = [];
  const clientFor = (author: string) => authors.push(author) && client;
  const options = { ownId: 'own', store: await MemoryCluster.open(), client, clientFor, onRemoved };
  const administration = new MemberAdministration(options as unknown as MemberAdministrationOptions);

  assert.equal(await administration.checkRemoval('old', false, signal), { hasBegun: true, isSelf: false });
  await administration.remove('old', false, signal, { author: 'dan' });
  assert.equal([client.all(nodes), revoked, authors], [[], ['old'], ['dan']]);
  assert.is(await administration.checkRemoval('old', false, signal).catch(errorCode), 'NoSuchMember');
});

test('its repetition revokes the credentials also when the Node is gone', async () => {
  const { signal } = new AbortController();
  const client = await bareTestClient({ clock: new ManualClock() });
  const live = new Set(['old']);
  const credentials = {
    hasCredentials: (name: string) => live.has(name),
    onRemoved: async (name: string) => void live.delete(name),
  };
  const options = { ownId: 'own', store: await MemoryCluster.open(), client, ...credentials };
  const administration = new MemberAdministration(options as unknown as MemberAdministrationOptions);

  assert.is(await administration.checkRemoval('typo', false, signal).catch(errorCode), 'NoSuchMember');
  assert.equal(await administration.checkRemoval('old', false, signal), { hasBegun: true, isSelf: false });
  await administration.remove('old', false, signal);
  assert.is(live.size, 0);
});

test.run();
