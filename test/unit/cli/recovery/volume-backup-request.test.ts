/** `backup create --pvc`: for the user of one namespace, and while the backup makes no progress. */
import * as assert from 'uvu/assert';
import type { Api } from '../../../../src/cli/client/api-access.ts';
import type { BackupView } from '../../../../src/cli/recovery/backup-watch.ts';
import { awaitResponse, backUpNamed } from '../../../../src/cli/recovery/volume-backup-request.ts';
import { errorMessage } from '../../../../src/lib/errors.ts';
import type { PersistentVolumeClaim } from '../../../../src/machinery/kinds/kind-types.ts';
import { persistentVolumeClaims, persistentVolumes } from '../../../../src/machinery/resources/resources.ts';
import { forbidden } from '../../../../src/machinery/values/status.ts';
import { backupRequest } from '../../../../src/machinery/volumes/backups.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { testRegistry } from '../../api/widgets.ts';

const namespace = 'default';
const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1' } } };

/** Sees the node's response only in the report of the PVC with this UID. */
function namespaceUser(client: Api['client'], uid: string | undefined, respond: () => Promise<object>): Api {
  const list = () => Promise.reject(forbidden(persistentVolumes, '', 'no'));
  return {
    namespace,
    client: { get: client.get.bind(client), patch: client.patch.bind(client), list },
    request: async () => ({ items: [{ uid, backup: { answer: await respond() } }] }),
  } as unknown as Api;
}

test('a user who may not list PVs backs up a PVC, and withdraws the request', async () => {
  const { client } = await testRegistry();
  const create = (name: string) =>
    client.create<PersistentVolumeClaim>(persistentVolumeClaims, { metadata: { name }, spec }, { namespace });
  const [{ metadata }] = [await create('data'), await create('unbound')];
  const requestOf = async (name: string) =>
    (await client.get(persistentVolumeClaims, name, { namespace })).metadata.annotations?.[backupRequest];

  const api = namespaceUser(client, metadata.uid, async () => ({
    request: await requestOf('data'),
    name: 'x.volume',
    storedBytes: 5,
  }));

  assert.equal(await backUpNamed(api, ['data'], () => undefined), [{ claim: 'default/data', name: 'x.volume', storedBytes: 5 }]);
  assert.is(await requestOf('data'), undefined);

  assert.match(await backUpNamed(api, ['unbound'], () => undefined).then(String, errorMessage), 'PVC unbound');
  assert.is(await requestOf('unbound'), undefined);
});

/** A PVC whose node responds to whatever request it has. `meanwhile` is another client, which acts before each look at the node. */
async function sharedClaim(meanwhile: (look: number, write: (request: string | null) => Promise<unknown>) => Promise<unknown>) {
  const { client } = await testRegistry();
  const claim = { metadata: { name: 'data', annotations: { [backupRequest]: 'earlier' } }, spec };
  const { metadata } = await client.create(persistentVolumeClaims, claim, { namespace });
  const current = async () =>
    (await client.get(persistentVolumeClaims, 'data', { namespace })).metadata.annotations?.[backupRequest];
  const write = (request: string | null) =>
    client.patch(
      persistentVolumeClaims,
      'data',
      'merge',
      { metadata: { annotations: { [backupRequest]: request } } },
      { namespace },
    );

  let looks = 0;
  let answer = { request: 'earlier', name: 'earlier' };
  const api = namespaceUser(client, metadata.uid, async () => {
    if (++looks > 60) throw new Error('it is still waiting');
    await meanwhile(looks, write);
    const request = await current();
    if (request) answer = { request, name: ['earlier', 'other'].includes(request) ? request : 'own' };
    return answer;
  });
  return { saved: await backUpNamed(api, ['data'], () => undefined), left: await current() };
}

test("a request that another client replaces gets that client's backup", async () => {
  const { saved, left } = await sharedClaim(async (look, write) => look === 2 && write('other'));
  assert.equal([saved, left], [[{ claim: 'default/data', name: 'other', storedBytes: 0 }], 'other']);
});

test('a request that another client withdraws or reverts is made again', async () => {
  for (const value of [null, 'earlier']) {
    const { saved, left } = await sharedClaim(async (look, write) => look === 2 && write(value));
    assert.equal([saved, left], [[{ claim: 'default/data', name: 'own', storedBytes: 0 }], undefined]);
  }
});

test('a backup without progress says what it waits for, and shows a retried error once', async () => {
  const [clock, lines] = [new ManualClock(), [] as string[]];
  const view: BackupView = { node: 'node one', isNodeBusy: true, progress: '0%' };
  const response = awaitResponse(
    async () => view,
    'r',
    (line) => void lines.push(line),
    clock,
  );

  await clock.advance(120_000);
  assert.is(lines.length, 2);
  assert.match(lines[1]!, 'node one');

  view.retry = 'the bucket is full';
  await clock.advance(120_000);
  assert.is(lines.length, 3);
  assert.match(lines[2]!, view.retry);

  view.answer = { request: 'r', error: view.retry };
  await clock.advance(1_000);
  assert.equal(await response, view.answer);
});

test('the end of a short backup is seen at once, and a long one is polled every second', async () => {
  const clock = new ManualClock();
  const view: BackupView = { node: 'node one', isNodeBusy: true, progress: '0%' };
  let polls = 0;
  const counted = async () => {
    polls++;
    return view;
  };
  const response = awaitResponse(counted, 'r', () => undefined, clock);

  await clock.advance(950);
  assert.is(polls, 10);
  await clock.advance(60_000);
  polls = 0;
  await clock.advance(10_000);
  assert.is(polls, 10);

  view.answer = { request: 'r' };
  await clock.advance(1_000);
  await response;
});

test.run();
