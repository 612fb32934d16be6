/**
 * The entrance for custom resources. A schema proves nothing about them: a restore or a chart's own CRD may have admitted
 * anything. So every reader of routes takes them through `readable`, and can then rely on their TypeScript types. Pure.
 */
import type { KubeObject } from '../machinery/kinds/types.ts';
import type { Resource } from '../machinery/resources/resources.ts';
import { attempt, RoutingError } from './errors.ts';
import { type FieldType, listOf, mapping, text } from './field-types.ts';
import { gatewayFieldTypes } from './gateway-field-types.ts';
import { traefikFieldTypes } from './traefik-field-types.ts';
import { textIn } from './values.ts';

/** No plugin is left out, since a global one may restrict access without being named. A mistyped `plugin` is not supported. */
const kongPlugin = mapping({
  plugin: (value) => textIn(value) ?? '(not a string)',
  disabled: (value) => value === true,
});

const fieldTypes = new Map<string, FieldType>(
  Object.entries({
    ...gatewayFieldTypes,
    ...traefikFieldTypes,
    KongPlugin: kongPlugin,
    KongClusterPlugin: kongPlugin,
    KongConsumer: mapping({ username: text, credentials: listOf(text) }),
  }),
);

const results = new WeakMap<KubeObject, KubeObject | RoutingError>();

/** The object with checked field types, or what is wrong with it. It must not be modified afterwards. */
export function readObject<T extends KubeObject>({ kind }: Pick<Resource, 'kind'>, object: T): T | RoutingError {
  const read = fieldTypes.get(kind);
  if (!read) return object;

  const result = results.get(object) ?? attempt(() => read(object, '') as KubeObject);
  results.set(object, result);
  return result as T | RoutingError;
}

/** Leaves out the objects that have a field of the wrong type. The ingress controller reports those. */
export const readable = <T extends KubeObject>(resource: Pick<Resource, 'kind'>, objects: readonly T[]): T[] =>
  objects.map((object) => readObject(resource, object)).filter((read): read is T => !(read instanceof RoutingError));
