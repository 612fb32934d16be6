/** One mirrored volume on this machine: its copy, whoever writes to that from another machine, or its place here while this machine writes. */

import { type Clock, delay } from '../../lib/clock.ts';
import { errorCode } from '../../lib/errors.ts';
import { InTurn } from '../../lib/in-turn.ts';
import type { Logger } from '../../lib/logger.ts';
import { type Random, randomBytes } from '../../lib/random.ts';
import type { Copies, CopiesChange } from '../../machinery/volumes/copies.ts';
import { AgentError } from '../errors.ts';
import type { ScrubbedSlice, ScrubSlice } from './comparison.ts';
import type { CopyChannel } from './copy-link.ts';
import { Follower } from './follower.ts';
import { GuestCopy } from './guest-copy.ts';
import { isUsable } from './history.ts';
import type { Channel, FromCopy, ToCopy } from './messages.ts';
import type { ServedVolume } from './process-calls.ts';
import type { MountedFile, MountPoint, ServedFile } from './served-file.ts';
import type { StoredCopy } from './volume-copy.ts';
import { Writer } from './writer.ts';

export interface MirroredVolumeOptions {
  machine: string;
  file: string;
  copy: StoredCopy;
  /** The bytes that stay free of the disk that the copy is on. */
  keepFree: number;
  mountPoint: MountPoint;
  change(change: CopiesChange): Promise<Copies>;
  connect(machine: string, term: number, signal: AbortSignal): Promise<CopyChannel>;
  bytesPerSecond: number;
  clock: Clock;
  random: Random;
  logger: Logger;
}

/** Whoever closes a volume may open it again in a moment. */
const restMs = 1_000;
/** Whoever has asked for it opens it within this time, also on a busy machine. */
const keepMs = 10_000;

export class MirroredVolume {
  readonly copy: StoredCopy;
  readonly #options: MirroredVolumeOptions;
  readonly #turns = new InTurn();
  readonly #follower: Follower;
  #served: { writer: Writer; place: MountedFile; isFenced?: boolean } | undefined;
  #keptUntilMs = 0;

  constructor(options: MirroredVolumeOptions) {
    this.#options = options;
    this.copy = options.copy;
    const { copy, keepFree, clock } = options;
    this.#follower = new Follower(new GuestCopy(copy, { keepFree, isUnfit: (why) => void this.#giveUp(why) }), clock);
  }

