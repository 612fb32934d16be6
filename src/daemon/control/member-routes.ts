/** The control socket's calls about members and join tokens. */

import type { JoinService } from '../../cluster/membership/entering/join.ts';
import { type Inviter, parseDialTarget } from '../../cluster/membership/entering/reverse-join.ts';
import { listTokens, revokeToken } from '../../cluster/membership/tokens.ts';
import type { MemberAdministration } from '../../cluster/membership/voting/administration.ts';
import type { KeyOrders } from '../../cluster/pki/rotation/orders.ts';
import { rotationRecord } from '../../cluster/pki/rotation/record.ts';
import type { NodeConfig } from '../../config/config.ts';
import { hostPort } from '../../lib/addresses.ts';
import type { Clock } from '../../lib/clock.ts';
import { required } from '../../rpc/authorize.ts';
import type { JoinOffer, TokenRequest } from '../../rpc/messages/membership.ts';
import type { Handlers } from '../../rpc/table.ts';
import type { ClusterStore } from '../../store/types.ts';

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
  { machines = 1, forWorkers }: TokenRequest = {},
): Promise<JoinOffer> {
  const token = await joinService.issueToken(addTokenTtlMs, machines, forWorkers);
  return { address: hostPort(config.nodeExternalIp ?? config.nodeIp, config.peer.port), token };
}

export function memberRoutes({ administration, orders, joinService, inviter, config, store, clock }: MemberRoutesOptions) {
  return {
    'GET /members': () => administration.list(),
    'POST /members/remove': async ({ name, force, stolen, sinceMs, abandonReplicas }, signal) => {
      if (stolen === true) return orders.removeStolen(required(name, 'name'), sinceMs, signal);
      const options = { abandonReplicas: abandonReplicas === true };
      return { message: await administration.remove(required(name, 'name'), force === true, signal, options) };
    },
    'GET /rotation': async () => ({ step: rotationRecord.get(store)?.step ?? null }),
    'POST /rotation': async (_request, signal) => ({ isReplaced: await orders.replaceAll(signal) }),
    'POST /members/promote': async ({ name, impatient }, signal) => ({
      message: await administration.promote(required(name, 'name'), signal, impatient !== true),
    }),
    'POST /members/auto': async ({ name }, signal) => ({ message: await administration.auto(required(name, 'name'), signal) }),
    'POST /members/demote': async ({ name, force }, signal) => ({
      message: await administration.demote(required(name, 'name'), force === true, signal),
    }),
    'POST /members/add': async (request) => {
      const targets = [request.dial ?? []].flat().map(parseDialTarget);
      const offer = await joinOffer(config, joinService, request);
      inviter.invite(targets, offer.token);
      return offer;
    },
    'GET /tokens': async () => listTokens(store, clock.wallMs()),
    'POST /tokens/revoke': ({ id }, signal) => revokeToken(store, required(id, 'id'), signal),
  } satisfies Partial<Handlers>;
}
