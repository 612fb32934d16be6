/** Endpoints: the addresses behind a Service, in the older form. */

import { isIP } from 'node:net';
import { pushAll } from '../../../lib/collections/push-all.ts';
import { canonical, hostPort } from '../../../lib/net/addresses.ts';
import type { Endpoints } from '../../../machinery/kinds/types.ts';
import type { KindDefinition } from '../../../machinery/resources/kind.ts';
import { isDns1123Label, isDns1123Subdomain, isQualifiedName } from '../../../machinery/values/names.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { checkIp, ipWarnings } from '../../objects/addresses.ts';
import { checkEach } from '../../objects/check-each.ts';
import { ageColumn, column, firstOf, nameColumn } from '../../objects/columns.ts';
import { checkName, checkOneOf, checkPortNumber, invalidValue, invalidWhen, required } from '../../objects/field-errors.ts';

type Subset = NonNullable<Endpoints['subsets']>[number];
type Address = NonNullable<Subset['addresses']>[number];

const shownMax = 3;

export const endpointsKind: KindDefinition<Endpoints> = {
  group: '',
  kind: 'Endpoints',
  plural: 'endpoints',
  shortNames: ['ep'],
  namespaced: true,
  versions: [
    {
      name: 'v1',
      schema: 'core.v1.Endpoints',
      deprecation: 'v1 Endpoints is deprecated in v1.33+; use discovery.k8s.io/v1 EndpointSlice',
    },
  ],
  createOnUpdate: true,
  generationFields: [],

  setDefaults(endpoints) {
    for (const subset of endpoints.subsets ?? []) {
      for (const port of subset.ports ?? []) port.protocol ||= 'TCP';
    }
  },

  validate: ({ subsets = [] }) => checkEach(subsets, 'subsets', validateSubset),

  warnings: ({ subsets = [] }) =>
    subsets.flatMap(({ addresses = [], notReadyAddresses = [] }, index) => [
      ...addresses.flatMap(({ ip }, at) => ipWarnings(ip, `subsets[${index}].addresses[${at}].ip`)),
      ...notReadyAddresses.flatMap(({ ip }, at) => ipWarnings(ip, `subsets[${index}].notReadyAddresses[${at}].ip`)),
    ]),

  columns: [nameColumn, column('Endpoints', readyEndpoints, 'Addresses that are ready.'), ageColumn],
};

function validateSubset(subset: Subset, path: string): FieldError[] {
  const errors: FieldError[] = [];
  const { addresses = [], notReadyAddresses = [], ports = [] } = subset;
  if (addresses.length + notReadyAddresses.length === 0) {
    errors.push(required(path, 'must specify `addresses` or `notReadyAddresses`'));
  }
  pushAll(errors, checkEach(addresses, `${path}.addresses`, validateAddress));
  pushAll(errors, checkEach(notReadyAddresses, `${path}.notReadyAddresses`, validateAddress));
  for (const [index, port] of ports.entries()) {
    const at = `${path}.ports[${index}]`;
    if (ports.length > 1 || port.name) errors.push(...checkName(`${at}.name`, port.name, isDns1123Label));
    errors.push(...checkPortNumber(`${at}.port`, port.port ?? 0));
    errors.push(...checkOneOf(`${at}.protocol`, port.protocol, ['SCTP', 'TCP', 'UDP']));
    if (port.appProtocol !== undefined) errors.push(...invalidWhen(`${at}.appProtocol`, port.appProtocol, isQualifiedName));
  }
  return errors;
}

function validateAddress(address: Address, path: string): FieldError[] {
  const errors = [...checkIp(address.ip ?? '', `${path}.ip`), ...validateReachableIp(address.ip ?? '', `${path}.ip`)];
  if (address.hostname) errors.push(...invalidWhen(`${path}.hostname`, address.hostname, isDns1123Label));
  if (address.nodeName !== undefined) errors.push(...invalidWhen(`${path}.nodeName`, address.nodeName, isDns1123Subdomain));
  return errors;
}

/** Unspecified, loopback and link-local addresses are not allowed. */
export function validateReachableIp(ip: string, path: string): FieldError[] {
  const detail = unreachableBecause(ip);
  return detail ? [invalidValue(path, ip, detail)] : [];
}

function unreachableBecause(text: string): string | undefined {
  const ip = canonical(text);
  const four = isIP(ip) === 4;
  if (ip === '0.0.0.0' || ip === '::') return 'may not be unspecified (0.0.0.0 or ::)';
  if ((four && ip.startsWith('127.')) || ip === '::1') return 'may not be in the loopback range (127.0.0.0/8, ::1/128)';
  if ((four && ip.startsWith('169.254.')) || /^fe[89ab]/i.test(ip))
    return 'may not be in the link-local range (169.254.0.0/16, fe80::/10)';
  if ((four && ip.startsWith('224.0.0.')) || /^ff.2:/i.test(ip)) {
    return 'may not be in the link-local multicast range (224.0.0.0/24, ff02::/10)';
  }
  return undefined;
}

function readyEndpoints({ subsets = [] }: Endpoints): string {
  const list = subsets.flatMap(({ addresses = [], ports = [] }) =>
    ports.length === 0
      ? addresses.map(({ ip }) => ip)
      : ports.flatMap(({ port }) => addresses.map(({ ip }) => hostPort(ip, port))),
  );
  return firstOf(list, shownMax, subsets.length ? '' : '<none>');
}
