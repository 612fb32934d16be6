import { existsSync, readFileSync } from 'node:fs';
import { type NetworkInterfaceInfo, networkInterfaces } from 'node:os';
import { canonical, familyOf, firstOf, formatAddress } from '../../lib/addresses.ts';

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
  return Object.fromEntries(Object.entries(networkInterfaces()).map(([name, addresses]) => [name, addresses?.filter(present)]));
}

/** The addresses at which others may reach this machine, those of IPv4 first. `only`: those of this interface. */
export function ownAddresses(only?: string): string[] {
  const isWanted = (device: string) => (only === undefined ? !isOwn(device) : device === only);
  const all = Object.entries(ownDevices()).flatMap(([device, addresses]) => (isWanted(device) ? (addresses ?? []) : []));
  const reachable = all.filter(({ internal, address }) => !internal && !isLocal(address));
  return ['IPv4', 'IPv6'].flatMap((family) => reachable.filter((each) => each.family === family).map(({ address }) => address));
}

/** The machine's address of the other family, if it has one. */
export function secondNodeIp(nodeIp: string): string | undefined {
  return ownAddresses().find((address) => familyOf(address) !== familyOf(nodeIp));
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

/** Those in the kernel's table of IPv6 addresses that are not for new connections. */
export const deprecatedIn = (table: string): Set<string> =>
  new Set(
    rowsOf(table).flatMap(([address, , , , flags = '']) =>
      Number.parseInt(flags, 16) & deprecatedFlag ? formatAddress(BigInt(`0x${address}`)) : [],
    ),
  );

const rowsOf = (table: string) => table.split('\n').flatMap((line) => (line.trim() ? [line.trim().split(/\s+/)] : []));

/** '' where the kernel lacks the family. */
const contentOf = (file: string) => (existsSync(file) ? readFileSync(file, 'utf8') : '');
