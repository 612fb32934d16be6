/** Applies a writer's changes to this node's replica. Accepts one writer at a time, and none from a stale term. */
import { assert, BrokenInvariant } from '../../lib/assert.ts';
import { KeyedMutex } from '../../lib/async/keyed-mutex.ts';
import { errorCode } from '../../lib/errors.ts';
import type { Clock, Timer } from '../../lib/time/clock.ts';
import { digestOf } from './comparison.ts';
import { ConcurrentWrites } from './concurrent-writes.ts';
import { checkpointOf, covers, type History, isUsable } from './history.ts';
import type { Channel, FromReplica, LeaseRequest, ToReplica } from './messages.ts';
import { GrantedLease } from './replica-lease.ts';
import type { VolumeReplica } from './volume-replica.ts';

type WriterChannel = Channel<FromReplica, ToReplica>;
type Hello = Extract<ToReplica, { type: 'hello' }>;

/** The error for a writer whose term is over. */
export const staleTerm = 'ESTALE';
/** The error for a writer that lacks acknowledged writes of this replica. */
export const newerData = 'ENEWER';
/** The error for a writer until the agent has orphaned a replica that an operator has abandoned. */
const givenUp = 'EGIVENUP';

/** The heartbeat interval while the disk is busy. */
const hereMs = 500;

export class Follower {
  readonly #replica: VolumeReplica;
  readonly #clock: Clock;
  readonly #hasQuorum: () => Promise<boolean>;
  readonly #serial = new KeyedMutex();
  readonly #lease: GrantedLease;
  #channel: WriterChannel | undefined;
  /** The last checkpoint of this connection. */
  #checkpoint = 0;
  /** The disk has lost writes of this connection. Later messages may be queued already, and would mark the replica complete. */
  #hasLostWrites = false;

  /** `hasQuorum` resolves quickly, with false if that is unknown. */
  constructor(replica: VolumeReplica, clock: Clock, hasQuorum = async () => false) {
    this.#hasQuorum = hasQuorum;
    this.#replica = replica;
    this.#clock = clock;
    this.#lease = new GrantedLease(clock);
    // The previous process may have granted a lease just before it exited.
    if (replica.regions.state.isFollower) this.#lease.grant();
  }

