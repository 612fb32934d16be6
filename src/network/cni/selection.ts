/**
 * Parses the pod annotation k8s.v1.cni.cncf.io/networks, which selects secondary networks. Follows the Network Plumbing Working
 * Group's de-facto standard, as Multus does. Pure.
 */

import { isObject } from '../../lib/collections/json.ts';
import { errorMessage } from '../../lib/errors.ts';
import { familyOf, parseAddress } from '../../lib/net/addresses.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { NetworkError } from '../errors.ts';
import type { CapabilityArguments } from './network-calls.ts';

export const networksAnnotation = 'k8s.v1.cni.cncf.io/networks';

export interface SelectedNetwork {
  namespace: string;
  name: string;
  /** The name inside the pod. */
  interface: string;
  capabilities: CapabilityArguments;
  /** Extra arguments for plugins that accept them. */
  cniArgs?: Record<string, unknown>;
  /** Gateways for the pod's default routes. Unset: the routes are unchanged. */
  defaultRoute?: readonly string[];
}

/** One element of the annotation's JSON form. */
interface Selection {
  name?: unknown;
  namespace?: unknown;
  interface?: unknown;
  ips?: unknown;
  mac?: unknown;
  portMappings?: unknown;
  bandwidth?: unknown;
  'infiniband-guid'?: unknown;
  'cni-args'?: unknown;
  'default-route'?: unknown;
}

const objectName = /^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$/;
/** What the kernel accepts: up to 15 bytes, without white space, slash and colon. A NUL would end the name early. */
const isInterfaceName = (name: string) => /^(?!\.{1,2}$)[^\s/:%\p{Cc}\p{Cs}]+$/u.test(name) && Buffer.byteLength(name) <= 15;
const macAddress = /^([0-9a-f]{2}:){5}[0-9a-f]{2}$/i;
/** The pod network's interface. */
const taken = ['eth0', 'lo'];
/** Far more than any real pod needs. */
const networksMax = 32;

