/** A cluster with the built-in PVC `data`, the namespace `tool`, and the snapshot classes `delete` and `retain`. */
import * as r from '../../../../src/machinery/resources/resources.ts';
import { selectedNode } from '../../../../src/machinery/volumes/binding.ts';
import { localDriver, localProvisioner } from '../../../../src/machinery/volumes/local.ts';
import * as s from '../../../../src/machinery/volumes/snapshots.ts';
import { Mirrored } from '../volume-replicas/mirrored-cluster.ts';
import { upstreamRound } from './upstream.ts';

export type Policy = 'Delete' | 'Retain';
/** `namespace/name`. */
type Key = `${string}/${string}`;

export class Snapshots extends Mirrored {
  isUpstreamRunning = false;

  async settle(): Promise<void> {
    for (let round = 0; round < 8; round++) {
      if (this.isUpstreamRunning) await upstreamRound(this.client);
      await this.clock.advance(1_000);
    }
  }

  /** Scaled to 0, since the tests take its steps. */
  async installUpstream(): Promise<void> {
    const labels = { app: 'upstream' };
    const template = { metadata: { labels }, spec: { containers: [{ name: 'snapshot-controller', image: 'i' }] } };
    const spec = { replicas: 0, selector: { matchLabels: labels }, template };
    await this.client.create(r.deployments, { metadata: { name: 'upstream' }, spec }, { namespace: 'kube-system' });
    await this.clock.advance(1);
  }

  snapshot(key: Key): s.VolumeSnapshot | undefined {
    const [namespace, name = ''] = key.split('/');
    return this.client.find(s.volumeSnapshots, name, namespace);
  }

  content(name: string): s.VolumeSnapshotContent | undefined {
    return this.client.find(s.volumeSnapshotContents, name);
  }

  createSnapshot(key: Key, spec: s.VolumeSnapshot['spec']): Promise<s.VolumeSnapshot> {
    const [namespace = '', name = ''] = key.split('/');
    return this.client.create<s.VolumeSnapshot>(s.volumeSnapshots, { metadata: { name }, spec }, { namespace });
  }

  /** Takes the snapshot `default/first`. */
  async take(policy: Policy): Promise<{ content: string; handle: string }> {
    const spec = { source: { persistentVolumeClaimName: 'data' }, volumeSnapshotClassName: policy.toLowerCase() };
    const content = `snapcontent-${(await this.createSnapshot('default/first', spec)).metadata.uid}`;
    await this.settle();
    return { content, handle: this.content(content)?.status?.snapshotHandle ?? '' };
  }

  async provide(name: string, snapshotHandle: string, deletionPolicy: Policy, key: Key, uid?: string): Promise<void> {
    const [namespace = '', snapshot = ''] = key.split('/');
    const volumeSnapshotRef = { namespace, name: snapshot, ...(uid && { uid }) };
    const spec = { driver: localProvisioner, deletionPolicy, source: { snapshotHandle }, volumeSnapshotRef };
    await this.client.create<s.VolumeSnapshotContent>(s.volumeSnapshotContents, { metadata: { name }, spec });
  }

  /** Binds the content `second` to a new snapshot. */
  async bindSecond(handle: string, policy: Policy, key: Key = 'tool/second'): Promise<void> {
    await this.provide('second', handle, policy, key);
    await this.createSnapshot(key, { source: { volumeSnapshotContentName: 'second' } });
    await this.settle();
  }

  async deleteSnapshot(key: Key): Promise<void> {
    const [namespace = '', name = ''] = key.split('/');
    if (this.snapshot(key)) await this.client.delete(s.volumeSnapshots, name, { namespace });
    await this.settle();
  }

  async deleteContent(name: string): Promise<void> {
    if (this.content(name)) await this.client.delete(s.volumeSnapshotContents, name);
    await this.settle();
  }

  async setPolicy(content: string, deletionPolicy: Policy): Promise<void> {
    await this.client.patch(s.volumeSnapshotContents, content, 'merge', { spec: { deletionPolicy } });
  }

  /** Creates a PVC from the snapshot. Its pod has this node, if any. */
  async restore(key: Key, node?: string, storageClassName = 'local'): Promise<string> {
    const [namespace = '', snapshot = ''] = key.split('/');
    const name = `copy-${this.client.all(r.persistentVolumeClaims).length}`;
    const dataSource = { apiGroup: s.snapshotGroup, kind: s.volumeSnapshots.kind, name: snapshot };
    const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } }, storageClassName, dataSource };
    const metadata = { name, ...(node && { annotations: { [selectedNode]: node } }) };
    await this.client.create(r.persistentVolumeClaims, { metadata, spec }, { namespace });
    await this.settle();
    return name;
  }

  /** The PV that a new PVC from this snapshot gets its data from. */
  async sourceOf(key: Key): Promise<string | undefined> {
    return this.volumeOf(await this.restore(key, 'a'))?.metadata.annotations?.[s.copyOf];
  }

  /** The PVs with the data of snapshots. */
  held(): string[] {
    return this.client.all(r.persistentVolumes).flatMap((volume) => (s.isSnapshot(volume) ? volume.metadata.name : []));
  }

  /** The names of all snapshots and contents. */
  objects(): string[] {
    return [...this.client.all(s.volumeSnapshots), ...this.client.all(s.volumeSnapshotContents)].map(
      ({ metadata }) => metadata.name,
    );
  }
}

export async function withSnapshots(
  { hasUpstream = false, storageClassName = 'local' },
  run: (cluster: Snapshots) => Promise<void>,
): Promise<void> {
  const cluster = await new Snapshots({ scheduler: false }).start();
  try {
    const { client } = cluster;
    await cluster.begin(['a', 'b']);
    await cluster.defineSnapshots();
    await client.create(r.namespaces, { metadata: { name: 'tool' } });
    const local = { metadata: { name: 'local' }, provisioner: localProvisioner, volumeBindingMode: 'WaitForFirstConsumer' };
    await client.create(r.storageClasses, local);
    // Backup tools choose a class by the provisioner of the StorageClass.
    for (const [deletionPolicy, driver] of [
      ['Delete', localProvisioner],
      ['Retain', localDriver],
    ] as const) {
      await client.create(s.volumeSnapshotClasses, { metadata: { name: deletionPolicy.toLowerCase() }, driver, deletionPolicy });
    }

    await cluster.claim('data', { storageClassName });
    const patch = { metadata: { annotations: { [selectedNode]: 'a' } } };
    await client.patch(r.persistentVolumeClaims, 'data', 'merge', patch, { namespace: 'default' });
    await cluster.clock.until(() => cluster.volumeOf()?.status?.phase === 'Bound', 'a volume');

    if (hasUpstream) await cluster.installUpstream();
    cluster.isUpstreamRunning = hasUpstream;
    await run(cluster);
  } finally {
    await cluster.stop();
  }
}
