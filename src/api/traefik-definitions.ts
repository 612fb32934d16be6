import { anyObject, type JsonSchema } from '../machinery/custom/json-schema.ts';
import { ingressRoutes, middlewares, tlsOptions } from '../routing/traefik/types.ts';
import { builtInDefinition, objectFields } from './built-in-definition.ts';

const schema: JsonSchema = { type: 'object', required: ['spec'], properties: { ...objectFields, spec: anyObject } };

export const traefikDefinitions = Map.groupBy(
  [...ingressRoutes, ...middlewares, ...tlsOptions].map((resource) => builtInDefinition(resource, schema)),
  ({ spec }) => spec.group,
);
