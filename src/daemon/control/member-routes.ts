/** The control socket's calls about members and join tokens. */

import type { JoinService } from '../../cluster/membership/entering/join.ts';
import { type Inviter, parseDialTarget } from '../../cluster/membership/entering/reverse-join.ts';
import { listTokens, revokeToken } from '../../cluster/membership/tokens.ts';
import type { MemberAdministration } from '../../cluster/membership/voting/administration.ts';
import type { KeyOrders } from '../../cluster/pki/rotation/orders.ts';
import { type RotationRecord, rotationIn } from '../../cluster/pki/rotation/record.ts';
import type { NodeConfig } from '../../config/config.ts';
import { hostPort } from '../../lib/addresses.ts';
import type { Clock } from '../../lib/clock.ts';
import type { ControlRoutes } from '../../rpc/control-server.ts';
import type { ClusterStore } from '../../store/types.ts';

/** What the replacement of all keys is doing; null when none is under way. */
export interface RotationStep {
  step: RotationRecord['step'] | null;
}

const addTokenTtlMs = 3_600_000;

export interface MemberRoutesOptions {
  administration: MemberAdministration;
  orders: KeyOrders;
  joinService: JoinService;
  inviter: Pick<Inviter, 'invite'>;
  config: NodeConfig;
  store: ClusterStore;
  clock: Clock;
}

/** What another machine needs to join: where, and a token. */
export async function joinOffer(
  config: NodeConfig,
  joinService: JoinService,
  { machines = 1, forWorkers }: { machines?: number; forWorkers?: boolean } = {},
): Promise<{ address: string; token: string }> {
  const token = await joinService.issueToken(addTokenTtlMs, machines, forWorkers);
  return { address: hostPort(config.nodeExternalIp ?? config.nodeIp, config.peer.port), token };
}

export function memberRoutes({
  administration,
  orders,
  joinService,
  inviter,
  config,
  store,
  clock,
}: MemberRoutesOptions): ControlRoutes {
  return {
    'GET /members': () => administration.list(),
    'POST /members/remove': async (body, signal) => {
      const name = textOf(body, 'name');
      if (flagOf(body, 'stolen')) return orders.removeStolen(name, (body as { sinceMs?: number }).sinceMs, signal);
      const abandonReplicas = flagOf(body, 'abandonReplicas');
      return { message: await administration.remove(name, flagOf(body, 'force'), signal, { abandonReplicas }) };
    },
    'GET /rotation': async (): Promise<RotationStep> => ({ step: rotationIn(store)?.record.step ?? null }),
    'POST /rotation': async (_body, signal) => ({ isReplaced: await orders.replaceAll(signal) }),
    'POST /members/promote': async (body, signal) => ({
      message: await administration.promote(textOf(body, 'name'), signal, !flagOf(body, 'impatient')),
    }),
    'POST /members/auto': async (body, signal) => ({ message: await administration.auto(textOf(body, 'name'), signal) }),
    'POST /members/demote': async (body, signal) => ({
      message: await administration.demote(textOf(body, 'name'), flagOf(body, 'force'), signal),
    }),
    'POST /members/add': async (body) => {
      const targets = [(body as { dial?: unknown } | undefined)?.dial ?? []].flat().map(parseDialTarget);
      const offer = await joinOffer(config, joinService, body as Parameters<typeof joinOffer>[2]);
      inviter.invite(targets, offer.token);
      return offer;
    },
    'GET /tokens': async () => listTokens(store, clock.wallMs()),
    'POST /tokens/revoke': (body, signal) => revokeToken(store, textOf(body, 'id'), signal),
  };
}

function textOf(body: unknown, field: string): string {
  const value = (body as Record<string, unknown> | undefined)?.[field];
  if (typeof value !== 'string') throw new Error(`${field} is required`);
  return value;
}

function flagOf(body: unknown, field: string): boolean {
  return (body as Record<string, unknown> | undefined)?.[field] === true;
}
