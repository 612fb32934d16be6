/**
 * Disk I/O through io_uring (linux/io_uring.h), on a little-endian host. Each request runs on a kernel thread, so a hung disk never
 * blocks the event loop. It costs a fraction of a request to the thread pool, and those of one round share a system call.
 */

import { closeSync } from 'node:fs';
import { constants } from 'node:os';
import { ffi, libcFunction } from '../../../lib/process/libc.ts';
import { pollDescriptor } from './polled-descriptor.ts';

export const ringOperations = { datasync: 3, read: 22, write: 23 } as const;
export type RingOperation = (typeof ringOperations)[keyof typeof ringOperations];

export interface RingRequest {
  readonly operation: RingOperation;
  readonly fd: number;
  /** The ring keeps it from being collected. */
  readonly data: Uint8Array | undefined;
  readonly at: number;
  /** The result of the system call, or a negative errno. EAGAIN: it has not run. */
  onResult(result: number): void;
}

/** A power of two. With so many in flight, further requests get EAGAIN. */
const requestsMax = 256;

const calls = { setup: 425n, enter: 426n, register: 427n };
const registers = { eventFd: 4n, workersMax: 19n };
const mapOffsets = { queues: 0n, entries: 0x10000000n };
/** IOSQE_ASYNC. Otherwise the submitting thread tries first, and a file system may wait there for its metadata. */
const onKernelThread = 1 << 4;
const dataOnly = 1;
const entryWords = 16;
const completionWords = 4;

type SystemCall = (...values: bigint[]) => number;
type ShortSystemCall = (...values: (bigint | number)[]) => number;
type MapMemory = (address: bigint, length: bigint, access: number, flags: number, fd: number, offset: bigint) => bigint;

/** The indexes of the fields in `queues`. */
interface Layout {
  submissionTail: number;
  completionHead: number;
  completionTail: number;
  completions: number;
}

interface Opened {
  /** Returns the number of requests that the kernel has taken, or -1. */
  enter(count: number): number;
  eventFd: number;
  queues: Uint32Array;
  entries: Uint32Array;
  layout: Layout;
}

export class IoRing {
  readonly #ring: Opened;
  readonly #wideEntries: BigUint64Array;
  readonly #addressOf = ffi().getRawPointer;
  readonly #requests = new Array<RingRequest | undefined>(requestsMax).fill(undefined);
  readonly #freeSlots = Array.from({ length: requestsMax }, (_, slot) => slot);
  /** The slots of the entries that the kernel has not yet seen. */
  readonly #unsubmitted: number[] = [];
  #tail = 0;

