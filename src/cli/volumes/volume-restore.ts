/** `kontiki volume restore` and `import`: fills PVCs from files. */

import { randomUUID } from 'node:crypto';
import type { Readable } from 'node:stream';
import { setTimeout as delay } from 'node:timers/promises';
import { loadConfig } from '../../config/linux/load.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../machinery/kind-types.ts';
import { formatBytes } from '../../machinery/quantity.ts';
import { nodes, persistentVolumeClaims, persistentVolumes, storageClasses } from '../../machinery/resources.ts';
import { isReason } from '../../machinery/status.ts';
import { provisionedBy } from '../../machinery/volumes/binding.ts';
import {
  awaitsBackup,
  localClassName,
  localFinalizer,
  localProvisioner,
  localSource,
  localVolumeOf,
  onNode,
} from '../../machinery/volumes/local.ts';
import { lossOf } from '../../machinery/volumes/lost.ts';
import { desiredReplicaCount } from '../../machinery/volumes/mirrored.ts';
import { noMove } from '../../machinery/volumes/moving.ts';
import {
  initialReplicaRecord,
  replicaRecordAnnotation,
  replicaRecordOf,
  replicaRecordText,
} from '../../machinery/volumes/replica-record.ts';
import { type Api, namespaceOf, withApi } from '../client/api-access.ts';
import { type RecoveryKeyOptions, recoveryKeys } from '../recovery/recovery-key.ts';
import { commandFailed } from '../terminal/errors.ts';
import { say } from '../terminal/output.ts';
import { contentPath, found, pollIntervalMs, type VolumeOptions } from './volume-access.ts';
import { volumeContent } from './volume-backups.ts';
import { importedReplica } from './volume-replicas-text.ts';

type RestoreOptions = VolumeOptions & RecoveryKeyOptions & { to?: string; block?: true; of?: string; class: string };

const sendsMax = 40;

export async function restore(claim: string, file: string, options: RestoreOptions): Promise<void> {
  const { to, block, of, class: className } = options;
  const config = loadConfig(options.config);
  const node = to ?? config.nodeName;
  const namespace = namespaceOf(options);
  const backedUp = { namespace, claim: of ?? claim };
  const {
    bytes,
    content,
    isRaw,
    name: source,
  } = await volumeContent(file, block === true, backedUp, config, recoveryKeys(options));
  const storage = formatBytes(bytes);
  await withApi(options, async ({ client, stream }) => {
    const { items: claims } = await client.list(persistentVolumeClaims, { namespace });
    if (claims.some(({ metadata }) => metadata.name === claim)) {
      throw commandFailed(`PVC ${claim} already exists: delete it first, or choose another name`);
    }
    await found(client.get(nodes, node), `node ${node} not found: choose one from kubectl get nodes with --to`);
    const wanted = className === localClassName ? 1 : await replicaCountOf(client, className);
    const name = `restored-${randomUUID()}`;
    const claimRef = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', namespace, name: claim };
    const common = {
      accessModes: ['ReadWriteOnce'],
      storageClassName: className,
      volumeMode: isRaw ? 'Block' : 'Filesystem',
    };
    const annotations = {
      [awaitsBackup]: 'true',
      [provisionedBy]: localProvisioner,
      ...(wanted > 1 ? { [replicaRecordAnnotation]: replicaRecordText(initialReplicaRecord(node, wanted)) } : {}),
    };
    await client.create<PersistentVolume>(persistentVolumes, {
      metadata: { name, annotations, finalizers: [localFinalizer] },
      spec: {
        ...common,
        capacity: { storage },
        claimRef,
        csi: localSource(name, node, common.volumeMode),
        nodeAffinity: onNode(node),
        persistentVolumeReclaimPolicy: 'Delete',
      },
    });
    try {
      await sent(() => stream('POST', contentPath(node, name), content()));
      const spec = { ...common, volumeName: name, resources: { requests: { storage } } };
      await client.create<PersistentVolumeClaim>(persistentVolumeClaims, { metadata: { name: claim }, spec }, { namespace });
    } catch (error) {
      // If this fails too, the node abandons the volume within a few minutes.
      await client.delete(persistentVolumes, name).catch(() => undefined);
      throw error;
    }
  });
  say(`restored ${source} into PVC ${claim}, on ${node}`);
}

async function replicaCountOf(client: Api['client'], className: string): Promise<number> {
  const missing = `StorageClass ${className} not found: kubectl get storageclass lists them`;
  const storageClass = await found(client.get(storageClasses, className), missing);
  if (storageClass.provisioner === localProvisioner) return desiredReplicaCount(storageClass);
  throw commandFailed(`StorageClass ${className} does not provision local or replicated volumes: choose another one`);
}

/** Imports a file into a PVC that has lost its volume, or creates the PVC. */
export async function importFile(claim: string, file: string, options: RestoreOptions): Promise<void> {
  const { to, block, of } = options;
  const isLost = await withApi(options, async ({ client, stream, namespace }) => {
    const { items: claims } = await client.list(persistentVolumeClaims, { namespace });
    const name = claims.find(({ metadata }) => metadata.name === claim)?.spec?.volumeName;
    if (!claims.some(({ metadata }) => metadata.name === claim)) return false;
    const volume = name ? await client.get(persistentVolumes, name) : undefined;
    const { items: hosts } = await client.list(nodes);
    const isNode = (node: string) => hosts.some(({ metadata }) => metadata.name === node);
    if (!volume || !lossOf(volume, isNode)) {
      const why = name ? 'still has its volume' : 'has no volume yet';
      throw commandFailed(`PVC ${claim} ${why}: import the file under another PVC name`);
    }
    const config = loadConfig(options.config);
    const isRaw = volume.spec?.volumeMode === 'Block' || block === true;
    const { content } = await volumeContent(file, isRaw, { namespace, claim: of ?? claim }, config, recoveryKeys(options));
    const before = localVolumeOf(volume)?.node ?? '';
    const node = to ?? (isNode(before) ? before : config.nodeName);
    if (!isNode(node)) throw commandFailed(`node ${node} not found: choose one from kubectl get nodes with --to`);
    const record = replicaRecordOf(volume);
    const imported = record && replicaRecordText(importedReplica(record, node, new Date().toISOString()));
    // A move that the loss has interrupted would resume with other data.
    const annotations = { ...noMove, ...(imported && { [replicaRecordAnnotation]: imported }) };
    if (node !== before || record) {
      const patch = { metadata: { annotations }, spec: { nodeAffinity: onNode(node) } };
      await client.patch(persistentVolumes, volume.metadata.name, 'merge', patch);
    }
    await sent(() => stream('POST', contentPath(node, volume.metadata.name), content()));
    say(`PVC ${claim} has its volume again, on ${node}`);
    return true;
  });
  if (!isLost) await restore(claim, file, options);
}

/** The agent sees volume changes shortly after the API. */
async function sent(send: () => Promise<Readable>): Promise<void> {
  for (let left = sendsMax; ; left--) {
    try {
      for await (const _ of await send());
      return;
    } catch (error) {
      const { cause } = error as Error;
      // The agent does not yet know the volume, or that it is lost.
      const isBehind = isReason(cause, 'NotFound') || isReason(cause, 'Conflict');
      if (left === 0 || !isBehind) throw error;
      await delay(pollIntervalMs);
    }
  }
}
