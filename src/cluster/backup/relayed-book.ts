/** How workers, which hold no state, reach the cluster's record of its backups: through the control socket of a machine that does. */

import { NodeError } from '../../lib/node-error.ts';
import type { BackupRecordRequest } from '../../rpc/messages/backup.ts';
import type { Handlers, RpcClient } from '../../rpc/table.ts';
import type { BackupBook } from './book.ts';

type Answer<Request extends BackupRecordRequest> = Awaited<ReturnType<BackupBook[Request['name']]>>;

export function relayedBook(relay: Pick<RpcClient, 'call'>): BackupBook {
  const call = async <Request extends BackupRecordRequest>(request: Request, signal: AbortSignal): Promise<Answer<Request>> =>
    (await relay.call('POST /cluster/backups', request, signal)).answer as Answer<Request>;
  return {
    read: (signal) => call({ name: 'read', argument: null }, signal),
    moveTurn: (argument, signal) => call({ name: 'moveTurn', argument }, signal),
    setMaker: (argument, signal) => call({ name: 'setMaker', argument }, signal),
    setLast: (argument, signal) => call({ name: 'setLast', argument }, signal),
  };
}

export function bookRoutes(book: BackupBook): Handlers<'POST /cluster/backups'> {
  return {
    'POST /cluster/backups': async ({ name, argument }, signal) => {
      if (name === 'read') return { answer: await book.read(signal) };
      if (name === 'moveTurn') return { answer: await book.moveTurn(argument, signal) };
      if (name === 'setMaker') await book.setMaker(argument, signal);
      else if (name === 'setLast') await book.setLast(argument, signal);
      else throw new NodeError('MemberRefused', `this node runs an older version that does not support the backup call ${name}`);
      return {};
    },
  };
}
