/** The membership parts of a control-plane node. */

import { onBehalfOf } from '../../api/requests/user.ts';
import type { Api } from '../../api/types.ts';
import { timeoutSignal } from '../../lib/time/clock.ts';
import type { PeerThread } from '../../peer/peer-thread-handle.ts';
import { type MemberRecord, memberFlags, type ProgramFacts } from '../../records/cluster-records.ts';
import type { PartContext } from '../part.ts';
import type { Encryption } from '../state/encryption.ts';
import type { StateReplica } from '../state/state-replica.ts';
import { MemberAdministration } from './administration.ts';
import { allNodesSynced, leaveService, returnToService } from './api-service.ts';
import { openCluster, refreshMember } from './bootstrap.ts';
import type { HealthTable } from './health-table.ts';
import { MembershipTask, tokenCleanup } from './leader.ts';
import { transferSoleVote } from './leave/vote-transfer.ts';
import { type Joining, OwnMembership } from './node.ts';
import { announceRestart, announceStop } from './planned-restart.ts';
import { finishReplacement } from './replace/replacement.ts';
import { roleLabels } from './role-labels.ts';

export const announceTimeoutMs = 2_000;

interface Needs {
  join?: Joining;
  /** `-` is standard input. */
  readToken(file: string): Promise<string>;
  programFacts(): ProgramFacts;
  memoryBytes(): number;
  /** This node should no longer hold the log: see Forgotten. */
  demote(index: number): void;
  /** Stops all parts, calls `between`, and starts them again. Never resolves. */
  restart(between: () => void): Promise<never>;
  state: StateReplica;
  membership: OwnMembership;
  self: MemberRecord;
  encryption: Encryption;
  health: HealthTable;
  api: Api;
}

type Node<Names extends keyof Needs> = PartContext & Pick<Needs, Names>;

/** This node's record, as of this start. */
export async function ownRecord(
  node: Node<'programFacts' | 'memoryBytes'>,
  peer: PeerThread,
  log: 'held' | 'none',
): Promise<MemberRecord> {
  const { config, identity } = node;
  return {
    id: identity.id,
    nodeName: config.nodeName,
    addresses: await peer.call('addresses', null),
    apiAddress: config.nodeIp,
    apiPort: config.api.port,
    incarnation: identity.incarnation,
    log,
    ...memberFlags,
    followsKeys: true,
    program: node.programFacts(),
    memoryBytes: node.memoryBytes(),
  };
}

/** Starts consensus: bootstraps a cluster, joins one, or rejoins. */
export async function joinPart(
  node: Node<'state' | 'readToken' | 'programFacts' | 'memoryBytes' | 'join' | 'demote' | 'restart'>,
) {
  const { config, paths, identity, host, logger } = node;
  const membership = new OwnMembership({ ...node, onRemoved: node.leaveCluster, onDismissed: node.demote });
  node.defer(() => membership.close());
  const self = await ownRecord(node, node.state.peer, 'held');
  if ((await membership.enter(self, node.join)) === 'replaced') {
    await node.restart(() => finishReplacement(host.files, config.dataDir, paths, identity, logger));
  }
  return { membership, self };
}

/** Reads the cluster's settings, CA and encryption keys. The first node creates them. */
export async function openClusterPart(node: Node<'state' | 'membership' | 'self'>) {
  const opened = await openCluster(node);
  const { settings, encryption, ca } = opened;
  node.defer(() => encryption.close());
  return { opened, settings, encryption, ca };
}

/** Adds and removes members: on the leader by itself, and on any node for an administrator. */
export function votersPart(node: Node<'state' | 'encryption' | 'health' | 'api'>) {
  const { identity, state, encryption, health, api, host, clock, logger } = node;
  const { peer } = state;
  node.whileLeading(() => {
    const options = { store: encryption.store, peer, nodeHealth: health, clock: host.alignedClock, logger };
    return [new MembershipTask(options), tokenCleanup(options), roleLabels(options, api.client())];
  });
  const administration = new MemberAdministration({
    ownId: identity.id,
    store: state.cluster,
    nodeHealth: health,
    client: api.client(),
    clientFor: (author) => api.client(onBehalfOf(author)),
    clock,
    sendRequest: (member, request) => peer.call('requestFromMember', { peer: member, request }),
    status: () => state.status(),
    hasCredentials: (nodeName) => api.certificates.live().some(({ node, purpose }) => node === nodeName && purpose === 'machine'),
    // Revokes the admin kubeconfig on the removed node's disk.
    async onRemoved(nodeName, signal) {
      const own = api.certificates.list().filter(({ node, purpose }) => node === nodeName && purpose === 'machine');
      const ids = own.map(({ id }) => id);
      if (ids.length > 0) await api.certificates.revoke(ids, signal);
    },
  });
  const transferVote = () =>
    transferSoleVote({ state, health, client: api.client(), clock, logger }).catch((error: unknown) => {
      logger.warn({ error }, 'failed to transfer the only vote; the control plane may be down until this node is back');
    });
  return { administration, transferVote };
}

/** Announces that this node serves, and provides the announcement of its shutdown. */
export function announcePart(node: Node<'state' | 'self' | 'api'>) {
  const { config, paths, identity, state, self, api, signal, host, clock, logger } = node;
  // Otherwise the leader does it, half a minute after the last stop.
  returnToService(api.client(), config.nodeIp, config.api.port, signal).catch((error: unknown) => {
    logger.debug({ error }, 'failed to add this node to the endpoints of the kubernetes Service');
  });
  refreshMember(state.cluster, self, clock, signal).catch((error: unknown) => {
    if (signal.aborted) return;
    logger.warn({ error }, "failed to update this node's member record; other nodes keep using its known addresses");
  });
  return {
    /** Fails without a quorum. The failure detector then treats the node like any other silent one. */
    async announceShutdown(): Promise<void> {
      const timeout = timeoutSignal(clock, announceTimeoutMs);
      await announceStop(paths.awayFile, host, () => announceRestart(state.cluster, identity, clock, timeout));
      const left = await leaveService(api.client(), config.nodeIp, timeout);
      if (left !== undefined) await allNodesSynced(paths, host, left);
    },
  };
}
