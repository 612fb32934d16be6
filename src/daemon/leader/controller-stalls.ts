/**
 * Handles a controller that hangs, or crashes repeatedly. Its key is quarantined in the replicated state, for this leader and the next, and an Event on the
 * object says so. After two stalls within an hour this node may be the cause, so it transfers leadership.
 */

import { quarantineMs, quarantineRecords } from '../../cluster/problems/index.ts';
import type { QuarantinedKey } from '../../controllers/key-quarantine.ts';
import { errorCode, KontikiError } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { type Clock, timeoutSignal } from '../../lib/time/clock.ts';
import type { Client } from '../../machinery/client/client.ts';
import { EventRecorder } from '../../machinery/client/events.ts';
import type { Work } from '../../machinery/client/loop-progress.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { versionOf } from '../../machinery/objects/edit-version.ts';
import type { ClusterStore } from '../../store/types.ts';

const recordOf = ({ loop, key }: Pick<Work, 'loop' | 'key'>) => quarantineRecords.at(`${loop}/${key}`);
/** The limit on quarantined keys. Beyond it, the oldest are retried. */
const keysMax = 100;
const writeTimeoutMs = 20_000;

export interface ControllerStallsOptions {
  store: ClusterStore;
  client: Client;
  /** Transfers leadership to another voter, if there is one. */
  handOver: () => Promise<void>;
  clock: Clock;
  logger: Logger;
}

export class ControllerStalls {
  readonly #options: ControllerStallsOptions;
  #lastMs = Number.NEGATIVE_INFINITY;

  constructor(options: ControllerStallsOptions) {
    this.#options = options;
  }

  /** Ignores errors other than 'LoopsStandStill'. */
  async take(error: unknown): Promise<void> {
    if (errorCode(error) !== 'LoopsStandStill' || !(error instanceof KontikiError)) return;
    const { clock, logger, handOver } = this.#options;
    const work = error.fields.work as Work | undefined;
    logger.error({ work, stack: error.fields.stack }, error.message);
    if (work) {
      await this.#quarantine(work).catch((cause: unknown) =>
        logger.error({ error: cause, work }, 'failed to quarantine the object: the controllers may hang on it again'),
      );
    }
    const nowMs = clock.monotonicMs();
    const again = nowMs - this.#lastMs < quarantineMs;
    this.#lastMs = again ? Number.NEGATIVE_INFINITY : nowMs;
    if (!again) return;
    logger.warn({}, 'the controllers stalled twice on this leader: transferring leadership, if there is another voter');
    await handOver();
  }

  async #quarantine(work: Work): Promise<void> {
    const { store, client, clock, logger } = this.#options;
    const signal = timeoutSignal(clock, writeTimeoutMs);
    const { resource, name, namespace } = work.object ?? {};
    let object: KubeObject | undefined;
    if (resource && name) object = await client.get(resource, name, { ...(namespace ? { namespace } : {}), signal });
    const untilMs = clock.wallMs() + quarantineMs;
    const key: QuarantinedKey = { ...work, ...(object ? { version: versionOf(object) } : {}), untilMs };
    const over = quarantineRecords
      .list(store)
      .sort((a, b) => b.untilMs - a.untilMs)
      .filter((each, at) => (each.untilMs <= clock.wallMs() || at >= keysMax - 1) && recordOf(each).key !== recordOf(key).key);
    const operations = [recordOf(key).put(key), ...over.map((each) => recordOf(each).delete())];
    await store.write({ conditions: [], operations }, signal);
    if (!object) return;
    const recorder = new EventRecorder({ client, component: 'kontiki', clock, logger, signal });
    const message =
      `${work.loop} hung or crashed on this object and blocked all controllers. It skips the object until you change it, ` +
      `or until ${new Date(untilMs).toISOString()} at the latest. Fix or delete the object. After any change, such as a new annotation, ${work.loop} retries.`;
    recorder.record(object, 'Warning', 'SetAside', message);
    await recorder.flush();
  }
}
