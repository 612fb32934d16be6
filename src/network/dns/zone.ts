/**
 * The cluster's DNS zone: names of services and their pods, as the Kubernetes DNS specification (version 1.1.0) defines them. No I/O: names
 * are kept in maps that follow the services.
 */

import { isIP, isIPv6 } from 'node:net';
import type { Answer } from 'dns-packet';
import { type Address, familyOf } from '../../lib/net/addresses.ts';
import type { EndpointSlice, Service } from '../../machinery/kinds/types.ts';
import { podAliasesAnnotation, virtualIpAnnotation } from '../../machinery/network/compose-services.ts';
import { once } from '../../machinery/network-checks/values.ts';
import { dnsAliasesAnnotation, isDnsScope } from '../../machinery/pods/compose-options.ts';
import { addressesOf, type Range } from '../pod/addresses/ranges.ts';
import { dnsService } from './dns-service.ts';
import { addressesBehind, reverseName, reverseZoneOf, reverseZones } from './reverse-names.ts';

interface Port {
  /** May be empty. */
  name: string;
  protocol: string;
  port: number;
}

interface Endpoint {
  ip: string;
  ports: Port[];
}

/** The records of a service. */
interface Entry {
  /** Empty for headless services and ExternalName. */
  clusterIps: string[];
  externalName?: string;
  ports: Port[];
  /** Additional names in the Service's namespace. */
  aliases: Set<string>;
  /** Those of `aliases` that never resolve to the virtual IP. */
  podAliases: string[];
  /** The Service whose cluster IP stands for the pods of this headless one. */
  virtualIp: { namespace: string; name: string } | undefined;
  /** Keyed by hostname. For Services with a cluster IP, only pods that have a hostname, such as a StatefulSet's. */
  endpoints: Map<string, Endpoint[]>;
}

export interface Reply {
  code: 'NOERROR' | 'NXDOMAIN';
  answers: Answer[];
  additionals?: Answer[];
  /** The target of an ExternalName, whose addresses belong in the answer, too. */
  follow?: string;
  /** Another client may get other addresses. */
  dependsOnClient?: boolean;
}

/** A replaced pod gets a new address, so records must expire quickly. */
export const ttl = 5;
const version = '1.1.0';

export function soaRecord(zone: string): Answer {
  const times = { serial: 1, refresh: 7200, retry: 1800, expire: 86400, minimum: ttl };
  return { type: 'SOA', name: zone, ttl, data: { mname: `ns.dns.${zone}`, rname: `hostmaster.${zone}`, ...times } };
}

export class Zone {
  readonly domain: string;
  /** Changes whenever a name does. */
  revision = 0;
  /** Keyed by namespace, then by service. */
  readonly #services = new Map<string, Map<string, Entry>>();
  /** The services that have an alias, keyed by ALIAS/NAMESPACE. */
  readonly #aliases = new Map<string, Set<Entry>>();
  /** Names by the reverse name of their address, with their service. */
  readonly #reverse = new Map<string, Map<string, string>>();
  /** The Service that has a cluster IP, by its reverse name. */
  readonly #holders = new Map<string, string>();
  /** Pod and Service CIDRs, for which this zone is authoritative. */
  #ranges: readonly Range<Address>[] = [];
  readonly #hasVirtualIps: boolean;

  /** Only the built-in service proxy forwards virtual IPs. */
  constructor(domain: string, { hasVirtualIps = true } = {}) {
    this.#hasVirtualIps = hasVirtualIps;
    this.domain = domain;
  }

  set(service: Service, slices: readonly EndpointSlice[]): void {
    const { name, namespace = '' } = service.metadata;
    this.delete(namespace, name);
    this.revision++;
    const entry = entryOf(service, slices);
    const services = this.#services.get(namespace) ?? new Map<string, Entry>();
    this.#services.set(namespace, services.set(name, entry));
    for (const alias of entry.aliases) {
      const key = `${alias}/${namespace}`;
      this.#aliases.set(key, (this.#aliases.get(key) ?? new Set<Entry>()).add(entry));
    }
    const fullName = this.#nameOf(namespace, name);
    for (const ip of entry.clusterIps) {
      this.#point(ip, `${namespace}/${name}`, fullName);
      this.#holders.set(reverseName(ip), `${namespace}/${name}`);
    }
    for (const [host, addresses] of entry.endpoints)
      for (const { ip } of addresses) this.#point(ip, `${namespace}/${name}`, `${host}.${fullName}`);
  }

