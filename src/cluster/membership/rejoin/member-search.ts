/**
 * Finds the cluster again after all members that this node knows were replaced. While it has a link to a control-plane node, the
 * node stores the public key of the cluster's CA. Without one, it queries the unknown peers that it meets for a signed member list.
 */
import type { NodeConfig, NodePaths } from '../../../config/config.ts';
import { type Identity, saveIdentity } from '../../../data-dir/identity.ts';
import type { Host } from '../../../host/host.ts';
import { abortable } from '../../../lib/async/deferred.ts';
import { errorMessage } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import { randomBytes } from '../../../lib/random.ts';
import type { Member, Neighbors } from '../../../peer/peer-protocol.ts';
import { holdsState } from '../../../records/cluster-records.ts';
import { decodePeerResponse, encodePeerRequest, type SendPeerRequest } from '../../../rpc/peer-requests.ts';
import type { Stranger } from '../../../transport/types.ts';
import { Reconciler } from '../../part.ts';
import { membershipFileWriter } from '../membership-file.ts';
import { isSignedBy } from './signed-members.ts';

const roundMs = 5_000;
/** The interval until a new node has requested the key. */
const firstRoundMs = 1_000;
/** A node trusts a rotated CA for at most this much longer, if it is connected. */
const keyRefreshMs = 300_000;

interface SearchDeps {
  identity: Identity;
  sendRequest: SendPeerRequest;
  host: Pick<Host, 'random'>;
  logger: Logger;
}

/** The current control-plane nodes. Undefined unless a stranger proves that it speaks for this node's cluster. */
export async function queryStrangers(deps: SearchDeps, strangers: readonly Stranger[]): Promise<Member[] | undefined> {
  const { identity, sendRequest, host, logger } = deps;
  const { caPublicKey } = identity;
  if (caPublicKey === undefined || strangers.length === 0) return undefined;

  const nonce = randomBytes(host.random, 16).toString('hex');
  const lists = strangers.map(async ({ id, address }) => {
    const { response } = await sendRequest(address, encodePeerRequest({ type: 'members', nonce }), id);
    const signed = decodePeerResponse('members', response)?.signed;
    if (!signed || !isSignedBy(caPublicKey, { from: identity.id, nonce }, signed)) throw new Error(`${address} has no proof`);
    return signed.members;
  });
  return await Promise.any(lists).catch(({ errors }: AggregateError) => {
    logger.debug({ errors: errors.map(errorMessage) }, 'no unknown peer has returned the members of this cluster');
    return undefined;
  });
}

export interface MemberSearchOptions extends SearchDeps {
  config: Pick<NodeConfig, 'dataDir' | 'noteFile'>;
  paths: NodePaths;
  /** The members that are known now. */
  members: () => Member[];
  neighbors: () => Promise<Neighbors>;
  onFound: (members: Member[]) => void;
  host: Host;
  signal: AbortSignal;
}

export function memberSearch(options: MemberSearchOptions): Reconciler {
  const { identity, paths, members, neighbors, sendRequest, onFound, host, logger } = options;
  const clock = host.alignedClock;
  const writeNote = membershipFileWriter({ ...options, clock });
  const controlPlane = () => members().filter((member) => member.id !== identity.id && holdsState(member));
  let refreshedMs: number | undefined;

  async function refreshKey({ id, addresses: [address = ''] }: Member, signal: AbortSignal): Promise<void> {
    const { from, response } = await abortable(sendRequest(address, encodePeerRequest({ type: 'ca' }), id), signal);
    if (from !== id) return;

    const caPublicKey = decodePeerResponse('ca', response)?.publicKey;
    if (caPublicKey !== undefined && caPublicKey !== identity.caPublicKey) {
      saveIdentity(host.files, paths, { ...identity, caPublicKey });
      identity.caPublicKey = caPublicKey;
      writeNote(members());
    }
    refreshedMs = clock.monotonicMs();
  }

  async function reconcile(signal: AbortSignal): Promise<void> {
    const known = controlPlane();
    if (known.length === 0) return;

    const { connected, strangers } = await abortable(neighbors(), signal);
    const linked = known.find(({ id }) => connected.includes(id));
    if (linked) {
      if (refreshedMs === undefined || clock.monotonicMs() - refreshedMs >= keyRefreshMs) await refreshKey(linked, signal);
      return;
    }

    const found = await abortable(queryStrangers(options, strangers), signal);
    if (!found) return;
    logger.info(
      { code: 'MembersFound' },
      "the control-plane nodes have changed; connecting to those that the cluster's CA lists",
    );
    onFound(found);
  }

  const isNew = () => refreshedMs === undefined && identity.caPublicKey === undefined && controlPlane().length > 0;
  return new Reconciler({
    name: 'the member search',
    clock,
    logger,
    intervalMs: () => (isNew() ? firstRoundMs : roundMs),
    reconcile,
    // The usual causes, a lost link or a full disk, are reported elsewhere.
    failure: (error) => logger.debug({ error: errorMessage(error) }, 'the member search failed; retrying'),
  });
}
