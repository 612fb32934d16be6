/**
 * Records Events. Recording never throws or blocks: events go through a bounded queue, and new ones are dropped when it is full.
 * A repeated event updates the stored one's count and lastTimestamp. Repetitions of a queued event are sent together.
 * Queued events are written concurrently, so that they share log entries.
 */

import { retry } from '../../lib/async/retry.ts';
import { BoundedMap } from '../../lib/collections/bounded-map.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { cutText } from '../../lib/text/cut-text.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { type Finding, findingAnnotation } from '../diagnosis/findings.ts';
import type { KubeObject } from '../kinds/types.ts';
import { events } from '../resources/resources.ts';
import { isReason, StatusError } from '../values/status.ts';
import { timestamp } from '../values/timestamps.ts';
import type { Client } from './client.ts';
import { EventCorrelator } from './event-correlation.ts';

export interface EventRecorderOptions {
  readonly client: Client;
  /** The reporting component, for example `replicaset-controller`. */
  readonly component: string;
  /** The node, for per-node components. */
  readonly host?: string;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Stops sending; queued events are dropped. `flush` first to keep them. */
  readonly signal?: AbortSignal;
}

interface Occurrence {
  about: KubeObject;
  type: 'Normal' | 'Warning';
  reason: string;
  message: string;
  fieldPath: string | undefined;
  /** The finding as JSON. */
  finding: string | undefined;
  firstMs: number;
  lastMs: number;
  /** The occurrences that are not yet written. */
  count: number;
}

interface Written {
  name: string;
  count: number;
  finding: string | undefined;
}

const queuedMax = 1_000;
/** How many written events are cached for deduplication. */
const writtenMax = 4_096;
const attemptsMax = 5;
const retryMs = 200;
const messageLengthMax = 1_024;
/** The counter in event names has five hex digits. */
const namesMax = 0x100000;
/** The most events in flight. Further ones follow in the next batch. */
const batchMax = 32;
/** The pause after a batch, as a multiple of the time that it took to write. */
const pauseShare = 4;
const pauseMsMax = 250;
/** How long a stopping process waits for its events. Without quorum they are dropped then. */
export const eventFlushMsMax = 1_000;

export class EventRecorder {
  readonly #options: EventRecorderOptions;
  readonly #queued = new Map<string, Occurrence>();
  readonly #written: Map<string, Written>;
  #sending: Promise<void> | undefined;
  #isFlushing = false;
  #endPause: (() => void) | undefined;
  readonly #correlator: EventCorrelator;
  #names = 0;
  /** Events dropped since the queue became full. */
  #dropped = 0;

  /** With `shared`, both use the same caches for deduplication. Full ones take 3 MiB. */
  constructor(options: EventRecorderOptions, shared?: EventRecorder) {
    this.#options = options;
    this.#correlator = shared ? shared.#correlator : new EventCorrelator(options.clock);
    this.#written = shared ? shared.#written : new BoundedMap('written Events', writtenMax);
    // Other components may record events about objects with the same name at the same moment, so each starts with another number.
    for (const character of options.component) this.#names = (this.#names * 31 + character.charCodeAt(0)) % namesMax;
  }

