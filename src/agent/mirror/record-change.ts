/** Changes a volume's record in the cluster, whoever else changes it, and whatever is lost on the way. */
import { type Copies, type CopiesChange, changedCopies } from '../../machinery/volumes/copies.ts';

export interface RecordAccess {
  /** The latest record, never an older one than that of a `replace` before. Rejects when nobody can tell. */
  read(): Promise<Copies>;
  /** Whether the record was still `before`. Rejects when nobody can tell whether it was replaced. */
  replace(before: Copies, after: Copies): Promise<boolean>;
  /** Waits before another attempt. Rejects when there shall be none. */
  pause(error: unknown): Promise<void>;
}

/**
 * Resolves with the record after the change, or with one in which it is not possible. A request without an answer may still arrive: so it is
 * repeated until another record stands, which that request cannot replace any more.
 */
export async function changeRecord({ read, replace, pause }: RecordAccess, change: CopiesChange): Promise<Copies> {
  for (;;) {
    try {
      const before = await read();
      const after = changedCopies(before, change);
      if (!after) return before;
      if (await replace(before, after)) return after;
    } catch (error) {
      await pause(error);
    }
  }
}
