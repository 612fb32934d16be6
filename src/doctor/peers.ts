/** Checks the paths to other nodes: reachability, path MTU and clock skew. */
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { connect } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { isWithin } from '../cluster/membership/cidrs.ts';
import type { Network } from '../host/interfaces.ts';
import { ownNetworks } from '../host/linux/network.ts';
import { errorMessage } from '../lib/errors.ts';
import { isUnknownCaError } from '../lib/net/system-trust.ts';
import { mirrorPort } from '../machinery/volumes/replica-status.ts';
import type { MemberPath, MemberView } from '../rpc/messages/membership.ts';
import { type Finding, good, problem, warning } from './finding.ts';

const responseMs = 3_000;
/** The API reports its time in whole seconds. */
const clockMsMax = 2_000;

export interface Ca {
  /** PEM: the CA that signs all API server certificates. */
  ca: string;
  /** The default for nodes that do not report their own. */
  apiPort: number;
}

/** Whether a node works without being reachable at its own IP address: it is at another site, behind NAT or a relay. */
export function isAtOtherSite(host: string, path: MemberPath | undefined, networks: readonly Network[] = ownNetworks()): boolean {
  return path?.path === 'relayed' || (path?.path === 'direct' && !networks.some(({ range }) => isWithin(range, host)));
}

/** Resolves when a TCP connection was made. Rejects with the kernel's code, or ETIMEDOUT. */
export async function probePort(host: string, port: number): Promise<void> {
  const socket = connect({ host, port });
  const timedOut = Object.assign(new Error(`timed out after ${responseMs / 1000} s`), { code: 'ETIMEDOUT' });
  socket.setTimeout(responseMs, () => socket.destroy(timedOut));
  await once(socket, 'connect').finally(() => socket.destroy());
}

/** Without the CA, as on a witness, clocks are not checked. `path` is this node's path to the member. */
export async function examinePeer(member: MemberView, issuerCa?: Ca, path?: MemberPath): Promise<Finding[]> {
  const { name, verdict, addresses, witness } = member;
  const endpoints = addresses.map(hostPortOf).filter((endpoint) => endpoint !== undefined);
  const endpoint = endpoints[0];
  const about = `way to ${name}`;
  if (!endpoint) return [problem(about, 'no known IP address', `start its daemon: kontiki up`)];
  const { host, port } = endpoint;
  try {
    const startedMs = performance.now();
    await probePort(host, port);
    const reachability = `${host}:${port} is reachable in ${(performance.now() - startedMs).toFixed(1)} ms`;
    const mtu = pathMtu(socketsTo(host, port));
    const finding = good(about, mtu === undefined ? reachability : `${reachability}, path MTU ${mtu}`);
    const heard =
      verdict === 'alive'
        ? []
        : [problem(about, `reachable, but its heartbeats do not arrive (${verdict})`, `on ${name}: kontiki logs`)];
    if (!issuerCa || witness) return [finding, ...heard];
    const { ca, apiPort } = issuerCa;
    return [finding, ...heard, await examineClock(name, host, { ca, apiPort: member.apiPort ?? apiPort })];
  } catch (error) {
    if (isAtOtherSite(host, path)) {
      const how = path?.via ? `through ${path.via.join(' and ')}` : 'by a connection that it opened, or at its external IP';
      return [good(about, `${host}:${port} is unreachable from here, but the node is connected ${how}`)];
    }
    const fix = `check that ${name} is running (on that node: kontiki status), and that firewalls between the nodes allow TCP ${port}, UDP 8472 and 8473 and, for replicated volumes, TCP ${mirrorPort}`;
    return [problem(about, `${host}:${port} is unreachable: ${errorMessage(error)}`, fix)];
  }
}

/** Host and port from a multiaddr such as /ip4/10.0.0.2/tcp/7420/p2p/…, or from host:port. */
export function hostPortOf(address: string): { host: string; port: number } | undefined {
  const [, host, port] = /^\/ip[46]\/([^/]+)\/tcp\/(\d+)/.exec(address) ?? /^(.+):(\d+)$/.exec(address) ?? [];
  return host && port ? { host, port: Number(port) } : undefined;
}

const socketsTo = (host: string, port: number) =>
  spawnSync('ss', ['--tcp', '--info', '--numeric', '--no-header', 'dst', `${host}:${port}`], { encoding: 'utf8' }).stdout ?? '';

/** The smallest path MTU of the established connections, from `ss --info`. */
export function pathMtu(sockets: string): number | undefined {
  const found = [...sockets.matchAll(/\bpmtu:(\d+)/g)].map(([, bytes]) => Number(bytes));
  return found.length > 0 ? Math.min(...found) : undefined;
}

async function examineClock(name: string, host: string, { ca, apiPort }: Ca): Promise<Finding> {
  const about = `clock of ${name}`;
  try {
    const call = request({ host, port: apiPort, path: '/version', ca, timeout: responseMs, rejectUnauthorized: false });
    call.on('timeout', () => call.destroy(new Error(`timed out after ${responseMs / 1000} s`)));
    call.end();
    const [response] = (await once(call, 'response')) as [IncomingMessage];
    const hereMs = Date.now();
    const { authorizationError: distrust } = response.socket as TLSSocket;
    response.destroy();
    if (isUnknownCaError(distrust)) {
      const fix = `check that ${name} still has that IP address, and run on it: kontiki member list`;
      return problem(`way to ${name}`, `the node at ${host}:${apiPort} belongs to another cluster`, fix);
    }
    // With a large clock skew, the peer's certificate appears not yet valid or expired.
    if (distrust && !['CERT_NOT_YET_VALID', 'CERT_HAS_EXPIRED'].includes(String(distrust))) throw new Error(String(distrust));
    const apartMs = Math.abs(Date.parse(response.headers.date ?? '') - hereMs);
    if (apartMs <= clockMsMax) return good(about, 'in sync with this node');
    const fix = 'on both nodes: apt install chrony; certificates and tokens depend on correct time';
    return warning(about, `differs from this node's clock by ${Math.round(apartMs / 1000)} s`, fix);
  } catch (error) {
    const message = `failed to get the time from its API server at ${host}:${apiPort}: ${errorMessage(error)}`;
    return problem(about, message, `on ${name}: kontiki status`);
  }
}
