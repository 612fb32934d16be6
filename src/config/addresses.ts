import { existsSync, readFileSync } from 'node:fs';
import { BlockList } from 'node:net';
import { type NetworkInterfaceInfo, networkInterfaces } from 'node:os';
import { canonical, type Family, familyOf, firstOf, formatAddress } from '../lib/addresses.ts';

/** Devices of our own pod network. */
const isOwn = (device: string) => device.startsWith('kontiki');
/** Nobody else reaches these. */
const isLocal = (address: string) => /^(169\.254\.|fe80:)/.test(address);

/**
 * The machine's devices, without addresses of IPv6 that are not for new connections ("deprecated"). Such are former ones, and those that machines
 * pass on to each other.
 */
export function ownDevices(): Devices {
  const deprecated = deprecatedIn(contentOf('/proc/net/if_inet6'));
  const present = ({ address, family }: NetworkInterfaceInfo) => family === 'IPv4' || !deprecated.has(canonical(address));
  const temporary = temporaryAddresses();
  const rank = ({ address }: NetworkInterfaceInfo) => Number(temporary.has(address));
  const usable = (addresses: NetworkInterfaceInfo[] = []) => addresses.filter(present).sort((a, b) => rank(a) - rank(b));
  return Object.fromEntries(Object.entries(networkInterfaces()).map(([name, addresses]) => [name, usable(addresses)]));
}

/** IPv6 privacy addresses, which change daily. */
const temporaryAddresses = () => flaggedIn(contentOf('/proc/net/if_inet6'), temporaryFlag);

/** The address itself or, if it is temporary, a stable one of its interface. */
export function stableAddress(address: string): string {
  const device = temporaryAddresses().has(address) ? deviceOf(address, ownDevices()) : undefined;
  return (device && ownAddresses(device).find((each) => familyOf(each) === 'IPv6')) || address;
}

/** Bridges that lead only to this host's containers and VMs. */
const isContainerBridge = (device = '') =>
  /^(docker\d+|br-[0-9a-f]{12}|podman\d+|cni-podman\d+|cni\d+|virbr\d+|lx[cd]br\d+)$/.test(device);

export const isOnContainerBridge = (address: string): boolean => isContainerBridge(deviceOf(address, ownDevices()));

/** The address of the default route, else any. `only`: on this interface. `families`: those that the cluster has, if known. */
export const defaultAddress = (only: string | undefined, families: readonly Family[]): string | undefined =>
  bestAddress(ownAddresses(only), ownDevices(), { IPv4: defaultDevice('IPv4'), IPv6: defaultDevice('IPv6') }, families);

/** `addresses` has those of IPv4 first, and the first of equally good ones wins. Pure. */
export function bestAddress(
  addresses: readonly string[],
  devices: Devices,
  defaultDevices: Record<Family, string | undefined>,
  families: readonly Family[],
): string | undefined {
  const rank = (address: string) => {
    const device = deviceOf(address, devices);
    const family = familyOf(address);
    const place = device === defaultDevices[family] ? 0 : isContainerBridge(device) ? 2 : 1;
    return place + (families.length === 0 || families.includes(family) ? 0 : 3);
  };
  return addresses.toSorted((a, b) => rank(a) - rank(b))[0];
}

export const defaultDevice = (family: Family): string | undefined =>
  family === 'IPv4' ? defaultDeviceIn(contentOf('/proc/net/route')) : defaultDeviceIn6(contentOf('/proc/net/ipv6_route'));

/** The addresses at which others may reach this machine, those of IPv4 first. `only`: those of this interface. */
export function ownAddresses(only?: string): string[] {
  const isWanted = (device: string) => (only === undefined ? !isOwn(device) : device === only);
  const all = Object.entries(ownDevices()).flatMap(([device, addresses]) => (isWanted(device) ? (addresses ?? []) : []));
  const reachable = all.filter(({ internal, address }) => !internal && !isLocal(address));
  return ['IPv4', 'IPv6'].flatMap((family) => reachable.filter((each) => each.family === family).map(({ address }) => address));
}

/** The machine's address of the other family, if it has one. */
export function secondNodeIp(nodeIp: string): string | undefined {
  const isOther = (address: string) => familyOf(address) !== familyOf(nodeIp);
  const beside = ownAddresses(deviceOf(nodeIp, ownDevices())).find(isOther);
  return beside ?? ownAddresses().find(isOther);
}

