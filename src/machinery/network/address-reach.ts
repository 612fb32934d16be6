/**
 * Observes to which nodes a DNS name or an IP address leads (ADR 127). Every node responds on the API port with a certificate in its
 * own name, so that identifies it, also behind a load balancer or NAT.
 */
import type { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import { canonical, hostPort } from '../../lib/net/addresses.ts';
import { lookUp } from '../../lib/net/lookup.ts';
import { type CertificateProbe, probeCertificate } from '../../lib/net/server-certificate.ts';
import { probeTcpPort, type TcpPortProbe } from '../../lib/net/tcp-port-probe.ts';
import { unreachable } from '../../lib/net/unreachable-addresses.ts';
import type { Node } from '../kinds/types.ts';
import { listed } from '../values/words.ts';
import { isServed } from './host-ports.ts';

export interface ReachIo {
  resolve(name: string): Promise<string[]>;
  probe: TcpPortProbe;
  certificateAt: CertificateProbe;
}

export interface ObservedCluster {
  nodes: readonly Node[];
  apiPort: number;
  ca: string;
  /** The API's virtual IP. It leads to one node at a time. */
  vip?: string | undefined;
}

export interface Reach {
  host: string;
  ips: string[];
  /** The names of the nodes that it was seen to lead to. */
  nodes: string[];
  /** What picks a node, where `nodes` cannot show that: a load balancer of only the web ports, or the API's virtual IP. */
  through?: 'load-balancer' | 'vip' | undefined;
  /** `silent`: a node that is down would explain it. `unnamed`: a certificate of the cluster lacks the host. */
  fault?: { type: 'misdirected' | 'silent' | 'unnamed'; text: string };
}

const lookupMs = 3_000;
/** Further addresses of a name are not checked. */
const ipsMax = 32;
/** For all addresses together. A load balancer that picks one of two nodes at random looks like one node once in 32,768 checks. */
const handshakes = 16;
const webPorts = [80, 443];

export const systemReachIo: ReachIo = {
  resolve: async (name) => (await lookUp(name, AbortSignal.timeout(lookupMs))).map(({ address }) => address),
  probe: probeTcpPort,
  certificateAt: probeCertificate,
};

export async function observeApi(host: string, cluster: ObservedCluster, io: ReachIo): Promise<Reach> {
  const found = await resolved(host, cluster, io);
  if (found.fault) return found;

  const responses = await respondsAt(found.ips, cluster, io);
  const reach = { ...found, nodes: nodesIn(responses) };
  const at = (some: readonly ProbeResponse[]) => listed(some.map(({ ip }) => hostPort(ip, cluster.apiPort)));

  const foreign = responses.filter(({ isForeign }) => isForeign);
  if (foreign.length > 0) return faulty(reach, 'misdirected', `${at(foreign)} responds with a certificate of another CA`);
  const silent = responses.filter(({ certificates }) => certificates.length === 0);
  if (silent.length > 0) return faulty(reach, 'silent', `${at(silent)} does not respond`);

  const hasName = (one: X509Certificate) => (isIP(host) ? one.checkIP(host) : one.checkHost(host, { subject: 'never' }));
  const lacking = distinct(responses.flatMap(({ certificates }) => certificates.filter((one) => !hasName(one)).map(nodeOf)));
  return lacking.length > 0 ? faulty(reach, 'unnamed', `the certificate of ${listed(lacking)} lacks it`) : reach;
}

/** `isBalanced`: an address that leads to no known node is a load balancer's, which may forward only the web ports. */
export async function observeIngress(host: string, isBalanced: boolean, cluster: ObservedCluster, io: ReachIo): Promise<Reach> {
  const found = await resolved(host, cluster, io);
  if (found.fault) return found;

  const ownerOf = (ip: string) =>
    cluster.nodes.find(({ status }) => status?.addresses?.some(({ address }) => canonical(address) === ip))?.metadata.name;
  const others = found.ips.filter((ip) => !ownerOf(ip));
  // Until there is an Ingress, no port is open.
  const ports = webPorts.filter((port) => cluster.nodes.some((node) => isServed(node, { port, protocol: 'TCP' })));
  const isClosed = async (ip: string) => !(await Promise.all(ports.map((port) => io.probe(ip, port)))).includes('open');
  const [responses, closings] = await Promise.all([respondsAt(others, cluster, io), Promise.all(found.ips.map(isClosed))]);

  const unknown = responses.flatMap(({ ip, certificates }) => (certificates.length === 0 ? ip : []));
  const nodes = distinct([...found.ips.flatMap((ip) => ownerOf(ip) ?? []), ...nodesIn(responses)]);
  if (unknown.length > 0 && !isBalanced) {
    const text = `no node has the address ${listed(unknown)}, or responds on its port ${cluster.apiPort}`;
    return faulty({ ...found, nodes }, 'silent', text);
  }

  const reach: Reach = { ...found, nodes, through: unknown.length > 0 ? 'load-balancer' : found.through };
  const closed = found.ips.filter((_, index) => ports.length > 0 && closings[index]);
  return closed.length > 0 ? faulty(reach, 'silent', `${listed(closed)} does not respond on port ${ports.join(' or ')}`) : reach;
}

export const failsOver = ({ nodes, through }: Reach): boolean => nodes.length > 1 || through !== undefined;

/** What was observed, as a sentence. */
export function reachText(reach: Reach): string {
  const { host, nodes, through, fault } = reach;
  if (fault) return `${host} fails its check: ${fault.text}`;
  if (through === 'vip') return `${host} leads to the virtual IP`;
  if (through) return `${host} leads to a load balancer, whose nodes cannot be checked`;
  return failsOver(reach) ? `${host} leads to ${listed(nodes)}` : `${host} leads only to ${nodes[0]}, so it does not fail over`;
}

const faulty = (reach: Reach, type: NonNullable<Reach['fault']>['type'], text: string): Reach => ({
  ...reach,
  fault: { type, text },
});

async function resolved(host: string, { vip }: ObservedCluster, io: ReachIo): Promise<Reach> {
  const nothing = { host, ips: [], nodes: [] };
  try {
    const ips = distinct((isIP(host) ? [host] : await io.resolve(host)).map(canonical)).slice(0, ipsMax);
    const local = ips.filter((ip) => unreachable.check(ip, isIP(ip) === 6 ? 'ipv6' : 'ipv4'));
    if (local.length > 0) return faulty(nothing, 'misdirected', `other hosts cannot reach ${listed(local)}`);
    return { ...nothing, ips, through: vip && ips.includes(canonical(vip)) ? 'vip' : undefined };
  } catch (error) {
    return faulty(nothing, 'misdirected', `it does not resolve (${errorCode(error) ?? errorMessage(error)})`);
  }
}

interface ProbeResponse {
  ip: string;
  certificates: X509Certificate[];
  isForeign: boolean;
}

function respondsAt(ips: readonly string[], { apiPort, ca }: ObservedCluster, io: ReachIo): Promise<ProbeResponse[]> {
  // A second handshake stands in for a lost one.
  const length = Math.max(2, Math.ceil(handshakes / ips.length));
  const request = async (ip: string): Promise<ProbeResponse> => {
    const all = await Promise.all(Array.from({ length }, () => io.certificateAt(ip, apiPort, ca)));
    return { ip, certificates: all.filter((one) => typeof one === 'object'), isForeign: all.includes('foreign') };
  };
  return Promise.all(ips.map(request));
}

const nodeOf = ({ subject }: X509Certificate): string => /^CN=(.*)$/m.exec(subject)?.[1] ?? subject;
const nodesIn = (responses: readonly ProbeResponse[]): string[] =>
  distinct(responses.flatMap(({ certificates }) => certificates.map(nodeOf)));
const distinct = (texts: readonly string[]): string[] => [...new Set(texts)].sort();
