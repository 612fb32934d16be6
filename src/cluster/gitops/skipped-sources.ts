/** Sources on which the daemon has crashed. They count as unreadable, so their objects stay, and nothing is pruned. */
import { type CrashGuard, type StoredInput, skippedText } from '../../lib/process/crash-guard.ts';
import { ManifestError } from '../../machinery/errors.ts';
import type { StoreReader } from '../../store/types.ts';
import { inventoryRecord, sourceName } from './applied-sources.ts';
import type { WantedSource } from './applying.ts';

export const sourceInput = ({ id, version }: Pick<WantedSource, 'id' | 'version'>): StoredInput => ({
  id,
  version: () => version,
});

/** A skipped source cannot be opened. */
export function unlessSkipped(guard: CrashGuard, source: WantedSource): WantedSource {
  if (!guard.isSkipped(sourceInput(source))) return source;
  return {
    ...source,
    open() {
      throw new ManifestError({ file: sourceName(source.id) }, skippedText);
    },
  };
}

/** Undefined if the source is gone, or has another version now. A skipped commit is not even fetched. */
export function skippedSourceName(store: StoreReader, id: string, version: string): string | undefined {
  const source = inventoryRecord(id).get(store);
  return source?.version === version || source?.failure === skippedText ? sourceName(id) : undefined;
}
