/** Applies the messages of one accepted connection to this node's replica, in order. */

import { assert } from '../../../lib/assert.ts';
import { errorCode } from '../../../lib/errors.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import type { GrantedLease } from '../leases/replica-lease.ts';
import type { DiskProgress } from '../protocol/disk-progress.ts';
import { checkpointOf, type History } from '../protocol/history.ts';
import type { Channel, FromReplica, LeaseRequest, ToReplica } from '../protocol/messages.ts';
import type { VolumeReplica } from '../protocol/volume-replica.ts';
import { Writeback } from '../protocol/writeback.ts';
import type { ApplicationLoad } from '../resync/application-load.ts';
import { digestOf } from '../verification/comparison.ts';
import { ConcurrentWrites } from './concurrent-writes.ts';
import { FollowerHeartbeat } from './follower-heartbeat.ts';

export type WriterChannel = Channel<FromReplica, ToReplica>;

export interface FollowerSessionOptions {
  replica: VolumeReplica;
  channel: WriterChannel;
  lease: GrantedLease;
  hasQuorum(): Promise<boolean>;
  /** Called when the writer has found both replicas equal. No write is in flight until it resolves. */
  onEqual(): Promise<void>;
  load: ApplicationLoad;
  disk: DiskProgress;
  clock: Clock;
}

export const failure = (id: number, code: string) => ({ type: 'failed', id, code }) as const;

export class FollowerSession {
  readonly heartbeat: FollowerHeartbeat;
  readonly #options: FollowerSessionOptions;
  readonly #writeback: Writeback;
  readonly #writes: ConcurrentWrites;
  /** The highest checkpoint that this session has begun to store. Invariant: it never decreases. */
  #checkpoint = 0;
  /**
   * The disk may have lost writes. Later messages may be queued already, and would mark the replica complete.
   * Invariant: once it is set, no sync counts as successful.
   */
  #hasFailed = false;

  constructor(options: FollowerSessionOptions) {
    const { replica, channel, disk, clock } = options;
    this.#options = options;
    this.#writeback = new Writeback(() => this.#sync(), disk, clock);
    this.#writes = new ConcurrentWrites(replica, this.#writeback, (error) => this.fail(error));
    this.heartbeat = new FollowerHeartbeat({
      send: (message) => channel.send(message),
      unsyncedBytes: () => this.#writeback.unsyncedBytes,
      disk,
      clock,
    });
    channel.onPartial = () => this.heartbeat.noteReceived();
  }

  /** Resolves when the connection has closed. `term` and `size` are the writer's. */
  async run({ term, size }: { term: number; size: number }, messages: AsyncIterator<ToReplica>): Promise<void> {
    const { replica, channel, load } = this.#options;
    // A writer that was rolled back to an image may be smaller. What lies beyond its end would appear when the volume grows.
    if (replica.regions.state.partial && replica.size > size) await this.heartbeat.track(this.#zero(size, replica.size - size));

    for (let next = await messages.next(); !next.done; next = await messages.next()) {
      const message = next.value;
      assert(replica.regions.state.term === term, 'a replica serves only the writer of its highest term');
      if (!this.#mayOvertakeWrites(message)) await this.#writes.pending;
      if (this.#hasFailed) return;
      if (message.type === 'write' || message.type === 'zero') this.heartbeat.noteReceived();

      switch (message.type) {
        case 'write':
          void this.#writes.write(message.at, message.data);
          if (this.#writes.pending) void this.heartbeat.track(this.#writes.pending);
          break;
        case 'ping':
          channel.send({ type: 'pong', id: message.id, load: load.measure() });
          break;
        case 'lease':
          void this.heartbeat.track(this.#grant(message));
          break;
        case 'flush':
          assert(!this.#writes.pending, 'a flush follows all earlier writes');
          // Later messages need not wait: the flush may or may not cover them.
          void this.heartbeat.track(load.during(this.#flush(message)).catch((error) => this.fail(error)));
          break;
        default:
          assert(!this.#writes.pending, 'only writes and pings overtake a write');
          await this.heartbeat.track(this.#apply(message));
      }
    }
  }

  fail(error: unknown): void {
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    this.#options.channel.send(failure(0, errorCode(error) ?? 'EIO'));
    this.#options.channel.close();
  }

  /** Resolves when nothing of this connection reaches the disk any more. */
  async close(): Promise<void> {
    this.#options.channel.close();
    await this.heartbeat.stop();
    await this.#writeback.settled();
  }

  #mayOvertakeWrites(message: ToReplica): boolean {
    return message.type === 'ping' || (message.type === 'write' && this.#writes.admits(message.at, message.data.length));
  }

  /** With a quorum, the pods of a node whose daemon is down fail over. A grant would only delay that. */
  async #grant({ askedMs, isAgentDown }: LeaseRequest): Promise<void> {
    const { channel, lease, hasQuorum } = this.#options;
    if (isAgentDown && (await hasQuorum())) return channel.send({ type: 'here' });
    lease.grant();
    channel.send({ type: 'granted', askedMs });
  }

  async #sync(): Promise<void> {
    try {
      await this.#options.replica.sync();
    } catch (error) {
      this.fail(error);
      throw error;
    }
  }

  async #persist(): Promise<void> {
    await this.#writeback.sync();
    if (this.#hasFailed) throw new Error('an earlier write or sync has failed');
  }

  async #flush({ id, history }: { id: number; history?: History }): Promise<void> {
    await this.#persist();

    // A checkpoint that the writer had to repeat may finish after later ones.
    if (history && checkpointOf(history) >= this.#checkpoint) {
      this.#checkpoint = checkpointOf(history);
      await this.#options.replica.regions.setState({ history, partial: undefined });
    }
    this.#options.channel.send({ type: 'done', id });
  }

  async #zero(at: number, length: number): Promise<void> {
    const { replica } = this.#options;
    await replica.regions.markAll(await replica.extents(at, length));
    await replica.zero(at, length);
  }

  async #apply(message: Exclude<ToReplica, { type: 'write' | 'ping' | 'flush' | 'lease' }>): Promise<void> {
    const { replica, channel, lease, onEqual } = this.#options;
    const { regions } = replica;

    switch (message.type) {
      case 'zero':
        return this.#zero(message.at, message.length);
      case 'resize':
        return this.#reply(message.id, replica.resize(message.size));
      case 'keep':
        return this.#reply(message.id, replica.keep(message.at, message.length));
      case 'digest':
        return channel.send({ type: 'digest', id: message.id, digest: await digestOf(replica, message.at, message.length) });
      case 'extents':
        return channel.send({ type: 'extents', id: message.id, extents: await replica.extents(message.at, message.length) });
      case 'drop-cache':
        return replica.dropCache();
      case 'dirty':
        // The last one first, so that the marks are extended once.
        return regions.markAll([...message.regions].reverse().map((region) => regions.extentOf(region)));
      case 'baseline':
        await this.#persist();
        return regions.setState({ baseline: message.baseline });
      case 'mark':
        return regions.raise(message.mark);
      case 'common':
        await regions.setState({ common: message.mark });
        return onEqual();
      case 'release':
        return lease.release();
      case 'hello':
      case 'inspect':
        throw new Error('duplicate handshake from the writer');
    }
  }

  /** The writer decides what a failure means: the disk may only be full. */
  async #reply(id: number, work: Promise<void>): Promise<void> {
    const response = await work.then(
      () => ({ type: 'done', id }) as const,
      (error) => failure(id, errorCode(error) ?? 'EIO'),
    );
    this.#options.channel.send(response);
  }
}
