/** Generates Services, and queries about them and about external names. Pure. */
import type { Random } from '../../../src/lib/random.ts';
import type { KubeObject } from '../../../src/machinery/kinds/types.ts';
import { Dice } from '../ingress-oracle/site.ts';
import type { Query } from './client.ts';
import { corednsIp } from './namespaces.ts';
import { quickBehaviors, type Scenario } from './upstreams.ts';

/** A name, with a label for its sort, by which known differences select it. */
interface Subject {
  name: string;
  sort: string;
  /** The types that clients usually ask for. */
  types?: string[];
}

export interface Probe extends Query {
  sort: string;
}

const svc = 'svc.cluster.local';
const namespaces = ['default', 'shop', 'a-namespace-with-a-rather-long-name-that-fills-packets-sooner'];
const allTypes = 'A AAAA CNAME MX NS PTR SOA SRV TXT CAA DS ANY UNKNOWN_65 AXFR'.split(' ');
const allPorts = [
  { name: 'http', port: 80, protocol: 'TCP' },
  { name: 'dns', port: 53, protocol: 'UDP' },
  { name: 'dns-tcp', port: 53, protocol: 'TCP' },
  { name: 'signal', port: 2_905, protocol: 'SCTP' },
];

const objectOf = (kind: string, metadata: object, fields: object = {}) => ({ kind, metadata, ...fields }) as KubeObject;

function reverseOf(ip: string): string {
  if (!ip.includes(':')) return `${ip.split('.').toReversed().join('.')}.in-addr.arpa`;
  const [head = [], tail = []] = ip.split('::').map((half) => half.split(':').filter(Boolean));
  const groups = [...head, ...Array(8 - head.length - tail.length).fill('0'), ...tail];
  return `${[...groups.map((group) => group.padStart(4, '0')).join('')].toReversed().join('.')}.ip6.arpa`;
}

export class World {
  readonly objects: KubeObject[] = [];
  readonly #subjects: Subject[] = [];
  readonly #dice: Dice;
  #nonce = 0;

  constructor(random: Random, serviceCount: number) {
    this.#dice = new Dice(random);
    for (const name of [...namespaces.slice(1), 'vacant']) this.objects.push(objectOf('Namespace', { name }));
    this.#addSlice('kube-system', 'kube-dns', { addressType: 'IPv4', endpoints: [{ addresses: [corednsIp] }] });

    // Sizes around the limits of a packet, whatever the seed.
    const sizes = [10, 28, 40, 120];
    for (let index = 1; index <= serviceCount; index++) {
      const size = sizes[index - 1];
      if (size) this.#addService(index, true, size);
      else this.#addService(index, this.#dice.chance(0.6), this.#dice.pick([0, 1, 1, 2, 3, 5, 9, 20]));
    }
    this.#addAliases();
    this.#addOthers();
  }

  /** Each name with its usual types, first in the plainest form, and with another type. */
  probes(): Probe[] {
    const cluster = this.#subjects.flatMap(({ name, sort, types = ['A', 'AAAA', 'SRV'] }) => [
      { name, sort, type: types[0]! },
      ...[...types, this.#dice.pick(allTypes)].map((type) => this.#varied({ name, sort, type })),
    ]);
    const external = quickBehaviors.flatMap((behavior) =>
      ['A', 'A', 'AAAA', 'MX', 'SRV', 'TXT', 'UNKNOWN_65'].map((type) => this.#varied(this.#external(behavior, 'example', type))),
    );
    const name = `kubernetes.default.${svc}`;
    const unusual = [{ flags: 2 << 11 }, { flags: 5 << 11 }, { edns: { bytes: 1_232, version: 1 } }];
    return [...cluster, ...external, ...unusual.map((form) => ({ name, sort: 'unusual', type: 'A', ...form }))];
  }

