/** Carries over the addresses of LoadBalancer Services, Ingress controllers and Gateways. Pure. */
import { builtInKind } from '../history/restore/restored-object.ts';
import { parseAddress } from '../lib/net/addresses.ts';
import { quoted } from '../machinery/commands/ssh.ts';
import type { KubeObject, Node, Service } from '../machinery/kinds/types.ts';
import { AddressPool, isPoolRange } from '../machinery/network/address-pool.ts';
import { addressAnnotation, requestedAddresses, sharingObstacle } from '../machinery/network/address-requests.ts';
import * as r from '../machinery/resources/resources.ts';
import { settingsName } from '../machinery/settings/cluster-settings.ts';
import { type Entry, objectsOf, typeOf } from './archive.ts';
import { addressesOfClass, assignClass, sharingOfClass, statusAddresses } from './ingress-controllers.ts';
import { creationsOf, type Plan, type Target } from './plan-types.ts';

type Gateway = KubeObject & { spec?: { addresses?: unknown[] }; status?: { addresses?: { value: string }[] } };
type Block = { cidr?: string; start?: string; stop?: string };
type Pool = KubeObject & { spec?: { addresses?: string[]; blocks?: Block[]; cidrs?: Block[] }; data?: Record<string, string> };

const replacedClass = /metallb|kube-vip|^io\.cilium\//;
const bgpTypes = ['bgppeers.metallb.io', 'ciliumbgppeeringpolicies.cilium.io', 'ciliumbgpclusterconfigs.cilium.io'];
const settingsTitle = `${typeOf(r.clusterSettings)}/${settingsName}`;

const addressesOfNodes = (nodes: readonly Node[]): string[] =>
  nodes.flatMap(({ status }) => status?.addresses?.map(({ address }) => address) ?? []);

/** Changes the objects of the plan. `builtInClasses` are the IngressClasses that the built-in controller takes over. */
export function planAddresses(plan: Plan, entries: readonly Entry[], target: Target, builtInClasses: readonly string[]): void {
  const originals = new Map(entries.map(({ object }) => [object.metadata.uid, object]));
  const oldNodes = addressesOfNodes(objectsOf(entries, r.nodes));
  const newNodes = addressesOfNodes(target.nodes);
  const taken = new Set(target.foreignServices.flatMap(statusAddresses));
  const classes = new Map(objectsOf(entries, r.ingressClasses).map((one) => [one, addressesOfClass(one, entries)]));

  for (const { title, object, formerUid, isAdoption, present } of plan.steps) {
    if (isAdoption) continue;
    const warn = (message: string) => plan.warnings.push({ object: title, message });
    const { name } = object.metadata;
    if (builtInKind(object) === 'IngressClass' && !builtInClasses.includes(name)) {
      warn(`it stays with its own controller. To serve it and its address with the built-in one, add --built-in-ingress ${name}`);
      continue;
    }

    const original = originals.get(formerUid)!;
    assignClass(object, original, classes);

    const former = formerAddresses(object, original, entries);
    const addresses = former.filter((ip) => !oldNodes.includes(ip));
    const lost = former.filter((ip) => oldNodes.includes(ip) && !newNodes.includes(ip));
    if (lost.length > 0) warn(`it responded on the source's nodes (${lost.join(', ')}): point its clients to its new address`);
    if (addresses.length === 0) continue;

    plan.addresses.push({ object: title, addresses });
    if (!requestsAddress(object)) object.metadata.annotations![addressAnnotation] = addresses.join(',');
    if (object.kind === 'IngressClass') Object.assign(object.metadata.annotations!, sharingOfClass(original, entries));
    if (object.kind === 'Gateway') warn('it keeps its class. If that controller does not arrive, set gatewayClassName: kontiki');

    const conflict = addresses.find((ip) => taken.has(ip));
    if (conflict && !present) warn(`another Service here has its address ${conflict}: give that one another address`);
  }

  warnOfSharing(plan);
  planPool(plan, entries, target);
}

