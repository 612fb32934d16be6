/** Who answers for the address that the machines share, for `kontiki status`. */
import { decodeJson } from '../../lib/bytes.ts';
import type { AddressTrouble } from '../../machinery/settings/address-trouble.ts';
import { type MemberRecord, memberKey } from '../../records/cluster-records.ts';
import type { SharedAddressStatus } from '../../rpc/messages/status.ts';
import type { FollowedSettings } from '../settings/node.ts';
import type { StateReplica } from '../state/state-replica.ts';

/** Undefined: the machines share none. */
export function sharedAddressStatus(
  { local, lastStatus }: Pick<StateReplica, 'local' | 'lastStatus'>,
  { sharedAddress: address }: Pick<FollowedSettings, 'sharedAddress'>,
  trouble: AddressTrouble | undefined,
): SharedAddressStatus | undefined {
  if (address === undefined) return undefined;
  const record = lastStatus?.leader === undefined ? undefined : local.get(memberKey(lastStatus.leader));
  return {
    address,
    ...(record && { machine: decodeJson<MemberRecord>(record.value).nodeName }),
    ...(trouble && { trouble }),
  };
}
