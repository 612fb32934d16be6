/**
 * Built-in CRDs of Traefik, for clusters without others. They keep unknown fields, and set no defaults. Pure.
 * Source: Traefik's CRDs, their fields and types.
 */
import { type JsonSchema, memberSchema } from '../../machinery/custom/json-schema.ts';
import type { Resource } from '../../machinery/resources/resources.ts';
import { ingressRoutes, middlewares, tlsOptions } from '../../routing/traefik/types.ts';
import { builtInDefinition, type Definition, each, list, object, objectFields, oneOf, text } from '../built-in-definition.ts';
import { middleware } from './middleware.ts';
import * as p from './parts.ts';

const rule = object({
  'match!': text,
  ...each('kind syntax', text),
  priority: { ...p.scalar, pattern: p.integer.pattern },
  services: list(object({ 'name!': text, ...p.serviceFields })),
  middlewares: p.references,
  observability: object(each('accessLogs metrics tracing', p.ignoredFlag)),
});

/** A single item may stand for either list. */
const domains = p.typedBy(list(object({ main: text, sans: p.untyped(p.texts) })), 'type(self) in [list, map]', 'must be a list');

const ingressRoute: JsonSchema = {
  ...object({
    ingressClassName: text,
    entryPoints: list(p.nullable(text)),
    routes: p.nullable(list(rule)),
    tls: p.feature({
      ...each('secretName certResolver', text),
      ...each('options store', object(each('name namespace', text))),
      domains,
    }),
  }),
  // Without routes, it still provides a certificate.
  anyOf: [{ required: ['routes'] }, { required: ['tls'], properties: { tls: { required: ['secretName'] } } }],
};

const tlsOption = object({
  ...each('alpnProtocols cipherSuites curvePreferences', p.texts),
  ...each('minVersion maxVersion', text),
  ...each('disableSessionTickets preferServerCipherSuites sniStrict', p.ignoredFlag),
  clientAuth: object({
    clientAuthType: oneOf(
      'NoClientCert',
      'RequestClientCert',
      'RequireAnyClientCert',
      'VerifyClientCertIfGiven',
      'RequireAndVerifyClientCert',
    ),
    secretNames: p.texts,
  }),
});

/** Also for lists and scalars: pruning would empty a stored object in their place, which its owner has yet to correct. */
function withoutPruning(schema: JsonSchema): JsonSchema {
  const { properties, items } = schema;
  const member = memberSchema(schema);
  const fields = Object.entries(properties ?? {}).map(([name, field]) => [name, withoutPruning(field)]);
  return {
    ...schema,
    ...(properties && { properties: Object.fromEntries(fields) }),
    ...(items && { items: withoutPruning(items) }),
    ...(member && { additionalProperties: withoutPruning(member) }),
    'x-kubernetes-preserve-unknown-fields': true,
  };
}

function definitions(resources: readonly Resource[], spec: JsonSchema): Definition[] {
  const schema = object({ ...objectFields, 'spec!': withoutPruning(spec) });
  return resources.map((resource) => builtInDefinition(resource, schema));
}

export const traefikDefinitions = Map.groupBy(
  [...definitions(ingressRoutes, ingressRoute), ...definitions(middlewares, middleware), ...definitions(tlsOptions, tlsOption)],
  ({ spec }) => spec.group,
);
