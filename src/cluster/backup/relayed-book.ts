/** How workers, which hold no state, reach the cluster's record of its backups: through the control socket of a machine that does. */

import { NodeError } from '../../lib/node-error.ts';
import type { ControlRoutes } from '../../rpc/control-server.ts';
import type { ClusterRelay } from '../membership/workers/cluster-relay.ts';
import type { BackupBook } from './book.ts';

const path = '/cluster/backups';

export function relayedBook(relay: Pick<ClusterRelay, 'call'>): BackupBook {
  const call = <T>(name: keyof BackupBook, argument: unknown, signal: AbortSignal) =>
    relay.call<{ answer: T }>('POST', path, { name, argument }, signal).then(({ answer }) => answer);
  return {
    read: (signal) => call('read', null, signal),
    moveTurn: (change, signal) => call('moveTurn', change, signal),
    setMaker: (change, signal) => call('setMaker', change, signal),
    setLast: (last, signal) => call('setLast', last, signal),
  };
}

export function bookRoutes(book: BackupBook): ControlRoutes {
  const calls: Record<string, (argument: never, signal: AbortSignal) => Promise<unknown>> = {
    read: (_, signal) => book.read(signal),
    moveTurn: (change, signal) => book.moveTurn(change, signal),
    setMaker: (change, signal) => book.setMaker(change, signal),
    setLast: (last, signal) => book.setLast(last, signal),
  };
  return {
    [`POST ${path}`]: async (body, signal) => {
      const { name = '', argument } = body as { name?: string; argument?: unknown };
      const call = Object.hasOwn(calls, name) ? calls[name] : undefined;
      if (!call)
        throw new NodeError('MemberRefused', `this node runs an older version that does not support the backup call ${name}`);
      return { answer: await call(argument as never, signal) };
    },
  };
}
