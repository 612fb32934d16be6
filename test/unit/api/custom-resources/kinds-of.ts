import { customKinds } from '../../../../src/api/custom-resources/custom-kind.ts';
import { StoredSchema } from '../../../../src/api/custom-resources/stored-schema.ts';
import type { CustomResourceDefinition } from '../../../../src/machinery/custom/definition.ts';
import type { JsonSchema } from '../../../../src/machinery/custom/json-schema.ts';
import type { KindDefinition } from '../../../../src/machinery/resources/kind.ts';

/** The kinds of a CRD that is in no store. */
export function kindsOf(definition: CustomResourceDefinition): KindDefinition[] {
  return customKinds(definition, (version) => new StoredSchema(() => structuredClone(definition), version, ''), undefined);
}

let definitions = 0;

/** A CRD whose objects have this `spec`. */
export function definitionOf(spec: JsonSchema): CustomResourceDefinition {
  // The description makes the schema new to the cache of valid ones.
  const schema = { openAPIV3Schema: { type: 'object', properties: { spec }, description: String(definitions++) } };
  return {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: 'widgets.example.com' },
    spec: {
      group: 'example.com',
      scope: 'Cluster',
      names: { plural: 'widgets', singular: 'widget', kind: 'Widget', listKind: 'WidgetList' },
      versions: [{ name: 'v1', served: true, storage: true, schema }],
    },
    status: { storedVersions: ['v1'] },
  } as CustomResourceDefinition;
}
