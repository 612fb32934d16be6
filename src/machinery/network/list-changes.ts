/**
 * Delta encoding for objects sent to all nodes: omits the items of the long list that they already have. A pod changes one of a
 * slice's hundred endpoints, and a node one of a LoadBalancer Service's thousand addresses. Pure.
 */
import { assert } from '../../lib/assert.ts';
import type { KubeObject } from '../kinds/types.ts';

const balancedAddresses = ['status', 'loadBalancer', 'ingress'];
/** The path of each kind's long list. */
const paths = new Map([
  ['EndpointSlice', ['endpoints']],
  ['Service', balancedAddresses],
  ['Ingress', balancedAddresses],
]);

/** A range of items of the previous version, as for `Array.slice`. */
type Kept = [start: number, end: number];
type Members = Record<string, unknown>;

export interface ListChange extends KubeObject {
  /** The previous version, and the length of its list. */
  since: { resourceVersion: string | undefined; length: number };
}

/** Undefined when one of the two versions has nothing in its long list, or the kind has none. */
export function listChange(before: KubeObject, now: KubeObject): ListChange | undefined {
  const [had, has] = [listOf(before), listOf(now)];
  if (had.length === 0 || has.length === 0) return undefined;
  // A stored item of the wrong type would be read as a range.
  if (has.some(isKept)) return undefined;
  const indexes = new Map(had.map((item, index) => [JSON.stringify(item), index]));
  const items: (object | Kept)[] = [];
  for (const item of has) {
    const index = indexes.get(JSON.stringify(item));
    const last = items.at(-1);
    if (index === undefined) items.push(item);
    else if (isKept(last) && last[1] === index) last[1]++;
    else items.push([index, index + 1]);
  }
  return { ...withList(now, items), since: { resourceVersion: before.metadata.resourceVersion, length: had.length } };
}

export const isListChange = (object: KubeObject): object is ListChange => 'since' in object;

/** Throws unless `before` is the delta's base version; otherwise traffic would be routed to the wrong pods. */
export function changedObject(before: KubeObject | undefined, { since, ...change }: ListChange): KubeObject {
  const had = before ? listOf(before) : [];
  const isBaseVersion = before?.metadata.resourceVersion === since.resourceVersion && had.length === since.length;
  assert(isBaseVersion, `the update of ${change.metadata.name} is based on an unknown version`);
  const items = listOf(change).flatMap((item) => (isKept(item) ? had.slice(...item) : item));
  return withList(change, items);
}

const isKept = (item: object | undefined): item is Kept => Array.isArray(item);

function listOf(object: KubeObject): readonly object[] {
  const list = paths.get(object.kind)?.reduce<unknown>((part, name) => (part as Members | undefined)?.[name], object);
  return Array.isArray(list) ? list : [];
}

function withList(object: KubeObject, list: readonly object[]): KubeObject {
  const replaced = (part: unknown, [name, ...rest]: readonly string[]): unknown =>
    name === undefined ? list : { ...(part as Members), [name]: replaced((part as Members)[name], rest) };
  return replaced(object, paths.get(object.kind) as string[]) as KubeObject;
}
