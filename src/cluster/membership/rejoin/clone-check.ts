/** A node at a new IP address may be a clone. A handshake with a member reveals that before any pod starts: see transport/clones.ts. */
import { hasMoved } from '../../../data-dir/clone-file.ts';
import { abortable } from '../../../lib/async/deferred.ts';
import { type Clock, timeoutSignal } from '../../../lib/time/clock.ts';
import type { Member } from '../../../peer/peer-protocol.ts';
import type { MemberRecord } from '../../../records/cluster-records.ts';
import { isWorker } from '../../../records/links.ts';
import { encodePeerRequest, type SendPeerRequest } from '../../../rpc/peer-requests.ts';

/** After this the node starts. If it is a clone, it is refused at its first contact. */
const timeoutMs = 2_000;
const addressesMax = 6;

/** A refusal ends the daemon before this resolves. */
export async function greetIfMoved(
  self: MemberRecord,
  members: readonly Member[],
  sendRequest: SendPeerRequest,
  clock: Clock,
): Promise<void> {
  if (!hasMoved(members, self.id, self.apiAddress)) return;

  const greetings = members
    .filter(({ id }) => id !== self.id)
    .sort((a, b) => Number(isWorker(a)) - Number(isWorker(b)))
    .flatMap(({ addresses }) => addresses)
    .slice(0, addressesMax)
    .map((address) => sendRequest(address, encodePeerRequest({ type: 'hello' })));
  // Unreachable members must not keep a node from starting.
  await abortable(Promise.any(greetings), timeoutSignal(clock, timeoutMs)).catch(() => undefined);
}
