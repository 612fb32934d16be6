/** Publishes a control-plane node's view of the members: to `members.json`, the membership file and the transport. */

import { retriedWriter } from '../../data-dir/retried-write.ts';
import type { Member } from '../../peer/peer-protocol.ts';
import { membersIn } from '../../records/recorded-members.ts';
import type { StoreReader } from '../../store/types.ts';
import type { DaemonContext } from '../context.ts';
import { membershipFileWriter } from './membership-file.ts';

/** The result is called from a store listener, so it must not throw. The transport gets the members even if the disk is full. */
export function memberListPublisher(
  context: DaemonContext & { signal: AbortSignal },
  connect: (members: Member[]) => void,
): (members: Member[]) => void {
  const { host, paths } = context;
  const write = retriedWriter(context, paths.members, 'failed to save the member list; retrying');
  const writeNote = membershipFileWriter(context);
  let last = '';
  return (members) => {
    const text = JSON.stringify(members);
    if (text === last) return;
    last = text;
    write(() => host.files.write(paths.members, text));
    writeNote(members);
    connect(members);
  };
}

export function membersOf(store: StoreReader): Member[] {
  return membersIn(store).map(({ id, addresses, nodeName, log }) => ({ id, addresses, nodeName, log }));
}
