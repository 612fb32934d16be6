/** The RPCs about members and join tokens. Those for workers are in workers/. */

import type { Api } from '../../api/types.ts';
import type { NodeConfig } from '../../config/config.ts';
import { hostPort } from '../../lib/net/addresses.ts';
import type { QuorumLoss } from '../../machinery/diagnosis/quorum-loss.ts';
import { required } from '../../rpc/authorize.ts';
import type { JoinOffer, MemberView, TokenRequest } from '../../rpc/messages/membership.ts';
import type { StolenNodeReport } from '../../rpc/messages/pki.ts';
import type { SettingsUpdate } from '../../rpc/messages/settings.ts';
import type { Handlers } from '../../rpc/table.ts';
import type { PartContext } from '../part.ts';
import type { QuorumMonitor } from '../quorum/node.ts';
import type { StateReplica } from '../state/state-replica.ts';
import type { MemberAdministration } from './administration.ts';
import type { OpenedCluster } from './bootstrap.ts';
import type { JoinService } from './join/join-service.ts';
import { parseDialTarget } from './join/reverse-join.ts';
import { listTokens, revokeToken } from './join/tokens.ts';
import type { OwnMembership } from './node.ts';
import { clusterRoutes } from './workers/cluster-routes.ts';

const tokenTtlMs = 3_600_000;

interface Needs {
  api: Api;
  state: StateReplica;
  quorum: QuorumMonitor;
  opened: OpenedCluster;
  membership: OwnMembership;
  administration: MemberAdministration;
  shared: { news(): SettingsUpdate };
  removeStolen(name: string, sinceMs: number | undefined, signal: AbortSignal, author?: string): Promise<StolenNodeReport>;
}

export async function joinOffer(
  config: NodeConfig,
  joinService: JoinService,
  { nodes = 1, forWorkers }: TokenRequest = {},
  madeBy?: string[],
): Promise<JoinOffer> {
  const token = await joinService.issueToken(tokenTtlMs, nodes, forWorkers, madeBy);
  return { address: hostPort(config.nodeExternalIp ?? config.nodeIp, config.peer.port), token };
}

function withQuorumLoss(members: MemberView[], noQuorum: QuorumLoss | undefined): MemberView[] {
  if (!noQuorum) return members;
  return members.map((member) => ({
    ...member,
    // A learner remembers its last leader.
    ...(member.role === 'leader' && { role: 'voter' }),
    ...(member.name === noQuorum.nodeName && { noQuorum }),
  }));
}

export function membershipCallsPart(node: PartContext & Needs) {
  const { config, api, state, administration, shared, removeStolen, host, clock } = node;
  const { joinService, inviter, responder } = node.membership;
  const { encryption, ca } = node.opened;
  const { store } = encryption;
  const applied = () => state.local.applied.index;
  const handlers = {
    ...clusterRoutes({ store, applied, responder, ca, settings: () => shared.news(), client: api.client, host, clock }),
    'GET /members': async () => withQuorumLoss(await administration.list(), await node.quorum.check()),
    'POST /members/check-removal': ({ name, force }, signal) =>
      administration.checkRemoval(required(name, 'name'), force === true, signal),
    'POST /members/remove': async (
      { name, force, stolen, sinceMs, abandonReplicas, abandonLocalVolumes },
      signal,
      _node,
      _makers,
      author,
    ) => {
      if (stolen === true) return removeStolen(required(name, 'name'), sinceMs, signal, author);
      const options = { abandonReplicas: abandonReplicas === true, abandonLocalVolumes: abandonLocalVolumes === true, author };
      return { message: await administration.remove(required(name, 'name'), force === true, signal, options) };
    },
    'POST /members/promote': async ({ name, impatient }, signal) => ({
      message: await administration.promote(required(name, 'name'), signal, impatient !== true),
    }),
    'POST /members/auto': async ({ name }, signal) => ({ message: await administration.auto(required(name, 'name'), signal) }),
    'POST /members/demote': async ({ name, force }, signal) => ({
      message: await administration.demote(required(name, 'name'), force === true, signal),
    }),
    'POST /members/add': async (request, _signal, _node, makers) => {
      const targets = [request.dial ?? []].flat().map(parseDialTarget);
      const offer = await joinOffer(config, joinService, request, await makers?.());
      inviter.invite(targets, offer.token);
      return offer;
    },
    'GET /tokens': async () => listTokens(store, clock.wallMs()),
    'POST /tokens/revoke': ({ id }, signal) => revokeToken(store, required(id, 'id'), signal),
    'POST /tokens': async ({ ttlMs = tokenTtlMs, nodes, forWorkers }, _signal, _node, makers) => ({
      token: await joinService.issueToken(ttlMs, nodes, forWorkers, await makers?.()),
    }),
  } satisfies Partial<Handlers>;
  return { handlers };
}
