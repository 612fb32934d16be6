/** Warnings about valid CRDs that probably do not work as intended. */
import type { CustomResourceDefinition } from '../../machinery/custom/definition.ts';
import type { JsonSchema } from '../../machinery/custom/json-schema.ts';
import { isKnownFormat } from './formats.ts';
import { allParts } from './schema-validation.ts';

/** An update warns only about new problems. */
export function definitionWarnings(next: CustomResourceDefinition, previous: CustomResourceDefinition | undefined): string[] {
  if (previous && previous.metadata.generation === next.metadata.generation) return [];
  const before = previous ? warningsOf(previous) : new Set();
  return [...warningsOf(next)].filter((text) => !before.has(text));
}

function warningsOf({ spec }: CustomResourceDefinition): Set<string> {
  return new Set((spec.versions ?? []).flatMap(({ schema }) => [...schemaWarnings(schema?.openAPIV3Schema ?? {})]));
}

function* schemaWarnings(schema: JsonSchema): Generator<string> {
  const { type, format, items } = schema;
  if (type === 'string' && format && !isKnownFormat(format)) yield `unrecognized format "${format}"`;
  if (schema['x-kubernetes-list-type'] === 'set' && (items?.type === 'object' || items?.type === 'array')) {
    yield `x-kubernetes-list-type: set for items of type "${items.type}" is not supported by server-side apply or CEL validation rules`;
  }
  for (const [, part] of allParts(schema)) yield* schemaWarnings(part);
}
