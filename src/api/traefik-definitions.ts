/**
 * Built-in CRDs for the Traefik kinds that Kontiki supports, for clusters without others. They accept any fields, so Traefik can
 * use them or replace them at any time. Pure.
 */
import type { CustomResourceDefinition } from '../machinery/custom/definition.ts';
import type { JsonSchema } from '../machinery/custom/json-schema.ts';
import { ingressRoutes, middlewares, tlsOptions } from '../routing/traefik/types.ts';

const anything = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } as JsonSchema;
const schema: JsonSchema = {
  type: 'object',
  required: ['spec'],
  properties: { apiVersion: { type: 'string' }, kind: { type: 'string' }, metadata: { type: 'object' }, spec: anything },
};

export const traefikDefinitions = Map.groupBy(
  [...ingressRoutes, ...middlewares, ...tlsOptions].map(
    ({ group, version: name, kind, resource: plural }): Omit<CustomResourceDefinition, 'apiVersion' | 'kind'> => ({
      metadata: { name: `${plural}.${group}` },
      spec: {
        group,
        names: { kind, listKind: `${kind}List`, plural, singular: kind.toLowerCase() },
        scope: 'Namespaced',
        versions: [{ name, served: true, storage: true, schema: { openAPIV3Schema: schema } }],
      },
    }),
  ),
  ({ spec }) => spec.group,
);
