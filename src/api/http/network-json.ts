/** The network's view of stored objects as JSON. Every machine lists the same ones, so each is encoded once. */
import { networkPart } from '../../machinery/network/network-part.ts';
import type { StoreRecord } from '../../store/types.ts';
import type { Entry } from '../reads/read.ts';

/** On the record itself: see `parsed` in stored-objects.ts. */
const encoded = Symbol('network');

export function networkJson(entry: Entry): string {
  const record = entry.record as (StoreRecord & { [encoded]?: string }) | undefined;
  const known = record?.[encoded];
  if (known !== undefined) return known;
  const json = JSON.stringify(networkPart(entry.object));
  if (record) Object.defineProperty(record, encoded, { value: json });
  return json;
}
