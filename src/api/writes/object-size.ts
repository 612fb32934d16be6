/** Limits the number of values in a user's object, before the steps of a write that each go through all of them. */
import { isObject } from '../../lib/collections/json.ts';
import { countValues, objectValuesMax, overLimit } from '../../machinery/bodies/value-count.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import type { ClusterStore } from '../../store/types.ts';
import { keyOf, objectOf, withoutManaged } from '../objects/stored-objects.ts';
import type { Target, WriteOptions } from '../requests/types.ts';

/** An object of a built-in kind with more values, or more items in all of its lists, gets 413. A CRD counts as a custom resource. */
const builtInValuesMax = 50_000;
const listItemsMax = 20_000;
/** A pod or template with more containers gets 413. */
const containersMax = 1_000;
/** A stored object that is over a limit may grow by this much in each write, so that it stays updatable. */
const growthMax = 100;

const customLimits = [['values', objectValuesMax]] as const;
const builtInLimits = [
  ['values', builtInValuesMax],
  ['list items', listItemsMax],
  ['containers', containersMax],
] as const;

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
  const size = sizeOf(object);
  for (const [what, max] of isCustom ? customLimits : builtInLimits) {
    if (size[what] <= max) continue;
    const record = name === undefined ? undefined : store.get(keyOf(kind, namespace, name));
    if (!record || size[what] > sizeOf(objectOf(record))[what] + growthMax) throw overLimit(`the ${kind.kind}`, max, what);
  }
}

function sizeOf(object: unknown) {
  const hasMetadata = isObject(object) && isObject(object.metadata);
  const { values, listItems } = countValues(hasMetadata ? withoutManaged(object as unknown as KubeObject) : object);
  return { values, 'list items': listItems, containers: countContainers(object) };
}

/** Looks wherever a built-in kind has the spec of a pod. */
function countContainers(value: unknown): number {
  if (!isObject(value)) return 0;
  const { containers, initContainers, ephemeralContainers, spec, template, jobTemplate } = value;
  let count = countContainers(spec) + countContainers(template) + countContainers(jobTemplate);
  for (const list of [containers, initContainers, ephemeralContainers]) if (Array.isArray(list)) count += list.length;
  return count;
}
