/** TCP sockets in another network namespace, without a process there (docs/adr/0139-sockets-in-pods.md). */
import { closeSync, openSync } from 'node:fs';
import { Socket } from 'node:net';
import type { Writable } from 'node:stream';
import { getSystemErrorMessage, getSystemErrorName } from 'node:util';
import { errorCode } from '../../lib/errors.ts';
import type { Family } from '../../lib/net/addresses.ts';
import { ffi, libcFunction } from '../../lib/process/libc.ts';

/** The kernel's constants. They are equal on x86_64 and arm64. */
const cloneNewNet = 0x4000_0000;
const domains = { IPv4: 2, IPv6: 10 };
const streamClosedOnExec = 0x8_0001;
const solSocket = 1;
const soLinger = 13;

const readBytesMax = 64 * 1024;

type Call = (...args: (number | Int32Array)[]) => number;
type Done = (error?: Error | null) => void;

/** Binds a function of glibc on first use. It throws errors like those of Node.js' own system calls. */
function systemCall(name: string, argumentTypes: readonly string[]): Call {
  let call: Call | undefined;
  let errnoAddress: bigint | undefined;

  return (...args) => {
    call ??= libcFunction<Call>(name, argumentTypes);
    errnoAddress ??= libcFunction<() => bigint>('__errno_location', [], 'uint64')?.();
    if (!call || !errnoAddress) throw new Error('this Node.js lacks node:ffi: use the one that Kontiki brings');

    const result = call(...args);
    if (result >= 0) return result;
    const errno = -ffi().getInt32(errnoAddress);
    throw Object.assign(new Error(`${name}: ${getSystemErrorMessage(errno)}`), {
      errno,
      code: getSystemErrorName(errno),
      syscall: name,
    });
  };
}

const setns = systemCall('setns', ['int32', 'int32']);
const socket = systemCall('socket', ['int32', 'int32', 'int32']);
const setsockopt = systemCall('setsockopt', ['int32', 'int32', 'int32', 'pointer', 'uint32']);

let ownNamespace: number | undefined;

/** Only this thread enters the namespace. `create` must be synchronous, so that no other code runs there. */
function inNamespace(file: string, create: () => number): number {
  ownNamespace ??= openSync('/proc/thread-self/ns/net', 'r');
  const namespace = openSync(file, 'r');
  try {
    setns(namespace, cloneNewNet);
  } finally {
    closeSync(namespace);
  }

  try {
    return create();
  } finally {
    returnTo(ownNamespace);
  }
}

function returnTo(namespace: number): void {
  try {
    setns(namespace, cloneNewNet);
  } catch {
    // All later sockets and child processes would be in the wrong network. This prints the stack.
    process.abort();
  }
}

/**
 * An unconnected socket for a relay, which must not turn a broken connection into a complete one, nor lose the data before a reset.
 * Its peer sees a reset if it is destroyed before all is written and ended, or if this process is killed.
 */
export class NamespaceSocket extends Socket {
  readonly #fd: number;
  #target: Writable | undefined;
  #wasReset = false;

  /** Without `namespaceFile`, it is in this process' network. Throws ENOENT or EINVAL if that namespace is gone. */
  constructor(namespaceFile: string | undefined, family: Family) {
    const create = () => socket(domains[family], streamClosedOnExec, 0);
    const fd = namespaceFile === undefined ? create() : inNamespace(namespaceFile, create);
    const buffer = Buffer.allocUnsafeSlow(readBytesMax);
    super({ fd, allowHalfOpen: true, onread: { buffer, callback: (bytes) => this.#pass(buffer.subarray(0, bytes)) } });
    this.#fd = fd;
    this.#resetOnClose(true);
  }

  /** Whether the `end` event stands for a broken connection. The kernel reports that only once, and a write may get it. */
  get wasReset(): boolean {
    return this.#wasReset;
  }

  /**
   * Like `pipe` without the end. Call it on 'connect'. All reads share one buffer, so `target` must not keep what it has written.
   * Nothing is read ahead, because a read error would discard that.
   */
  copyTo(target: Writable): void {
    this.#target = target;
  }

  #pass(chunk: Buffer): false {
    this.#target!.write(chunk, () => this.resume());
    return false;
  }

  override _write(chunk: Buffer, encoding: BufferEncoding, done: Done): void {
    super._write(chunk, encoding, (error) => this.#afterWrite(error, done));
  }

  override _writev(chunks: { chunk: Buffer; encoding: BufferEncoding }[], done: Done): void {
    super._writev!(chunks, (error) => this.#afterWrite(error, done));
  }

  override _destroy(error: Error | null, done: Done): void {
    if (this.writableFinished) this.#resetOnClose(false);
    super._destroy(error, done);
  }

  /** A failed write does not close the socket: the peer has stopped reading, but its response may still be unread. */
  #afterWrite(error: Error | null | undefined, done: Done): void {
    if (error && errorCode(error) !== 'EPIPE') this.#wasReset = true;
    done();
  }

  #resetOnClose(isOn: boolean): void {
    const linger = Int32Array.of(Number(isOn), 0);
    setsockopt(this.#fd, solSocket, soLinger, linger, linger.byteLength);
  }
}
