/** The limits on the number of values in an object. Pure. */
import { isObject } from '../../lib/collections/json.ts';
import { countValues, objectValuesMax } from './value-count.ts';

/** An object of a built-in kind with more values, or more items in all of its lists, gets 413. A CRD counts as a custom resource. */
const builtInValuesMax = 50_000;
const listItemsMax = 20_000;
/** A pod or template with more containers gets 413. */
const containersMax = 1_000;

const customLimits = [['values', objectValuesMax]] as const;
const builtInLimits = [
  ['values', builtInValuesMax],
  ['list items', listItemsMax],
  ['containers', containersMax],
] as const;

type ObjectSize = Record<(typeof builtInLimits)[number][0], number>;

/** `object` must not be deep, and should lack its managedFields. */
export function sizeOf(object: unknown): ObjectSize {
  const { values, listItems } = countValues(object);
  return { values, 'list items': listItems, containers: countContainers(object) };
}

export function exceededLimits(size: ObjectSize, isCustom: boolean): (readonly [what: keyof ObjectSize, max: number])[] {
  return (isCustom ? customLimits : builtInLimits).filter(([what, max]) => size[what] > max);
}

/** Looks wherever a built-in kind has the spec of a pod. */
function countContainers(value: unknown): number {
  if (!isObject(value)) return 0;
  const { containers, initContainers, ephemeralContainers, spec, template, jobTemplate } = value;
  let count = countContainers(spec) + countContainers(template) + countContainers(jobTemplate);
  for (const list of [containers, initContainers, ephemeralContainers]) if (Array.isArray(list)) count += list.length;
  return count;
}
