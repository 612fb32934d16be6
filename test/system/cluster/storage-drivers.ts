/** Volumes of a CSI driver without sidecars, from StorageClass to deletion: they move between nodes with their pods. */
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import type { PersistentVolumeClaim } from '../../../src/machinery/kinds/kind-types.ts';
import { persistentVolumeClaims, persistentVolumes } from '../../../src/machinery/resources/resources.ts';
import { podsReady, when } from '../../support/api-objects.ts';
import { BackendState, CsiDriver } from '../../support/csi-driver.ts';
import type { Lab } from '../../support/lab.ts';
import type { AddTest } from './lanes.ts';

const name = 'directories.example.com';
const storage = `apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: directories
provisioner: ${name}
allowVolumeExpansion: true
---
apiVersion: storage.k8s.io/v1beta1
kind: VolumeAttributesClass
metadata:
  name: gold
driverName: ${name}
parameters:
  iops: "4000"
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: moving
spec:
  storageClassName: directories
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 1Gi
`;

const podOn = (node: string) => `apiVersion: v1
kind: Pod
metadata:
  name: on-${node}
spec:
  nodeName: ${node}
  terminationGracePeriodSeconds: 1
  containers:
  - name: main
    image: busybox:1
    command: [sleep, "100000"]
    volumeMounts:
    - name: data
      mountPath: /data
  volumes:
  - name: data
    persistentVolumeClaim:
      claimName: moving
`;

export function addStorageDriverTests(test: AddTest, lab: Lab): void {
  test('a volume of a storage driver is made, moves with its pod, grows, changes, and goes with its claim', async () => {
    const store = mkdtempSync(join(tmpdir(), 'kontiki-store-'));
    const backendState = new BackendState();
    const drivers = lab.state.peers.slice(0, 2).map((peer) => {
      const kubelet = join(peer.dataDir, 'agent', 'kubelet');
      return new CsiDriver({ name, nodeId: `id-${peer.name}`, kubelet, store, state: backendState });
    });
    for (const driver of drivers) await driver.start();
    const run = async (node: string) => {
      await lab.ok(['apply', '-f', '-'], { input: podOn(node) });
      await podsReady(lab, `on-${node}`);
    };
    const claimWhen = (isSo: (claim: PersistentVolumeClaim | undefined) => boolean) =>
      when(lab, persistentVolumeClaims, 'moving', isSo);
    const inPod = (node: string, script: string) => lab.ok(['exec', `on-${node}`, '--', 'sh', '-c', script]);
    await lab.ok(['apply', '-f', '-'], { input: storage });
    await claimWhen((claim) => claim?.status?.phase === 'Bound');
    await run('peer-1');
    await inPod('peer-1', 'echo kept > /data/file');
    await lab.ok(['delete', 'pod', 'on-peer-1']);
    await run('peer-2');
    assert.is(await inPod('peer-2', 'cat /data/file'), 'kept\n');
    const patch = (spec: object) =>
      lab.request((client) => client.patch(persistentVolumeClaims, 'moving', 'merge', { spec }, { namespace: 'default' }));
    await patch({ resources: { requests: { storage: '2Gi' } } });
    await claimWhen((claim) => claim?.status?.capacity?.storage === '2Gi');
    assert.ok(drivers[1]?.log.includes('NodeExpandVolume'));
    await patch({ volumeAttributesClassName: 'gold' });
    const changed = await claimWhen((claim) => claim?.status?.currentVolumeAttributesClassName === 'gold');
    assert.equal([...backendState.volumes.values()][0]?.mutable, { iops: '4000' });
    await lab.ok(['delete', 'pod/on-peer-2', 'pvc/moving', 'storageclass/directories', 'vac/gold']);
    await when(lab, persistentVolumes, changed?.spec?.volumeName ?? '', (volume) => !volume);
    assert.equal(readdirSync(store), []);
    for (const driver of drivers) await driver.stop();
    rmSync(store, { recursive: true });
  });
}
