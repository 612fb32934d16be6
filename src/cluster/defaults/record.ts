/** The changed defaults that the cluster has adopted. The list only grows, and keeps the names of later releases. */
import { asBuffer } from '../../lib/text/bytes.ts';
import { type DefaultName, defaultsOf } from '../../machinery/defaults/table.ts';
import { TypedRecord } from '../../records/record.ts';
import type { ClusterStore, StoreReader, StoreRecord } from '../../store/types.ts';

export const adoptedRecord = new TypedRecord<string[]>('/kontiki/adopted-defaults');

/** This release applied its defaults to every cluster, and did not record them. */
const unrecordedRelease = '1.0.0';

const nodePrefix = '/registry/core/nodes/';

/** The defaults that a Node's version implies. */
export function defaultsOfNode({ value }: Pick<StoreRecord, 'value'>): DefaultName[] {
  return asBuffer(value).includes(`+kontiki${unrecordedRelease}`) ? defaultsOf(unrecordedRelease) : [];
}

/** What the cluster has had so far. Call it before this node's agent reports the new version. */
export function inheritedDefaults(store: Pick<StoreReader, 'get' | 'list'>, nodeName: string): string[] {
  const recorded = adoptedRecord.get(store);
  if (!recorded) return [...new Set(store.list(nodePrefix).records.flatMap(defaultsOfNode))];

  // This node may have run that release after a rollback. A worker that joins with it decides nothing.
  const own = store.get(nodePrefix + nodeName);
  return [...new Set([...recorded, ...(own ? defaultsOfNode(own) : [])])];
}

export function isRecorded(store: Pick<StoreReader, 'get'>, names: readonly string[]): boolean {
  const recorded = adoptedRecord.get(store);
  return recorded !== undefined && names.every((name) => recorded.includes(name));
}

export async function adopt(store: ClusterStore, names: readonly string[], signal: AbortSignal): Promise<void> {
  while (!isRecorded(store, names)) {
    const { value = [], unchanged } = adoptedRecord.read(store);
    await store.write({ conditions: [unchanged], operations: [adoptedRecord.put([...new Set([...value, ...names])])] }, signal);
    await store.barrier(signal);
  }
}
