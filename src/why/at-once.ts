/** Questions that may look at every pod of the cluster are answered a few at a time. */

import type { Client } from '../machinery/client/client.ts';
import { failure } from '../machinery/status.ts';

export interface Question {
  query: URLSearchParams;
  /** Has the rights of whoever asks. */
  client: Client;
  signal: AbortSignal;
}

const atOnceMax = 4;

/** Further ones get 429. */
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
