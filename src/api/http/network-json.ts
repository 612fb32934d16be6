/** The network view of stored objects and their changes, as JSON. Every node lists the same objects, so each is encoded once. */

import type { KubeObject, Pod } from '../../machinery/kinds/types.ts';
import { listChange } from '../../machinery/network/list-changes.ts';
import { podAddresses } from '../../machinery/pods/addresses.ts';
import { identicalJson } from '../../machinery/values/same-json.ts';
import type { StoreRecord } from '../../store/types.ts';
import { objectAt, objectOf } from '../objects/stored-objects.ts';
import type { Entry } from '../reads/read.ts';
import type { ObjectNotice } from '../reads/watch.ts';
import { networkPart } from './network-part.ts';

/** The encodings are cached on the record: see `parsed` in stored-objects.ts. */
const encoded = { network: Symbol('network'), names: Symbol('names') };

export function networkJson(entry: Entry, namesOnly: boolean): string {
  const record = entry.record as (StoreRecord & Record<symbol, string | undefined>) | undefined;
  const cacheKey = namesOnly ? encoded.names : encoded.network;
  const known = record?.[cacheKey];
  if (known !== undefined) return known;
  const json = JSON.stringify(networkPart(entry.object, namesOnly));
  if (record) Object.defineProperty(record, cacheKey, { value: json });
  return json;
}

/** The object of a watch's event. Undefined when nothing has changed in this view. */
export function networkEventJson({ type, record, revision, event }: ObjectNotice, namesOnly: boolean): string | undefined {
  const now = networkPart(objectAt(record, revision), namesOnly);
  if (type === 'ADDED' && hasNoAddress(now)) return undefined;
  if (type !== 'MODIFIED' || !event?.previous) return JSON.stringify(now);
  const before = networkPart(objectOf(event.previous), namesOnly);
  // The pod's own node learns the IP address first, and relies on the labels in its cache.
  if (hasNoAddress(now) && hasNoAddress(before) && identicalJson(now.metadata.labels, before.metadata.labels)) return undefined;
  // Sent even if empty, because the next change refers to its revision.
  const change = listChange(before, now);
  if (change) return JSON.stringify(change);
  // Nodes check with each other whether they have seen a slice's revision.
  const isAwaited = now.kind === 'EndpointSlice' && !namesOnly;
  return isAwaited || contentOf(before) !== contentOf(now) ? JSON.stringify(now) : undefined;
}

/** No policy can match such a pod, so nodes get one event for a new pod instead of three. */
const hasNoAddress = (object: KubeObject) => object.kind === 'Pod' && podAddresses(object as Pod).length === 0;

const contentOf = (object: KubeObject) => JSON.stringify({ ...object, metadata: { ...object.metadata, resourceVersion: '' } });
