/**
 * Queries the other members for how far this node's log was persisted. A rolled-back disk looks intact, and a new leader would silently
 * refill it, although promised votes and entries may be gone.
 */
import type { Clock } from '../../../lib/time/clock.ts';
import type { Member } from '../../../peer/peer-protocol.ts';
import type { SendPeerRequest } from '../../../rpc/peer-requests.ts';
import { decodePeerResponse, encodePeerRequest } from '../../../rpc/peer-requests.ts';

/** Live members respond in milliseconds, or seconds under load. A start waits this long only if all others are unreachable. */
const timeoutMs = 5_000;
const addressesMax = 4;

/** The last index that was on disk; undefined when no member knows, as after a power failure of all nodes. */
export async function requestConfirmed(
  id: string,
  members: readonly Member[],
  sendRequest: SendPeerRequest,
  clock: Clock,
): Promise<number | undefined> {
  const others = members.filter((member) => member.id !== id && member.log !== 'none');
  const responses = others.flatMap((member) =>
    member.addresses.slice(0, addressesMax).map((address) => indexSeenBy(member.id, address, sendRequest)),
  );
  const { promise: late, resolve } = Promise.withResolvers<undefined>();
  const timer = clock.setTimer(timeoutMs, () => resolve(undefined));
  try {
    // Any member that receives this node's heartbeats has the latest.
    return await Promise.race([Promise.any(responses).catch(() => undefined), late]);
  } finally {
    timer.cancel();
  }
}

async function indexSeenBy(member: string, address: string, sendRequest: SendPeerRequest): Promise<number> {
  const { from, response } = await sendRequest(address, encodePeerRequest({ type: 'logged' }), member);
  const index = from === member ? decodePeerResponse('logged', response)?.index : undefined;
  if (index === undefined) throw new Error('the member did not report a log index');
  return index;
}
