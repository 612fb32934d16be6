/**
 * Opens streams from this node to a control-plane node. It picks a live voter in contact with the quorum and sticks to it. When
 * that voter is lost or partitioned, another one is picked, and its open streams end unless they are held (resumable-stream.ts). Only
 * the opening is retried on other voters, so no part of a request is ever sent twice.
 */
import type { Duplex } from 'node:stream';
import type { ObservedVoter } from '../gossip/types.ts';
import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logging/logger.ts';
import { NodeError } from '../lib/node-error.ts';
import type { Random } from '../lib/random.ts';
import { type Clock, delay, timeoutSignal } from '../lib/time/clock.ts';
import { ResumableStream } from './resumable-stream.ts';

/** The services that control-plane members offer to other members: API, control socket, and the API for clients of that member. */
export const relayedServices = ['door-api', 'door-control', 'door-clients'] as const;
export type RelayedService = (typeof relayedServices)[number];

/** An election takes a second. After this time, the caller gets an error. */
export const openTimeoutMs = 10_000;
/** The timeout per voter. */
const attemptMs = 2_000;
const retryMs = 100;
/** A voter that could not be reached is avoided for this long, if there are others. */
const avoidedMs = 2_000;
/** A voter without a leader for this long is not just in an election. */
const leaderlessMsMax = 5_000;
/** The limit on this worker's streams to the other node: of its agent (relayedMax), and of clients (clientsMax). */
export const relayStreamsMax = 1_000;

export interface VoterRelayOptions {
  /** Members that are connected and may hold the state. */
  linked: () => string[];
  voters: () => ObservedVoter[];
  openStream: (peer: string, service: RelayedService, signal: AbortSignal) => Promise<Duplex>;
  clock: Clock;
  random: Random;
  logger: Logger;
}

/**
 * Chooses a voter, keeping `present` unless another is better. Live voters in contact with the quorum are best. Otherwise it
 * takes any reachable one, which can at least report what it knows. Pure.
 */
export function chooseVoter(
  linked: readonly string[],
  voters: readonly ObservedVoter[],
  present: string | undefined,
  random: Random,
): string | undefined {
  const votersById = new Map(voters.map((voter) => [voter.peer, voter]));
  const rank = (peer: string) => {
    const voter = votersById.get(peer);
    if (!voter) return 2;
    return voter.verdict === 'alive' && voter.leaseMs > 0 ? 0 : 1;
  };
  const best = Math.min(...linked.map(rank));
  const choice = linked.filter((peer) => rank(peer) === best);
  if (present !== undefined && choice.includes(present)) return present;
  return choice[random.int(Math.max(1, choice.length))];
}

const isHeld = (stream: Duplex) => stream instanceof ResumableStream && stream.isHeld;

export class VoterRelay {
  readonly #options: VoterRelayOptions;
  readonly #streams = new Set<Duplex>();
  /** The held streams to an earlier voter. Each ends when it is released and read. */
  readonly #leftBehind = new Set<Duplex>();
  readonly #avoided = new Map<string, number>();
  #leaderlessSinceMs = new Map<string, number>();
  #present: string | undefined;

  constructor(options: VoterRelayOptions) {
    this.#options = options;
  }

  /** The current voter. */
  get present(): string | undefined {
    return this.#present;
  }

