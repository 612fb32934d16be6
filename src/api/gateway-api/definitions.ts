/**
 * Built-in Gateway API CRDs, for clusters without others. They accept the same objects and use the same storage versions as the
 * official standard channel, which can replace them at any time. Pure.
 */
import type { PrinterColumn } from '../../machinery/custom/definition.ts';
import type { JsonSchema } from '../../machinery/custom/json-schema.ts';
import { builtInDefinition, type Definition, objectFields } from '../built-in-definition.ts';
import * as gateways from './gateways.ts';
import { group } from './parts.ts';
import * as routes from './routes.ts';

interface Schemas {
  spec: JsonSchema;
  status?: JsonSchema;
}

interface Described {
  kind: string;
  shortNames?: string[];
  cluster?: true;
  /** The storage version comes first. */
  versions?: string[];
  columns?: Record<string, string>;
}

const conditionStatus = (type: string) => `.status.conditions[?(@.type=="${type}")].status`;

function definition({ spec, status }: Schemas, described: Described): Definition {
  const { kind, shortNames, cluster, versions: [version = 'v1', ...otherVersions] = [], columns = {} } = described;
  const plural = kind.toLowerCase().replace(/cy$/, 'cie').replace(/(s)$/, '$1e').concat('s');
  const schema: JsonSchema = {
    type: 'object',
    required: ['spec'],
    properties: { ...objectFields, spec, ...(status && { status }) },
  };
  const age: PrinterColumn = { name: 'Age', type: 'date', jsonPath: '.metadata.creationTimestamp' };
  const others = Object.entries(columns).map(([name, jsonPath]): PrinterColumn => ({ name, type: 'string', jsonPath }));
  return builtInDefinition({ group, version, kind, resource: plural, namespaced: !cluster }, schema, {
    annotations: { 'api-approved.kubernetes.io': 'https://github.com/kubernetes-sigs/gateway-api' },
    names: { categories: ['gateway-api'], ...(shortNames && { shortNames }) },
    otherVersions,
    served: { ...(status && { subresources: { status: {} } }), additionalPrinterColumns: [...others, age] },
  });
}

const hostnames = { Hostnames: '.spec.hostnames' };
const accepted = { Accepted: conditionStatus('Accepted') };
const programmed = { Programmed: conditionStatus('Programmed') };

export const gatewayDefinitions = [
  definition(gateways.gatewayClass, {
    kind: 'GatewayClass',
    shortNames: ['gc'],
    cluster: true,
    versions: ['v1', 'v1beta1'],
    columns: { Controller: '.spec.controllerName', ...accepted },
  }),
  definition(gateways.gateway, {
    kind: 'Gateway',
    shortNames: ['gtw'],
    versions: ['v1', 'v1beta1'],
    columns: { Class: '.spec.gatewayClassName', Address: '.status.addresses[*].value', ...programmed },
  }),
  definition(routes.httpRoute, { kind: 'HTTPRoute', versions: ['v1', 'v1beta1'], columns: hostnames }),
  definition(routes.grpcRoute, { kind: 'GRPCRoute', columns: hostnames }),
  definition(routes.tlsRoute, { kind: 'TLSRoute', columns: hostnames }),
  definition(routes.streamRoute, { kind: 'TCPRoute' }),
  definition(routes.streamRoute, { kind: 'UDPRoute' }),
  definition(gateways.listenerSet, { kind: 'ListenerSet', shortNames: ['lset'], columns: { ...accepted, ...programmed } }),
  definition(gateways.referenceGrant, { kind: 'ReferenceGrant', shortNames: ['refgrant'], versions: ['v1beta1', 'v1'] }),
  definition(gateways.backendTlsPolicy, { kind: 'BackendTLSPolicy', shortNames: ['btlspolicy'] }),
];
