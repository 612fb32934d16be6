/** Which pool addresses a Service requests, and with whom it shares them, in the annotations of each load balancer. Pure. */
import { canonical } from '../../lib/net/addresses.ts';
import type { KubeObject, Service } from '../kinds/types.ts';
import { sameJson } from '../values/same-json.ts';

/** IP addresses, or `auto`. */
export const addressAnnotation = 'kontiki.io/address';
/** A Service has this condition only while its request is not met. */
export const assignedCondition = 'kontiki.io/AddressAssigned';

const proxyNameLabel = 'service.kubernetes.io/service-proxy-name';
export const addressServiceLabels = { [proxyNameLabel]: 'kontiki-ingress' };

/** An address Service holds the address of an IngressClass or a Gateway (ADR 99). Service proxies leave it alone. */
export const isAddressService = ({ metadata }: Service): boolean =>
  metadata?.labels?.[proxyNameLabel] === addressServiceLabels[proxyNameLabel];

type Annotations = KubeObject['metadata']['annotations'];

// In each list, the first key that is set counts.
const metalLb = (name: string) => [`metallb.io/${name}`, `metallb.universe.tf/${name}`];
const cilium = (name: string) => [`lbipam.cilium.io/${name}`, `io.cilium/lb-ipam-${name}`];
const kubeVipKey = 'kube-vip.io/loadbalancerIPs';
const foreignRequestKeys = [...metalLb('loadBalancerIPs'), ...cilium('ips'), kubeVipKey];
export const requestKeys = [addressAnnotation, ...foreignRequestKeys];
const metalLbSharingKeys = metalLb('allow-shared-ip');
const ciliumSharingKeys = cilium('sharing-key');
const namespaceKeys = cilium('sharing-cross-namespace');
export const sharingKeys = [...metalLbSharingKeys, ...ciliumSharingKeys, ...namespaceKeys, kubeVipKey];

const firstOf = (annotations: Annotations, keys: readonly string[]) => keys.map((key) => annotations?.[key]).find(Boolean);
const listIn = (text = '') => text.split(',').flatMap((item) => item.trim() || []);

export const requestIn = (annotations: Annotations): string | undefined => firstOf(annotations, requestKeys);

/** The zero addresses request DHCP from kube-vip. */
const anyAddress = ['auto', '0.0.0.0', '::'];

function addressesIn(...lists: (string | undefined)[]): string[] {
  const items = lists.flatMap((list) => listIn(list)).filter((item) => !anyAddress.includes(item));
  return [...new Set(items.map(canonical))];
}

/** Text that is no IP address stays in the list, so that it is reported. */
export function requestedAddresses(service: Service): string[] {
  const { annotations } = service.metadata;
  // kube-vip's cloud provider writes loadBalancerIP once, and kube-vip then reads only the annotation.
  const ofSpec = annotations?.[kubeVipKey] ? undefined : service.spec?.loadBalancerIP;
  const ofManifest = isAddressService(service) ? [] : addressesIn(ofSpec, firstOf(annotations, foreignRequestKeys));

  // An import adds our annotation, which must not override a later change of the manifest.
  return ofManifest.length > 0 ? ofManifest : addressesIn(annotations?.[addressAnnotation]);
}

export function addressesOf({ status }: Service): string[] {
  return (status?.loadBalancer?.ingress ?? []).flatMap(({ ip }) => (ip ? [canonical(ip)] : []));
}

export function addressProblemOf({ spec, status }: Service): string | undefined {
  return spec?.type === 'LoadBalancer' ? status?.conditions?.find(({ type }) => type === assignedCondition)?.message : undefined;
}

export const addressFix = 'request a free address, or extend loadBalancer.addresses: kubectl edit clustersettings';

export const sharingKeyOf = ({ metadata }: Service): string | undefined =>
  firstOf(metadata.annotations, [...metalLbSharingKeys, ...ciliumSharingKeys]);

export const mayShare = ({ metadata }: Service): boolean => firstOf(metadata.annotations, sharingKeys) !== undefined;

/** Why two Services cannot have one address; undefined if they can. */
export function sharingObstacle(a: Service, b: Service): string | undefined {
  // kube-vip has no sharing key: requesting the same address is enough.
  const isKubeVip = [a, b].every(({ metadata }) => metadata.annotations?.[kubeVipKey]);
  if (!isKubeVip && (!sharingKeyOf(a) || sharingKeyOf(a) !== sharingKeyOf(b))) return 'they have no common sharing key';
  if (!admitsNamespace(a, b) || !admitsNamespace(b, a)) return `each must list the other's namespace in ${namespaceKeys[0]}`;

  const [port] = new Set(portsOf(a)).intersection(new Set(portsOf(b)));
  if (port) return `both use port ${port}`;

  // One node answers for the address, so it must suit both.
  if (isLocal(a) !== isLocal(b)) return 'only one has externalTrafficPolicy: Local';
  const hasSamePods = Object.keys(a.spec?.selector ?? {}).length > 0 && sameJson(a.spec?.selector, b.spec?.selector);
  return isLocal(a) && !hasSamePods ? 'with externalTrafficPolicy: Local they need the same selector' : undefined;
}

/** Only Cilium's key is limited to a namespace. */
function admitsNamespace({ metadata: { namespace, annotations } }: Service, { metadata: other }: Service): boolean {
  if (namespace === other.namespace || !firstOf(annotations, ciliumSharingKeys)) return true;
  return listIn(firstOf(annotations, namespaceKeys)).some((one) => one === '*' || one === other.namespace);
}

const portsOf = ({ spec }: Service) => (spec?.ports ?? []).map(({ port, protocol = 'TCP' }) => `${port}/${protocol}`);
const isLocal = (service: Service) => service.spec?.externalTrafficPolicy === 'Local' && !isAddressService(service);