  /** Call when heartbeats or links have changed. */
  review(): void {
    const { logger } = this.#options;
    const before = this.#present;
    const next = this.#choose();
    const end = (stream: Duplex) => stream.destroy(new NodeError('NoVoter', 'lost the connection to the control-plane node'));
    for (const stream of this.#leftBehind) if (!isHeld(stream) && stream.readableLength === 0) end(stream);
    if (next === before) return;

    this.#present = next;
    logger.info({ from: before, to: next }, 'switched to another control-plane node');
    for (const stream of [...this.#streams]) {
      if (isHeld(stream)) this.#leftBehind.add(stream);
      else end(stream);
    }
  }

  /**
   * Opens a stream that the other node's daemon has accepted, on a node other than `except`. Rejects with NodeError
   * 'NoVoter', or with the signal's reason.
   */
  async open(service: RelayedService, signal: AbortSignal, except?: string): Promise<Duplex> {
    const { clock, logger } = this.#options;
    if (this.#streams.size >= relayStreamsMax)
      throw new NodeError('NoVoter', `more than ${relayStreamsMax} streams to other nodes are open`);
    const untilMs = clock.monotonicMs() + openTimeoutMs;
    let failure: unknown;
    do {
      this.review();
      const peer = this.#present === except ? this.#options.linked().find((other) => other !== except) : this.#present;
      if (peer !== undefined) {
        try {
          return this.#track(await this.#attempt(peer, service, signal));
        } catch (error) {
          signal.throwIfAborted();
          failure = error;
          logger.debug({ peer, error: errorMessage(error) }, 'a control-plane node is unreachable');
          this.#avoided.set(peer, clock.monotonicMs() + avoidedMs);
          if (this.#choose() !== peer) continue;
        }
      }
      await delay(clock, retryMs, signal);
    } while (clock.monotonicMs() < untilMs);
    const why = failure === undefined ? 'none is connected' : errorMessage(failure);
    throw new NodeError('NoVoter', `no control-plane node is reachable: ${why}`, {}, failure);
  }

  #choose(): string | undefined {
    const { linked, clock, random } = this.#options;
    const nowMs = clock.monotonicMs();
    for (const [peer, untilMs] of this.#avoided) if (untilMs <= nowMs) this.#avoided.delete(peer);
    const all = linked();
    const willing = all.filter((peer) => !this.#avoided.has(peer));
    return chooseVoter(willing.length > 0 ? willing : all, this.#voters(nowMs), this.#present, random);
  }

  /**
   * A voter that was removed during a partition does not know it, and gets a lease like a worker. But it finds no leader, and cannot
   * serve requests. So its lease does not count.
   */
  #voters(nowMs: number): ObservedVoter[] {
    const before = this.#leaderlessSinceMs;
    this.#leaderlessSinceMs = new Map();
    return this.#options.voters().map((voter) => {
      if (!voter.isLeaderless) return voter;
      const sinceMs = before.get(voter.peer) ?? nowMs;
      this.#leaderlessSinceMs.set(voter.peer, sinceMs);
      return nowMs - sinceMs > leaderlessMsMax ? { ...voter, leaseMs: 0 } : voter;
    });
  }

  /** The other daemon sends one byte when it has accepted the stream. */
  async #attempt(peer: string, service: RelayedService, signal: AbortSignal): Promise<Duplex> {
    const bounded = timeoutSignal(this.#options.clock, attemptMs, signal);
    const stream = await this.#options.openStream(peer, service, bounded);
    try {
      await readAck(stream, bounded);
      return stream;
    } catch (error) {
      stream.destroy();
      throw error;
    }
  }

  #track(stream: Duplex): Duplex {
    this.#streams.add(stream);
    stream.once('close', () => {
      this.#streams.delete(stream);
      this.#leftBehind.delete(stream);
    });
    return stream;
  }
}

/** Reads the one-byte acknowledgement that precedes everything else. */
export function readAck(stream: Duplex, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const settle = (error?: unknown) => {
      stream.off('readable', onReadable);
      stream.off('end', onEnd);
      stream.off('close', onEnd);
      stream.off('error', settle);
      signal.removeEventListener('abort', onAbort);
      if (error === undefined) resolve();
      else reject(error);
    };
    const onReadable = () => {
      if (stream.read(1) !== null) settle();
    };
    const onEnd = () => settle(new NodeError('NoVoter', 'the remote node did not accept the stream'));
    const onAbort = () => settle(signal.reason);
    stream.on('readable', onReadable);
    stream.once('end', onEnd);
    stream.once('close', onEnd);
    stream.once('error', settle);
    signal.addEventListener('abort', onAbort, { once: true });
    if (signal.aborted) onAbort();
  });
}
