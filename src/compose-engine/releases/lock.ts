/** One command at a time works on a project: the holder of its newest record, for as long as that is unfinished. */

import { randomUUID } from 'node:crypto';
import { assert } from '../../lib/assert.ts';
import { poll } from '../../lib/async/poll.ts';
import { RepeatingTask } from '../../lib/async/repeating-task.ts';
import { errorMessage } from '../../lib/errors.ts';
import { timeoutSignal } from '../../lib/time/clock.ts';
import type { Secret } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import { ifFound, isReason } from '../../machinery/values/status.ts';
import { holderAnnotation, releaseLeaseMs, stateAnnotation, transitions } from '../../machinery/workloads/compose-release.ts';
import { despiteOutage } from '../project/outage.ts';
import { failed, type Session } from '../session.ts';
import { isUnfinished } from './history.ts';
import { type Body, type ReleaseRecord, recordOf, recordsOf, removeRecords, secretOf } from './records.ts';

const renewedAnnotation = 'kontiki.io/compose-release-renewed';
const renewMs = 4_000;
/** A renewal that is younger is not repeated, since each one stores the whole record. */
const freshMs = 1_000;
const pollMs = 1_000;

const holderOf = ({ metadata }: Secret) => metadata.annotations?.[holderAnnotation];

function annotated(secret: Secret, added: Record<string, string>): Secret {
  return { ...secret, metadata: { ...secret.metadata, annotations: { ...secret.metadata.annotations, ...added } } };
}

/** Takes over an abandoned release, or else creates the next one. EngineError if another command outlasts `limitMs`. */
export async function acquire(api: Session, project: string, limitMs: number, signal: AbortSignal): Promise<ReleaseLock> {
  const { client, namespace, clock } = api;
  const holder = randomUUID();
  let seen: { version: string | undefined; atMs: number } | undefined;

  async function attempt(): Promise<Secret | undefined> {
    const newest = (await recordsOf(api, project)).at(-1);
    if (!newest || !isUnfinished(newest)) {
      const next = secretOf(project, { number: (newest?.number ?? 0) + 1, state: 'pending', description: '' }, holder);
      return client.create(r.secrets, next, { namespace });
    }

    if (holderOf(newest.secret)) {
      const version = newest.secret.metadata.resourceVersion;
      if (!seen) api.reporter.warn(`waiting for release ${newest.number} of ${project}, which another command has started`);
      if (!seen || seen.version !== version) seen = { version, atMs: clock.monotonicMs() };
      if (clock.monotonicMs() - seen.atMs < releaseLeaseMs) return undefined;
    }
    return client.update(r.secrets, annotated(newest.secret, { [holderAnnotation]: holder }));
  }

  const secret = await poll({ clock, intervalMs: pollMs, timeoutMs: limitMs + releaseLeaseMs, signal }, () =>
    attempt().catch((error: unknown) => {
      // Another command was faster.
      if (!isReason(error, 'AlreadyExists') && !isReason(error, 'Conflict')) throw error;
      return undefined;
    }),
  );
  if (!secret) throw failed(`nothing was changed: another release of ${project} is in progress; try again later`);
  return new ReleaseLock(api, project, secret);
}

export class ReleaseLock {
  /** As it was when the lock was acquired. */
  readonly record: ReleaseRecord;
  readonly #api: Session;
  readonly #project: string;
  readonly #lost = new AbortController();
  readonly #renewal: RepeatingTask;
  #state: ReleaseRecord['state'];

  constructor(api: Session, project: string, secret: Secret) {
    this.record = recordOf(secret);
    this.#state = this.record.state;
    this.#api = api;
    this.#project = project;

    const onError = (error: unknown) => {
      const fix = 'check the cluster with kontiki status, and run the command again';
      this.#lost.abort(
        failed(`cannot continue, since the project's lock was not renewed: ${errorMessage(error)}; ${fix}`, error),
      );
    };
    this.#renewal = new RepeatingTask({
      health: undefined,
      clock: api.clock,
      intervalMs: renewMs,
      run: () => this.renew(),
      onError,
    });
    this.#renewal.start();
  }

  /** Aborts when the lock cannot be renewed. */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** Rejects if the lock is lost. Call it before writes, since the process may have been suspended. */
  renew(): Promise<void> {
    return this.#update((secret) => {
      // The monotonic clock stands still while the host sleeps.
      const nowMs = this.#api.clock.wallMs();
      const isFresh = Math.abs(nowMs - Date.parse(secret.metadata.annotations?.[renewedAnnotation] ?? '')) < freshMs;
      return isFresh ? secret : annotated(secret, { [renewedAnnotation]: new Date(nowMs).toISOString() });
    });
  }

  /** Any state but `pending` releases the lock. Without `body`, the record keeps its content and so its author. */
  async move(event: keyof typeof transitions, body?: Body): Promise<void> {
    const { from, to } = transitions[event];
    assert(
      from.some((state) => state === this.#state),
      `a release that is ${this.#state} cannot ${event}`,
    );
    if (to !== 'pending') await this.stop();

    const holder = to === 'interrupted' ? '' : holderOf(this.record.secret)!;
    const next = body && secretOf(this.#project, { ...body, state: to, number: this.record.number }, holder, this.#api.reporter);
    await this.#update((present) =>
      next
        ? { ...next, metadata: { ...present.metadata, ...next.metadata } }
        : annotated(present, { [stateAnnotation]: to, [holderAnnotation]: holder }),
    );
    this.#state = to;
  }

  /** For a release that has changed nothing. */
  async discard(): Promise<void> {
    await this.stop();
    await this.renew();
    await removeRecords(this.#api, [this.record]);
  }

  stop(): Promise<void> {
    return this.#renewal.stop();
  }

  #update(change: (secret: Secret) => Secret): Promise<void> {
    const { client, namespace, clock } = this.#api;
    const { secret, number } = this.record;
    return despiteOutage(this.#api, async () => {
      this.lost.throwIfAborted();
      const options = { namespace, signal: timeoutSignal(clock, releaseLeaseMs / 2) };
      const present = await ifFound(client.get(r.secrets, secret.metadata.name, options));
      if (!present || holderOf(present) !== holderOf(secret)) throw failed(`release ${number} has expired or was removed`);
      const next = change(present);
      if (next !== present) await client.update(r.secrets, next, options);
    });
  }
}
