/** EndpointSlice: some of the addresses behind a Service, with their conditions. */

import { isIP } from 'node:net';
import { pushAll } from '../../../lib/collections/push-all.ts';
import type { EndpointSlice } from '../../../machinery/kinds/types.ts';
import type { KindDefinition } from '../../../machinery/resources/kind.ts';
import { isDns1123Label, isDns1123Subdomain, isLabelValue, isQualifiedName } from '../../../machinery/values/names.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { checkIp, ipWarnings } from '../../objects/addresses.ts';
import { checkEach } from '../../objects/check-each.ts';
import { ageColumn, column, firstOf, nameColumn } from '../../objects/columns.ts';
import {
  checkCount,
  checkImmutable,
  checkOneOf,
  checkOptional,
  duplicate,
  duplicateDetector,
  externalOnly,
  invalidValue,
  invalidWhen,
  required,
  tooMany,
} from '../../objects/field-errors.ts';
import { validateReachableIp } from './endpoints.ts';

type Endpoint = NonNullable<EndpointSlice['endpoints']>[number];
type Port = NonNullable<EndpointSlice['ports']>[number];

const addressTypes = ['FQDN', 'IPv4', 'IPv6'];
const endpointsMax = 1000;
const addressesMax = 100;
const portsMax = 20_000;
const hintsMax = 8;
const shownMax = 3;

export const endpointSliceKind: KindDefinition<EndpointSlice> = {
  group: 'discovery.k8s.io',
  kind: 'EndpointSlice',
  plural: 'endpointslices',
  namespaced: true,
  versions: [{ name: 'v1', schema: 'discovery.v1.EndpointSlice' }],
  generationFields: ['endpoints', 'ports', 'addressType', 'metadata.labels'],

  setDefaults(slice) {
    for (const port of slice.ports ?? []) {
      port.name ??= '';
      port.protocol ??= 'TCP';
    }
  },

  prepare(slice) {
    slice.endpoints ??= [];
    // Only v1beta1 could write it.
    for (const endpoint of slice.endpoints) delete endpoint.deprecatedTopology;
  },

  validate(slice) {
    return [
      ...checkOneOf('addressType', slice.addressType, addressTypes),
      ...validateEndpoints(slice),
      ...validatePorts(slice.ports ?? []),
    ];
  },

  validateUpdate: (next, previous) => checkImmutable('addressType', next.addressType, previous.addressType),

  warnings({ addressType, endpoints }, previous) {
    if (addressType === 'FQDN') return previous ? [] : ['spec.addressType: FQDN endpoints are deprecated'];
    return checkEach(endpoints, 'endpoints', ({ addresses }, at) => checkEach(addresses, `${at}.addresses`, ipWarnings));
  },
  columns: [
    nameColumn,
    column('AddressType', ({ addressType }) => addressType, 'The address type.'),
    column('Ports', portsCell, 'Ports of every endpoint.'),
    column('Endpoints', endpointsCell, 'Addresses of the endpoints.'),
    ageColumn,
  ],
};

function validateEndpoints({ endpoints = [], addressType }: EndpointSlice): FieldError[] {
  if (endpoints.length > endpointsMax) return [tooMany('endpoints', endpointsMax)];
  return checkEach(endpoints, 'endpoints', (endpoint, at) => validateEndpoint(endpoint, addressType, at));
}

function validateEndpoint(endpoint: Endpoint, addressType: string, path: string): FieldError[] {
  const addresses = endpoint.addresses ?? [];
  const errors: FieldError[] = [];
  if (addresses.length === 0) errors.push(required(`${path}.addresses`, 'must contain at least 1 address'));
  if (addresses.length > addressesMax) errors.push(tooMany(`${path}.addresses`, addressesMax));
  pushAll(
    errors,
    checkEach(addresses, `${path}.addresses`, (address, at) => validateAddress(address, addressType, at)),
  );
  if (endpoint.nodeName !== undefined) errors.push(...invalidWhen(`${path}.nodeName`, endpoint.nodeName, isDns1123Subdomain));
  if (endpoint.hostname !== undefined) errors.push(...invalidWhen(`${path}.hostname`, endpoint.hostname, isDns1123Label));
  return [
    ...errors,
    ...validateHints(endpoint.hints?.forZones, `${path}.hints.forZones`, isLabelValue),
    ...validateHints(endpoint.hints?.forNodes, `${path}.hints.forNodes`, isDns1123Subdomain),
  ];
}

function validateHints(hints: { name: string }[] = [], path: string, check: (name: string) => string[]): FieldError[] {
  if (hints.length > hintsMax) return externalOnly(checkCount(path, hints.length, hintsMax));
  const isRepeated = duplicateDetector<string>();
  return hints.flatMap(({ name = '' }, index) => {
    const at = `${path}[${index}].name`;
    return isRepeated(name) ? [duplicate(at, name)] : invalidWhen(at, name, check);
  });
}

function validateAddress(address: string, addressType: string, path: string): FieldError[] {
  if (addressType === 'FQDN') return invalidWhen(path, address.replace(/\.$/, ''), isDomainName);
  if (addressType !== 'IPv4' && addressType !== 'IPv6') return [];
  if (isIP(address) && isIP(address) !== (addressType === 'IPv4' ? 4 : 6)) {
    return [invalidValue(path.replace(/\[\d+\]$/, ''), address, `must be an ${addressType} address`)];
  }
  return [...checkIp(address, path), ...validateReachableIp(address, path)];
}

function isDomainName(name: string): string[] {
  const problems = isDns1123Subdomain(name);
  if (problems.length > 0) return problems;
  return name.includes('.')
    ? name.split('.').flatMap(isDns1123Label)
    : ['should be a domain with at least two segments separated by dots'];
}

function validatePorts(ports: Port[]): FieldError[] {
  if (ports.length > portsMax) return [tooMany('ports', portsMax)];
  const isRepeated = duplicateDetector<string>();
  return checkEach(ports, 'ports', (port, path) => {
    const name = port.name ?? '';
    const errors = name ? invalidWhen(`${path}.name`, name, isDns1123Label) : [];
    if (isRepeated(name)) errors.push(duplicate(`${path}.name`, name));
    errors.push(...checkOptional(`${path}.protocol`, port.protocol, ['SCTP', 'TCP', 'UDP']));
    if (port.appProtocol !== undefined) errors.push(...invalidWhen(`${path}.appProtocol`, port.appProtocol, isQualifiedName));
    return errors;
  });
}

function portsCell({ ports = [] }: EndpointSlice): string {
  const names = ports.map(({ port, name }) => (port != null ? String(port) : name || '*'));
  return firstOf(names, shownMax, '<unset>');
}

function endpointsCell({ endpoints = [] }: EndpointSlice): string {
  const addresses = endpoints.flatMap(({ addresses }) => addresses ?? []);
  return firstOf(addresses, shownMax, '<unset>');
}
