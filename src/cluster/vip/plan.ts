/** Who should lead when the leader is not in the network of the address that the machines share. Pure. */
import type { ConsensusStatus } from '../../consensus/types.ts';
import { bitsOf, firstOf, parseAddress } from '../../lib/addresses.ts';
import type { MemberRecord } from '../../records/cluster-records.ts';

/** Only the addresses of other machines' networks are known. Those of homes and offices are usually this large. */
const usualBits = { 32: 24, 128: 64 };

/** The most advanced living voter whose address is near. Undefined: leadership stays. */
export function successorFor(
  ip: string,
  { id, membership, progress }: Pick<ConsensusStatus, 'id' | 'membership' | 'progress'>,
  members: readonly Pick<MemberRecord, 'id' | 'apiAddress'>[],
): string | undefined {
  const networkOf = (text: string) => {
    const address = parseAddress(text);
    return address === undefined ? undefined : firstOf(address, usualBits[bitsOf(address)]);
  };
  const near = new Set(members.filter(({ apiAddress }) => networkOf(apiAddress) === networkOf(ip)).map((member) => member.id));
  const able = membership.voters.filter((voter) => voter !== id && near.has(voter) && progress[voter]?.active);
  return able.sort((a, b) => (progress[b]?.match ?? 0) - (progress[a]?.match ?? 0))[0];
}
