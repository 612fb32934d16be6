import { X509Certificate } from 'node:crypto';
import * as assert from 'uvu/assert';
import { savesVolumes } from '../../../../../src/cluster/backup/settings.ts';
import { clusterRoutes } from '../../../../../src/cluster/membership/workers/cluster-routes.ts';
import { linuxHost } from '../../../../../src/host/linux/index.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../../../src/machinery/kinds/kind-types.ts';
import { persistentVolumeClaims, persistentVolumes } from '../../../../../src/machinery/resources/resources.ts';
import { backupWanted } from '../../../../../src/machinery/volumes/backups.ts';
import { localSource } from '../../../../../src/machinery/volumes/local.ts';
import { encodeRecord, type MemberRecord, memberKey } from '../../../../../src/records/cluster-records.ts';
import { createCertificateRequest } from '../../../../../src/records/node-certificate.ts';
import { createCa } from '../../../../../src/records/pki.ts';
import { authorize } from '../../../../../src/rpc/authorize.ts';
import type { SignedCertificate } from '../../../../../src/rpc/messages/pki.ts';
import { test } from '../../../../support/uvu.ts';
import { testRegistry } from '../../../api/widgets.ts';
import { storeOfOne } from '../../state/single-node-store.ts';

const record = (id: string, apiAddress: string): MemberRecord => ({
  id,
  nodeName: `${id}-name`,
  addresses: [],
  apiAddress,
  apiPort: 6443,
});

async function calls() {
  const { store, put } = await storeOfOne();
  for (const member of [record('w', '10.0.0.9'), record('v', '10.0.0.1')]) await put(memberKey(member.id), encodeRecord(member));
  const ca = await createCa(linuxHost(), 'ca');
  const made: string[] = [];
  const routes = Object.fromEntries(
    [
      'GET /members',
      'POST /tokens',
      'POST /cluster/record',
      'POST /cluster/log',
      'POST /cluster/away',
      'POST /cluster/backups',
      'POST /snapshot',
    ].map((name) => [name, async (_?: unknown) => made.push(name)]),
  );
  const asked: unknown[] = [];
  routes['POST /cluster/backup-settings'] = async (body?: unknown) => asked.push(body);
  const signing = clusterRoutes({ store, ca, host: linuxHost() } as never)['POST /cluster/certificate'];
  const worker = { ...record('w', '10.0.0.9'), log: 'none' } as const;
  const call = (name: string, body?: unknown) => {
    const route = authorize({ ...routes, 'POST /cluster/certificate': signing }, name, worker);
    if (!route) throw new Error(`not offered: ${name}`);
    return route.handle(body, AbortSignal.timeout(240_000));
  };
  return { call, made, asked, ca };
}

const fails = (response: Promise<unknown>, why: RegExp) =>
  response.then(
    () => assert.unreachable(),
    (error: Error) => assert.match(error.message, why),
  );

test('a worker speaks for itself only, and takes only its own steps', async () => {
  const { call, made } = await calls();
  assert.throws(() => call('POST /tokens'), /not offered/);
  await call('GET /members');
  await call('POST /cluster/record', { record: record('w', '10.0.0.9') });
  await call('POST /cluster/log', { id: 'w', from: 'called', to: 'held' });
  await call('POST /cluster/away', { nodeName: 'w-name' });
  await call('POST /cluster/backups', { name: 'setMaker', argument: { nodeName: 'w-name' } });
  await call('POST /snapshot', { encrypted: true });
  assert.is(made.length, 6);
  await fails(call('POST /snapshot', undefined), /may only make requests about itself/);
  await fails(call('POST /cluster/record', { record: record('v', '10.0.0.9') }), /may only make requests about itself/);
  await fails(call('POST /cluster/log', { id: 'w', from: 'none', to: 'held' }), /may only make requests about itself/);
  await fails(call('POST /cluster/log', { id: 'w', from: 'none', to: 'called' }), /may only make requests about itself/);
  await fails(call('POST /cluster/away', { nodeName: 'v-name' }), /may only make requests about itself/);
  await fails(
    call('POST /cluster/backups', { name: 'moveTurn', argument: { to: { nodeName: 'v-name' } } }),
    /may only make requests about itself/,
  );
  assert.is(made.length, 6);
});

test('a worker writes only backup records that name itself', async () => {
  const { call, made } = await calls();
  const [own, other] = [{ nodeName: 'w-name' }, { nodeName: 'v-name' }];
  const allowed = [
    ['read', null],
    ['moveTurn', { to: own }],
    ['moveTurn', { from: other, to: own }],
    ['moveTurn', { from: own }],
    ['setMaker', { ...own, maker: own }],
    ['setLast', own],
  ];
  const refused = [
    ['moveTurn', { ...own, to: other }],
    ['moveTurn', { from: own, to: {} }],
    ['moveTurn', { from: other }],
    ['moveTurn', null],
    ['setImages', { ...other, ids: [] }],
    ['setMaker', { ...own, maker: other }],
    ['setMaker', { to: own, maker: other }],
    ['setLast', other],
    ['setLast', {}],
  ];
  for (const [name, argument] of allowed) await call('POST /cluster/backups', { name, argument });
  for (const [name, argument] of refused)
    await fails(call('POST /cluster/backups', { name, argument }), /may only make requests about itself/);
  assert.is(made.length, allowed.length);
});

test('it gets backup keys only for PVCs on its own disk that request backups, whatever it claims', async () => {
  const { call, asked } = await calls();
  await call('POST /cluster/backup-settings', { nodeName: 'v-name' });
  assert.equal(asked, [{ nodeName: 'w-name' }]);
  const { client } = await testRegistry();
  const wants = { annotations: { [backupWanted]: 'true' } };
  const accessModes = ['ReadWriteOnce'];
  const size = { storage: '1Gi' };
  const volume = { metadata: { name: 'a', ...wants }, spec: { accessModes, capacity: size, csi: localSource('a', 'w-name') } };
  await client.create<PersistentVolume>(persistentVolumes, volume);
  const claim = {
    metadata: { name: 'data', namespace: 'default' },
    spec: { accessModes, resources: { requests: size }, volumeName: 'a' },
  };
  await client.create<PersistentVolumeClaim>(persistentVolumeClaims, claim, { namespace: 'default' });
  assert.is(await savesVolumes(client, 'w-name'), false);
  await client.patch(persistentVolumeClaims, 'data', 'merge', { metadata: wants }, { namespace: 'default' });
  assert.equal([await savesVolumes(client, 'w-name'), await savesVolumes(client, 'v-name')], [true, false]);
});

test('its certificate is for its own name and addresses, whatever it asks for', async () => {
  const { call, ca: issuer } = await calls();
  const { body } = await createCertificateRequest('kubernetes', ['10.0.0.9'], linuxHost());
  const { cert, ca } = (await call('POST /cluster/certificate', body)) as SignedCertificate;
  assert.is(ca, issuer.cert);
  const made = new X509Certificate(cert);
  assert.ok(made.checkIssued(new X509Certificate(issuer.cert)));
  assert.equal(
    [made.checkHost('w-name'), made.checkIP('10.0.0.9'), made.checkHost('kubernetes')],
    ['w-name', '10.0.0.9', undefined],
  );
  for (const address of ['10.0.0.1', 'kubernetes.default']) {
    await fails(
      call('POST /cluster/certificate', (await createCertificateRequest('w-name', [address], linuxHost())).body),
      /the address does not belong to that node/,
    );
  }
});

test.run();
