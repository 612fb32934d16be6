/** What nodes apply of a Service or an EndpointSlice, for Service rules and DNS. Pure. */
import { canonicalCidr, canonicalIp, type Family, familyOf } from '../../lib/net/addresses.ts';
import { fixText } from '../diagnosis/hints.ts';
import type { EndpointSlice, Service } from '../kinds/types.ts';
import { entriesOfService, serviceEntriesMax } from './service-limit.ts';
import {
  allOf,
  allowList,
  type Check,
  type Checked,
  checkObject,
  emptied,
  fields,
  flag,
  integer,
  ip,
  once,
  or,
  parsed,
  port,
  protocol,
  someOf,
  text,
  textMap,
} from './values.ts';

/** What a DNS message can hold. The API does not limit the labels of an ExternalName. */
const isDnsName = (name: string): boolean => name.length <= 253 && name.split('.').every((label) => /^[\w-]{1,63}$/.test(label));

const dnsLabel = parsed('a DNS label', (label) => (isDnsName(label) && !label.includes('.') ? label : undefined));
const dnsName = parsed('a DNS name whose labels have at most 63 characters', (name) =>
  isDnsName(name.replace(/\.$/, '')) ? name : undefined,
);

const clusterIp = or(ip, '', 'None');
const sourceRange = parsed('a CIDR', (range) => range.trim() && canonicalCidr(range.trim()));

const specFields = {
  clusterIP: clusterIp,
  clusterIPs: allOf(clusterIp),
  externalIPs: someOf(ip),
  loadBalancerIP: text,
  loadBalancerSourceRanges: allowList(sourceRange),
  healthCheckNodePort: or(port, 0),
  ports: someOf(fields({ name: text, protocol, port, nodePort: or(port, 0) }, ['port'])),
  selector: textMap,
  sessionAffinityConfig: fields({ clientIP: fields({ timeoutSeconds: integer('a number of seconds', 1, 86_400) }) }),
};

const serviceWith = (spec: Check) =>
  fields({
    metadata: fields({ name: dnsLabel, labels: textMap, annotations: textMap }),
    spec,
    status: fields({ loadBalancer: fields({ ingress: someOf(fields({ ip: or(ip, '') })) }) }),
  });

const addressedService = serviceWith(fields(specFields));
const externalNameService = serviceWith(fields({ ...specFields, externalName: dnsName }, ['externalName']));

const loss = 'Nodes neither forward nor resolve this Service';

export const checkService = once((service: Service): Checked<Service> => {
  const check = service.spec?.type === 'ExternalName' ? externalNameService : addressedService;
  const checked = checkObject(service, check, { substitute: emptied, loss });
  if (entriesOfService(checked.object, []) <= serviceEntriesMax) return checked;

  const cause = `Even without endpoints, this Service needs more than ${serviceEntriesMax} entries on a node`;
  const fix = fixText(['give it fewer ports, externalIPs or source ranges']);
  return { object: emptied(service), problem: `${cause}. ${loss}. ${fix}` };
});

function sliceWith(address: Check): Check {
  const hinted = allOf(fields({ name: text }));
  const endpoint = {
    addresses: allOf(address),
    conditions: fields({ ready: flag, serving: flag, terminating: flag }),
    hostname: or(dnsLabel, ''),
    nodeName: text,
    hints: fields({ forNodes: hinted, forZones: hinted }),
    targetRef: fields({ uid: text }),
  };
  const slice = {
    metadata: fields({ labels: textMap }),
    addressType: parsed('IPv4, IPv6 or FQDN', (type) => (slicesByType.has(type) ? type : undefined)),
    ports: someOf(fields({ name: text, protocol, port: or(port, 0) })),
    endpoints: someOf(fields(endpoint, ['addresses'])),
  };
  return fields(slice, ['addressType']);
}

const ipOf = (family: Family) =>
  parsed(`an ${family} address`, (address) => (familyOf(address) === family ? canonicalIp(address) : undefined));

const namedSlice = sliceWith(text);
const slicesByType: ReadonlyMap<string, Check> = new Map([
  ['IPv4', sliceWith(ipOf('IPv4'))],
  ['IPv6', sliceWith(ipOf('IPv6'))],
  ['FQDN', namedSlice],
]);

export const checkSlice = once(
  (slice: EndpointSlice): Checked<EndpointSlice> =>
    checkObject(slice, slicesByType.get(slice.addressType) ?? namedSlice, {
      substitute: emptied,
      loss: 'Nodes leave out this EndpointSlice',
    }),
);