  /** Resolves when the connection has closed and its requests have finished. */
  async follow(channel: WriterChannel): Promise<void> {
    const messages = channel.received[Symbol.asyncIterator]();
    try {
      const first = await messages.next();
      if (first.done || first.value.type !== 'hello') return;
      const hello = first.value;
      if (hello.term < this.#replica.regions.state.term) return channel.send(failure(0, staleTerm));
      // The same writer may have lost its connection silently.
      this.#channel?.close();
      this.#channel = channel;
      await this.#serial.run('writer', () => this.#serve(channel, hello, messages));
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

  async #serve(channel: WriterChannel, hello: Hello, messages: AsyncIterator<ToReplica>): Promise<void> {
    this.#checkpoint = 0;
    this.#hasLostWrites = false;
    const work = new Set<Promise<void>>();
    let timer: Timer | undefined;
    const sendHeartbeat = () => {
      timer = undefined;
      if (work.size === 0) return;
      channel.send({ type: 'here' });
      timer = this.#clock.setTimer(hereMs, sendHeartbeat);
    };
    const track = (done: Promise<void>) => {
      timer ??= this.#clock.setTimer(hereMs, sendHeartbeat);
      work.add(done);
      return done.finally(() => work.delete(done));
    };
    const writes = new ConcurrentWrites(this.#replica, (error) => {
      this.#hasLostWrites = true;
      fail(channel, error);
    });

    try {
      if (!(await this.#greet(channel, hello))) return;
      for (let next = await messages.next(); !next.done; next = await messages.next()) {
        const message = next.value;
        assert(this.#replica.regions.state.term === hello.term, 'a replica serves only the writer of its highest term');
        const isConcurrent = message.type === 'write' && writes.admits(message.at, message.data.length);
        if (!isConcurrent) await writes.pending;
        if (this.#hasLostWrites) break;

        if (message.type === 'write') {
          void writes.write(message.at, message.data);
          if (writes.pending && !work.has(writes.pending)) void track(writes.pending);
          continue;
        }
        if (message.type === 'lease') {
          void track(this.#grant(channel, message));
          continue;
        }
        if (message.type !== 'flush') {
          await track(this.#apply(channel, message));
          continue;
        }
        // Later messages need not wait: the flush may or may not cover them.
        const synced = this.#flush(message.history).then(
          () => channel.send({ type: 'done', id: message.id }),
          (error) => fail(channel, error),
        );
        void track(synced);
      }
    } catch (error) {
      fail(channel, error);
      if (error instanceof BrokenInvariant) throw error;
    } finally {
      timer?.cancel();
      channel.close();
      await Promise.allSettled(work);
    }
  }

  /** With a quorum, the pods of a node whose daemon is down fail over. A grant would only delay that. */
  async #grant(channel: WriterChannel, { askedMs, isAgentDown }: LeaseRequest): Promise<void> {
    if (isAgentDown && (await this.#hasQuorum())) return channel.send({ type: 'here' });
    this.#lease.grant();
    channel.send({ type: 'granted', askedMs });
  }

  async #flush(history: History | undefined): Promise<void> {
    await this.#replica.sync().catch((error) => {
      this.#hasLostWrites = true;
      throw error;
    });
    if (this.#hasLostWrites) throw new Error('an earlier flush failed');
    // A checkpoint that the writer had to repeat may finish after later ones.
    if (!history || checkpointOf(history) < this.#checkpoint) return;
    this.#checkpoint = checkpointOf(history);
    await this.#replica.regions.setState({ history, partial: undefined });
  }

  /** Why this writer is rejected, if it is. */
  #refusal({ term, line, state: writer }: Hello): string | undefined {
    const own = this.#replica.regions.state;
    if (term < own.term) return staleTerm;
    if (isUsable(own) && own.line < line) return givenUp;
    return writer && !covers(writer, own) ? newerData : undefined;
  }

  async #greet(channel: WriterChannel, hello: Hello): Promise<boolean> {
    const { term, line, mark, size, state: writer } = hello;
    const { regions } = this.#replica;
    const own = regions.state;
    const refusal = this.#refusal(hello);
    if (refusal) {
      channel.send(failure(0, refusal));
      return false;
    }
    // The record may list it as in sync although its disk was rolled back to an image.
    const isOutdated = writer !== undefined && own.history !== undefined && !covers(own, writer);
    // A partial replica accepts any writer. One that was rolled back has reused its marks for other writes.
    const sharesMarks = own.line === line && (!writer || covers(writer, { ...own, partial: undefined }));
    const next = {
      term,
      line,
      isFollower: true,
      common: sharesMarks ? own.common : 0,
      // A writer that sends no checkpoints would never advance the history or mark the replica complete.
      history: writer && own.history,
      partial: (writer && (own.partial || hello.isBehind || isOutdated)) || undefined,
    };
    if (Object.entries(next).some(([field, value]) => value !== own[field as keyof typeof next])) await regions.setState(next);
    if (size > this.#replica.size) await this.#replica.resize(size);
    channel.send({ type: 'welcome', state: regions.state, mark: regions.mark, marks: regions.marks.slice(), grantsLeases: true });
    regions.raise(mark);
    return true;
  }

  async #apply(channel: WriterChannel, message: Exclude<ToReplica, { type: 'write' | 'flush' | 'lease' }>): Promise<void> {
    const replica = this.#replica;
    switch (message.type) {
      case 'zero':
        await replica.regions.markDirty(message.at, message.length);
        return replica.zero(message.at, message.length);
      case 'allocate':
      case 'resize': {
        const work = message.type === 'resize' ? replica.resize(message.size) : replica.allocate(message.at, message.length);
        const answer = await work.then(
          () => ({ type: 'done', id: message.id }) as const,
          // The disk may be full. The volume continues with the space that it has.
          (error) => failure(message.id, errorCode(error) ?? 'EIO'),
        );
        return channel.send(answer);
      }
      case 'digest': {
        const digest = await digestOf(replica, message.at, message.length);
        return channel.send({ type: 'digest', id: message.id, digest });
      }
      case 'drop-cache':
        return replica.dropCache();
      case 'mark':
        return replica.regions.raise(message.mark);
      case 'common':
        return replica.regions.setState({ common: message.mark });
      case 'release':
        return this.#lease.release();
      case 'hello':
        throw new Error('duplicate handshake from the writer');
    }
  }
}

const failure = (id: number, code: string) => ({ type: 'failed', id, code }) as const;

function fail(channel: WriterChannel, error: unknown): void {
  channel.send(failure(0, errorCode(error) ?? 'EIO'));
  channel.close();
}
