/**
 * The restores that this node runs. They continue after the client disconnects. Each has a record in the store, so any node can
 * report its progress. A request with a known id only reads the status, so clients can retry safely.
 */

import { randomUUID } from 'node:crypto';
import type { DryRunResult } from '../../history/client/responses.ts';
import type { Restoration } from '../../history/client/restore-plan.ts';
import { clashText, type RestorationRun } from '../../history/client/restore-text.ts';
import { builtInKind } from '../../history/restore/restored-object.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { decodeJson } from '../../lib/text/bytes.ts';
import { type Clock, delay, delayUnlessAborted } from '../../lib/time/clock.ts';
import { SettledClock } from '../../lib/time/settled-clock.ts';
import { isInFuture } from '../../lib/time/stored-time.ts';
import { UserSlots } from '../../machinery/access/user-slots.ts';
import { badRequest, failure, unauthorized } from '../../machinery/values/status.ts';
import type { ClusterStore, Operation } from '../../store/types.ts';
import { callerClient, callerHeaders } from '../clients/caller-client.ts';
import type { Authenticate } from '../http/handler.ts';
import { updateCatalog } from '../imported-images/catalog-store.ts';
import { withRestored } from '../imported-images/former-images.ts';
import { historyPath, restorationPath } from '../requests/authorization.ts';
import { Exchange } from '../requests/exchange.ts';
import type { OwnPath, OwnPaths, PostHandler } from '../requests/types.ts';
import { authorOf, onBehalfOf, type User } from '../requests/user.ts';
import { type RestoreRecord, restoreRecordPrefix, restoreRecords } from './restore-records.ts';
import { refusals, restore } from './restore-steps.ts';

/** Longer restores are interrupted. */
const durationMsMax = 900_000;
/** Further restores get 429. */
const runningMax = 4;
/** The response is sent after this delay, or when the restore ends if that is earlier. */
const responseDelayMs = 1_500;
/** The interval of progress updates, and how long a restore may go without one before it counts as lost. */
const progressIntervalMs = 2_000;
const silentMsMax = 30_000;
/** Timeout for writing the final status, also during shutdown. */
const finalWriteTimeoutMs = 30_000;
const closingMs = 2_000;
const keptMs = 7 * 86_400_000;
/** The oldest records are deleted first. */
const keptMax = 100;
const leftNamedMax = 100;

interface Running {
  run: RestoreRecord;
  over: Promise<void>;
}

/** Plans the restore for a query. The first call reports all client errors; later plans use the state at that time. */
export type Planning = (user: User, query: URLSearchParams, signal: AbortSignal) => Promise<() => Promise<Restoration>>;

export interface RestoreRunsOptions {
  store: ClusterStore;
  clock: Clock;
  logger: Logger;
  planning: Planning;
  /** Serves an API request. */
  serve: (exchange: Exchange, authenticate: Authenticate) => void;
  isRevoked: (user: User) => boolean;
}

export class RestoreRuns {
  readonly #options: RestoreRunsOptions;
  readonly #settled: SettledClock;
  readonly #running = new Map<string, Running>();
  readonly #slots = new UserSlots(runningMax);
  readonly #closing = new AbortController();

  constructor(options: RestoreRunsOptions) {
    this.#options = options;
    this.#settled = new SettledClock(options.clock);
  }