  private constructor(ring: Opened) {
    this.#ring = ring;
    this.#wideEntries = new BigUint64Array(ring.entries.buffer);
    pollDescriptor(ring.eventFd, Buffer.alloc(16), () => this.#reap()).unref();
  }

  /** It stays open, but keeps no process alive. Undefined before Linux 5.15, where the host forbids io_uring, and without `node:ffi`. */
  static open(): IoRing | undefined {
    const ring = openRing();
    return ring && new IoRing(ring);
  }

  /** The file must stay open until the result. */
  add(request: RingRequest): void {
    const slot = this.#freeSlots.pop();
    if (slot === undefined) {
      request.onResult(-constants.errno.EAGAIN);
      return;
    }
    this.#requests[slot] = request;

    const { operation, fd, data, at } = request;
    const { entries } = this.#ring;
    const word = ((this.#tail + this.#unsubmitted.length) % requestsMax) * entryWords;
    entries[word] = operation | (onKernelThread << 8);
    entries[word + 1] = fd;
    entries[word + 2] = at % 2 ** 32;
    entries[word + 3] = at / 2 ** 32;
    this.#wideEntries[word / 2 + 2] = data ? this.#addressOf(data) : 0n;
    entries[word + 6] = data ? data.length : 0;
    entries[word + 7] = operation === ringOperations.datasync ? dataOnly : 0;
    entries[word + 8] = slot;

    if (this.#unsubmitted.push(slot) === 1) process.nextTick(this.#submit);
  }

  readonly #submit = (): void => {
    const { enter, queues, layout } = this.#ring;
    const slots = this.#unsubmitted.splice(0);
    Atomics.store(queues, layout.submissionTail, this.#tail + slots.length);
    const taken = Math.max(0, enter(slots.length));
    this.#tail = (this.#tail + taken) >>> 0;
    if (taken === slots.length) return;

    // The kernel is short of memory. It reads the tail only during `enter`, so the rest can be taken back.
    Atomics.store(queues, layout.submissionTail, this.#tail);
    for (const slot of slots.slice(taken)) this.#finish(slot, -constants.errno.EAGAIN);
  };

  #reap(): void {
    const { queues, layout } = this.#ring;
    const tail = Atomics.load(queues, layout.completionTail);

    for (let head = queues[layout.completionHead]!; head !== tail;) {
      const word = layout.completions + (head % (2 * requestsMax)) * completionWords;
      const slot = queues[word]!;
      const result = queues[word + 2]! | 0;
      head = (head + 1) >>> 0;
      Atomics.store(queues, layout.completionHead, head);
      this.#finish(slot, result);
    }
  }

  #finish(slot: number, result: number): void {
    const request = this.#requests[slot]!;
    this.#requests[slot] = undefined;
    this.#freeSlots.push(slot);
    request.onResult(result);
  }
}

function openRing(): Opened | undefined {
  const syscall = libcFunction<SystemCall>('syscall', new Array(7).fill('int64'));
  const mmap = libcFunction<MapMemory>('mmap', ['uint64', 'uint64', 'int32', 'int32', 'int32', 'int64'], 'int64');
  const eventfd = libcFunction<(value: number, flags: number) => number>('eventfd', ['uint32', 'int32']);
  // With up to six arguments, V8 calls a function directly. The kernel ignores the seventh without a signal mask.
  const shortSyscall = libcFunction<ShortSystemCall>('syscall', ['int64', 'int32', 'int32', 'int32', 'int32', 'int64']);
  if (!syscall || !shortSyscall || !mmap || !eventfd) return undefined;

  const { getRawPointer, toArrayBuffer } = ffi();
  const parameters = Buffer.alloc(120);
  const fd = syscall(calls.setup, BigInt(requestsMax), getRawPointer(parameters), 0n, 0n, 0n, 0n);
  if (fd < 0) return undefined;

  const ringFd = BigInt(fd);
  const register = (what: bigint, ...values: number[]) => {
    parameters.set(new Uint8Array(Uint32Array.from(values).buffer));
    return syscall(calls.register, ringFd, what, getRawPointer(parameters), BigInt(values.length), 0n, 0n) === 0;
  };
  const map = (words: number, offset: bigint) => {
    const [readAndWrite, shared] = [3, 1];
    const address = mmap(0n, BigInt(words * 4), readAndWrite, shared, fd, offset);
    return address === -1n ? undefined : new Uint32Array(toArrayBuffer(address, words * 4, false));
  };
  const wordAt = (offset: number) => parameters.readUInt32LE(offset) / 4;

  const layout = { submissionTail: wordAt(44), completionHead: wordAt(80), completionTail: wordAt(84), completions: wordAt(100) };
  const submissions = wordAt(64);
  const closeOnExec = 0o2000000;
  const eventFd = eventfd(0, closeOnExec);

  // By default a process gets four kernel threads for each CPU, which would limit the disk's queue, and make a sync wait for reads.
  const isRegistered = eventFd >= 0 && register(registers.workersMax, requestsMax, 0) && register(registers.eventFd, eventFd);
  const queues = isRegistered && map(submissions + requestsMax, mapOffsets.queues);
  const entries = isRegistered && map(requestsMax * entryWords, mapOffsets.entries);
  if (!queues || !entries) {
    closeSync(fd);
    if (eventFd >= 0) closeSync(eventFd);
    return undefined;
  }

  for (let index = 0; index < requestsMax; index++) queues[submissions + index] = index;
  const enter = (count: number) => shortSyscall(calls.enter, fd, count, 0, 0, 0n);
  return { enter, eventFd, queues, entries, layout };
}
