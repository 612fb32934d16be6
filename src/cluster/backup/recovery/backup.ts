/** Saves a snapshot of a running daemon to a file, and verifies such files. */

import { createReadStream } from 'node:fs';
import { resolve } from 'node:path';
import { backupKeyOf } from '../../../api/backup-key.ts';
import { begun, encrypted, isEncrypted, noSecrets, readable } from '../../../backup/encryption.ts';
import { type Measure, measured, sameBytes } from '../../../backup/read-back.ts';
import { decodeJson } from '../../../lib/bytes.ts';
import type { Clock } from '../../../lib/clock.ts';
import { NodeError } from '../../../lib/node-error.ts';
import { outputAt, replaceFile, writtenTo } from '../../../lib/output.ts';
import { type SettingsRecord, settingsKey } from '../../../records/cluster-records.ts';
import { membersIn } from '../../../records/recorded-members.ts';
import type { Store } from '../../../store/index.ts';
import { type ClusterKeys, decodeKeys, encryptionKeysKey, surveySnapshot } from '../../../store/index.ts';
import type { ClusterStore } from '../../../store/types.ts';
import { RecoveryError } from './errors.ts';
import { encodeSnapshotFile, readSnapshotFile, type SnapshotFileHeader, snapshotFileFormat } from './snapshot-file.ts';

/**
 * Snapshots that are saved at the same time; further ones fail with 'Busy'. Each save keeps the records alive that are replaced
 * meanwhile.
 */
const savesMax = 2;
const readBytes = 1024 * 1024;

export interface SnapshotSourceOptions {
  store: Store;
  cluster: Pick<ClusterStore, 'barrier'>;
  clusterKeys: ClusterKeys;
  nodeName: string;
  peer: string;
  clock: Clock;
}

/** The daemon's part: produces the bytes of a snapshot file. */
export class SnapshotSource {
  readonly #options: SnapshotSourceOptions;
  #saves = 0;

  constructor(options: SnapshotSourceOptions) {
    this.#options = options;
  }

  /**
   * The snapshot holds every write that was acknowledged before the call. If the cluster has a recovery key it is encrypted with that, and holds
   * the cluster key, too. Throws RecoveryError 'Busy', 'NotEncrypted' if it must be encrypted and cannot, or 503 without a quorum.
   */
  async open({ mustBeEncrypted = false } = {}): Promise<AsyncIterable<Uint8Array>> {
    const { store, cluster } = this.#options;
    if (this.#saves >= savesMax) throw new RecoveryError('Busy', `${savesMax} backups are already in progress; try again later`);
    this.#saves++;
    try {
      await cluster.barrier();
      // Nothing is awaited between header and snapshot, so both describe the same state.
      const header = this.#header();
      const recipient = backupKeyOf(store)?.recipient;
      if (recipient) {
        const content = encodeSnapshotFile(header, store.snapshot().chunks, this.#clusterKey());
        return this.#counted(encrypted(content, recipient));
      }
      if (mustBeEncrypted) throw new RecoveryError('NotEncrypted', `the cluster has no recovery key: ${keyCure}`);
      return this.#counted(encodeSnapshotFile(header, store.snapshot().chunks));
    } catch (error) {
      this.#saves--;
      throw error;
    }
  }

  /** The one with which the secrets of this moment are encrypted. */
  #clusterKey(): Buffer | undefined {
    const record = this.#options.store.get(encryptionKeysKey);
    if (!record) return undefined;
    const key = this.#options.clusterKeys(decodeKeys(record.value).clusterKey);
    if (key) return key;
    throw new RecoveryError('Busy', 'the cluster key is being rotated; try again later');
  }

  #header(): SnapshotFileHeader {
    const { store, nodeName, peer, clock } = this.#options;
    const settings = store.get(settingsKey);
    if (!settings) throw new NodeError('NotAMember', 'this node has not joined the cluster yet');
    return {
      format: snapshotFileFormat,
      clusterId: decodeJson<SettingsRecord>(settings.value).clusterId,
      revision: store.revision,
      ...store.applied,
      savedAt: new Date(clock.wallMs()).toISOString(),
      nodeName,
      peer,
      members: membersIn(store).map(({ id, nodeName: name, addresses }) => ({ id, nodeName: name, addresses })),
    };
  }

