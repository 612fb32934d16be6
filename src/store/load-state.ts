/** Builds a state from the disk or from a snapshot, in little more memory than the state itself needs. */
import { assert } from '../lib/assert.ts';
import { ColdRecord, type ColdRecords } from './cold-records.ts';
import type { NewGeneration, StoreDisk } from './disk.ts';
import { StoreError } from './errors.ts';
import { OrderedRecords } from './ordered-records.ts';
import { RequestWindow } from './request-window.ts';
import { readSnapshot } from './snapshot.ts';
import { type AppliedState, State } from './state.ts';
import type { LogPosition } from './store-options.ts';
import type { StoreRecord } from './types.ts';
import type { LastChanges } from './watch-window.ts';

export interface OpenedState {
  state: State;
  /** Why the state cannot be trusted. */
  damage?: string;
  lastChanges?: LastChanges | undefined;
}

export async function stateFromDisk(disk: StoreDisk, cold: ColdRecords, requestIdsMax: number): Promise<OpenedState> {
  const records = new OrderedRecords();
  const loaded = await disk.load((record) => records.append(cold.written(record)));
  if (!loaded) return { state: State.empty(requestIdsMax, cold) };

  const requests = new RequestWindow(requestIdsMax, loaded.firstRequest);
  for (const { requestId, result } of loaded.requests) requests.record(requestId, result);

  const state = new State(loaded.applied, records, requests, cold);
  if (loaded.hash === undefined || loaded.hash === state.hash()) return { state, lastChanges: loaded.lastChanges };
  return { state, damage: 'the state on disk does not match its stored hash' };
}

interface SnapshotDestination {
  /** The records that the snapshot will replace. */
  current: OrderedRecords;
  requestIdsMax: number;
  /** Undefined for a store without a disk, like `cold`. */
  generation: NewGeneration | undefined;
  cold: ColdRecords | undefined;
}

/** Cold values can be read only after the generation is committed. */
export async function stateFromSnapshot(
  meta: LogPosition,
  chunks: AsyncIterable<Uint8Array>,
  { current, requestIdsMax, generation, cold }: SnapshotDestination,
): Promise<State> {
  const records = new OrderedRecords();
  const requests = new RequestWindow(requestIdsMax);
  let applied: AppliedState | undefined;

  await readSnapshot(chunks, {
    onHeader: (header) => {
      if (header.index !== meta.index || header.term !== meta.term) {
        throw new StoreError('SnapshotInvalid', `the snapshot has index ${header.index}, expected ${meta.index}`);
      }
      applied = header;
    },
    onRecords: async (batch) => {
      for (const record of batch) {
        const shared = withSharedValue(record, current.get(record.key));
        records.append(cold?.written(shared) ?? shared);
      }
      await generation?.write(batch);
    },
    onRequest: ({ requestId, result }) => {
      if (requests.get(requestId)) throw new StoreError('SnapshotInvalid', 'invalid snapshot: it repeats a request');
      requests.record(requestId, result);
    },
  });

  assert(applied, 'a snapshot that was read has a header');
  return new State(applied, records, requests, cold);
}

/** Both states exist until the snapshot is complete. Bytes are compared, not revisions, because the old state may be corrupt. */
function withSharedValue(record: StoreRecord, old: StoreRecord | undefined): StoreRecord {
  if (!old || old instanceof ColdRecord || Buffer.compare(old.value, record.value) !== 0) return record;
  return { ...record, value: old.value };
}
