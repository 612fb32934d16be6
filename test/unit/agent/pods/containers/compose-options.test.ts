/** Compose container options on a node. An annotation must grant a pod nothing that admission has not seen. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { staysExited } from '../../../../../src/agent/pod-facts/plan.ts';
import { type ContainerRun, leaseLostExit, lostExit } from '../../../../../src/agent/pod-facts/record.ts';
import { chownFiles, deviceEdits } from '../../../../../src/agent/pods/containers/linux/compose-options.ts';
import { provideHostFile } from '../../../../../src/agent/volumes/host-file.ts';
import type { Pod, Service } from '../../../../../src/machinery/kinds/types.ts';
import { composeOptionsOf } from '../../../../../src/machinery/pods/compose-options.ts';
import { Zone } from '../../../../../src/network/dns/zone.ts';
import { test } from '../../../../support/uvu.ts';

const podWith = (options: unknown, spec: object = {}) =>
  ({ metadata: { annotations: { 'kontiki.io/compose-options': JSON.stringify({ app: options }) } }, spec }) as unknown as Pod;
const codeOf = (work: Promise<unknown>) =>
  work.then(
    () => 'done',
    (error) => error.code,
  );

test('malformed options count as absent', () => {
  const { restartsMax, devices, user } = composeOptionsOf(
    podWith({ restartsMax: -1, devices: [null, { source: 1 }], user: {} }),
    'app',
  );
  assert.equal([restartsMax, devices, user], [undefined, [], undefined]);
});

test('a container stays exited only if it has ended by itself', () => {
  const stays = (restartsMax: number | undefined, code: number, more: object = {}) =>
    staysExited(podWith({ restartsMax }), 'app', {
      state: 'exited',
      attempt: 1,
      exit: { code, reason: 'x' },
      ...more,
    } as ContainerRun);
  assert.equal([stays(0, 1), stays(1, 1), stays(2, 1), stays(2, 0), stays(undefined, 0)], [true, true, false, true, false]);
  for (const more of [{ replaced: true }, { former: true }, { exit: lostExit(0) }, { exit: leaseLostExit(lostExit(0)) }])
    assert.not.ok(stays(0, 0, more));
});

test('a device needs a hostPath volume of /dev, and must be a device there', async () => {
  const declared = podWith({}, { volumes: [{ name: 'dev', hostPath: { path: '/dev' } }] });
  const of = (pod: Pod, source: string) => deviceEdits(pod, { devices: [{ source, target: '/dev/mine', permissions: 'r' }] });
  const [{ path, major, minor, permissions } = {} as never] = (await of(declared, '/dev/zero'))[0]!.deviceNodes!;
  assert.equal([path, major, minor, permissions], ['/dev/mine', 1, 5, 'r']);
  assert.is(await codeOf(of(podWith({}, { volumes: [{ name: 'dev', emptyDir: {} }] }), '/dev/zero')), 'ContainerConfig');
  for (const source of ['/dev/missing', '/dev/../etc']) assert.is(await codeOf(of(declared, source)), 'ContainerConfig');
});

test('only the files of Secret and ConfigMap volumes change their owner', async () => {
  const pod = podWith(
    {},
    {
      volumes: [
        { name: 'claim', persistentVolumeClaim: {} },
        { name: 'scratch', emptyDir: {} },
      ],
    },
  );
  const owners = ['claim', 'scratch', '../other'].map((volume) => ({ volume, uid: 1, gid: 1 }));
  await chownFiles(pod, { owners }, (volume) => assert.unreachable(volume) as never);
});

test('a node creates a missing file and syncs it with the Secret, but never overwrites what others wrote', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'kontiki-host-file-'));
  const { uid, gid } = userInfo();
  const provide = async (name: string, content: string, readOnly = false) => {
    const volumes = [
      { name: 'copy', secret: {} },
      { name: 'file', hostPath: { path: join(directory, name) } },
    ];
    const containers = [{ name: 'app', volumeMounts: [{ name: 'file', readOnly }] }];
    const pod = podWith({ hostFiles: [{ volume: 'file', from: 'copy', uid, gid, mode: 0o640 }] }, { volumes, containers });
    writeFileSync(join(directory, 'copy/content'), content);
    await provideHostFile({ pod, volume: volumes[1]!, dir: join(directory, 'file') }, join(directory, name));
    return statSync(join(directory, name), { throwIfNoEntry: false }) && readFileSync(join(directory, name), 'utf8');
  };
  try {
    mkdirSync(join(directory, 'copy'));
    assert.is(await provide('new/a', '1', true), undefined);
    assert.is(await provide('new/a', '1'), '1');
    assert.is(statSync(join(directory, 'new/a')).mode & 0o777, 0o640);
    assert.is(await provide('new/a', '2'), '2');
    writeFileSync(join(directory, 'new/a'), '1');
    assert.is(await provide('new/a', '3'), '1');
    writeFileSync(join(directory, 'original'), 'mine');
    assert.is(await provide('original', '1'), 'mine');
  } finally {
    rmSync(directory, { recursive: true });
  }
});

test('an alias resolves only in its namespace, and never in place of a Service', () => {
  const zone = new Zone('cluster.local');
  const set = (name: string, clusterIP: string, aliases: string) =>
    zone.set(
      {
        metadata: { name, namespace: 'shop', annotations: { 'kontiki.io/dns-aliases': aliases } },
        spec: { clusterIP },
      } as unknown as Service,
      [],
    );
  const ips = (name: string) =>
    zone.resolve(`${name}.svc.cluster.local`, 'A')?.answers.map((response) => 'data' in response && response.data);
  set('db', '10.0.0.1', 'shop_db,db.internal,web,all,x.web,api.bank');
  set('web', '10.0.0.2', 'all');
  for (const name of ['shop_db', 'db.internal', 'x.web']) assert.equal(ips(`${name}.shop`), ['10.0.0.1']);
  assert.equal(
    [ips('web.shop'), ips('all.shop'), ips('shop_db.bank'), ips('api.bank')],
    [['10.0.0.2'], ['10.0.0.1', '10.0.0.2'], [], []],
  );
  set('db', '10.0.0.1', 'other');
  assert.equal([ips('shop_db.shop'), ips('all.shop')], [[], ['10.0.0.2']]);
});

test.run();
