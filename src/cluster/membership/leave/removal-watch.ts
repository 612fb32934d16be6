/**
 * Detects that this node was removed from the cluster. The others disconnect a removed peer at once, so it may never see its
 * record disappear. When members refuse its connections, it checks with them whether it is still a member. They respond only after a
 * quorum has confirmed it.
 */

import { errorMessage } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import type { Member } from '../../../peer/peer-protocol.ts';
import type { PeerThread } from '../../../peer/peer-thread-handle.ts';
import type { SendPeerRequest } from '../../../rpc/peer-requests.ts';
import { decodePeerResponse, encodePeerRequest } from '../../../rpc/peer-requests.ts';
import { Reconciler } from '../../part.ts';

const intervalMs = 2_000;
/** How many are queried in one round; the next round queries others. */
const requestsMax = 3;
const addressesMax = 4;

export interface RemovalWatchOptions {
  clock: Clock;
  logger: Logger;
  /** Members that do not accept this peer as a member. */
  refusers: () => Promise<Member[]>;
  sendRequest: SendPeerRequest;
  onRemoved: (reportedBy: string) => void;
}

export class RemovalWatch extends Reconciler {
  readonly #options: RemovalWatchOptions;
  #misses = 0;
  #removed = false;

  constructor(options: RemovalWatchOptions) {
    const failure = "failed to check this node's membership; retrying";
    super({ ...options, name: "the node's membership", intervalMs, reconcile: () => this.round(), failure });
    this.#options = options;
  }

  async round(): Promise<void> {
    const { refusers, onRemoved } = this.#options;
    const members = this.#removed ? [] : await refusers();
    if (members.length === 0) {
      this.#misses = 0;
      return;
    }
    // Skips the first round, because other members may not know a new node yet.
    const first = this.#misses++ * requestsMax;
    if (first === 0) return;
    const requested = Array.from(
      { length: Math.min(requestsMax, members.length) },
      (_, n) => members[(first + n) % members.length],
    );
    const responds = await Promise.all(requested.map((member) => this.#isMember(member as Member)));
    const denial = responds.indexOf(false);
    if (denial < 0 || this.#removed) return;
    this.#removed = true;
    onRemoved((requested[denial] as Member).nodeName);
  }

  /** Undefined when the member did not respond. */
  async #isMember({ id, addresses, nodeName }: Member): Promise<boolean | undefined> {
    const { sendRequest, logger } = this.#options;
    for (const address of addresses.slice(0, addressesMax)) {
      try {
        const { from, response } = await sendRequest(address, encodePeerRequest({ type: 'standing' }), id);
        if (from === id) return decodePeerResponse('standing', response)?.member;
      } catch (error) {
        logger.debug({ nodeName, address, error: errorMessage(error) }, 'a member did not respond to the membership check');
      }
    }
    return undefined;
  }
}

/** Watches whether this peer still belongs to its cluster. */
export function watchForRemoval(context: {
  peer: PeerThread;
  /** The members that are known now. */
  members: () => Member[];
  onRemoved: () => Promise<void>;
  clock: Clock;
  logger: Logger;
}): RemovalWatch {
  const { peer, members, onRemoved, clock, logger } = context;
  const refusers = async (): Promise<Member[]> => {
    const ids = new Set(await peer.call('refusedBy', null));
    return members().filter(({ id }) => ids.has(id));
  };
  const watch = new RemovalWatch({
    clock,
    logger,
    refusers,
    sendRequest: (address, request, member) => peer.call('request', { address, request, peer: member }),
    onRemoved: (reportedBy) => {
      logger.warn({ toldBy: reportedBy }, 'a member reports that this node was removed');
      onRemoved().catch((error: unknown) => logger.error({ error }, 'failed to clean up completely after leaving the cluster'));
    },
  });
  watch.start();
  return watch;
}