  /**
   * Counts a save until its reader has read everything or gone away. A generator that was never started would not notice the
   * latter.
   */
  #counted(bytes: AsyncGenerator<Uint8Array>): AsyncIterable<Uint8Array> {
    let ended = false;
    const end = () => {
      if (!ended) this.#saves--;
      ended = true;
    };
    return {
      [Symbol.asyncIterator]: () => ({
        async next() {
          const result = await bytes.next();
          if (result.done) end();
          return result;
        },
        async return() {
          end();
          return bytes.return(undefined);
        },
      }),
    };
  }
}

export const keyCure = 'create one with: kontiki backup key create';

export interface VerifiedSnapshot {
  file: string;
  bytes: number;
  sha256: string;
  header: SnapshotFileHeader;
  /** All records: Kubernetes objects, and the cluster's records about itself. */
  records: number;
  /** Kubernetes objects by kind, named as in kubectl: `pods`, `deployments.apps`. */
  objects: Record<string, number>;
}

/** Reads every byte; `-` is standard input. Throws what readSnapshotFile throws, TargetError, and the system's errors. */
export async function verifySnapshotFile(file: string, secrets = noSecrets): Promise<VerifiedSnapshot> {
  return { ...(await verifySnapshot(readable(bytesOf(file), secrets))), file: file === '-' ? file : resolve(file) };
}

export async function verifySnapshot(content: AsyncIterable<Uint8Array>): Promise<Omit<VerifiedSnapshot, 'file'>> {
  const objects: Record<string, number> = {};
  let records = 0;
  const { header, bytes, sha256 } = await readSnapshotFile(content, async (claimed, chunks) => {
    const inner = await surveySnapshot(chunks, ({ key }) => {
      records++;
      const kind = kindOf(key);
      if (kind) objects[kind] = (objects[kind] ?? 0) + 1;
    });
    for (const name of ['revision', 'index', 'term'] as const) {
      if (inner[name] === claimed[name]) continue;
      throw new RecoveryError('SnapshotDamaged', `the header has ${name} ${claimed[name]}, but the content has ${inner[name]}`);
    }
  });
  const sorted = Object.fromEntries(Object.entries(objects).sort(([a], [b]) => (a < b ? -1 : 1)));
  return { bytes, sha256, header, records, objects: sorted };
}

export function bytesOf(file: string): AsyncIterable<Uint8Array> {
  if (file === '-') return process.stdin as AsyncIterable<Uint8Array>;
  return createReadStream(file, { highWaterMark: readBytes }) as AsyncIterable<Uint8Array>;
}

function kindOf(key: string): string | undefined {
  const [, root, group, resource] = key.split('/');
  if (root !== 'registry' || !group || !resource) return undefined;
  return group === 'core' ? resource : `${resource}.${group}`;
}

/** Nobody can look into it without the recovery key. */
export interface EncryptedSnapshot extends Measure {
  file: string;
  encrypted: true;
}

/**
 * Writes a daemon's snapshot to `target` (see lib/output.ts) and verifies it. A file is read back before it gets its name, so an
 * older one stays until the new one is complete. Only the owner can read it, because it holds the cluster's keys.
 */
export async function saveSnapshotFile(
  target: string,
  ask: () => Promise<AsyncIterable<Uint8Array>>,
): Promise<VerifiedSnapshot | EncryptedSnapshot> {
  const output = await outputAt(target);
  const { head, whole: bytes } = await begun(await ask());
  if (isEncrypted(head)) {
    const encrypted = true;
    if ('stream' in output) return { ...(await measured(writtenTo(output.stream, bytes))), file: target, encrypted };
    const { passed, check } = sameBytes(bytes);
    return { ...(await replaceFile(output.file, passed, (file) => check(bytesOf(file)))), file: resolve(target), encrypted };
  }
  if ('stream' in output) return { ...(await verifySnapshot(writtenTo(output.stream, bytes))), file: target };
  return { ...(await replaceFile(output.file, bytes, verifySnapshotFile)), file: resolve(target) };
}
