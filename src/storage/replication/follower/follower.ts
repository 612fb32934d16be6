/** Lets other nodes write to this node's replica. Accepts one writer at a time, and none from a stale term. */

import { assert, BrokenInvariant } from '../../../lib/assert.ts';
import { KeyedMutex } from '../../../lib/async/keyed-mutex.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import { StorageError } from '../../errors.ts';
import { GrantedLease } from '../leases/replica-lease.ts';
import { DiskProgress } from '../protocol/disk-progress.ts';
import { covers, isUsable } from '../protocol/history.ts';
import { protocolRevision, type ToReplica, unsupportedPeer } from '../protocol/messages.ts';
import type { VolumeReplica } from '../protocol/volume-replica.ts';
import { ApplicationLoad } from '../resync/application-load.ts';
import { FollowerSession, failure, type WriterChannel } from './follower-session.ts';

type Hello = Extract<ToReplica, { type: 'hello' }>;
/** Resolves with true once no write of this node's own terms is in flight, and with false if such a term is active. */
type Admission = () => Promise<boolean>;

/** The error for a writer whose term is over. */
export const staleTerm = 'ESTALE';
/** The error for a writer that lacks acknowledged writes of this replica. */
export const newerData = 'ENEWER';
/** The error for a writer until the agent has orphaned a replica that an operator has abandoned. */
const givenUp = 'EGIVENUP';

export class Follower {
  readonly #replica: VolumeReplica;
  readonly #clock: Clock;
  readonly #hasQuorum: () => Promise<boolean>;
  readonly #load: ApplicationLoad;
  readonly #disk: DiskProgress;
  /** Invariant: sessions and takeovers run one at a time, so a fenced writer has nothing in flight. */
  readonly #serial = new KeyedMutex();
  /** Invariant: this node stores a term of its own only after its last grant has expired. */
  readonly #lease: GrantedLease;
  #channel: WriterChannel | undefined;
  /** This node's own terms leave allocated space that a follower does not need. */
  #mayHaveUnwrittenSpace = true;

  /** `hasQuorum` resolves quickly, with false if that is unknown. */
  constructor(
    replica: VolumeReplica,
    clock: Clock,
    hasQuorum = async () => false,
    load = new ApplicationLoad(clock),
    disk = new DiskProgress(),
  ) {
    this.#disk = disk;
    this.#load = load;
    this.#hasQuorum = hasQuorum;
    this.#replica = replica;
    this.#clock = clock;
    this.#lease = new GrantedLease(clock);
    // The previous process may have granted a lease just before it exited.
    if (replica.regions.state.isFollower) this.#lease.grant();
  }

  /** Resolves when the connection has closed and its requests have finished. */
  async follow(channel: WriterChannel, admit: Admission = async () => true): Promise<void> {
    const messages = channel.received[Symbol.asyncIterator]();
    try {
      const first = await messages.next();
      const { state, marks } = this.#replica.regions;
      if (first.value?.type === 'inspect') return channel.send({ type: 'inspection', state, marks: marks.slice() });
      if (first.done || first.value.type !== 'hello') return;
      const hello = first.value;
      // A writer of an earlier revision can miss marks. It goes on only after it has removed this replica from the in-sync set.
      if (hello.state?.baseline === undefined) return channel.send(failure(0, unsupportedPeer));
      if (hello.term < state.term) return channel.send(failure(0, staleTerm));
      // The same writer may have lost its connection silently.
      this.#channel?.close();
      this.#channel = channel;
      await this.#serial.run('writer', () => this.#serve(channel, hello, messages, admit));
    } finally {
      channel.close();
      if (this.#channel === channel) this.#channel = undefined;
    }
  }

  /** Prepares the replica for a term of this node. The lineage is new if an operator has chosen to continue from this replica. */
  async takeOver({ term, line }: { term: number; line: number }): Promise<void> {
    const { regions } = this.#replica;
    // Fence first: an earlier writer would find another lineage, and discard the replica.
    await this.end(term);
    // Until it was fenced, that writer could find the replica outdated and begin to resync it.
    if (!isUsable(regions.state))
      throw new StorageError('Volume', "this node's replica is outdated, and its resync has not finished");

    this.#mayHaveUnwrittenSpace = true;
    if (regions.state.line < line) await regions.setState({ line });
  }

  /** Fences the writers of all earlier terms, and waits until their pods can no longer run on this replica's lease. */
  async end(term: number): Promise<void> {
    this.#channel?.close();
    await this.#serial.run('writer', async () => {
      const { regions } = this.#replica;
      if (regions.state.term < term) {
        await this.#lease.expiry();
        await regions.setState({ term, isFollower: undefined });
        assert(this.#lease.hasExpired, 'a replica grants no lease while it takes over');
      }
      // What the next writer reads must survive a node crash.
      await this.#replica.sync();
    });
  }

  async #serve(channel: WriterChannel, hello: Hello, messages: AsyncIterator<ToReplica>, admit: Admission): Promise<void> {
    const session = new FollowerSession({
      replica: this.#replica,
      channel,
      lease: this.#lease,
      hasQuorum: this.#hasQuorum,
      onEqual: () => this.#releaseUnwritten(),
      load: this.#load,
      disk: this.#disk,
      clock: this.#clock,
    });

    try {
      if (!(await session.heartbeat.track(this.#greet(channel, hello, admit)))) return;
      await session.run(hello, messages);
    } catch (error) {
      session.fail(error);
      if (error instanceof BrokenInvariant) throw error;
    } finally {
      await session.close();
    }
  }

  async #releaseUnwritten(): Promise<void> {
    if (!this.#mayHaveUnwrittenSpace) return;
    this.#mayHaveUnwrittenSpace = false;
    await this.#replica.releaseUnwritten();
  }

  /** Why this writer is rejected, if it is. */
  #refusal({ term, line, state: writer }: Hello): string | undefined {
    const own = this.#replica.regions.state;
    if (term < own.term) return staleTerm;
    if (isUsable(own) && own.line < line) return givenUp;
    return covers(writer, own) ? undefined : newerData;
  }

  async #greet(channel: WriterChannel, hello: Hello, admit: Admission): Promise<boolean> {
    const isAdmitted = await admit();
    const { term, line, mark, size, state: writer } = hello;
    const { regions } = this.#replica;
    const own = regions.state;
    const refusal = this.#refusal(hello);
    if (refusal) {
      channel.send(failure(0, refusal));
      return false;
    }
    if (!isAdmitted) return false;

    // The record may list it as in sync although its disk was rolled back to an image.
    const isOutdated = own.history !== undefined && !covers(own, writer);
    // A partial replica accepts any writer. One that was rolled back has reused its marks for other writes.
    const sharesMarks = own.line === line && covers(writer, { ...own, partial: undefined });
    const next = {
      term,
      line,
      isFollower: true,
      common: sharesMarks ? own.common : 0,
      baseline: own.baseline === writer.baseline ? own.baseline : undefined,
      partial: own.partial || hello.isBehind || isOutdated || undefined,
    };
    if (Object.entries(next).some(([field, value]) => value !== own[field as keyof typeof next])) await regions.setState(next);
    if (size > this.#replica.size) await this.#replica.resize(size);

    const features = { grantsLeases: true, revision: protocolRevision } as const;
    channel.send({ type: 'welcome', state: regions.state, mark: regions.mark, marks: regions.marks.slice(), ...features });
    regions.raise(mark);
    return true;
  }
}
