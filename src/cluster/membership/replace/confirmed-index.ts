/**
 * What the other members remember of this machine's log. A disk that was put back to an earlier state looks sound, and a new leader would fill it up
 * without a word, although votes and entries that were promised may be gone.
 */
import type { Clock } from '../../../lib/clock.ts';
import type { Member } from '../../../peer/peer-protocol.ts';
import type { AskPeer } from '../../../rpc/questions.ts';
import { decodeAnswer, encodeQuestion } from '../../../rpc/questions.ts';

/** Those who live answer in milliseconds, on a busy machine in seconds. Only where all others are cut off does a start take so long. */
const patienceMs = 5_000;
const addressesMax = 4;

/** The entry up to which the log was on disk; undefined when nobody can tell, as after a power failure of all machines. */
export async function askConfirmed(
  id: string,
  members: readonly Member[],
  ask: AskPeer,
  clock: Clock,
): Promise<number | undefined> {
  const others = members.filter((member) => member.id !== id && member.log !== 'none');
  const told = others.flatMap((member) =>
    member.addresses.slice(0, addressesMax).map((address) => heardBy(member.id, address, ask)),
  );
  const { promise: late, resolve } = Promise.withResolvers<undefined>();
  const timer = clock.setTimer(patienceMs, () => resolve(undefined));
  try {
    // Whoever has heard this machine's heartbeats has heard the latest.
    return await Promise.race([Promise.any(told).catch(() => undefined), late]);
  } finally {
    timer.cancel();
  }
}

async function heardBy(member: string, address: string, ask: AskPeer): Promise<number> {
  const { from, answer } = await ask(address, encodeQuestion({ type: 'logged' }), member);
  const index = from === member ? decodeAnswer('logged', answer)?.index : undefined;
  if (index === undefined) throw new Error('the member did not report a log index');
  return index;
}
