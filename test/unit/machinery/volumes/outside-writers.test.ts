/** Which pods wait for their node, because they are the only writers of storage outside it. */
import * as assert from 'uvu/assert';
import type { KubeObject, Pod } from '../../../../src/machinery/kinds/types.ts';
import { localSource } from '../../../../src/machinery/volumes/local.ts';
import { listedLookup, readOutsideWrite } from '../../../../src/machinery/volumes/outside-lookups.ts';
import { detachFencesAnnotation, type OutsideWrite, outsideWriteOf } from '../../../../src/machinery/volumes/outside-writers.ts';
import { test } from '../../../support/uvu.ts';

const namespace = 'shop';
const nfs = { server: 'nas', path: '/' };
const csi = (driver: string) => ({ csi: { driver, volumeHandle: 'id' } });
const ownedBy = (kind: string, name: string) => ({ ownerReferences: [{ kind, name, controller: true }] });
const optIn = { [detachFencesAnnotation]: 'true' };

const claims: Record<string, [mode: string, source: object]> = {
  san: ['ReadWriteOnce', csi('san')],
  'san-many': ['ReadWriteMany', csi('san')],
  unregistered: ['ReadWriteOnce', csi('unregistered')],
  smb: ['ReadWriteOnce', csi('smb')],
  'smb-pod': ['ReadWriteOncePod', csi('smb')],
  cloud: ['ReadWriteOnce', csi('cloud')],
  'cloud-many': ['ReadWriteMany', csi('cloud')],
  'cloud-files': ['ReadWriteOnce', csi('cloud-files')],
  nfs: ['ReadWriteOnce', { nfs }],
  'nfs-many': ['ReadWriteMany', { nfs }],
  'nfs-read-only': ['ReadWriteOnce', { nfs: { ...nfs, readOnly: true } }],
  'nfs-offering-many': ['ReadWriteOnce', { nfs, accessModes: ['ReadWriteOnce', 'ReadWriteMany'] }],
  iscsi: ['ReadWriteOnce', { iscsi: {} }],
  'host-share': ['ReadWriteOnce', { hostPath: { path: '/mnt/nas' } }],
  'host-many': ['ReadWriteMany', { hostPath: { path: '/mnt/nas' } }],
  'host-disk': ['ReadWriteOnce', { hostPath: { path: '/srv' }, nodeAffinity: {} }],
  mirrored: ['ReadWriteOnce', { csi: localSource('mirrored', 'new') }],
  'db-v0': ['ReadWriteOnce', csi('san')],
};

const objects = [
  ...Object.entries(claims).flatMap(([name, [mode, source]]) => [
    { kind: 'PersistentVolumeClaim', metadata: { name, namespace }, spec: { volumeName: name, accessModes: [mode] } },
    { kind: 'PersistentVolume', metadata: { name }, spec: { accessModes: [mode], ...source } },
  ]),
  { kind: 'PersistentVolumeClaim', metadata: { name: 'unbound', namespace }, spec: {} },
  { kind: 'PersistentVolumeClaim', metadata: { name: 'no-volume', namespace }, spec: { volumeName: 'uncached' } },
  { kind: 'CSIDriver', metadata: { name: 'san' }, spec: {} },
  { kind: 'CSIDriver', metadata: { name: 'smb' }, spec: { attachRequired: false } },
  { kind: 'CSIDriver', metadata: { name: 'cloud', annotations: optIn }, spec: {} },
  { kind: 'CSIDriver', metadata: { name: 'cloud-files', annotations: optIn }, spec: { attachRequired: false } },
  ...['RollingUpdate', 'Recreate', 'orphan'].map((name) => ({
    kind: 'ReplicaSet',
    metadata: { name, namespace, ...ownedBy('Deployment', name) },
  })),
  ...['RollingUpdate', 'Recreate'].map((type) => ({
    kind: 'Deployment',
    metadata: { name: type, namespace },
    spec: { strategy: { type } },
  })),
] as KubeObject[];

interface Given {
  /** A ReplicaSet's name, `StatefulSet` or `DaemonSet`. */
  of?: string;
  /** The names of PVCs, or volume sources. */
  uses: (string | object)[];
  readOnlyMounts?: boolean[];
  annotations?: Record<string, string>;
}

function podOf({ of = 'RollingUpdate', uses, readOnlyMounts = [false], annotations }: Given): Pod {
  const volumes = uses.map((use, index) => ({
    name: `v${index}`,
    ...(typeof use === 'string' ? { persistentVolumeClaim: { claimName: use } } : use),
  }));
  const containers = readOnlyMounts.map((readOnly) => ({ volumeMounts: volumes.map(({ name }) => ({ name, readOnly })) }));
  const metadata = {
    name: 'db',
    namespace,
    annotations,
    ...ownedBy(['StatefulSet', 'DaemonSet'].includes(of) ? of : 'ReplicaSet', of),
  };
  return { metadata, spec: { volumes, containers } } as Pod;
}

const policy = (value: string) => ({ 'kontiki.io/on-lease-loss': value });
const bindMount = { hostPath: { path: '/mnt/nas', type: 'Directory' } };

