/** Limits the number of values in a user's object, before the steps of a write that each go through all of them. */
import { isObject } from '../../lib/collections/json.ts';
import { exceededLimits, sizeOf } from '../../machinery/bodies/object-size.ts';
import { overLimit } from '../../machinery/bodies/value-count.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import type { ClusterStore } from '../../store/types.ts';
import { keyOf, objectOf, withoutManaged } from '../objects/stored-objects.ts';
import type { Target, WriteOptions } from '../requests/types.ts';

/** A stored object that is over a limit may grow by this much in each write, so that it stays updatable. */
const growthMax = 100;

/** StatusError 413. `object` need not be decoded yet, but must not be deep. */
export function checkObjectSize(
  { store }: { store: ClusterStore },
  { resolved: { kind }, namespace, name }: Target & { name?: string },
  object: unknown,
  { external, isRestore }: Pick<WriteOptions, 'external' | 'isRestore'>,
): void {
  // Controllers and restores derive their objects from stored ones. Any client can make `external` false, so that is no exemption.
  if (external === undefined || isRestore) return;
  const isCustom = kind.definitionKey !== undefined || kind.plural === 'customresourcedefinitions';
  const size = ownSizeOf(object);
  for (const [what, max] of exceededLimits(size, isCustom)) {
    const record = name === undefined ? undefined : store.get(keyOf(kind, namespace, name));
    if (!record || size[what] > ownSizeOf(objectOf(record))[what] + growthMax) throw overLimit(`the ${kind.kind}`, max, what);
  }
}

function ownSizeOf(object: unknown) {
  const hasMetadata = isObject(object) && isObject(object.metadata);
  return sizeOf(hasMetadata ? withoutManaged(object as unknown as KubeObject) : object);
}
