/** Limits the concurrency of queries that may scan every pod in the cluster. */

import { UserSlots } from '../machinery/access/user-slots.ts';
import type { Client } from '../machinery/client/client.ts';
import { failure } from '../machinery/values/status.ts';

export interface Caller {
  /** Undefined for the daemon: its alerts, its list of problems, and commands on its control socket. */
  userName?: string | undefined;
}

export interface QueryRequest extends Caller {
  query: URLSearchParams;
  /** Has the caller's permissions. */
  client: Client;
  signal: AbortSignal;
}

const atOnceMax = 4;

/** Excess requests get 429. The daemon has its own slots, so that users cannot hide problems. */
export function limitConcurrency<Input extends Caller, Result>(
  respond: (requested: Input) => Promise<Result>,
): (requested: Input) => Promise<Result> {
  const ofUsers = new UserSlots(atOnceMax);
  const ofDaemon = new UserSlots(atOnceMax);

  return async (requested) => {
    const release = requested.userName === undefined ? ofDaemon.take('') : ofUsers.take(requested.userName);
    if (!release) {
      throw failure(429, 'TooManyRequests', 'too many requests of this type are already running: try again', {
        retryAfterSeconds: 1,
      });
    }

    try {
      return await respond(requested);
    } finally {
      release();
    }
  };
}