export type Devices = ReturnType<typeof networkInterfaces>;

export const deviceOf = (address: string, devices: Devices) =>
  Object.keys(devices).find((device) => devices[device]?.some((each) => each.address === address));

/**
 * The address that has come in place of `former`, which was the device's: its next one, or that of the device with the default route. Undefined while
 * there is neither, as with a pulled cable: other networks, such as Docker's, reach nobody.
 */
export function successorOf(
  former: string,
  device: string,
  devices: Devices,
  defaultDevice: string | undefined,
): string | undefined {
  for (const name of [device, defaultDevice]) {
    const usable = (name && devices[name]) || [];
    const next = usable.find(({ address, internal }) => !internal && !isLocal(address) && familyOf(address) === familyOf(former));
    if (next) return next.address;
  }
  return undefined;
}

/** The default device in the kernel's table of IPv4 routes. */
export const defaultDeviceIn = (table: string): string | undefined =>
  rowsOf(table).find(([, destination, , , , , , mask]) => destination === '00000000' && mask === '00000000')?.[0];

/** The same for IPv6. The kernel's own entry for "unreachable" is on lo. */
export const defaultDeviceIn6 = (table: string): string | undefined =>
  rowsOf(table).find(([, bits, , , , , , , , device]) => bits === '00' && device !== 'lo')?.[9];

/** A network that a machine's device is in: `10.1.0.0/24`. */
export interface Network {
  device: string;
  range: string;
}

/** The networks that this machine's devices are in. Node.js leaves out devices without a carrier, such as Docker's bridge before the first container. */
export function ownNetworks(): Network[] {
  const found = [...networksOfRoutes(contentOf('/proc/net/route')), ...networksOfAddresses(contentOf('/proc/net/if_inet6'))];
  return found.filter(({ device, range }) => !isOwn(device) && !isLocal(range) && !/\/(32|128)$/.test(range));
}

/** Whether the address is in one of this host's subnets. */
export function isInOwnNetwork(address: string): boolean {
  const typeOf = (text: string) => (familyOf(text) === 'IPv4' ? 'ipv4' : 'ipv6');
  const subnets = new BlockList();
  for (const { range } of ownNetworks()) {
    const [base = '', bits] = range.split('/');
    subnets.addSubnet(base, Number(bits), typeOf(base));
  }
  return subnets.check(address, typeOf(address));
}

/** The networks in the kernel's table of IPv4 routes. Routes through a gateway lead elsewhere. */
export function networksOfRoutes(table: string): Network[] {
  return rowsOf(table).flatMap(([device = '', destination = '', gateway, , , , , mask = '']) => {
    if (gateway !== '00000000' || !/^(?!0{8})[0-9A-F]{8}$/.test(mask)) return [];
    const [base, ones] = [destination, mask].map((word) => Buffer.from(word, 'hex').reverse());
    const bits = ones!.readUInt32BE().toString(2).replaceAll('0', '').length;
    return [{ device, range: `${base!.join('.')}/${bits}` }];
  });
}

/** The networks in the kernel's table of IPv6 addresses. */
export function networksOfAddresses(table: string): Network[] {
  return rowsOf(table).map(([address, , bits = '', , , device = '']) => {
    const prefixBits = Number.parseInt(bits, 16);
    return { device, range: `${formatAddress(firstOf(BigInt(`0x${address}`), prefixBits))}/${prefixBits}` };
  });
}

/** IFA_F_DEPRECATED. */
const deprecatedFlag = 0x20;
/** IFA_F_TEMPORARY. */
const temporaryFlag = 0x01;

/** Those in the kernel's table of IPv6 addresses that are not for new connections. */
export const deprecatedIn = (table: string): Set<string> => flaggedIn(table, deprecatedFlag);

const flaggedIn = (table: string, flag: number): Set<string> =>
  new Set(
    rowsOf(table).flatMap(([address, , , , flags = '']) =>
      Number.parseInt(flags, 16) & flag ? formatAddress(BigInt(`0x${address}`)) : [],
    ),
  );

const rowsOf = (table: string) => table.split('\n').flatMap((line) => (line.trim() ? [line.trim().split(/\s+/)] : []));

/** '' where the kernel lacks the family. */
const contentOf = (file: string) => (existsSync(file) ? readFileSync(file, 'utf8') : '');