  delete(namespace: string, name: string): void {
    const services = this.#services.get(namespace);
    const entry = services?.get(name);
    if (!services || !entry) return;
    this.revision++;
    services.delete(name);
    if (services.size === 0) this.#services.delete(namespace);
    for (const alias of entry.aliases) {
      const entries = this.#aliases.get(`${alias}/${namespace}`);
      entries?.delete(entry);
      if (entries?.size === 0) this.#aliases.delete(`${alias}/${namespace}`);
    }
    const ips = [...entry.clusterIps, ...[...entry.endpoints.values()].flat().map(({ ip }) => ip)];
    for (const reverse of ips.map(reverseName)) {
      const names = this.#reverse.get(reverse);
      names?.delete(`${namespace}/${name}`);
      if (names?.size === 0) this.#reverse.delete(reverse);
      if (this.#holders.get(reverse) === `${namespace}/${name}`) this.#holders.delete(reverse);
    }
  }

  setRanges(ranges: readonly string[]): void {
    this.revision++;
    this.#ranges = ranges.map((range) => addressesOf(range, familyOf(range))).filter((range) => range !== undefined);
  }

  /** `name` is in lower case, without a trailing dot. Undefined: the name belongs to another server. */
  resolve(name: string, type: string, client?: string): Reply | undefined {
    if (reverseZoneOf(name)) return this.#resolveAddress(name, type);
    if (name !== this.domain && !name.endsWith(`.${this.domain}`)) return this.#resolveSearched(name, type, client);
    const labels = name
      .slice(0, -this.domain.length - 1)
      .split('.')
      .filter(Boolean);
    const [kind, namespace, ...inner] = labels.toReversed();
    if (kind === undefined) return this.#resolveApex(type);
    if (name === `ns.dns.${this.domain}`) return found(addressRecords(name, type, this.#serverIps));
    if (kind === 'dns-version' && namespace === undefined)
      return found(type === 'TXT' ? [{ type: 'TXT', name, ttl, data: version }] : []);
    if (kind === 'pod') return this.#resolvePod(name, type, inner);
    if (kind !== 'svc') return missing;
    if (namespace === undefined) return found([]);

    // A scope has the namespace's names, except where it has an alias. Even an alias without pods hides the namespace's name.
    const isInherited = isDnsScope(inner[0] ?? '') && !this.#aliases.has(`${inner.toReversed().join('.')}/${namespace}`);
    return this.#resolveInNamespace(name, type, namespace, isInherited ? inner.slice(1) : inner, client);
  }

  get #serverIps(): string[] {
    return this.#services.get(dnsService.namespace)?.get(dnsService.name)?.clusterIps ?? [];
  }

  #resolveApex(type: string): Reply {
    if (type !== 'NS') return found(type === 'SOA' ? [soaRecord(this.domain)] : []);

    const data = this.#nameOf(dnsService.namespace, dnsService.name);
    return {
      ...found([{ type: 'NS', name: this.domain, ttl, data }]),
      additionals: addressRecords(data, 'ANY', this.#serverIps),
    };
  }

  /** `inner`: the labels before the namespace, last first. */
  #resolveInNamespace(name: string, type: string, namespace: string, inner: string[], client?: string): Reply {
    const services = this.#services.get(namespace);
    if (!services) return missing;
    const [service, ...rest] = inner;
    if (service === undefined) return found([]);
    const entry = services.get(service);
    const reply = entry ? this.#resolveService(name, type, entry, rest.toReversed(), client) : missing;
    // An alias never takes the name of a Service.
    if (reply !== missing || (entry && rest.length === 0)) return reply;

    const alias = inner.toReversed().join('.');
    const aliased = [...(this.#aliases.get(`${alias}/${namespace}`) ?? [])];
    if (aliased.some(({ podAliases }) => podAliases.includes(alias))) return addressReply(name, type, aliased.flatMap(ipsOf));
    return this.#resolveEntries(name, type, aliased, client);
  }

  /** A Service's own pods get their peers instead of the virtual IP. */
  #resolveEntries(name: string, type: string, entries: readonly Entry[], client = ''): Reply {
    const direct = entries.flatMap(ipsOf);
    if (!entries.some((entry) => this.#virtualIpsOf(entry))) return addressReply(name, type, direct);

    const ips = direct.includes(client) ? direct : entries.flatMap((entry) => this.#virtualIpsOf(entry) ?? ipsOf(entry));
    return { ...addressReply(name, type, ips), dependsOnClient: true };
  }

  #virtualIpsOf({ virtualIp }: Entry): string[] | undefined {
    if (!virtualIp || !this.#hasVirtualIps) return undefined;
    return this.#services.get(virtualIp.namespace)?.get(virtualIp.name)?.clusterIps;
  }

  /**
   * Handles a cluster name with a search domain appended, such as `db.shop.svc.cluster.local.home.example`. An upstream wildcard
   * record could match it, and the pod would never query the name itself.
   */
  #resolveSearched(name: string, type: string, client?: string): Reply | undefined {
    for (const domain of [this.domain, ...reverseZones]) {
      const start = `.${name}`.lastIndexOf(`.${domain}.`);
      if (start >= 0) return renamed(this.resolve(name.slice(0, start + domain.length), type, client), name);
    }
    return undefined;
  }

  #resolveService(name: string, type: string, entry: Entry, rest: string[], client?: string): Reply {
    if (entry.externalName !== undefined) return rest.length === 0 ? aliasReply(name, type, entry.externalName) : missing;
    if (rest.length === 0) {
      const reply = this.#resolveEntries(name, type, [entry], client);
      // Like CoreDNS: lets clients discover their peers without naming a port.
      return type === 'SRV' && reply !== missing ? portRecords(name, srvTargetsOf(hostsOf(entry, name))) : reply;
    }
    const [first = '', second = ''] = rest;
    if (rest.length === 2) return this.#resolvePort(name, type, entry, first.replace(/^_/, ''), second.replace(/^_/, ''));
    // `_tcp.SERVICE` has names below it but no records itself.
    if (rest.length === 1 && /^_(tcp|udp|sctp)$/.test(first)) return found([]);

    const endpoints = rest.length === 1 ? entry.endpoints.get(first) : undefined;
    if (!endpoints) return missing;
    return type === 'SRV'
      ? portRecords(name, srvTargetsOf([[name, endpoints]]))
      : found(addressRecords(name, type, distinctIps(endpoints)));
  }

  #resolvePort(name: string, type: string, entry: Entry, portName: string, protocol: string): Reply {
    const hosts = hostsOf(entry, name.split('.').slice(2).join('.'));
    const targets = srvTargetsOf(hosts, (port) => port.name === portName && port.protocol === protocol);
    if (targets.length === 0) return missing;
    return type === 'SRV'
      ? portRecords(name, targets)
      : addressReply(
          name,
          type,
          targets.flatMap(({ ips }) => ips),
        );
  }

  /** `10-42-0-7.NAMESPACE.pod`, `fd42--7.NAMESPACE.pod`: the name contains the address. */
  #resolvePod(name: string, type: string, inner: string[]): Reply {
    if (inner.length === 0) return found([]);
    const ip = ['.', ':'].map((mark) => inner[0]?.replaceAll('-', mark) ?? '').find((text) => isIP(text));
    return inner.length === 1 && ip ? found(addressRecords(name, type, [ip])) : missing;
  }

  #resolveAddress(name: string, type: string): Reply | undefined {
    const byService = this.#reverse.get(name);
    // As in CoreDNS, an endpoint adds no name to another Service's cluster IP.
    const held = byService?.get(this.#holders.get(name) ?? '');
    const names = held ? [held] : byService?.values();
    if (names) return found(type === 'PTR' ? [...names].map((data) => ({ type: 'PTR', name, ttl, data })) : []);
    const asked = addressesBehind(name);
    const isOurs = asked && this.#ranges.some(([first, last]) => first <= asked[0] && asked[1] <= last);
    if (!isOurs) return undefined;
    // A prefix of an address may have names below it.
    return asked[0] === asked[1] ? missing : found([]);
  }

  #point(ip: string, service: string, name: string): void {
    const reverse = reverseName(ip);
    this.#reverse.set(reverse, (this.#reverse.get(reverse) ?? new Map<string, string>()).set(service, name));
  }

