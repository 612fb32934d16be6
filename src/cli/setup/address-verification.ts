/** Waits until the addresses of `kontiki setup addresses` work. */
import { abortable } from '../../lib/async/deferred.ts';
import { poll } from '../../lib/async/poll.ts';
import { hostPort } from '../../lib/net/addresses.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { IngressClass } from '../../machinery/kinds/kind-types.ts';
import { addressFaults } from '../../machinery/network/address-faults.ts';
import { observeApi, type ReachIo } from '../../machinery/network/address-reach.ts';
import { addressesOf, addressProblemOf } from '../../machinery/network/address-requests.ts';
import { servedAddressesOf } from '../../machinery/network/served-addresses.ts';
import * as r from '../../machinery/resources/resources.ts';
import { ifFound } from '../../machinery/values/status.ts';
import { addressServiceName } from '../../routing/dedicated-addresses.ts';
import type { Api } from '../client/api-access.ts';
import { callApi } from '../client/cluster-call.ts';
import { commandFailed } from '../terminal/errors.ts';
import type { interruptible } from '../terminal/interruption.ts';
import { withProgress } from '../terminal/progress.ts';

import type { AddressPlan } from './address-plan.ts';

export interface AddressIo extends ReachIo {
  clock: Clock;
  interruptible: typeof interruptible;
}

/** An address that does not work by then is given up. */
const timeoutMs = 45_000;
const pollMs = 500;
/** A node reaches an Ingress address without the LAN, so success counts only once the nodes have had time to report a conflict. */
const settleMs = 3_000;

/** Throws unless all addresses of the applied plan work in time. Returns the plan with what was last observed. */
export async function verifyPlan(api: Api, plan: AddressPlan, io: AddressIo, signal: AbortSignal): Promise<AddressPlan> {
  const verified = { ...plan };
  if (plan.api?.type === 'virtual') {
    const { ip } = plan.api;
    await untilWorking(ip, () => apiObstacle(api, ip, io), io, signal);
  } else if (plan.api) {
    const { host } = plan.api.reach;
    const certificateObstacle = async () => {
      const reach = await observeApi(host, await plan.observer(), io);
      verified.api = { type: 'external', reach };
      return reach.fault?.text;
    };
    await untilWorking(host, certificateObstacle, io, signal);
  }

  if (plan.ingress?.type === 'virtual') {
    const { ip, owner } = plan.ingress;
    await untilWorking(ip, () => ingressObstacle(api, owner, ip, io), io, signal);
  }
  return verified;
}

async function untilWorking(
  ip: string,
  obstacleOf: () => Promise<string | undefined>,
  { clock }: AddressIo,
  signal: AbortSignal,
): Promise<void> {
  let obstacle: string | undefined;
  let obstacleMs = clock.monotonicMs();
  const works = async () => {
    const found = await abortable(obstacleOf(), signal);
    if (found) [obstacle, obstacleMs] = [found, clock.monotonicMs()];
    return clock.monotonicMs() - obstacleMs >= settleMs;
  };

  if (!(await withProgress(`waiting for ${ip}`, poll({ clock, intervalMs: pollMs, timeoutMs, signal }, works))))
    throw commandFailed(`${ip} does not work: ${obstacle}`);
}

async function portObstacle(ip: string, port: number, { probe }: AddressIo): Promise<string | undefined> {
  if ((await probe(ip, port)) === 'open') return undefined;
  return `this host cannot connect to ${hostPort(ip, port)}; run kontiki doctor on the nodes, or this command on a node`;
}

async function apiObstacle(api: Api, ip: string, io: AddressIo): Promise<string | undefined> {
  const port = (await callApi(api, 'GET /members', [])).find(({ role }) => role === 'leader')?.apiPort;
  return port === undefined ? 'the cluster has no leader' : portObstacle(ip, port, io);
}

async function ingressObstacle({ client }: Api, owner: IngressClass, ip: string, io: AddressIo): Promise<string | undefined> {
  const { name, namespace } = addressServiceName(owner);
  const service = await ifFound(client.get(r.services, name, { namespace }));
  if (!service || !addressesOf(service).includes(ip))
    return (service && addressProblemOf(service)) ?? 'the built-in load balancer has not assigned it';

  const { items: nodes } = await client.list(r.nodes);
  const fault = addressFaults(service, nodes).find(({ extent }) => extent === 'all');
  if (fault) return `${fault.why}; ${fault.fix}`;

  const served = nodes.flatMap(servedAddressesOf).filter((one) => one.ip === ip);
  if (served.length === 0) return 'no node serves it; run kontiki doctor on the nodes';
  // Until there is an Ingress, no port is open.
  const [port] = served.flatMap(({ ports }) => ports);
  return port === undefined ? undefined : portObstacle(ip, port, io);
}