  readonly own: OwnPaths = new Map<string, OwnPath>([
    [restorationPath, { post: (...request) => this.#handleRestore(...request) }],
    [`${historyPath}/restorations`, { get: (user, _query, signal) => this.#list(user, signal) }],
  ]);

  /** Responds with the Foretold of a dry run, otherwise with the RestorationRun. */
  readonly #handleRestore: PostHandler = async (_body, signal, { exchange, user }) => {
    const { store, clock } = this.#options;
    const { query } = exchange;
    const id = query.get('id') ?? randomUUID();
    if (!/^[0-9a-f-]{36}$/.test(id)) throw badRequest('id must be a UUID');
    if (query.get('dryRun') === 'true') return this.#dryRun(exchange, user, signal);
    let running = this.#running.get(id);
    if (!running) {
      await store.barrier(signal);
      // Start the restore even if the client has disconnected.
      if (!store.get(restoreRecordPrefix + id)) running = await this.#beginInSlot(id, exchange, user);
    }
    const end = new AbortController();
    const wait = delay(clock, responseDelayMs, AbortSignal.any([signal, end.signal]));
    await Promise.race([wait, running?.over ?? wait]).finally(() => end.abort());
    const run = running?.run ?? this.#stored(id);
    if (run?.user !== user.name) throw failure(404, 'NotFound', 'restore not found');
    return this.#shown(run);
  };

  /** The caller's restores, newest first. */
  async #list(user: User, signal: AbortSignal): Promise<{ items: RestorationRun[] }> {
    await this.#options.store.barrier(signal);
    const own = restoreRecords(this.#options.store).filter((run) => run.user === user.name);
    return { items: own.map((run) => this.#shown(this.#running.get(run.id)?.run ?? run)) };
  }

  /** Interrupts the local restores. Resolves when their records are updated or the update fails. */
  async close(): Promise<void> {
    this.#closing.abort(new Error('the server is shutting down'));
    await Promise.all([...this.#running.values()].map(({ over }) => over));
  }

  async #dryRun(exchange: Exchange, user: User, signal: AbortSignal): Promise<DryRunResult> {
    const plan = await this.#options.planning(user, exchange.query, signal);
    const { close, ...clients } = this.#clientsOf(exchange, user, randomUUID(), signal);
    try {
      return { refused: await refusals((await plan()).steps, clients) };
    } finally {
      close();
    }
  }

  async #beginInSlot(id: string, exchange: Exchange, user: User): Promise<Running> {
    const release = this.#slots.take(user.name);
    if (!release)
      throw failure(429, 'TooManyRequests', 'too many restores are in progress on this node', { retryAfterSeconds: 5 });

    try {
      return await this.#begin(id, exchange, user);
    } finally {
      void (this.#running.get(id)?.over ?? Promise.resolve()).then(release, release);
    }
  }

  async #begin(id: string, exchange: Exchange, user: User): Promise<Running> {
    const { planning, clock, store } = this.#options;
    const signal = AbortSignal.any([this.#closing.signal, AbortSignal.timeout(durationMsMax)]);
    const plan = await planning(user, exchange.query, signal);
    const first = await plan();
    const agreed = exchange.query.get('plan');
    if (agreed !== null && agreed !== first.plan)
      throw failure(409, 'Conflict', 'objects have changed since the restore was planned: review the new plan and retry');
    // Unlike other conflicts, nothing would reject these later: the PVC would just be empty, or the object gone.
    const unavailable = first.clashes?.find(({ reason }) => reason === 'volume' || reason === 'deletion');
    if (unavailable) throw failure(409, 'Conflict', clashText(unavailable));
    const { object, namespace, at, revision, steps } = first;
    const nowMs = clock.wallMs();
    const run: RestoreRecord = {
      id,
      object,
      namespace,
      at,
      revision,
      user: user.name,
      began: new Date(nowMs).toISOString(),
      seenMs: nowMs,
      state: 'running',
      written: 0,
      steps: steps.filter(({ isAdoption }) => !isAdoption).length,
    };
    const operations = [put(run), ...this.#outdated()];
    const isNew = await store.write({ conditions: [{ key: restoreRecordPrefix + id, modRevision: 0 }], operations }, signal);
    // Another node has started it meanwhile.
    if (!isNew.ok) return { run: this.#stored(id) ?? run, over: new Promise(() => undefined) };
    const { close, ...clients } = this.#clientsOf(exchange, user, id, signal);
    const work = restore(steps, {
      ...clients,
      clock,
      signal,
      plan: async () => (await plan()).steps,
      hasAccount: (namespace, name) => store.get(`/registry/core/serviceaccounts/${namespace}/${name}`) !== undefined,
      onWritten: async ({ verb, title, formerUid, object: written }, uid, count) => {
        run.written = count;
        if (verb === 'create' && formerUid && builtInKind(written) === 'Namespace')
          await updateCatalog({ store, clock, namespace: written.metadata.name, signal }, (catalog) =>
            withRestored(catalog, formerUid),
          );

        if (verb !== 'create' || title !== object) return;
        run.createdUid = uid;
        await this.#write(run, signal);
      },
    });
    const over = this.#track(run, work).finally(() => {
      this.#running.delete(id);
      close();
    });
    const running = { run, over };
    this.#running.set(id, running);
    return running;
  }

  /** Keeps the record up to date until the work is over. Never rejects. */
  async #track(run: RestoreRecord, work: ReturnType<typeof restore>): Promise<void> {
    const { clock, logger } = this.#options;
    const end = new AbortController();
    const reporting = this.#reportProgress(run, end.signal);
    try {
      const failed = await work;
      run.state = failed ? 'failed' : 'done';
      run.failure = failed?.failure;
      if (failed && failed.left.length > 0) run.left = failed.left.slice(0, leftNamedMax);
    } catch (error) {
      run.state = 'interrupted';
      logger.warn({ error: errorMessage(error), object: run.object, written: run.written }, 'a restore was interrupted');
    }
    end.abort();
    await reporting;
    run.seenMs = clock.wallMs();
    await this.#write(run, AbortSignal.timeout(this.#closing.signal.aborted ? closingMs : finalWriteTimeoutMs));
  }

  async #reportProgress(run: RestoreRecord, signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    while (!signal.aborted) {
      await delayUnlessAborted(clock, progressIntervalMs, signal);
      run.seenMs = clock.wallMs();
      if (!signal.aborted) await this.#write(run, signal);
    }
  }

  /** If the record cannot be written, the restore continues but will be reported as interrupted. */
  async #write(run: RestoreRecord, signal: AbortSignal): Promise<void> {
    const { store, logger } = this.#options;
    await store.write({ conditions: [], operations: [put(run)] }, signal).catch((error: unknown) => {
      if (run.state !== 'running') logger.warn({ error, object: run.object }, 'failed to record the result of a restore');
    });
  }

  /** A client that acts as the original caller, and the system client for the volumes. */
  #clientsOf({ request, caller }: Exchange, user: User, id: string, signal: AbortSignal) {
    const { serve, isRevoked } = this.#options;
    const requester = caller ?? user;
    const authenticate = () => {
      if (isRevoked(requester)) throw unauthorized();
      return requester;
    };
    const headers = { ...callerHeaders(request), 'audit-id': id };
    const client = callerClient(
      (inner, response) => serve(Object.assign(new Exchange(inner, response), { isRestore: true }), authenticate),
      headers,
      signal,
    );
    const provisioner = callerClient(
      (inner, response) => serve(new Exchange(inner, response), () => onBehalfOf(authorOf(user))),
      { 'audit-id': id },
      signal,
    );
    const close = () => {
      client.close();
      provisioner.close();
    };
    return { client, provisioner, close };
  }

  #stored(id: string): RestoreRecord | undefined {
    const record = this.#options.store.get(restoreRecordPrefix + id);
    return record && decodeJson<RestoreRecord>(record.value);
  }

  #outdated(): Operation[] {
    const nowMs = this.#settled.wallMs();
    const old = restoreRecords(this.#options.store).filter(
      ({ seenMs }, index) => index >= keptMax - 1 || nowMs - seenMs > keptMs,
    );
    return old.slice(0, keptMax).map(({ id }) => ({ type: 'delete', key: restoreRecordPrefix + id }));
  }

  #shown({ user: _, createdUid: __, seenMs, ...run }: RestoreRecord): RestorationRun {
    const nowMs = this.#options.clock.wallMs();
    const isSilent = nowMs - seenMs > silentMsMax || isInFuture(seenMs, nowMs);
    const isLost = run.state === 'running' && isSilent && !this.#running.has(run.id);
    return isLost ? { ...run, state: 'interrupted' } : run;
  }
}

const put = (run: RestoreRecord): Operation => ({
  type: 'put',
  key: restoreRecordPrefix + run.id,
  value: Buffer.from(JSON.stringify(run)),
});
