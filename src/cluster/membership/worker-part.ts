/** The membership parts of a worker. It holds no log and no state, and reaches the cluster through a control-plane node. */

import { NodeError } from '../../lib/node-error.ts';
import { timeoutSignal } from '../../lib/time/clock.ts';
import { commonPeerOptions } from '../../peer/peer-options.ts';
import type { Member, PeerRunner } from '../../peer/peer-protocol.ts';
import { PeerThread } from '../../peer/peer-thread-handle.ts';
import type { ProgramFacts } from '../../records/cluster-records.ts';
import type { MemberUpdate } from '../../rpc/messages/membership.ts';
import type { SendPeerRequest } from '../../rpc/peer-requests.ts';
import type { PartContext } from '../part.ts';
import { allNodesSynced } from './api-service.ts';
import { watchForRemoval } from './leave/removal-watch.ts';
import { membershipFileWriter } from './membership-file.ts';
import { multiaddrOf } from './multiaddr.ts';
import type { Joining } from './node.ts';
import { announceTimeoutMs, ownRecord } from './part.ts';
import { announceStop } from './planned-restart.ts';
import { greetIfMoved } from './rejoin/clone-check.ts';
import { memberSearch } from './rejoin/member-search.ts';
import { ClusterRelay } from './workers/cluster-relay.ts';
import { memberFeed } from './workers/feed.ts';
import { KnownMembers } from './workers/known-members.ts';

/** For a join request that this node forwards. */
const forwardTimeoutMs = 8_000;

/** Registers a listener for the control plane's updates to this worker. Only for parts that start before `feedPart`. */
export type Updates = (listener: (update: MemberUpdate) => void) => void;

/** Starts transport and gossip. */
export async function workerPeerPart(
  node: PartContext & { join?: Joining; loadPeer(): PeerRunner; programFacts(): ProgramFacts; memoryBytes(): number },
) {
  const { config, identity, paths, join, signal, host, clock } = node;
  const { id, incarnation } = identity;
  const relay = new ClusterRelay(node);
  const known = new KnownMembers(host.files, paths.members);
  const writeNote = membershipFileWriter(node);
  writeNote(known.list);

  const unused = () => Promise.reject(new NodeError('NoVoter', 'a worker node does not participate in Raft'));
  const peer = new PeerThread(
    {
      ...commonPeerOptions(config, identity, paths),
      raftDir: undefined,
      durable: { index: 0, term: 0 },
    },
    undefined,
    {
      onEntries: unused,
      beforeRestore: unused,
      onRestored: () => undefined,
      distrusted: () => 'a worker node stores no state',
      onChanged: () => undefined,
      onStateJudged: () => undefined,
      onHealth: () => undefined,
      onFatal: node.onFatal,
      onRequest: (from, request) => relay.respond(id, from, request, timeoutSignal(clock, forwardTimeoutMs, signal)),
    },
    host.alignedClock,
    node.loadPeer(),
  );
  node.defer(() => peer.stop());
  const self = await ownRecord(node, peer, 'none');
  const hint = join && multiaddrOf(join.address);
  if (hint && !self.addresses.includes(hint)) peer.hintAddress(hint);
  const sendRequest: SendPeerRequest = (address, request, member) => peer.call('request', { address, request, peer: member });
  await greetIfMoved(self, known.list, sendRequest, clock);
  await peer.call('start', { members: known.list, bootstrap: false, expectsLog: false });

  const updateListeners: Parameters<Updates>[0][] = [];
  const updates: Updates = (listener) => void updateListeners.push(listener);
  const setMembers = (members: Member[]) =>
    known.take(members, (changed) => {
      peer.setMembers(changed);
      writeNote(changed);
    });
  updates(({ members }) => setMembers(members));
  const neighbors = () => peer.call('neighbors', null);
  node.run(memberSearch({ ...node, sendRequest, members: () => known.list, neighbors, onFound: setMembers }));

  async function announceShutdown(): Promise<void> {
    const announce = () => relay.announceAway(config.nodeName, incarnation, timeoutSignal(clock, announceTimeoutMs));
    const left = await announceStop(paths.awayFile, host, announce);
    if (left !== undefined) await allNodesSynced(paths, host, left);
  }
  return { relay, known, peer, self, updates, updateListeners, announceShutdown };
}

export function removalPart(node: PartContext & { peer: PeerThread; known: KnownMembers }): void {
  const { peer, known, clock, logger } = node;
  const watch = watchForRemoval({ peer, clock, logger, members: () => known.list, onRemoved: node.leaveCluster });
  node.defer(() => watch.stop());
}

/** Passes the control plane's updates to the parts above, and accepts a promotion. */
export function feedPart(
  node: PartContext & { relay: ClusterRelay; updateListeners: Parameters<Updates>[0][]; promote(): void },
): void {
  const { identity, relay, signal, clock, logger } = node;
  const { id } = identity;
  const listeners = Object.freeze(node.updateListeners);
  let isPromoted = false;
  async function onUpdate(update: MemberUpdate): Promise<void> {
    for (const listener of listeners) listener(update);
    const log = update.members.find((member) => member.id === id)?.log;
    if (log === 'dismissed') await relay.setLogRole(id, 'dismissed', 'none', signal);
    const isAccepted = log === 'held' || (log === 'called' && (await relay.setLogRole(id, 'called', 'held', signal)));
    if (!isAccepted || isPromoted) return;
    isPromoted = true;
    logger.info({ code: 'Promoted' }, 'this node is being promoted to a control-plane node');
    node.promote();
  }
  node.run(memberFeed({ relay, onUpdate, clock, logger: logger.child({ part: 'feed' }) }));
}
