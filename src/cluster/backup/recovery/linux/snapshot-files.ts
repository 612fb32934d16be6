/** Writes snapshot files, and verifies them. */
import { createReadStream } from 'node:fs';
import { resolve } from 'node:path';
import { isEncrypted, noSecrets, peek, readable } from '../../../../backup/encryption.ts';
import { type Measure, measured, sameBytes } from '../../../../backup/read-back.ts';
import { outputAt, replaceFile, writtenTo } from '../../../../lib/files/output.ts';
import { surveySnapshot } from '../../../../store/index.ts';
import { RecoveryError } from '../errors.ts';
import { readSnapshotFile, type SnapshotFileHeader } from '../snapshot-file.ts';

const readBytes = 1024 * 1024;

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

/** Reads every byte; `-` is stdin. Throws readSnapshotFile's errors, TargetError, and system errors. */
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

/** Opens the file on the first read, so that the reader gets the error if that fails. */
export async function* bytesOf(file: string): AsyncGenerator<Uint8Array> {
  yield* file === '-' ? process.stdin : createReadStream(file, { highWaterMark: readBytes });
}

function kindOf(key: string): string | undefined {
  const [, root, group, resource] = key.split('/');
  if (root !== 'registry' || !group || !resource) return undefined;
  return group === 'core' ? resource : `${resource}.${group}`;
}

/** It cannot be inspected without the recovery key. */
export interface EncryptedSnapshot extends Measure {
  file: string;
  encrypted: true;
}

/**
 * Writes a daemon's snapshot to `target` (see lib/files/output.ts) and verifies it. A file is read back before it gets its name, so an
 * older one stays until the new one is complete. Only the owner can read it, because it holds the cluster's keys.
 */
export async function saveSnapshotFile(
  target: string,
  request: () => Promise<AsyncIterable<Uint8Array>>,
): Promise<VerifiedSnapshot | EncryptedSnapshot> {
  const output = await outputAt(target);
  const { head, whole: bytes } = await peek(await request());
  if (isEncrypted(head)) {
    const encrypted = true;
    if ('stream' in output) return { ...(await measured(writtenTo(output.stream, bytes))), file: target, encrypted };
    const { passed, check } = sameBytes(bytes);
    return { ...(await replaceFile(output.file, passed, (file) => check(bytesOf(file)))), file: resolve(target), encrypted };
  }
  if ('stream' in output) return { ...(await verifySnapshot(writtenTo(output.stream, bytes))), file: target };
  return { ...(await replaceFile(output.file, bytes, verifySnapshotFile)), file: resolve(target) };
}
