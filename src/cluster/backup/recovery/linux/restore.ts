/** Creates a new single-node cluster from a snapshot file. */

import { mkdirSync } from 'node:fs';
import { rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { noSecrets, readable, type Secrets } from '../../../../backup/encryption.ts';
import { type NodeConfig, pathsOf } from '../../../../config/config.ts';
import { readIdentity } from '../../../../data-dir/identity.ts';
import { readIfExists, writeDurably } from '../../../../host/linux/durable-file.ts';
import { linuxFiles } from '../../../../host/linux/index.ts';
import { replaceFile } from '../../../../lib/files/output.ts';
import * as shape from '../../../../lib/files/shape.ts';
import { type FileFormat, parseStored } from '../../../../lib/files/stored-file.ts';
import { type Clock, systemClock } from '../../../../lib/time/clock.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../../machinery/kinds/kind-types.ts';
import type { Node, Pod, Service } from '../../../../machinery/kinds/types.ts';
import type { ClusterOrigin } from '../../../../rpc/messages/backup.ts';
import { readImage } from '../../../../store/index.ts';
import { originRecord } from '../../record.ts';
import { RecoveryError } from '../errors.ts';
import { nodePrefix } from '../force-new-cluster.ts';
import { type Handover, podPrefix, valuesIn } from '../handover.ts';
import { volumePrefix } from '../restored-volumes.ts';
import { readSnapshotFile } from '../snapshot-file.ts';
import { type Progress, silently } from './recover.ts';
import { becomeSingleMember, type EncryptedValuesOptions, newIdentity, type SingleMember } from './single-member.ts';
import { bytesOf } from './snapshot-files.ts';
import { isStaged, withStaging } from './staging.ts';

/** Throws RecoveryError 'AlreadyMember' when this node belongs to a cluster. */
export function checkRestorable(config: NodeConfig): void {
  if (!readIdentity(linuxFiles, pathsOf(config.dataDir))?.member) return;
  throw new RecoveryError(
    'AlreadyMember',
    `${config.dataDir} belongs to a cluster member; wipe it first with "kontiki reset --yes", or set another dataDir`,
  );
}

/** Gives `work` a file that can be read twice: stdin, a pipe or another source is first copied to the data directory. */
export async function withSnapshotFile<T>(
  dataDir: string,
  source: string | AsyncIterable<Uint8Array>,
  work: (file: string) => Promise<T>,
  progress: Progress = silently,
): Promise<T> {
  if (typeof source === 'string' && source !== '-' && (await stat(source)).isFile()) return work(source);
  mkdirSync(dataDir, { recursive: true, mode: 0o700 });
  const file = join(dataDir, 'incoming.snapshot');
  try {
    const content = typeof source === 'string' ? bytesOf(source) : source;
    const copying = replaceFile(file, content, async () => undefined);
    await progress('reading the backup', copying);
    return await work(file);
  } finally {
    await rm(file, { force: true });
  }
}

/**
 * Atomic: after a crash, the node is unchanged or belongs to the complete new cluster. Throws RecoveryError, NodeError
 * 'AlreadyRunning', or the disk's error. The `plan` of a full restore is stored with the state, so that the command can resume.
 */
export async function restoreSnapshot(
  config: NodeConfig,
  file: string,
  encrypted: EncryptedValuesOptions & { secrets?: Secrets } = { keyFiles: [], discard: false },
  clock: Clock = systemClock,
  { plan, ...handover }: Handover & { plan?: object } = {},
): Promise<SingleMember> {
  mkdirSync(config.dataDir, { recursive: true, mode: 0o700 });
  return withStaging(config.dataDir, async (staging) => {
    checkRestorable(config);
    const content = readable(bytesOf(file), encrypted.secrets ?? noSecrets);
    const { header, clusterKey, result: image } = await readSnapshotFile(content, (_, chunks) => readImage(chunks));
    const identity = await newIdentity(config.nodeName);
    const saved = { image, freshness: { type: 'snapshot' } as const, term: image.term + 1, passedMs: Date.parse(header.savedAt) };
    if (plan) storePlan(staging, plan);
    return becomeSingleMember({
      handover: { pause: 'restored', ...handover },
      ...saved,
      config,
      identity,
      staging,
      clock,
      encrypted: { ...encrypted, ...(clusterKey && { clusterKey }) },
    });
  });
}

export function storePlan(dataDir: string, plan: object): void {
  writeDurably(pathsOf(dataDir).restorePlan, JSON.stringify(plan));
}

const planFormat: FileFormat = {
  shape: shape.object({
    to: shape.string,
    source: shape.string,
    nodes: shape.list(shape.object({ name: shape.string })),
    volumes: shape.list(shape.object()),
  }),
  fix: 'stop the daemon, run kontiki reset --yes, and start the restore again',
};

/** The plan of a full restore that has begun in this directory, and not ended. */
export async function unfinishedPlan<Plan>(dataDir: string): Promise<Plan | undefined> {
  if (isStaged(dataDir)) await withStaging(dataDir, async () => undefined);
  const { restorePlan } = pathsOf(dataDir);
  return parseStored<Plan>(restorePlan, readIfExists(restorePlan), planFormat);
}

export type Inventory = Awaited<ReturnType<typeof readInventory>>;

/** What a full restore plans with. */
export async function readInventory(stored: AsyncIterable<Uint8Array>, secrets: Secrets) {
  const { header, result: image } = await readSnapshotFile(readable(stored, secrets), (_, chunks) => readImage(chunks));
  return {
    header,
    predecessors: valuesIn<ClusterOrigin>(image, originRecord.key)[0]?.predecessors ?? [],
    nodes: valuesIn<Node>(image, nodePrefix),
    pods: valuesIn<Pod>(image, podPrefix),
    services: valuesIn<Service>(image, '/registry/core/services/'),
    claims: valuesIn<PersistentVolumeClaim>(image, '/registry/core/persistentvolumeclaims/'),
    volumes: valuesIn<PersistentVolume>(image, volumePrefix),
  };
}
