/** An in-memory cluster with the class `mirrored`. Tests change the record of a volume as its agents would. */
import type { PersistentVolume, PersistentVolumeClaim, StorageClass } from '../../../../src/machinery/kinds/kind-types.ts';
import type { Pod } from '../../../../src/machinery/kinds/types.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { localProvisioner, onNode } from '../../../../src/machinery/volumes/local.ts';
import {
  changedReplicaRecord,
  type ReplicaRecord,
  type ReplicaRecordChange,
  replicaRecordAnnotation,
  replicaRecordOf,
  replicaRecordText,
} from '../../../../src/machinery/volumes/replica-record.ts';
import { Cluster, type ClusterOptions } from '../cluster.ts';

export const namespace = 'default';

export class Mirrored extends Cluster {
  async begin(names: string[]): Promise<void> {
    for (const name of names) await this.addNode(name);
    const given = { provisioner: localProvisioner, reclaimPolicy: 'Delete', volumeBindingMode: 'WaitForFirstConsumer' };
    const parameters = { copies: '2' };
    await this.client.create<StorageClass>(r.storageClasses, { metadata: { name: 'mirrored' }, ...given, parameters });
  }
  async pod(name: string, claim = 'data', more: object = {}): Promise<void> {
    const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: claim } }];
    const spec = { containers: [{ name: 'db', image: 'db' }], volumes, ...more };
    await this.client.create<Pod>(r.pods, { metadata: { name }, spec }, { namespace });
  }
  claim(name = 'data', more: Partial<PersistentVolumeClaim['spec']> = {}) {
    const spec = {
      accessModes: ['ReadWriteOnce'],
      resources: { requests: { storage: '1Gi' } },
      storageClassName: 'mirrored',
      ...more,
    };
    return this.client.create<PersistentVolumeClaim>(r.persistentVolumeClaims, { metadata: { name }, spec }, { namespace });
  }
  async workload(kind: 'StatefulSet' | 'Deployment'): Promise<void> {
    const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
    const template = { metadata: { labels: { app: 'db' } }, spec: { containers: [{ name: 'db', image: 'db' }], volumes } };
    const spec = { replicas: 1, selector: { matchLabels: { app: 'db' } }, template };
    const metadata = { name: 'db' };
    if (kind === 'Deployment') await this.client.create(r.deployments, { metadata, spec }, { namespace });
    else await this.client.create(r.statefulSets, { metadata, spec: { ...spec, serviceName: 'db' } }, { namespace });
  }
  volumeOf(claim = 'data'): PersistentVolume | undefined {
    return this.client.all(r.persistentVolumes).find(({ spec }) => spec?.claimRef?.name === claim);
  }
  copies(claim = 'data'): ReplicaRecord | undefined {
    const volume = this.volumeOf(claim);
    return volume && replicaRecordOf(volume);
  }
  /** Changes the record as the writer's agent does. */
  async write(change: ReplicaRecordChange, claim = 'data'): Promise<void> {
    const volume = this.volumeOf(claim);
    const next = volume && changedReplicaRecord(replicaRecordOf(volume) as ReplicaRecord, change);
    if (!next) throw new Error(`not possible: ${JSON.stringify(change)}`);
    await this.annotate({ [replicaRecordAnnotation]: replicaRecordText(next) }, claim);
  }
  async annotate(annotations: Record<string, string>, claim = 'data'): Promise<void> {
    await this.client.patch(r.persistentVolumes, this.volumeOf(claim)?.metadata.name ?? '', 'merge', {
      metadata: { annotations },
    });
  }
  /** Brings all replicas in sync, in the current term or in one of its own, as agents do. */
  async sync(claim = 'data'): Promise<void> {
    const copies = () => this.copies(claim) as ReplicaRecord;
    const isIdle = copies().writer === undefined;
    if (isIdle) await this.write({ type: 'begin', node: copies().current[0] ?? '', at: this.now() }, claim);
    for (const node of Object.keys(copies().behind)) await this.write({ type: 'join', term: copies().term, node }, claim);
    if (isIdle) await this.endTerm(claim);
  }
  endTerm(claim = 'data'): Promise<void> {
    return this.write({ type: 'end', term: this.copies(claim)?.term ?? 0, equal: true }, claim);
  }
  async cordon(node: string, unschedulable = true): Promise<void> {
    await this.client.patch(r.nodes, node, 'merge', { spec: { unschedulable } });
  }
  now(): string {
    return new Date(this.clock.wallMs()).toISOString();
  }
}

export async function withNodes(
  names: string[],
  run: (cluster: Mirrored) => Promise<void>,
  options?: ClusterOptions,
): Promise<void> {
  const cluster = await new Mirrored(options).start();
  try {
    await cluster.begin(names);
    await run(cluster);
  } finally {
    await cluster.stop();
  }
}

/** A pod writes to a volume with replicas on two nodes. Returns the writer and the other node. */
export async function mirrored(cluster: Mirrored): Promise<[string, string]> {
  await cluster.claim();
  await cluster.pod('db');
  return copied(cluster);
}

export async function copied(cluster: Mirrored): Promise<[string, string]> {
  await cluster.clock.until(() => Object.keys(cluster.copies()?.behind ?? {}).length === 1, 'a second node');
  const [writer = ''] = cluster.copies()?.current ?? [];
  const [other = ''] = Object.keys(cluster.copies()?.behind ?? {});
  await cluster.write({ type: 'begin', node: writer, at: cluster.now() });
  await cluster.write({ type: 'join', term: 1, node: other });
  const both = JSON.stringify(onNode(writer, other));
  await cluster.clock.until(() => JSON.stringify(cluster.volumeOf()?.spec?.nodeAffinity) === both, 'the affinity of both');
  return [writer, other];
}
