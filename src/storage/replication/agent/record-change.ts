/** Updates a volume's record by compare-and-swap, despite concurrent writers and lost requests. */
import { BrokenInvariant } from '../../../lib/assert.ts';
import { changedReplicaRecord, type ReplicaRecord, type ReplicaRecordChange } from '../../../machinery/volumes/replica-record.ts';

export interface RecordAccess {
  /** The latest record, never older than that of an earlier `replace`. Rejects when it cannot be determined. */
  read(): Promise<ReplicaRecord>;
  /** Whether the record was still `before`. Rejects when the outcome is unknown. */
  replace(before: ReplicaRecord, after: ReplicaRecord): Promise<boolean>;
  /** Waits before a retry. Rejects to give up. */
  pause(error: unknown): Promise<void>;
}

/**
 * Resolves with the record after the change, or with one that makes it impossible. A request without a response may still apply, so it
 * is retried until the record has changed and that request can no longer succeed.
 */
export async function changeRecord({ read, replace, pause }: RecordAccess, change: ReplicaRecordChange): Promise<ReplicaRecord> {
  for (;;) {
    try {
      const before = await read();
      const after = changedReplicaRecord(before, change);
      if (!after) return before;
      if (await replace(before, after)) return after;
    } catch (error) {
      if (error instanceof BrokenInvariant) throw error;
      await pause(error);
    }
  }
}