const cases: Record<OutsideWrite['storage'] | 'early', Record<string, Given>> = {
  attached: {
    'a disk': { uses: ['san'] },
    'a disk of a driver without a CSIDriver': { uses: ['unregistered'] },
    'a disk that it only reads': { uses: ['san'], readOnlyMounts: [true] },
    'a disk, and the policy Stop': { uses: ['san'], annotations: policy('Stop') },
    "a StatefulSet's ephemeral disk": { of: 'StatefulSet', uses: [{ ephemeral: {} }] },
    'the opt-in, and the policy Keep': { uses: ['cloud'], annotations: policy('Keep') },
    'the opt-in, and NFS': { uses: ['nfs', 'cloud'] },
  },
  unattached: {
    ReadWriteOnce: { uses: ['smb'] },
    ReadWriteOncePod: { uses: ['smb-pod'] },
    'the policy Keep': { uses: ['smb'], annotations: policy('Keep') },
    'an NFS PV': { uses: ['nfs'] },
    'a ReadWriteOnce PVC on a PV that offers more': { uses: ['nfs-offering-many'] },
    'another in-tree PV': { uses: ['iscsi'] },
    'ReadWriteMany in a StatefulSet': { of: 'StatefulSet', uses: ['nfs-many'] },
    'ReadWriteMany with Recreate': { of: 'Recreate', uses: ['san-many'] },
    'ReadWriteMany, and an unknown ReplicaSet': { of: 'uncached', uses: ['nfs-many'] },
    'ReadWriteMany, and an unknown Deployment': { of: 'orphan', uses: ['nfs-many'] },
    'inline NFS with Recreate': { of: 'Recreate', uses: [{ nfs }] },
    'inline CSI in a StatefulSet': { of: 'StatefulSet', uses: [csi('smb')] },
    'a shared bind mount': { of: 'Recreate', uses: [bindMount], annotations: { 'kontiki.io/bind-mounts': 'shared' } },
    'one writable mount of two': { uses: ['nfs'], readOnlyMounts: [true, false] },
    'a replicated volume, and NFS': { uses: ['mirrored', 'nfs'] },
    'the opt-in without an attachment': { uses: ['cloud-files'] },
    'the opt-in with ReadWriteMany': { of: 'StatefulSet', uses: ['cloud-many'] },
  },
  unknown: {
    'an unknown PVC': { uses: ['uncached'] },
    'a PVC that is not known to be bound': { uses: ['unbound'] },
    'an unknown PV': { uses: ['no-volume'] },
  },
  early: {
    'only files of its node': { of: 'StatefulSet', uses: [{ emptyDir: {} }, { projected: {} }, 'host-disk'] },
    'a read-only host path': { uses: [bindMount, 'host-share'], readOnlyMounts: [true] },
    'a host path, in a DaemonSet': { of: 'DaemonSet', uses: [bindMount] },
    'a shared bind mount with many writers': { uses: [bindMount], annotations: { 'kontiki.io/bind-mounts': 'shared' } },
    'system paths': {
      uses: [
        { path: '/dev/dri' },
        { path: '/var/run/docker.sock' },
        { path: '/srv/app.sock' },
        { path: '/srv/a', type: 'Socket' },
      ].map((hostPath) => ({ hostPath })),
    },
    'a replicated volume': { of: 'StatefulSet', uses: ['mirrored'] },
    'a replicated volume, and a share that others write to': { uses: ['mirrored', 'nfs-many', { nfs }] },
    'read-only mounts': { of: 'StatefulSet', uses: ['nfs', 'smb', { nfs }], readOnlyMounts: [true, true] },
    'read-only volumes': {
      of: 'StatefulSet',
      uses: ['nfs-read-only', { persistentVolumeClaim: { claimName: 'smb', readOnly: true } }, { csi: { readOnly: true } }],
    },
    "a Deployment's ephemeral disk": { of: 'Recreate', uses: [{ ephemeral: {} }] },
    'the opt-in': { of: 'StatefulSet', uses: ['cloud', 'mirrored'] },
  },
};

for (const [expected, examples] of Object.entries(cases)) {
  for (const [name, given] of Object.entries(examples)) {
    test(`${expected}: a pod with ${name}`, async () => {
      const find = await listedLookup(async ({ kind }) => objects.filter((one) => one.kind === kind));
      const write = outsideWriteOf(podOf(given), find);
      assert.is(write?.storage ?? 'early', expected);
      assert.is(write?.hostPath, undefined);
      assert.equal(await readOutsideWrite(podOf(given), async (...named) => find(...named)), write);
    });
  }
}

const hostWriters: Record<string, Given> = {
  'in a rolling Deployment': { uses: [bindMount] },
  'without a type': { of: 'Recreate', uses: [{ hostPath: { path: '/mnt/nas' } }] },
  'beside a replicated volume': { of: 'StatefulSet', uses: ['mirrored', bindMount] },
  'beside a disk with the opt-in': { uses: ['cloud', bindMount] },
  'of a PV for all nodes': { uses: ['host-share'] },
  'of a ReadWriteMany PV': { uses: ['host-many'] },
};
for (const [name, given] of Object.entries(hostWriters)) {
  test(`a pod waits for a host path ${name}`, async () => {
    const find = await listedLookup(async ({ kind }) => objects.filter((one) => one.kind === kind));
    assert.is(outsideWriteOf(podOf(given), find)?.hostPath, '/mnt/nas');
  });
}

test.run();
