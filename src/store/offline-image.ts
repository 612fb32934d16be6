/**
 * A store's whole state outside a running peer: read from a snapshot, modified, and written to a directory from which a peer can
 * start. Only for backup and recovery. The whole state is in memory, cold values too.
 */
import { StoreError } from './errors.ts';
import { OrderedRecords } from './ordered-records.ts';
import type { RecordedRequest } from './request-window.ts';
import { readSnapshot, type SnapshotHeader, type SnapshotImage, writeSnapshot } from './snapshot.ts';
import { Store } from './store.ts';
import type { StoreRecord } from './types.ts';

export interface StoreImage extends SnapshotImage {
  records: readonly (readonly StoreRecord[])[];
}

/** Reads and checks a whole snapshot without keeping it; `onRecord` gets each record. Returns the header. */
export async function surveySnapshot(
  chunks: AsyncIterable<Uint8Array>,
  onRecord: (record: StoreRecord) => void,
): Promise<SnapshotHeader> {
  let header: SnapshotHeader | undefined;
  await readSnapshot(chunks, {
    onHeader: (read) => {
      header = read;
    },
    onRecords: async (records) => {
      for (const record of records) onRecord(record);
    },
    onRequest: () => undefined,
  });
  if (!header) throw new StoreError('SnapshotInvalid', 'invalid snapshot: it has no header');
  return header;
}

/** Throws StoreError 'SnapshotInvalid', or what the chunks throw. */
export async function readImage(chunks: AsyncIterable<Uint8Array>): Promise<StoreImage> {
  let header: SnapshotHeader | undefined;
  const records: StoreRecord[][] = [];
  const requests: RecordedRequest[] = [];
  await readSnapshot(chunks, {
    onHeader: (read) => {
      header = read;
    },
    onRecords: async (batch) => {
      records.push(batch);
    },
    onRequest: (request) => requests.push(request),
  });
  if (!header) throw new StoreError('SnapshotInvalid', 'invalid snapshot: it has no header');
  return { ...header, records, requests };
}

export interface StoreRevision {
  /** Must be above the image's revision. Every record then looks as if it was last changed at this revision. */
  revision: number;
  drops(key: string): boolean;
  /** Records to write after dropping others. */
  puts: ReadonlyMap<string, Uint8Array>;
}

/**
 * Drops and writes records at a higher revision. All records get that revision, not only the changed ones, because a client may
 * have seen a later state of any object, and objects must not seem to go back. Pure.
 */
export function reviseImage(image: StoreImage, { revision, drops, puts }: StoreRevision): StoreImage {
  const records = new OrderedRecords();
  for (const chunk of image.records) {
    for (const record of chunk) if (!drops(record.key)) records.append({ ...record, modRevision: revision });
  }
  for (const [key, value] of puts) {
    const createRevision = records.get(key)?.createRevision ?? revision;
    records.put({ key, value, createRevision, modRevision: revision });
  }
  return { ...image, revision, records: records.freeze() };
}

/** Writes the image to a new directory. Durable when it resolves. */
export async function writeImage(dir: string, image: StoreImage): Promise<void> {
  let failure: StoreError | undefined;
  const store = await Store.open({
    dir,
    onFailure: (error) => {
      failure = error;
    },
  });
  try {
    await store.restore({ index: image.index, term: image.term }, writeSnapshot(image));
  } finally {
    await store.close();
  }
  if (failure) throw failure;
}