  #nameOf(namespace: string, service: string): string {
    return `${service}.${namespace}.svc.${this.domain}`;
  }
}

const missing: Reply = { code: 'NXDOMAIN', answers: [] };
const found = (answers: Answer[]): Reply => ({ code: 'NOERROR', answers });

const addressReply = (name: string, type: string, ips: readonly string[]): Reply =>
  ips.length > 0 ? found(addressRecords(name, type, [...new Set(ips)])) : missing;

const ipsOf = ({ clusterIps, endpoints }: Entry): string[] =>
  clusterIps.length > 0 ? clusterIps : distinctIps([...endpoints.values()].flat());

const distinctIps = (endpoints: readonly Endpoint[]): string[] => [...new Set(endpoints.map(({ ip }) => ip))];

/** As in CoreDNS, an ExternalName stands only for the addresses of its target. */
function aliasReply(name: string, type: string, target: string): Reply {
  const alias = found([{ type: 'CNAME', name, ttl, data: target }]);
  if (type === 'A' || type === 'AAAA') return { ...alias, follow: target };
  return type === 'CNAME' || type === 'ANY' ? alias : found([]);
}

/** The same records under the queried name. */
function renamed(reply: Reply | undefined, name: string): Reply | undefined {
  return reply && { ...reply, answers: reply.answers.map((answer) => ({ ...answer, name })) };
}

