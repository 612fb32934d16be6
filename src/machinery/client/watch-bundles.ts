/**
 * Multiplexes watches of single ConfigMaps or Secrets. A watch starts with its own request, to avoid delay, and moves into a
 * bundle if it lasts. Its old request ends only when the new one has a response. See docs/adr/0042-large-clusters.md.
 */

import { Readable } from 'node:stream';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Random } from '../../lib/random.ts';
import { backoffMs } from '../../lib/time/backoff.ts';
import { type Clock, delayUnlessAborted, type Timer } from '../../lib/time/clock.ts';
import type { KubeObject } from '../kinds/types.ts';
import type { Resource } from '../resources/resources.ts';
import { StatusError } from '../values/status.ts';
import type { Client, WatchEvent, WatchOptions } from './client.ts';
import { retryDelayMs } from './retry-delay.ts';
import { type WatchedObject, watchedObjectsMax } from './watched-objects.ts';

/** The delay between a watch starting or ending and the regrouping of bundles. */
export const regroupMs = 30_000;
const retryMsMin = 50;
const retryMsMax = 5_000;
/** The server is busy, unavailable or lagging. A request per watch would make that worse. */
const transientCodes = [429, 503, 504];

export interface WatchBundlesOptions<T extends KubeObject> {
  client: Pick<Client, 'watch'>;
  resource: Resource<T>;
  clock: Clock;
  random: Random;
  logger: Logger;
}

/** The watch of one object. Its revision is that of its last delivered event. */
interface Member extends WatchedObject {
  readonly events: Readable;
  request: Request | undefined;
}

/** A request to the server, and the watches that rely on it. It ends with the last of them. */
interface Request {
  readonly members: Set<Member>;
  readonly stop: AbortController;
}

export class WatchBundles<T extends KubeObject> {
  readonly #options: WatchBundlesOptions<T>;
  readonly #members = new Set<Member>();
  /** The most recently formed bundles, which may have no response yet. */
  readonly #latest: Request[] = [];
  #regrouping: Timer | undefined;

  constructor(options: WatchBundlesOptions<T>) {
    this.#options = options;
  }

  /**
   * Like the client's `watch`. `options` must select only this object and have a resourceVersion. Intermediate versions may be
   * skipped.
   */
  async *watch(namespace: string, name: string, options: WatchOptions): AsyncGenerator<WatchEvent<T>> {
    const { signal } = options;
    const events = new Readable({ objectMode: true, read: () => undefined, signal });
    const member: Member = { namespace, name, revision: Number(options.resourceVersion), events, request: undefined };
    this.#members.add(member);
    void this.#watchAlone(member, options);
    this.#regroupSoon();
    try {
      yield* events;
    } catch (error) {
      throw signal.aborted ? signal.reason : error;
    } finally {
      this.#members.delete(member);
      move(member, undefined);
      this.#regroupSoon();
    }
  }

  async #watchAlone(member: Member, options: WatchOptions): Promise<void> {
    const { client, resource } = this.#options;
    const request = newRequest();
    move(member, request);
    try {
      for await (const event of client.watch(resource, { ...options, signal: request.stop.signal })) deliver(member, event);
      if (member.request === request) end(member);
    } catch (error) {
      if (member.request === request) member.events.destroy(error as Error);
    }
  }

  #regroupSoon(): void {
    if (this.#members.size > 0) this.#regrouping ??= this.#options.clock.setTimer(regroupMs, () => this.#regroup());
    else this.#regroup();
  }

  /** Full bundles are kept. The others are replaced, so the server also stops sending unneeded objects. */
  #regroup(): void {
    this.#regrouping?.cancel();
    this.#regrouping = undefined;
    for (const { members, stop } of this.#latest.splice(0)) if (members.size === 0) stop.abort();
    const loose = [...this.#members].filter(({ request }) => request && request.members.size < watchedObjectsMax);
    while (loose.length > 0) void this.#watchTogether(loose.splice(0, watchedObjectsMax));
  }

  /** Never rejects. If the server refuses the request, the watches keep their old ones. */
  async #watchTogether(candidates: readonly Member[]): Promise<void> {
    const { clock, random, logger, resource } = this.#options;
    const request = newRequest();
    const { signal } = request.stop;
    this.#latest.push(request);
    for (let members = candidates, pauseMs = retryMsMin; members.length > 0; members = [...request.members]) {
      const beganMs = clock.monotonicMs();
      let failure: unknown;
      try {
        await this.#consumeEvents(request, members);
      } catch (error) {
        if (signal.aborted) return;
        failure = error;
        logger.debug({ resource: resource.resource, error }, 'multiplexed watch closed');
        if (!(error instanceof StatusError && transientCodes.includes(error.code))) return dissolve(request, members, error);
      }
      pauseMs = clock.monotonicMs() - beganMs > retryMsMax ? retryMsMin : backoffMs(1, pauseMs, retryMsMax);
      if (request.members.size === 0) break;
      await delayUnlessAborted(clock, retryDelayMs(pauseMs, failure, random), signal);
    }
    // The server was unavailable during the move.
    if (!signal.aborted) this.#regroupSoon();
  }

  async #consumeEvents(request: Request, members: readonly Member[]): Promise<void> {
    const { client, resource } = this.#options;
    const objects = members.map(({ namespace, name, revision }) => ({ namespace, name, revision }));
    // For a server that ignores the names and lets this client see everything.
    const resourceVersion = String(Math.min(...objects.map(({ revision }) => revision)));
    const options = { objects, resourceVersion, allowWatchBookmarks: true, signal: request.stop.signal };
    let hasResponse = request.members.size > 0;
    for await (const event of client.watch(resource, options)) {
      if (!hasResponse) for (const member of members) if (member.request) move(member, request);
      hasResponse = true;
      if (request.members.size === 0) return request.stop.abort();
      for (const member of request.members) if (isAbout(event, member)) deliver(member, event);
    }
  }
}

const newRequest = (): Request => ({ members: new Set(), stop: new AbortController() });

function move(member: Member, to: Request | undefined): void {
  const from = member.request;
  member.request = to;
  to?.members.add(member);
  from?.members.delete(member);
  if (from?.members.size === 0) from.stop.abort();
}

function isAbout({ type, object }: WatchEvent<KubeObject>, { namespace, name }: Member): boolean {
  return type === 'BOOKMARK' || (object.metadata.name === name && object.metadata.namespace === namespace);
}

/** While a watch moves, two requests may bring the same change, and either may be ahead. */
function deliver(member: Member, event: WatchEvent<KubeObject>): void {
  const revision = Number(event.object.metadata.resourceVersion);
  if (!member.request || revision <= member.revision) return;
  member.revision = revision;
  member.events.push(event);
}

/** Ends the watch as if the server had closed it. Its reader starts another one. */
function end(member: Member): void {
  move(member, undefined);
  member.events.push(null);
}

/**
 * Each watch restarts alone and learns whether the error concerns it. So does one that merely made the request fail, and would
 * make the next one fail.
 */
function dissolve(request: Request, named: readonly Member[], error: unknown): void {
  const refused = error instanceof StatusError ? error.status.details?.name : undefined;
  for (const member of named) if (member.request === request || (member.request && member.name === refused)) end(member);
}
