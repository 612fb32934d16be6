/** Parts that several schemas of the Gateway API share. Pure. Source: the specification of the Gateway API, its fields and limits. */
import type { JsonSchema } from '../../machinery/custom/json-schema.ts';
import { object, oneOf } from '../built-in-definition.ts';

export { object, oneOf };

export const group = 'gateway.networking.k8s.io';

const label = '[a-z0-9]([-a-z0-9]*[a-z0-9])?';
const domain = `${label}(\\.${label})*`;

export function text(maxLength: number, more: JsonSchema = {}): JsonSchema {
  return { type: 'string', minLength: 1, maxLength, ...more };
}

export const whole = (minimum: number, maximum?: number, more: JsonSchema = {}): JsonSchema => ({
  type: 'integer',
  format: 'int32',
  minimum,
  ...(maximum === undefined ? {} : { maximum }),
  ...more,
});

export const withDefault = (schema: JsonSchema, value: unknown): JsonSchema => ({ ...schema, default: value });

export function list(items: JsonSchema, maxItems: number, more: JsonSchema = {}): JsonSchema {
  return { type: 'array', items, maxItems, 'x-kubernetes-list-type': 'atomic', ...more };
}

export const keyed = (key: string, items: JsonSchema, maxItems: number, more: JsonSchema = {}): JsonSchema => ({
  ...list(items, maxItems),
  'x-kubernetes-list-type': 'map',
  'x-kubernetes-list-map-keys': [key],
  ...more,
});

export const texts = (maxProperties: number): JsonSchema => ({
  type: 'object',
  maxProperties,
  additionalProperties: { type: 'string', maxLength: 4096 },
});

export const groupName: JsonSchema = { type: 'string', maxLength: 253, pattern: `^$|^${domain}$` };
export const kindName = text(63, { pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$' });
export const namespaceName = text(63, { pattern: `^${label}$` });
export const objectName = text(253);
export const sectionName = text(253, { pattern: `^${domain}$` });
export const hostname = text(253, { pattern: `^(\\*\\.)?${domain}$` });
export const preciseHostname = text(253, { pattern: `^${domain}$` });
export const port = whole(1, 65_535);
export const controllerName = text(253, { pattern: `^${domain}/[A-Za-z0-9/._~%!$&'()*+,;=:-]+$` });
export const headerName = text(256, { pattern: "^[A-Za-z0-9!#$%&'*+.^_`|~-]+$" });

/** A reference to an object of the same namespace. */
export const localReference = object({ 'group!': groupName, 'kind!': kindName, 'name!': objectName });
export const secretReference = object({
  group: withDefault(groupName, ''),
  kind: withDefault(kindName, 'Secret'),
  'name!': objectName,
  namespace: namespaceName,
});

export const parentReference = object({
  group: withDefault(groupName, group),
  kind: withDefault(kindName, 'Gateway'),
  'name!': objectName,
  namespace: namespaceName,
  port,
  sectionName,
});

export const labelSelector: JsonSchema = {
  ...object({
    matchLabels: { type: 'object', additionalProperties: { type: 'string' } },
    matchExpressions: list(
      object({ 'key!': { type: 'string' }, 'operator!': { type: 'string' }, values: list({ type: 'string' }, 64) }),
      64,
    ),
  }),
  'x-kubernetes-map-type': 'atomic',
};

const condition = object({
  'type!': { type: 'string', maxLength: 316 },
  'status!': oneOf('True', 'False', 'Unknown'),
  'reason!': text(1024),
  'message!': { type: 'string', maxLength: 32_768 },
  'lastTransitionTime!': { type: 'string', format: 'date-time' },
  observedGeneration: { type: 'integer', format: 'int64', minimum: 0 },
});
export const conditions = keyed('type', condition, 8);

/** The conditions until a controller has reconciled the object. */
export function pending(...types: string[]): unknown[] {
  const common = {
    status: 'Unknown',
    reason: 'Pending',
    message: 'Waiting for controller',
    lastTransitionTime: '1970-01-01T00:00:00Z',
  };
  return types.map((type) => ({ type, ...common }));
}

export const parentStatus = object({
  'parents!': list(object({ 'parentRef!': parentReference, 'controllerName!': controllerName, 'conditions!': conditions }), 32),
});
