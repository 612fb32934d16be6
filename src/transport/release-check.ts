/**
 * Refuses links to nodes that are too old. Only the running peer is queried: its stored record may date from before its upgrade.
 * A link does not wait for the response, which would delay leases after an outage, unless the node has been refused before.
 */
import type { Connection } from '@libp2p/interface';
import { retry } from '../lib/async/retry.ts';
import { errorCode, errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logging/logger.ts';
import { encodeFrame } from '../lib/streams/frames.ts';
import type { Clock } from '../lib/time/clock.ts';
import { version } from '../lib/version.ts';
import { abortConnection } from './connections.ts';
import { readFrame } from './duplex-frame.ts';
import { TransportError } from './errors.ts';
import { isTooOld, OldPeers } from './oldest-release.ts';
import type { Services } from './services.ts';
import type { PeerId, TransportMember } from './types.ts';

const versionService = 'version';
const versionBytesMax = 128;
/** 1.3.0 does not serve its version. Its nodes are the first with this service; its witnesses show their version in heartbeats. */
const serviceOfOldestRelease = 'agent/resumable';
const timeoutMs = 5_000;
/** A node learns of a new member a moment after the join. */
const newMemberRetryMs = 250;

export class ReleaseCheck {
  readonly #services: Services;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #old: OldPeers;
  readonly #checks = new WeakMap<Connection, Promise<void>>();

  constructor(services: Services, clock: Clock, logger: Logger) {
    this.#services = services;
    this.#clock = clock;
    this.#logger = logger;
    this.#old = new OldPeers(logger);
    services.handle(versionService, (_from, stream) => void stream.end(encodeFrame(Buffer.from(version))).resume());
  }

  refuses(peer: PeerId): boolean {
    return this.#old.has(peer);
  }

  forget(peer: PeerId): void {
    this.#old.delete(peer);
  }

  /** Resolves with whether frames may use this connection. It is aborted as soon as the node shows that it is too old. */
  async admits(connection: Connection, member: TransportMember): Promise<boolean> {
    if (member.isWitness) return true;

    const check = this.#checks.getOrInsertComputed(connection, () => this.#check(connection, member));
    if (this.#old.has(member.id)) await check;
    return !this.#old.has(member.id);
  }

  /** Queries over a connection of its own. False without a response: the link tries again. */
  async isTooOldAt(dial: () => Promise<Connection>, signal: AbortSignal): Promise<boolean> {
    const isRetryable = (error: unknown) => errorCode(error) === 'NotMember';
    try {
      return await retry({ clock: this.#clock, delayMs: newMemberRetryMs, isRetryable, signal }, async () => {
        const connection = await dial();
        const close = () => abortConnection(connection, new TransportError('RequestFailed', 'the request has completed'));
        return await this.#isTooOld(connection).finally(close);
      });
    } catch (error) {
      this.#logger.debug({ error: errorMessage(error) }, 'failed to read the release of the peer');
      return false;
    }
  }

  /** Rejects if the node does not show its release, for example because it does not know this peer as a member yet. */
  async #isTooOld(connection: Connection): Promise<boolean> {
    const signal = AbortSignal.timeout(timeoutMs);
    const open = (service: string) =>
      this.#services.open(connection, service, signal).catch((error: unknown) => {
        if (errorCode(error) !== 'NoSuchService') throw error;
      });

    const stream = await open(versionService);
    if (stream) return isTooOld(String(await readFrame(stream, versionBytesMax, signal).finally(() => stream.destroy())));

    const probe = await open(serviceOfOldestRelease);
    probe?.destroy();
    return !probe;
  }

  /** Never rejects. Without a response, the last one stands. */
  async #check(connection: Connection, { id, nodeName = id }: TransportMember): Promise<void> {
    try {
      if (await this.#isTooOld(connection)) this.#old.add(id, nodeName, this.#clock.monotonicMs());
      else this.#old.delete(id);
    } catch (error) {
      this.#logger.debug({ peer: id, error: errorMessage(error) }, 'failed to read the release of the peer');
    }
    if (this.#old.has(id)) abortConnection(connection, new TransportError('TooOld', 'the release of the peer is too old'));
  }
}
