/**
 * Removes fields that a structural schema does not specify, in place. Source: the Kubernetes page "Extend the Kubernetes API with
 * CustomResourceDefinitions", section "Field pruning".
 */
import { isObject, type JsonObject } from '../../lib/collections/json.ts';
import { itemSchema, type JsonSchema, memberSchema, propertyOf } from '../../machinery/custom/json-schema.ts';
import { checkObject, pruneUnknown } from '../../machinery/schemas/schemas.ts';
import { respell } from '../objects/go-spelling.ts';

/** All objects have these, regardless of their schema. */
const ofEveryObject = new Set(['apiVersion', 'kind', 'metadata']);
const metadataSchema = 'meta.v1.ObjectMeta';
/** Limits only the report; all unknown fields are removed. */
const pathsMax = 100;

/** Returns the paths of removed fields (at most 100), such as `spec.items[0].foo`. `object` is a whole resource. */
export function pruneCustom(object: JsonObject, schema: JsonSchema): string[] {
  const removed: string[] = [];
  prune(object, schema, '', true, removed);
  return removed;
}

function prune(value: unknown, schema: JsonSchema | undefined, path: string, isResource: boolean, removed: string[]): void {
  if (Array.isArray(value)) {
    const item = schema && itemSchema(schema);
    const keeps = schema?.['x-kubernetes-preserve-unknown-fields'];
    if (!item && keeps) return;
    for (let index = 0; index < value.length; index++) {
      const member: unknown = value[index];
      if (typeof member !== 'object') continue;
      prune(member, item, `${path}[${index}]`, item?.['x-kubernetes-embedded-resource'] ?? false, removed);
    }
  } else if (isObject(value)) pruneMembers(value, schema, path, isResource, removed);
}

function pruneMembers(
  value: JsonObject,
  schema: JsonSchema | undefined,
  path: string,
  isResource: boolean,
  removed: string[],
): void {
  const keeps = schema?.['x-kubernetes-preserve-unknown-fields'];
  for (const name of Object.keys(value)) {
    const member = value[name];
    const at = path === '' ? name : `${path}.${name}`;
    if (isResource && name === 'metadata' && path !== '') pruneMetadata(member, at, removed);
    if (isResource && ofEveryObject.has(name)) continue;
    const property = schema && (propertyOf(schema, name) ?? memberSchema(schema));
    if (property) prune(member, property, at, property['x-kubernetes-embedded-resource'] ?? false, removed);
    else if (!keeps && schema?.additionalProperties !== true) {
      delete value[name];
      if (removed.length < pathsMax) removed.push(at);
    }
  }
}

/** An embedded resource's metadata is an ObjectMeta. Validation reports values of the wrong type. */
function pruneMetadata(metadata: unknown, path: string, removed: string[]): void {
  const { errors, unknownFields } = checkObject(metadata, metadataSchema);
  if (errors.length > 0) return;
  pruneUnknown(metadata, metadataSchema);
  if (isObject(metadata)) respell(metadata, undefined, metadataSchema);
  removed.push(...unknownFields.slice(0, pathsMax - removed.length).map((field) => `${path}.${field}`));
}
