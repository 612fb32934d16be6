/** Stored objects as input on which the daemon may crash. */
import { type CrashGuard, type StoredInput, skippedText } from '../../lib/process/crash-guard.ts';
import { versionOf } from '../../machinery/objects/edit-version.ts';
import { failure } from '../../machinery/values/status.ts';
import type { StoreRecord } from '../../store/types.ts';
import { objectOf } from './stored-objects.ts';

export const objectInput = (record: StoreRecord): StoredInput => ({ id: record.key, version: () => versionOf(objectOf(record)) });

export function objectTitle(record: StoreRecord): string {
  const { kind, metadata } = objectOf(record);
  return `${kind} ${metadata.namespace ? `${metadata.namespace}/` : ''}${metadata.name}`;
}

/** Runs `task`, which works on the object. Throws StatusError if that is skipped, so whatever needs it fails closed. */
export function workOn<T>(guard: CrashGuard, record: StoreRecord, task: () => T): T {
  const input = objectInput(record);
  if (guard.isSkipped(input)) throw failure(403, 'Forbidden', `${objectTitle(record)} is ${skippedText}`);
  return guard.run(input, task);
}
