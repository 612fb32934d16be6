/**
 * Closes the connections of clients that vanished without a reset, so that their shells and watches end.
 *
 * TCP keepalive covers only idle connections: the kernel retransmits data for 15 minutes, and probes a full receive window for
 * longer. TCP_USER_TIMEOUT would also drop a live client that does not read, such as a pager. So this queries the kernel for when it last
 * heard from the client.
 */
import type { Socket } from 'node:net';
import { libcFunction } from '../process/libc.ts';
import type { Clock, Timer } from '../time/clock.ts';

/** A connection is closed after this silence. A live client responds to a probe at least every three minutes. */
export const vanishedAfterMs = 270_000;
const recheckMs = 1_000;
const keepalive = { enable: true, initialDelay: 180_000, interval: 10_000, count: 9 };

const ipprotoTcp = 6;
const tcpInfo = 11;
/** Offsets in `struct tcp_info`. */
const offsets = { retransmits: 2, probes: 3, lastDataReceived: 52, lastAckReceived: 56, end: 60 };

type GetSockOpt = (fd: number, level: number, name: number, value: Buffer, length: Buffer) => number;
let getsockopt: GetSockOpt | undefined;

/** `socket` is an accepted TCP connection. It emits an error if its client vanishes. */
export function closeWhenVanished(socket: Socket, clock: Clock, limitMs = vanishedAfterMs): void {
  let timer: Timer;

  function checkIn(delayMs: number): void {
    timer = clock.setTimer(delayMs, check);
    timer.unref?.();
  }

  function check(): void {
    const contact = lastContact(socket);
    if (!contact) return;

    const { silentMs, isUnacknowledged } = contact;
    if (silentMs < limitMs || !isUnacknowledged) checkIn(Math.max(limitMs - silentMs, recheckMs));
    else socket.destroy(Object.assign(new Error('the client has stopped responding'), { code: 'ETIMEDOUT' }));
  }

  socket.setKeepAlive(keepalive);
  checkIn(limitMs);
  socket.once('close', () => timer.cancel());
}

/** Undefined if the socket is closed, or the kernel cannot be queried. Its own timeouts still apply then. */
function lastContact(socket: Socket): { silentMs: number; isUnacknowledged: boolean } | undefined {
  getsockopt ??= libcFunction<GetSockOpt>('getsockopt', ['int32', 'int32', 'int32', 'pointer', 'pointer']);
  const fd = (socket as { _handle?: { fd: number } })._handle?.fd ?? -1;
  const info = Buffer.alloc(offsets.end);
  const length = Buffer.from(Uint32Array.of(info.length).buffer);
  if (getsockopt?.(fd, ipprotoTcp, tcpInfo, info, length) !== 0) return undefined;

  return {
    silentMs: Math.min(info.readUInt32LE(offsets.lastDataReceived), info.readUInt32LE(offsets.lastAckReceived)),
    isUnacknowledged: info.readUInt8(offsets.retransmits) > 0 || info.readUInt8(offsets.probes) > 0,
  };
}