  get served(): ServedVolume | undefined {
    const writer = this.#served?.writer;
    if (!writer) return undefined;
    const { copies, progress, isStopped, hasFailed } = writer;
    const isDeposed = isStopped && !hasFailed && !this.#served?.isFenced;
    return { file: this.#options.file, copies, progress, isStopped, hasFailed, isDeposed };
  }

  /** Whether this machine writes the volume, which then stays in its place for some seconds. */
  keep(): Promise<boolean> {
    return this.#turns.run('place', async () => {
      this.#keptUntilMs = this.#options.clock.monotonicMs() + keepMs;
      return this.#served !== undefined && !this.#served.writer.isStopped;
    });
  }

  /**
   * Puts the volume in its place for a term that this machine has begun. AgentError 'Volume' when its copy cannot be the one that the record
   * speaks of.
   */
  serve(copies: Copies): Promise<void> {
    return this.#turns.run('place', async () => {
      const { file, random, copy, machine, connect } = this.#options;
      const { line } = copy.regions.state;
      if (this.#served?.writer.copies.term === copies.term) return;
      if (this.#served) throw new AgentError('Volume', `the previous writer term of ${file} is still active on this node`);
      if (line > copies.line || !isUsable(copy.regions.state))
        throw new AgentError('Volume', `the replica of ${file} is missing from the disk of ${machine}`);
      // People go on with this copy, as the latest writes were lost.
      if (line < copies.line) await copy.regions.setState({ line: copies.line });
      await this.#follower.end(copies.term);
      const writer = new Writer({
        ...this.#options,
        copies,
        timeline: randomBytes(random, 8).toString('hex'),
        connect: (other, signal) => connect(other, copies.term, signal),
      });
      try {
        const place = await this.#options.mountPoint.mount(servedBy(writer, copy));
        this.#served = { writer, place };
        this.#keptUntilMs = this.#options.clock.monotonicMs() + keepMs;
        place.onIdle = () => void this.#restSoon(place);
        // Nobody may open it: the term may have begun for the other copies alone.
        void this.#restSoon(place);
      } catch (error) {
        await writer.close();
        throw error;
      }
    });
  }

  follow(copies: Copies): void {
    this.#served?.writer.follow(copies);
  }

  /** Whoever has the volume open here gets errors from now on. */
  fail(): void {
    if (!this.#served) return;
    this.#served.isFenced = true;
    this.#served.writer.stop();
  }

  /** The file was deleted or cut short while it is served. Without another replica, a deleted file that is still open is all there is. */
  onFileLost(): void {
    const writer = this.#served?.writer;
    if (writer && (writer.copies.current.length > 1 || !isUsable(this.copy.regions.state)))
      writer.fail(new Error("the replica's file was deleted or truncated"));
  }

  async scrub(slice: ScrubSlice): Promise<ScrubbedSlice> {
    if (!this.#served) throw new AgentError('Volume', `${this.#options.file} is not served on this node`);
    return this.#served.writer.scrub(slice);
  }

  /** Another machine writes to this copy. Resolves when it does not any more. */
  async accept(channel: Channel<FromCopy, ToCopy>): Promise<void> {
    const writer = this.#served?.writer;
    if (writer && !writer.isStopped) return channel.close();
    await writer?.settled();
    await this.#follower.follow(channel);
  }

  /** Ends the term if nobody has the volume open. Whether no term goes on. */
  rest(): Promise<boolean> {
    return this.#turns.run('place', async () => {
      if (!this.#served) return true;
      const { writer, place } = this.#served;
      if (place.users > 0) return false;
      try {
        await place.remove();
      } catch (error) {
        if (errorCode(error) === 'EBUSY') return false;
        throw error;
      }
      await this.#options.mountPoint.remove();
      this.#served = undefined;
      if (!writer.isStopped)
        await writer
          .close()
          .catch((error) => this.#options.logger.warn({ error }, "failed to close the volume's writer cleanly"));
      return true;
    });
  }

  /** AgentError 'Volume' while it is in use here. */
  async close(): Promise<void> {
    if (!(await this.rest())) throw new AgentError('Volume', `${this.#options.file} is in use`);
    await this.#follower.end(0);
    await this.copy.close();
  }

  /** The leader finds another machine for the copy, and the agent removes this one. */
  async #giveUp(error: Error): Promise<void> {
    const { change, machine, file, logger } = this.#options;
    logger.warn({ file, error }, "dropping this node's replica of a volume");
    await change({ type: 'drop', machine }).catch((error) => logger.warn({ file, error }, 'failed to drop a replica'));
  }

  /** Tries again and again: whoever only looks at the file keeps it in place, too, and nothing tells when that is over. */
  async #restSoon(place: MountedFile): Promise<void> {
    const { clock, logger } = this.#options;
    try {
      for (;;) {
        await delay(clock, Math.max(restMs, this.#keptUntilMs - clock.monotonicMs()));
        if (place.users > 0 || this.#served?.place !== place) return;
        const isKept = this.#served.writer.isFilling || clock.monotonicMs() < this.#keptUntilMs;
        if (!isKept && (await this.rest())) return;
      }
    } catch (error) {
      logger.warn({ error }, 'failed to unmount an idle replicated volume');
    }
  }
}

function servedBy(writer: Writer, copy: StoredCopy): ServedFile {
  return {
    attributes: async () => ({ size: copy.size, ...(await copy.facts()) }),
    read: (at, length) => writer.read(at, length),
    write: (at, data) => writer.write(at, data),
    zero: (at, length) => writer.zero(at, length),
    allocate: (at, length) => writer.allocate(at, length),
    resize: (size) => writer.resize(size),
    flush: () => writer.flush(),
  };
}