interface SrvTarget {
  target: string;
  port: number;
  /** May repeat, such as for a port with two protocols. */
  ips: string[];
}

/** More than a message holds. Endpoints and ports multiply, so the search ends here. */
const recordsMax = 4_096;

/** A name and what it stands for. */
type Host = [name: string, endpoints: readonly Endpoint[]];

function hostsOf({ clusterIps, ports, endpoints }: Entry, service: string): Host[] {
  if (clusterIps.length > 0) return [[service, clusterIps.map((ip) => ({ ip, ports }))]];
  return [...endpoints].map(([host, at]) => [`${host}.${service}`, at]);
}

/** A dual-stack host is one target. */
function srvTargetsOf(hosts: readonly Host[], fits: (port: Port) => boolean = () => true): SrvTarget[] {
  // The endpoints of a slice share their list of ports.
  const fitting = once((list: Port[]) => list.filter(fits));
  const targets = new Map<string, SrvTarget>();
  let count = 0;
  for (const [target, at] of hosts) {
    for (const { ip, ports: own } of at) {
      for (const { port } of fitting(own)) {
        if (count++ === recordsMax) return [...targets.values()];

        targets.getOrInsert(`${target} ${port}`, { target, port, ips: [] }).ips.push(ip);
      }
    }
  }
  return [...targets.values()];
}

function portRecords(name: string, targets: readonly SrvTarget[]): Reply {
  const weight = Math.max(1, Math.floor(100 / targets.reduce((count, { ips }) => count + ips.length, 0)));
  const byName = Map.groupBy(targets, ({ target }) => target);
  return {
    ...found(targets.map(({ port, target }) => ({ type: 'SRV', name, ttl, data: { priority: 0, weight, port, target } }))),
    additionals: [...byName].flatMap(([target, all]) =>
      addressRecords(target, 'ANY', [...new Set(all.flatMap(({ ips }) => ips))]),
    ),
  };
}

/** Other types have no records, but the name exists. */
export function addressRecords(name: string, type: string, ips: readonly string[]): Answer[] {
  return ips.flatMap((data): Answer[] => {
    const own = isIPv6(data) ? 'AAAA' : 'A';
    return type === own || type === 'ANY' ? [{ type: own, name, ttl, data }] : [];
  });
}

/** Aliases beyond this limit are ignored. */
const aliasesMax = 256;

/** The API also accepts an IP address as an ExternalName, and labels that are too long for DNS. */
const isHostName = (name: string) => name.length <= 253 && /^([\w-]{1,63}\.)+$/.test(`${name}.`) && !isIP(name);

function entryOf(service: Service, slices: readonly EndpointSlice[]): Entry {
  const { metadata, spec } = service;
  const { namespace = '', annotations = {} } = metadata;
  const namesIn = (key: string) => annotations[key]?.toLowerCase().split(',', aliasesMax) ?? [];
  const podAliases = namesIn(podAliasesAnnotation);
  const aliases = new Set([...namesIn(dnsAliasesAnnotation), ...podAliases]);
  const holder = annotations[virtualIpAnnotation];
  const virtualIp = holder ? { namespace, name: holder } : undefined;

  const entry: Entry = { clusterIps: [], ports: [], aliases, podAliases, virtualIp, endpoints: new Map() };
  if (spec?.type === 'ExternalName') {
    const externalName = (spec.externalName ?? '').toLowerCase().replace(/\.$/, '');
    return isHostName(externalName) ? { ...entry, externalName } : entry;
  }
  const ports = (list: readonly { name?: string; protocol?: string; port?: number }[] | null | undefined) =>
    (list ?? []).flatMap(({ name = '', protocol = 'TCP', port }) =>
      port ? [{ name, protocol: protocol.toLowerCase(), port }] : [],
    );
  const isHeadless = !spec?.clusterIP || spec.clusterIP === 'None';
  if (!isHeadless) {
    entry.clusterIps = [...new Set([spec.clusterIP!, ...(spec.clusterIPs ?? [])])].filter((ip) => isIP(ip));
    entry.ports = ports(spec.ports);
  }
  for (const slice of slices) {
    if (slice.addressType === 'FQDN') continue;
    const slicePorts = ports(slice.ports);
    for (const {
      addresses: [ip],
      conditions,
      hostname,
    } of slice.endpoints ?? []) {
      if (!ip || conditions?.ready === false || (!isHeadless && !hostname)) continue;
      // A label must not end with a dash.
      const host = (hostname || ip.replace(/:$/, ':0').replace(/[.:]/g, '-')).toLowerCase();
      entry.endpoints.getOrInsert(host, []).push({ ip, ports: slicePorts });
    }
  }
  return entry;
}