  stepsOf(scenario: string, { steps }: Scenario): Probe[][] {
    return steps.map((behaviors) =>
      behaviors.flatMap((behavior) =>
        [false, true].flatMap((tcp) =>
          ['A', 'AAAA'].map((type) => ({
            ...this.#external(behavior, `${scenario}.test`, type),
            sort: `${scenario} ${behavior}`,
            tcp,
          })),
        ),
      ),
    );
  }

  #external(behavior: string, domain: string, type: string): Probe {
    return { name: `n${++this.#nonce}.${behavior}.${domain}`, sort: `external ${behavior}`, type };
  }

  #varied(probe: Probe): Probe {
    const dice = this.#dice;
    const name = dice.chance(0.25)
      ? probe.name.replace(/[a-z]/g, (letter) => (dice.chance(0.5) ? letter.toUpperCase() : letter))
      : probe.name;
    const edns = dice.chance(0.5) && { bytes: dice.pick([100, 512, 700, 1_232, 4_096]), dnssec: dice.chance(0.3) };
    return {
      ...probe,
      name,
      tcp: dice.chance(0.25),
      flags: dice.pick([0x0100, 0x0100, 0x0120, 0x0110, 0]),
      ...(edns && { edns }),
    };
  }

  #addSlice(namespace: string, service: string, fields: object): void {
    const metadata = { name: `${service}-${this.objects.length}`, namespace, labels: { 'kubernetes.io/service-name': service } };
    this.objects.push(objectOf('EndpointSlice', metadata, fields));
  }

  #addService(index: number, isHeadless: boolean, size: number): void {
    const dice = this.#dice;
    const [name, namespace] = [`s${index}`, dice.pick(namespaces)];
    const whole = `${name}.${namespace}.${svc}`;
    const ipFamilies = size === 10 ? ['IPv4'] : dice.pick([['IPv4'], ['IPv4'], ['IPv6'], ['IPv4', 'IPv6'], ['IPv6', 'IPv4']]);
    const ports = dice.chance(0.2) ? [{ name: '', port: 8_080, protocol: 'TCP' }] : dice.some(allPorts, isHeadless ? 0 : 1, 3);
    const clusterIPs = isHeadless
      ? ['None']
      : ipFamilies.map((family) => (family === 'IPv4' ? `10.43.9.${index}` : `fd43::9${index.toString(16)}`));
    const ipFamilyPolicy = ipFamilies.length > 1 ? 'RequireDualStack' : 'SingleStack';
    const spec = { clusterIP: clusterIPs[0], clusterIPs, ipFamilies, ipFamilyPolicy, ports };
    this.objects.push(objectOf('Service', { name, namespace }, { spec }));

    const port = dice.pick(allPorts);
    const named = ports.find((one) => one.name) ?? port;
    this.#subjects.push(
      { name: whole, sort: 'service' },
      ...[port, named].map((one) => ({
        name: `_${one.name}._${one.protocol.toLowerCase()}.${whole}`,
        sort: 'port',
        types: ['SRV'],
      })),
      dice.pick([
        { name: `_tcp.${whole}`, sort: 'protocol' },
        { name: `${named.name}.${named.protocol}.${whole}`, sort: 'port', types: ['SRV'] },
        { name: `nobody.${whole}`, sort: 'missing' },
        { name: `a.b.c.${whole}`, sort: 'missing' },
      ]),
      ...(isHeadless ? [] : clusterIPs.map((ip) => ({ name: reverseOf(ip), sort: 'reverse', types: ['PTR'] }))),
    );

    const hasHostnames = dice.chance(0.5);
    const pods = Array.from({ length: size }, (_, pod) => ({
      pod,
      hostname: hasHostnames && dice.chance(0.9) ? `pod-${dice.chance(0.1) ? 0 : pod}` : undefined,
      ready: size < 10 ? dice.pick([true, true, true, undefined, false]) : true,
    }));
    for (const addressType of ipFamilies) {
      // The first IPv6 address ends with `::`.
      const ipOf = (pod: number) => (addressType === 'IPv4' ? `10.42.${index}.${pod + 1}` : `fd42:${index}::${pod || ''}`);
      const endpoints = pods.map(({ pod, hostname, ready }) => ({ addresses: [ipOf(pod)], hostname, conditions: { ready } }));

      // During a rollout, a pod may be in two slices, whose ports differ.
      const half = dice.chance(0.3) ? size >> 1 : 0;
      const later = ports.map((one) => ({ ...one, port: one.port + 8_000 }));
      this.#addSlice(namespace, name, { addressType, ports, endpoints: endpoints.slice(half) });
      if (half > 0) this.#addSlice(namespace, name, { addressType, ports: later, endpoints: endpoints.slice(0, half + 1) });

      for (const { pod, hostname, ready } of dice.some(pods, 1, 2)) {
        const dashed = ipOf(pod).replace(/::$/, '::0').replace(/[.:]/g, '-');
        const sort = ready === false ? 'unready' : isHeadless || hostname ? 'endpoint' : 'unnamed endpoint';
        this.#subjects.push(
          { name: `${hostname ?? dashed}.${whole}`, sort },
          { name: reverseOf(ipOf(pod)), sort: `reverse ${sort}`, types: ['PTR'] },
        );
        if (dice.chance(0.3)) this.#subjects.push({ name: `${dashed}.${namespace}.pod.cluster.local`, sort: 'pod' });
      }
    }
  }

  #addAliases(): void {
    const local = (name: string) => `${name}.default.${svc}`;
    const targets = {
      ...Object.fromEntries(quickBehaviors.map((behavior) => [behavior, `target.${behavior}.example`])),
      dotted: 'target.ok.example.',
      unreachable: 'target.ok.all-closed.test',
      service: local('kubernetes'),
      headless: this.#subjects[0]!.name,
      alias: local('to-ok'),
      nothing: local('nobody'),
      itself: local('to-itself'),
      address: '192.0.2.1',
    };
    for (const [target, externalName] of Object.entries(targets)) {
      const name = `to-${target}`;
      this.objects.push(objectOf('Service', { name, namespace: 'default' }, { spec: { type: 'ExternalName', externalName } }));
      this.#subjects.push({ name: local(name), sort: `alias ${target}`, types: ['A', 'AAAA', 'CNAME', 'SRV', 'TXT'] });
    }
    this.#subjects.push({ name: `_http._tcp.${local('to-ok')}`, sort: 'below alias', types: ['SRV', 'A'] });
  }

  #addOthers(): void {
    const others = {
      apex: ['cluster.local'],
      branch: [svc, 'pod.cluster.local', `default.${svc}`, 'default.pod.cluster.local'],
      server: ['ns.dns.cluster.local'],
      version: ['dns-version.cluster.local'],
      vacant: [`vacant.${svc}`],
      'pod without namespace': ['10-42-0-1.nowhere.pod.cluster.local'],
      missing: [
        `nobody.default.${svc}`,
        `s1.nowhere.${svc}`,
        `nowhere.${svc}`,
        'other.cluster.local',
        `www.example.org.default.${svc}`,
        'x.default.pod.cluster.local',
        '1-2-3-400.default.pod.cluster.local',
      ],
      wildcard: [`*.default.${svc}`, `kubernetes.any.${svc}`],
      searched: [`kubernetes.default.${svc}.home.arpa`],
      localhost: ['localhost'],
      'reverse unused': [reverseOf('10.43.200.1'), reverseOf('fd43::ffff')],
      'reverse external': [reverseOf('192.0.2.1'), reverseOf('2001:db8::1')],
    };
    for (const [sort, names] of Object.entries(others)) {
      const types = sort.startsWith('reverse') ? ['PTR'] : allTypes;
      for (const name of names) this.#subjects.push({ name, sort, types });
    }
  }
}
