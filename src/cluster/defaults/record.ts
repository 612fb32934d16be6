/** The records of the defaults that a cluster of 1.3.0 had to adopt. */
import { asBuffer } from '../../lib/text/bytes.ts';
import { TypedRecord } from '../../records/record.ts';
import type { ClusterStore, StoreReader, StoreRecord } from '../../store/types.ts';
import { type DefaultName, defaultNames, defaultsOf, pendingBeside } from './names.ts';

/** A node of 1.3.0 has the old behavior of each default that is missing here. */
export const adoptedRecord = new TypedRecord<string[]>('/kontiki/adopted-defaults');

/** Those that the cluster has adopted without its owner. An alert names them. */
export const unaskedRecord = new TypedRecord<string[]>('/kontiki/unasked-defaults');

/** This release applied its defaults to every cluster, and did not record them. */
const unrecordedRelease = '1.0.0';

/** The defaults that a Node's version implies. */
export function defaultsOfNode({ value }: Pick<StoreRecord, 'value'>): DefaultName[] {
  return asBuffer(value).includes(`+kontiki${unrecordedRelease}`) ? defaultsOf(unrecordedRelease) : [];
}

export const defaultsOfNodes = (store: Pick<StoreReader, 'list'>): DefaultName[] =>
  store.list('/registry/core/nodes/').records.flatMap(defaultsOfNode);

export function hasAllDefaults(store: Pick<StoreReader, 'get'>): boolean {
  const adopted = adoptedRecord.get(store) ?? [];
  return defaultNames.every((name) => adopted.includes(name));
}

/** `implied`: what the cluster had, if it has no record. */
export async function adoptAll(store: ClusterStore, implied: readonly string[], signal: AbortSignal): Promise<void> {
  for (;;) {
    await store.barrier(signal);
    if (hasAllDefaults(store)) return;

    const { value: adopted = implied, unchanged } = adoptedRecord.read(store);
    const pending = pendingBeside(adopted);
    const operations = [adoptedRecord.put(defaultNames), ...(pending.length > 0 ? [unaskedRecord.put(pending)] : [])];
    await store.write({ conditions: [unchanged], operations }, signal);
  }
}
