/** Limits the concurrency of queries that may scan every pod in the cluster. */

import type { Client } from '../machinery/client/client.ts';
import { failure } from '../machinery/status.ts';

export interface Question {
  query: URLSearchParams;
  /** Has the caller's permissions. */
  client: Client;
  signal: AbortSignal;
}

const atOnceMax = 4;

/** Excess requests get 429. */
export function fewAtOnce<Asked, Answer>(answer: (asked: Asked) => Promise<Answer>): (asked: Asked) => Promise<Answer> {
  let underWay = 0;
  return async (asked) => {
    if (underWay >= atOnceMax) {
      throw failure(429, 'TooManyRequests', `${atOnceMax} requests of this type are already running: try again`, {
        retryAfterSeconds: 1,
      });
    }
    underWay += 1;
    try {
      return await answer(asked);
    } finally {
      underWay -= 1;
    }
  };
}