  /** `fieldPath` names a part of the object, for example `spec.containers{web}`. `finding` is the machine-readable message. */
  record(
    about: KubeObject,
    type: 'Normal' | 'Warning',
    reason: string,
    message: string,
    fieldPath?: string,
    finding?: Finding,
  ): void {
    const { component, clock, logger, signal } = this.#options;
    if (signal?.aborted) return;
    const nowMs = clock.wallMs();
    const text = shortened(message);
    const found = finding && JSON.stringify(finding, (_, value) => (typeof value === 'string' ? shortened(value) : value));
    const { uid, namespace, name } = about.metadata;
    const object = `${component} ${about.kind} ${uid ?? `${namespace}/${name}`}`;
    // The reports of a long pull would otherwise use up the object's limit, and hide the events that follow.
    const correlated =
      finding?.type === 'pull-progress'
        ? { key: JSON.stringify([object, finding.image]), message: text }
        : this.#correlator.correlate({ object, type, reason, message: text, fieldPath });
    if (!correlated) return;
    const { key, message: reported } = correlated;
    const queued = this.#queued.get(key);
    if (queued) {
      queued.count += 1;
      queued.lastMs = nowMs;
      queued.message = reported;
      queued.finding = found;
      return;
    }
    if (this.#queued.size >= queuedMax) {
      if (this.#dropped++ === 0) logger.warn({ reason, name, namespace }, 'event queue is full, dropping events');
      return;
    }
    this.#queued.set(key, {
      about,
      type,
      reason,
      message: reported,
      fieldPath,
      finding: found,
      firstMs: nowMs,
      lastMs: nowMs,
      count: 1,
    });
    this.#sending ??= this.#sendAll();
  }

  /** Sends without pauses. Resolves when all events recorded so far are written or dropped. */
  async flush(): Promise<void> {
    while (this.#sending) {
      this.#isFlushing = true;
      this.#endPause?.();
      await this.#sending;
    }
  }

  async #sendAll(): Promise<void> {
    const { clock, logger, signal } = this.#options;
    // Let the caller continue with its own work first.
    await Promise.resolve();

    while (this.#queued.size > 0 && !signal?.aborted) {
      const batch = [...this.#queued.entries().take(batchMax)];
      for (const [key] of batch) this.#queued.delete(key);

      const startMs = clock.monotonicMs();
      await Promise.all(batch.map(([key, occurrence]) => this.#send(key, occurrence)));
      await this.#awaitNextBatch(clock.monotonicMs() - startMs);
    }

    this.#sending = undefined;
    this.#isFlushing = false;
    if (this.#dropped > 0) logger.warn({ dropped: this.#dropped }, 'event queue is accepting events again');
    this.#dropped = 0;
  }

  /** The busier the server, the longer the pause, and so the larger the next batch. An event that finds no backlog never waits. */
  async #awaitNextBatch(tookMs: number): Promise<void> {
    const { size } = this.#queued;
    if (tookMs === 0 || size === 0 || size >= batchMax || this.#isFlushing) return;

    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = this.#options.clock.setTimer(Math.min(tookMs * pauseShare, pauseMsMax), resolve);
    this.#endPause = resolve;
    await promise;
    timer.cancel();
  }

  async #send(key: string, occurrence: Occurrence): Promise<void> {
    const { clock, logger, signal } = this.#options;
    const isRetryable = (error: unknown) =>
      !(error instanceof StatusError) || error.code >= 500 || error.code === 429 || isReason(error, 'AlreadyExists');
    const delayMs = (attempt: number) => retryMs * attempt;

    try {
      await retry({ clock, delayMs, attemptsMax, isRetryable, signal }, () => this.#write(key, occurrence));
    } catch (error) {
      if (signal?.aborted) return;
      // The namespace may be terminating, in which case the event would have no readers.
      logger.debug(
        { reason: occurrence.reason, name: occurrence.about.metadata.name, error },
        'failed to write event, dropping it',
      );
    }
  }

  async #write(key: string, occurrence: Occurrence): Promise<void> {
    const { client, signal } = this.#options;
    const namespace = occurrence.about.metadata.namespace || 'default';
    const options = { namespace, ...(signal ? { signal } : {}) };
    const known = this.#written.get(key);
    if (known) {
      const count = known.count + occurrence.count;
      try {
        const { lastMs, message, finding } = occurrence;
        const metadata = { annotations: { [findingAnnotation]: finding ?? null } };
        const changes = { count, lastTimestamp: timestamp(lastMs), message, ...(finding !== known.finding && { metadata }) };
        await client.patch(events, known.name, 'merge', changes, options);
        this.#written.set(key, { name: known.name, count, finding });
        return;
      } catch (error) {
        if (!isReason(error, 'NotFound')) throw error;
        this.#written.delete(key);
      }
    }
    const name = this.#name(occurrence);
    const { count, finding } = occurrence;
    const annotations = finding === undefined ? {} : { annotations: { [findingAnnotation]: finding } };
    await client.create(events, { ...this.#body(occurrence), metadata: { name, namespace, ...annotations } }, options);
    this.#written.set(key, { name, count, finding });
  }

  #body(occurrence: Occurrence) {
    const { component, host } = this.#options;
    const { about, fieldPath } = occurrence;
    const { namespace, name, uid, resourceVersion } = about.metadata;
    return {
      involvedObject: {
        apiVersion: about.apiVersion,
        kind: about.kind,
        name,
        ...(namespace ? { namespace } : {}),
        ...(uid ? { uid } : {}),
        ...(resourceVersion ? { resourceVersion } : {}),
        ...(fieldPath ? { fieldPath } : {}),
      },
      type: occurrence.type,
      reason: occurrence.reason,
      message: occurrence.message,
      source: { component, ...(host ? { host } : {}) },
      reportingComponent: component,
      reportingInstance: host ?? '',
      firstTimestamp: timestamp(occurrence.firstMs),
      lastTimestamp: timestamp(occurrence.lastMs),
      count: occurrence.count,
    };
  }

  /** The object's name with a hexadecimal suffix: the time, and a number that is unique at that time. */
  #name(occurrence: Occurrence): string {
    this.#names = (this.#names + 1) % namesMax;
    const suffix = `${occurrence.firstMs.toString(16)}${this.#names.toString(16).padStart(5, '0')}`;
    return `${occurrence.about.metadata.name.slice(0, 230)}.${suffix}`;
  }
}

const shortened = (text: string) => (text.length > messageLengthMax ? `${cutText(text, messageLengthMax - 3)}...` : text);
