/** An informer for a custom resource whose CRD may not exist yet, or any more. It then retries with backoff. */

import { LoopHealth } from '../../lib/async/loop-health.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Random } from '../../lib/random.ts';
import { Backoff } from '../../lib/time/backoff.ts';
import { type Clock, delayUnlessAborted } from '../../lib/time/clock.ts';
import type { KubeObject } from '../kinds/types.ts';
import type { Resource } from '../resources/resources.ts';
import { isReason } from '../values/status.ts';
import type { Client } from './client.ts';
import { Informer } from './informer.ts';
import { missingRetryMsMax } from './informer-cache.ts';

const pauseMsMin = 1_000;

export interface OptionalInformerOptions<T extends KubeObject> {
  client: Client;
  clock: Clock;
  random: Random;
  logger: Logger;
  resource: Resource<T>;
  onChange: () => void;
  /** The caller's informer of CRDs, if it has one. A CRD that appears then ends the backoff. */
  definitions?: Pick<Informer<KubeObject>, 'onChange'>;
}

export class OptionalInformer<T extends KubeObject> {
  readonly #options: OptionalInformerOptions<T>;
  #informer: Informer<T> | undefined;
  /** Whether the kind was listed, or found not to exist or not to be supported. */
  isKnown = false;

  constructor(options: OptionalInformerOptions<T>) {
    this.#options = options;
  }

  /** Excludes terminating objects. */
  list(): T[] {
    return (this.#informer?.list() ?? []).filter(({ metadata }) => !metadata.deletionTimestamp);
  }

  get(namespace: string | undefined, name: string): T | undefined {
    return this.#informer?.get(namespace, name);
  }

  /** Resolves after the signal was aborted. */
  async start(signal: AbortSignal): Promise<void> {
    const { client, clock, logger, resource, onChange, definitions } = this.#options;
    const backoff = new Backoff(pauseMsMin, missingRetryMsMax);
    const health = new LoopHealth(`the cache of ${resource.resource}`, logger);
    let wake = new AbortController();
    definitions?.onChange(({ type, object }) => {
      if (type === 'deleted' || object.metadata.name !== `${resource.resource}.${resource.group}`) return;
      // The API server may serve the kind only a moment later, so the next pauses are short too.
      backoff.reset();
      wake.abort();
      void this.#informer?.renew();
    }, signal);

    while (!signal.aborted) {
      wake = new AbortController();
      try {
        await client.list(resource, { resourceVersion: '0', signal });
        health.succeeded();
        const informer = new Informer({ ...this.#options, isOptional: true });
        informer.onChange(onChange);
        const ended = informer.start(signal);
        await informer.synced(signal);
        this.#informer = informer;
        this.isKnown = true;
        onChange();
        await ended;
      } catch (error) {
        if (signal.aborted) break;
        if (!isReason(error, 'NotFound')) {
          health.failed(error);
          logger.warn({ resource: resource.resource, error }, 'failed to list custom resources, retrying');
        } else health.succeeded();

        // Only a control plane whose release does not support the kind forbids it.
        if (!this.isKnown && (isReason(error, 'NotFound') || isReason(error, 'Forbidden'))) {
          this.isKnown = true;
          onChange();
        }
        await delayUnlessAborted(clock, backoff.nextMs(), AbortSignal.any([signal, wake.signal]));
      }
      this.#informer = undefined;
    }
    this.#informer = undefined;
    this.isKnown = false;
    health.stopped();
  }
}
