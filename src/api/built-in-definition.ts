/**
 * Builds the CRDs that Kontiki installs in clusters without others. An installed CRD has a hash of its JSON in an annotation, so a
 * change in the order of the keys makes the leader apply it again. Pure.
 */
import type { CustomResourceDefinition, DefinitionNames, DefinitionVersion } from '../machinery/custom/definition.ts';
import type { JsonSchema, ValidationRule } from '../machinery/custom/json-schema.ts';
import type { Resource } from '../machinery/resources/resources.ts';

export type Definition = Pick<CustomResourceDefinition, 'metadata' | 'spec'>;

interface Details {
  annotations?: Record<string, string>;
  names?: Partial<DefinitionNames>;
  /** Further versions of the same form. */
  otherVersions?: string[];
  /** The fields of each version besides its name and schema. */
  served?: Partial<DefinitionVersion>;
}

export const text: JsonSchema = { type: 'string' };
export const flag: JsonSchema = { type: 'boolean' };
/** The fields that every object has. */
export const objectFields: Record<string, JsonSchema> = { apiVersion: text, kind: text, metadata: { type: 'object' } };

export const oneOf = (...values: string[]): JsonSchema => ({ type: 'string', enum: values });
export const list = (items: JsonSchema): JsonSchema => ({ type: 'array', items });

/** Fields with the same schema. `names` are separated by white space. */
export const each = (names: string, schema: JsonSchema): Record<string, JsonSchema> =>
  Object.fromEntries(names.split(/\s+/).map((name) => [name, schema]));

/** Fields whose name ends in `!` are required. */
export function object(fields: Record<string, JsonSchema>, rules: ValidationRule[] = []): JsonSchema {
  const entries = Object.entries(fields);
  const required = entries.flatMap(([name]) => (name.endsWith('!') ? name.slice(0, -1) : []));
  return {
    type: 'object',
    properties: Object.fromEntries(entries.map(([name, schema]) => [name.replace(/!$/, ''), schema])),
    ...(required.length > 0 ? { required } : {}),
    ...(rules.length > 0 ? { 'x-kubernetes-validations': rules } : {}),
  };
}

export function builtInDefinition(resource: Resource, openAPIV3Schema: JsonSchema, details: Details = {}): Definition {
  const { group, version, kind, resource: plural, namespaced } = resource;
  const { annotations, names, otherVersions = [], served } = details;
  const schema = { openAPIV3Schema };
  return {
    metadata: { name: `${plural}.${group}`, ...(annotations && { annotations }) },
    spec: {
      group,
      names: { kind, listKind: `${kind}List`, plural, singular: kind.toLowerCase(), ...names },
      scope: namespaced ? 'Namespaced' : 'Cluster',
      versions: [version, ...otherVersions].map((name) => ({ name, served: true, storage: name === version, schema, ...served })),
    },
  };
}
