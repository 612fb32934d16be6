/** The part of `kontiki setup addresses` for DNS names, load balancers and routed addresses. */
import { isIP } from 'node:net';
import {
  failsOver,
  type ObservedCluster,
  observeApi,
  observeIngress,
  type Reach,
  type ReachIo,
  reachText,
} from '../../machinery/network/address-reach.ts';
import { addressesOfNode } from '../../machinery/network/balanced-nodes.ts';
import { apiNamesMax, type ExternalAddresses } from '../../machinery/network/external-addresses.ts';
import * as r from '../../machinery/resources/resources.ts';
import { isReason } from '../../machinery/values/status.ts';
import type { Api } from '../client/api-access.ts';
import { callApi } from '../client/cluster-call.ts';
import { CliError, commandFailed } from '../terminal/errors.ts';

export const routedHint =
  "If your provider routes it to one server, it needs no --pool: first add it to that server's interface. For a provider's load balancer, add --load-balancer.";

export interface Observer extends ObservedCluster {
  io: ReachIo;
}

export async function observerOf(api: Api, vip: string | undefined, io: ReachIo): Promise<Observer> {
  const members = await callApi(api, 'GET /members', []);
  const apiPort = members.find(({ role }) => role === 'leader')?.apiPort;
  if (apiPort === undefined) throw commandFailed('the cluster has no leader');

  const { items: nodes } = await api.client.list(r.nodes);
  const ca = api.server.ca ?? (await api.client.get(r.configMaps, 'kube-root-ca.crt', { namespace: 'default' })).data?.['ca.crt'];
  return { nodes, apiPort, ca: ca ?? '', vip, io };
}

/** An IP address is meant as a virtual IP, unless the user can see that it already leads to the cluster and is no node IP. */
export async function isExternal(host: string, observe: () => Promise<Observer>): Promise<boolean> {
  if (!isIP(host)) return true;

  const observer = await observe().catch((error: unknown) => {
    if (isReason(error instanceof CliError ? error.cause : error, 'Forbidden')) return undefined;
    throw error;
  });
  if (!observer || observer.nodes.some((node) => addressesOfNode(node).includes(host))) return false;
  return (await observeApi(host, observer, observer.io)).nodes.length > 0;
}

/** Throws CliError if the address cannot work. The certificate gets the name afterwards. */
export async function checkedApi(host: string, observer: Observer): Promise<Reach> {
  const fix = `Point it only at nodes, or at a load balancer that forwards TCP port ${observer.apiPort} to them, and open that port.`;
  return checked(await observeApi(host, observer, observer.io), fix);
}

/** Throws CliError if the address does not work. */
export async function checkedIngress(host: string, isBalanced: boolean, observer: Observer): Promise<Reach> {
  const fix = isBalanced
    ? 'Let the load balancer forward ports 80 and 443 to the nodes, and open them there.'
    : 'Point it only at nodes, and open ports 80 and 443 there. For a load balancer, add --load-balancer.';
  return checked(await observeIngress(host, isBalanced, observer, observer.io), fix);
}

function checked(reach: Reach, fix: string): Reach {
  if (reach.fault && reach.fault.type !== 'unnamed') throw commandFailed(`${reachText(reach)}\n${fix}\nNothing was changed.`);
  return reach;
}

export const withApiAddress = (before: ExternalAddresses, host: string): ExternalAddresses => ({
  ...before,
  api: [...new Set([host, ...(before.api ?? [])])].slice(0, apiNamesMax),
});

/** A routed IP address comes beside the name or the load balancer that the Ingresses have. */
export function withIngressAddress(before: ExternalAddresses, reach: Reach, isBalanced: boolean): ExternalAddresses {
  const isRouted = !isBalanced && !failsOver(reach);
  const kept = Object.entries(before.routed ?? {}).filter(([ip]) => !reach.ips.includes(ip));
  const entries = [...kept, ...(isRouted ? reach.ips.map((ip) => [ip, reach.nodes[0]!]) : [])];
  const routed = entries.length > 0 ? Object.fromEntries(entries) : undefined;

  if (isRouted && isIP(reach.host)) return { ...before, routed };
  return { ...before, ingress: reach.host, isBalanced: isBalanced || undefined, routed };
}
