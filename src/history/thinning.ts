/** Removes intermediate status updates from old changes. Everything else keeps its revision, time and author. */
import { hash } from 'node:crypto';
import { isObject, tryParse } from '../lib/collections/json.ts';
import { asBuffer } from '../lib/text/bytes.ts';
import { encryptedBy } from '../store/encryption/envelope.ts';
import { originCondition } from '../store/origin.ts';
import type { Archive } from './archive.ts';
import { ChangeBatch } from './changes.ts';
import { type HistoryFile, isCheckpoint } from './files.ts';
import { versionId } from './values.ts';

/** Equal for versions that differ only in status, a Lease's renewal or an Event's repetition. Undefined when that is unknown. */
function fingerprint(key: string, value: Uint8Array | undefined): string | undefined {
  if (!value || !key.startsWith('/registry/') || encryptedBy(value) !== undefined) return undefined;

  const object = parsed(value);
  if (!isObject(object) || !isObject(object.metadata)) return undefined;

  object.status = undefined;
  object.metadata.managedFields = undefined;
  if (key.startsWith('/registry/coordination.k8s.io/leases/') && isObject(object.spec)) object.spec.renewTime = undefined;
  return hash('sha256', JSON.stringify(key.startsWith('/registry/core/events/') ? object.metadata : object), 'base64');
}

/** Undefined for what cannot be compared, which is kept. */
const parsed = (value: Uint8Array): unknown => tryParse(asBuffer(value).toString());

/**
 * The revisions to drop, by key: status updates that another status update follows. So an object is still exact just before each
 * edit, deletion, checkpoint and gap.
 */
async function intermediateUpdates(archive: Archive, files: readonly HistoryFile[], signal: AbortSignal) {
  const checkpoints = new Set(archive.files.filter(isCheckpoint).map(({ to }) => to));
  const latest = new Map<string, { revision: number; print: string | undefined; isStatus: boolean }>();
  const dropped = new Map<string, Set<number>>();
  let last = 0;
  for (const file of files) {
    signal.throwIfAborted();
    for (const { revision, writes } of await archive.changesIn(file)) {
      if (revision <= last) continue;
      if (revision !== last + 1 || checkpoints.has(last)) latest.clear();
      last = revision;

      for (const [key, value] of writes) {
        const before = latest.get(key);
        const print = fingerprint(key, value);
        const isStatus = print !== undefined && print === before?.print;
        if (isStatus && before.isStatus) dropped.set(key, (dropped.get(key) ?? new Set<number>()).add(before.revision));
        latest.set(key, { revision, print, isStatus });
      }
    }
  }
  return dropped;
}

/**
 * Replaces files of changes by thinned ones, and keeps the versions in `pinned`. A file is removed only when its replacement is
 * durable. After a crash both may exist, which readers allow.
 */
export async function thin(
  archive: Archive,
  segment: readonly HistoryFile[],
  pinned: ReadonlySet<string>,
  signal: AbortSignal,
): Promise<void> {
  const files = segment.toSorted((a, b) => a.from - b.from);
  const dropped = await intermediateUpdates(archive, files, signal);

  const batch = new ChangeBatch();
  const replaced: HistoryFile[] = [];
  for (const [index, file] of files.entries()) {
    signal.throwIfAborted();
    if (replaced.length === 0) batch.begin(file.from, file.fromMs);

    for (const { revision, writes, ...origin } of await archive.changesIn(file)) {
      const kept = writes.filter(([key]) => !dropped.get(key)?.has(revision) || pinned.has(versionId(key, revision)));
      if (revision <= batch.to || kept.length === 0) continue;
      batch.addAt(revision, origin.atMs, originCondition(origin).key, kept.length);
      for (const [key, value] of kept) batch.write(key, value, null);
    }
    batch.extendTo(file);
    replaced.push(file);

    const next = files[index + 1];
    if (next && next.from <= batch.to + 1 && !batch.isFull) continue;
    await archive.addChanges(batch, 'thinned');
    for (const old of replaced.splice(0)) await archive.remove(old);
  }
}
