/** Watches the member list through a control-plane node, one line per change. Fails over to another node when that one is lost. */

import { LoopHealth } from '../../../lib/async/loop-health.ts';
import { RepeatingTask } from '../../../lib/async/repeating-task.ts';
import { errorMessage } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import type { MemberUpdate } from '../../../rpc/messages/membership.ts';
import type { ClusterRelay } from './cluster-relay.ts';

const retryMs = 500;
/** Four times the size of a list with a thousand members. A longer line causes a reconnect. */
const lineBytesMax = 1024 * 1024;

export interface MemberFeedOptions {
  relay: Pick<ClusterRelay, 'stream'>;
  /** Calls are serialized. A failure is logged, and the list is sent again. */
  onUpdate: (update: MemberUpdate) => Promise<void>;
  clock: Clock;
  logger: Logger;
}

export function memberFeed({ relay, onUpdate, clock, logger }: MemberFeedOptions): RepeatingTask {
  const health = new LoopHealth('the member list', logger);
  return new RepeatingTask({
    health,
    clock,
    intervalMs: retryMs,
    async run(signal) {
      const response = await relay.stream('GET /cluster/members', undefined, signal);
      for await (const line of lines(response)) {
        await onUpdate(JSON.parse(line) as MemberUpdate);
        // A healthy stream also ends with an error one day.
        health.succeeded();
      }
    },
    onError: (error) => logger.debug({ error: errorMessage(error) }, 'failed to watch the member list'),
  });
}

async function* lines(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<string> {
  let rest = Buffer.alloc(0);
  for await (const chunk of chunks) {
    rest = Buffer.concat([rest, chunk]);
    for (let end = rest.indexOf(10); end >= 0; end = rest.indexOf(10)) {
      yield rest.subarray(0, end).toString();
      rest = rest.subarray(end + 1);
    }
    if (rest.length > lineBytesMax) throw new Error(`a line is longer than ${lineBytesMax} bytes`);
  }
}