/** kube-vip shares an address under fewer conditions. */
function warnOfSharing(plan: Plan): void {
  const addressed = new Set(plan.addresses.map(({ object }) => object));
  const requests = creationsOf(plan)
    .filter(({ title, object }) => object.kind === 'Service' && addressed.has(title))
    .flatMap(({ title, object }) =>
      requestedAddresses(object as Service).map((ip) => ({ ip, title, service: object as Service })),
    );

  for (const [ip, [first, ...others]] of Map.groupBy(requests, ({ ip }) => ip)) {
    for (const { title, service } of others) {
      const obstacle = sharingObstacle(first!.service, service);
      if (obstacle) plan.warnings.push({ object: title, message: `only it or ${first!.title} gets ${ip}: ${obstacle}` });
    }
  }
}

/** The built-in load balancer leaves a Service with a class alone. */
export function dropReplacedClass({ spec }: Service): void {
  if (replacedClass.test(spec?.loadBalancerClass ?? '')) delete spec?.loadBalancerClass;
}

function formerAddresses(object: KubeObject, original: KubeObject, entries: readonly Entry[]): string[] {
  const { spec } = object as Service;
  switch (builtInKind(object)) {
    case 'Service':
      return spec?.type === 'LoadBalancer' && !spec.loadBalancerClass ? statusAddresses(original as Service) : [];
    case 'IngressClass':
      return addressesOfClass(original, entries);
    case 'Gateway':
      return (original as Gateway).status?.addresses?.map(({ value }) => value).filter(isAddress) ?? [];
    default:
      return [];
  }
}

const isAddress = (text: string): boolean => parseAddress(text) !== undefined;

function requestsAddress(object: KubeObject): boolean {
  if (object.kind === 'Service') return requestedAddresses(object as Service).length > 0;
  return Boolean((object as Gateway).spec?.addresses?.length);
}

/** The import does not set the pool itself: the source may still answer for these addresses. */
function planPool(plan: Plan, entries: readonly Entry[], { pool }: Target): void {
  const warn = (message: string) => plan.warnings.push({ object: settingsTitle, message });
  if (entries.some(({ resource }) => bgpTypes.includes(typeOf(resource))))
    warn('the source announces addresses by BGP, and the built-in load balancer only by ARP and NDP: see --keep-add-on');

  const needed = plan.addresses.flatMap(({ addresses }) => addresses);
  const outside = (ranges: readonly string[]) => [...new Set(needed)].filter((ip) => !new AddressPool(ranges).has(ip));
  const ranges = [...new Set([...pool, ...entries.flatMap(rangesOf).filter(isPoolRange)])];
  const missing = outside(pool);
  if (missing.length === 0 && (pool.length > 0 || ranges.length === 0)) return;

  const patch = JSON.stringify({ spec: { loadBalancer: { addresses: [...ranges, ...outside(ranges)] } } });
  plan.commands.push(`kubectl patch clustersettings ${settingsName} --type=merge -p ${quoted(patch)}`);
  if (missing.length > 0)
    warn(`nothing responds on ${missing.join(', ')} until the pool has them: run the command below, or add --new-addresses`);
}

function rangesOf({ resource, object }: Entry): string[] {
  const { metadata, spec, data = {} } = object as Pool;
  const type = typeOf(resource);
  if (type === 'ipaddresspools.metallb.io' || type === 'addresspools.metallb.io') return spec?.addresses ?? [];
  if (type === 'ciliumloadbalancerippools.cilium.io')
    return (spec?.blocks ?? spec?.cidrs ?? []).map(({ cidr, start, stop = start }) => cidr ?? `${start}-${stop}`);
  if (type !== 'configmaps' || metadata.name !== 'kubevip' || metadata.namespace !== 'kube-system') return [];

  // 0.0.0.0 requests DHCP from kube-vip.
  const values = Object.entries(data).flatMap(([key, value]) => (/^(cidr|range)-/.test(key) ? value.split(',') : []));
  return values.filter((range) => !range.startsWith('0.0.0.0'));
}
