/** A mounted /dev/fuse, read by the event loop. That wakes no other thread, and works while a hung disk occupies the thread pool. */

import { writeSync, writevSync } from 'node:fs';
import type { Socket } from 'node:net';
import { errorCode } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import { ffi, libcFunction } from '../../../lib/process/libc.ts';
import { putReplyHead, putWriteReply, type RequestId, requestBytesMax } from './fuse-protocol.ts';
import { pollDescriptor } from './polled-descriptor.ts';

/** A volume's turn ends after this many requests or bytes. Those of one turn share a packet and a system call. */
const turnMax = { requests: 32, bytes: 128 << 10 };

/** All devices share these, since each request and reply is handled at once. */
const request = Buffer.allocUnsafeSlow(requestBytesMax);
const responseHead = Buffer.alloc(16);
const writeReply = Buffer.alloc(24);

/** Node.js' own `read` throws when there is no request, which takes longer than a request. Without it, each turn serves one. */
const read = libcFunction<(fd: number, address: bigint, length: number) => number>('read', ['int32', 'uint64', 'uint32']);
const requestAddress = read ? ffi().getRawPointer(request) : 0n;

export class FuseDevice {
  readonly #fd: number;
  readonly #socket: Socket;
  readonly #serve: (request: Buffer) => void;

  /** The request is valid only until `serve` returns. Closes `fd` when the file is unmounted. */
  constructor(fd: number, serve: (request: Buffer) => void, logger: Logger) {
    this.#fd = fd;
    this.#serve = serve;

    this.#socket = pollDescriptor(fd, request, (length) => this.#takeTurn(length));
    this.#socket.on('error', (error) => {
      const isUnmounted = errorCode(error) === 'ENODEV';
      if (!isUnmounted) logger.error({ error }, 'failed to read FUSE requests; all I/O of the volume fails');
    });
  }

  reply(id: RequestId, body?: Uint8Array, errno = 0): void {
    putReplyHead(responseHead, id, body?.length ?? 0, errno);
    this.#send(responseHead, body);
  }

  replyToWrite(id: RequestId, length: number): void {
    putWriteReply(writeReply, id, length);
    this.#send(writeReply, undefined);
  }

  #send(head: Buffer, body: Uint8Array | undefined): void {
    // The descriptor's number may belong to another file by now.
    if (this.#socket.destroyed) return;
    try {
      if (body) writevSync(this.#fd, [head, body]);
      else writeSync(this.#fd, head, 0, head.length, null);
    } catch (error) {
      // The caller is gone.
      if (errorCode(error) !== 'ENOENT' && errorCode(error) !== 'ENODEV') throw error;
    }
  }

  /** The event loop meets any error of these reads again. */
  #takeTurn(firstLength: number): void {
    for (let length = firstLength, requests = 1, bytes = length; length > 0; requests++, bytes += length) {
      this.#serve(request);
      if (!read || requests >= turnMax.requests || bytes >= turnMax.bytes) return;
      length = read(this.#fd, requestAddress, request.length);
    }
  }
}
