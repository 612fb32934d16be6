/** Watches the member list through a control-plane node, one line per change. Fails over to another node when that one is lost. */
import { type Clock, delay } from '../../../lib/clock.ts';
import { errorMessage } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logger.ts';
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

export class MemberFeed {
  readonly #options: MemberFeedOptions;
  #running: { abort: AbortController; ended: Promise<void> } | undefined;

  constructor(options: MemberFeedOptions) {
    this.#options = options;
  }

  start(): void {
    if (this.#running) return;
    const abort = new AbortController();
    this.#running = { abort, ended: this.#watch(abort.signal) };
  }

  async stop(): Promise<void> {
    const running = this.#running;
    this.#running = undefined;
    running?.abort.abort(new Error('stopped'));
    await running?.ended;
  }

  async #watch(signal: AbortSignal): Promise<void> {
    const { relay, onUpdate, clock, logger } = this.#options;
    while (!signal.aborted) {
      try {
        const answer = await relay.stream('GET /cluster/members', undefined, signal);
        for await (const line of lines(answer)) await onUpdate(JSON.parse(line) as MemberUpdate);
      } catch (error) {
        if (!signal.aborted) logger.debug({ error: errorMessage(error) }, 'failed to watch the member list');
      }
      // This rejects only when the feed is stopped, which ends the loop.
      await delay(clock, retryMs, signal).catch(() => undefined);
    }
  }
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
