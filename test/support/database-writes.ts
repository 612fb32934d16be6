/** Observes and fails a database's writes from outside, since only a power failure would show what reached the disk. */
import { Level } from 'level';

type Options = { sync?: boolean } | undefined;
interface Chained {
  write(options?: Options): Promise<void>;
}
type Batch = (operations?: unknown[], options?: Options) => Promise<void> | Chained;

/** Calls `before` ahead of each write of any database; the write fails if it throws. Returns a function that undoes this. */
export function interceptWrites(before: (options: Options) => void): () => void {
  const prototype = Level.prototype as unknown as { batch: Batch };
  const inherited = prototype.batch;
  prototype.batch = function batch(operations, options) {
    const attempt = async (write: () => Promise<void>, how: Options) => {
      before(how);
      await write();
    };
    if (operations) return attempt(() => inherited.call(this, operations, options) as Promise<void>, options);
    const chained = inherited.call(this) as Chained;
    const write = chained.write.bind(chained);
    chained.write = (how) => attempt(() => write(how), how);
    return chained;
  };
  // The original method was inherited.
  return () => Reflect.deleteProperty(prototype, 'batch');
}

/** How many writes of `action` were synced, and how many were not. */
export async function countSynced(action: () => Promise<void>) {
  const count = { synced: 0, unsynced: 0 };
  const end = interceptWrites((options) => count[options?.sync ? 'synced' : 'unsynced']++);
  try {
    await action();
  } finally {
    end();
  }
  return count;
}