/** Empty without the annotation or with hostNetwork. NetworkError 'Network' if the annotation is invalid. */
export function selectedNetworks({ metadata, spec }: Pod): SelectedNetwork[] {
  const text = metadata.annotations?.[networksAnnotation]?.trim();
  if (!text || spec?.hostNetwork) return [];
  const selections = /^[[{"]/.test(text) ? readList(text) : text.split(',').map(readShort);
  if (selections.length > networksMax) throw wrong(`it lists more than ${networksMax} networks`);
  const names = new Set(taken);
  const found = selections.map((selection, index): SelectedNetwork => {
    const selected = select(selection, metadata.namespace ?? 'default', `net${index + 1}`);
    if (names.has(selected.interface)) throw wrong(`duplicate interface name ${selected.interface}`);
    names.add(selected.interface);
    return selected;
  });
  if (found.filter(({ defaultRoute }) => defaultRoute).length > 1) throw wrong('only one network can have default-route');
  return found;
}

const wrong = (why: string) => new NetworkError('Network', `invalid annotation ${networksAnnotation}: ${why}`);

function readList(text: string): Selection[] {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw wrong(`invalid JSON: ${errorMessage(error)}`);
  }
  if (!Array.isArray(value) || value.some((one) => typeof one !== 'object' || one === null)) {
    throw wrong('the JSON form must be a list of objects, such as [{"name": "home"}]');
  }
  return value as Selection[];
}

/** `[NAMESPACE/]NAME[@INTERFACE]` */
function readShort(text: string): Selection {
  const [, namespace, name, wanted] = /^(?:([^/@]*)\/)?([^/@]*)(?:@([^/@]*))?$/.exec(text.trim()) ?? [];
  if (name === undefined) throw wrong(`${JSON.stringify(text.trim())} is not [NAMESPACE/]NAME[@INTERFACE]`);
  return { name, ...(namespace !== undefined && { namespace }), ...(wanted !== undefined && { interface: wanted }) };
}

function select(written: Selection, ownNamespace: string, ownInterface: string): SelectedNetwork {
  // Go programs write unset fields as null or "".
  const members = Object.entries(written).filter(([, value]) => value !== null && value !== '');
  const selection = Object.fromEntries(members) as Selection;
  const { name, namespace = ownNamespace, interface: wanted = ownInterface, ips, mac, portMappings, bandwidth } = selection;
  const { 'infiniband-guid': infinibandGUID, 'cni-args': cniArgs, 'default-route': defaultRoute } = selection;
  for (const [what, value] of Object.entries({ name, namespace })) {
    if (typeof value !== 'string' || !objectName.test(value))
      throw wrong(`${JSON.stringify(value ?? '')} is not a valid network ${what}`);
  }
  const shown = `network ${name}`;
  if (typeof wanted !== 'string' || !isInterfaceName(wanted))
    throw wrong(`${JSON.stringify(wanted)} is not a valid interface name`);
  if (ips !== undefined && !isList(ips, isAddress))
    throw wrong(`ips of ${shown} must be a list of IP addresses, such as ["192.168.1.50/24"]`);
  if (mac !== undefined && !(typeof mac === 'string' && macAddress.test(mac)))
    throw wrong(`mac of ${shown} is not a MAC address`);
  if (portMappings !== undefined && !isList(portMappings, isPortMapping)) {
    throw wrong(`portMappings of ${shown} must be a list such as [{"hostPort": 8080, "containerPort": 80}]`);
  }
  // A plugin that cannot parse its input also fails DEL, which keeps the plugins before it from releasing the pod's address.
  if (bandwidth !== undefined && !isBandwidth(bandwidth))
    throw wrong(`bandwidth of ${shown} must be an object such as {"ingressRate": 1000000, "ingressBurst": 1000000}`);
  if (infinibandGUID !== undefined && typeof infinibandGUID !== 'string')
    throw wrong(`infiniband-guid of ${shown} must be a string`);
  if (cniArgs !== undefined && !isObject(cniArgs)) throw wrong(`cni-args of ${shown} must be an object`);
  if (defaultRoute !== undefined && !isList(defaultRoute, isPlainAddress))
    throw wrong(`default-route of ${shown} must be a list of gateways`);
  if (defaultRoute && new Set(defaultRoute.map(familyOf)).size < defaultRoute.length) {
    throw wrong(`default-route of ${shown} can have only one gateway per IP family`);
  }
  const given = { ips, mac, portMappings: portMappings?.map(withProtocol), bandwidth, infinibandGUID };
  return {
    name: name as string,
    namespace: namespace as string,
    interface: wanted,
    capabilities: Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined)),
    ...(cniArgs && { cniArgs }),
    ...(defaultRoute?.length && { defaultRoute }),
  };
}

const isList = <T>(value: unknown, isRight: (one: unknown) => one is T): value is T[] =>
  Array.isArray(value) && value.every(isRight);
const isPort = (value: unknown) => Number.isInteger(value) && (value as number) > 0 && (value as number) < 65_536;

function isAddress(value: unknown): value is string {
  const [, address = '', bits = '0'] = typeof value === 'string' ? (/^([^/]*)(?:\/(\d{1,3}))?$/.exec(value) ?? []) : [];
  return parseAddress(address) !== undefined && Number(bits) <= (familyOf(address) === 'IPv4' ? 32 : 128);
}

const isPlainAddress = (value: unknown): value is string => typeof value === 'string' && parseAddress(value) !== undefined;

const isAmount = (value: unknown) => Number.isInteger(value) && (value as number) >= 0;
const isBandwidth = (value: unknown) =>
  isObject(value) && ['ingressRate', 'ingressBurst', 'egressRate', 'egressBurst'].every((key) => isAmount(value[key] ?? 0));

interface PortMapping {
  hostPort: number;
  containerPort: number;
  protocol?: string;
}

const isPortMapping = (value: unknown): value is PortMapping =>
  isObject(value) &&
  isPort(value.hostPort) &&
  isPort(value.containerPort) &&
  (!value.hostIP || isPlainAddress(value.hostIP)) &&
  (!value.protocol || (typeof value.protocol === 'string' && /^(tcp|udp|sctp)$/i.test(value.protocol)));

/** The portmap plugin requires the protocol, in lower case. */
const withProtocol = (mapping: PortMapping) => ({ ...mapping, protocol: (mapping.protocol || 'tcp').toLowerCase() });
