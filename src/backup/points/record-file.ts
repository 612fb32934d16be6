/** The stored form of a recovery point: `points/TIME-CLUSTER.point`. It is not encrypted, since nodes prune by it. */
import { mapConcurrently } from '../../lib/async/promises.ts';
import { ignoring } from '../../lib/errors.ts';
import * as shape from '../../lib/files/shape.ts';
import { parseDisposable } from '../../lib/files/stored-file.ts';
import { inOrder } from '../order.ts';
import { backupOf } from '../state-names.ts';
import { type BackupTarget, diskErrors, readsAtOnce } from '../target.ts';
import { readAll, sha256, writeChecked } from '../volumes/blobs.ts';
import type { ArchiveChecksum, RecoveryPoint } from './point.ts';

interface RecordFile {
  format: number;
  point: RecoveryPoint;
  checksum: string;
}

export const recordsDir = 'points';
const format = 1;
const fileShape = shape.object({ format: shape.integer, point: shape.object(), checksum: shape.string });

export const recordPath = (name: string): string => `${recordsDir}/${name.replace(/\.snapshot$/, '.point')}`;
export const pointNameOf = (recordName: string): string => recordName.replace(/\.point$/, '.snapshot');

/** For `catch`. An unreachable target is still an error. */
export const ignoreUnreadable = ignoring('Damaged', 'NoSuchBackup', 'NewerFormat', ...diskErrors);

export function writeRecord(target: BackupTarget, point: RecoveryPoint): Promise<void> {
  const file: RecordFile = { format, point, checksum: sha256(JSON.stringify(point)) };
  return writeChecked(target, recordPath(point.name), Buffer.from(JSON.stringify(file)));
}

/** Undefined if it is missing, damaged or of a later release. The point can then be rebuilt. */
export async function readRecord(target: BackupTarget, name: string): Promise<RecoveryPoint | undefined> {
  const content = await readAll(target.read(recordPath(name))).catch(ignoreUnreadable);
  const file = parseDisposable<RecordFile>(content?.toString(), fileShape);
  const isUsable = file?.format === format && file.checksum === sha256(JSON.stringify(file.point)) && file.point.name === name;
  return isUsable ? file.point : undefined;
}

/** In the order of the names. */
export function readRecords(target: BackupTarget, names: readonly string[]) {
  return mapConcurrently(names, readsAtOnce, async (name) => ({ name, point: await readRecord(target, name) }));
}

/** The points that have a state or a record, by date. */
export async function pointNames(target: BackupTarget): Promise<string[]> {
  const states = (await target.list('')).map(({ name }) => name);
  const recorded = (await target.list(recordsDir)).map(({ name }) => pointNameOf(name));
  return [...new Set([...states, ...recorded])].filter(backupOf).sort();
}

/** Reads the records, and sorts the names of one cluster's states, oldest first. */
export async function statesInOrder(target: BackupTarget, names: readonly string[]): Promise<string[]> {
  const records = await readRecords(target, names);
  const states = records.map(({ name, point }) => ({ name, ...backupOf(name)!, supersedes: point?.supersedes }));
  return inOrder(states).map(({ name }) => name);
}

/** The records' copies of image checksums, for when a checksum file is lost. By the path of the archive. */
export async function recordedChecksums(target: BackupTarget): Promise<Map<string, ArchiveChecksum[]>> {
  const copies = new Map<string, ArchiveChecksum>();
  for (const { point } of await readRecords(target, await pointNames(target))) {
    for (const copy of point?.imageChecksums ?? []) copies.set(copy.archive + copy.sha256, copy);
  }
  return Map.groupBy(copies.values(), ({ archive }) => archive);
}
