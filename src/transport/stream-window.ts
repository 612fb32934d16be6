/**
 * When a stream of yamux tells the other side that it may send more. yamux itself does it after each piece of data that has arrived,
 * even while nobody reads it. It also costs a TLS record, a write, and work on the other side each time. So here it happens
 * only when half of the window is used.
 */
import type { Stream } from '@libp2p/interface';
import { type Clock, systemClock } from '../lib/clock.ts';

/** The window with which a stream of yamux begins. */
const windowBytesMin = 256 * 1024;
/**
 * The largest window. Beyond 2 ms of distance it grows with the round trip. A writer waits when the window is used up; other streams go
 * on.
 */
export const windowBytesMax = 2 * 1024 * 1024;
/** A gigabit a second. */
const bytesPerMs = 125_000;
/** The smallest window on a slow path. */
const slowWindowBytesMin = 128 * 1024;
/** A window holds what the path has delivered in two round trips and this time, but in no more than `horizonMsMax`: less than an election timeout. */
const queueMs = 100;
const horizonMsMax = 500;

/** The parts of a yamux stream that are used here. */
interface WindowedStream extends Stream {
  recvWindow: number;
  recvWindowCapacity: number;
  /** The milliseconds that the last ping of the connection took; -1 before the first. */
  getRTT(): number;
  sendWindowUpdate(): void;
}

/** Suits a reader that takes everything at once, as readers of frames do. */
export function updateWindowByHalves(stream: Stream): void {
  (stream as WindowedStream).sendWindowUpdate = halvesOf(stream as WindowedStream);
}

/**
 * Suits a reader that may be slow. Returns what must be called whenever it wants more. Until then the other side can send no more than the
 * rest of the window, which yamux enforces.
 *
 * The window is as large as the distance and the measured rate need. yamux would let it grow with the load: all that is on its way delays pings,
 * heartbeats and consensus, and slow pings are its reason for more. On a home uplink the largest window takes seconds to drain, and the node
 * would be declared dead meanwhile.
 */
export function updateWindowWhenRead(stream: Stream, clock: Pick<Clock, 'monotonicMs'> = systemClock): () => void {
  const windowed = stream as WindowedStream;
  const update = halvesOf(windowed);
  const lastPingMs = windowed.getRTT.bind(windowed);
  let distanceMs = Number.POSITIVE_INFINITY;
  windowed.getRTT = () => -1;
  windowed.sendWindowUpdate = () => undefined;
  let sample = { sinceMs: clock.monotonicMs(), bytes: 0 };
  let capacity = windowed.recvWindowCapacity;
  return () => {
    distanceMs = Math.min(distanceMs, lastPingMs() < 0 ? distanceMs : lastPingMs());
    sample.bytes += capacity - windowed.recvWindowCapacity;
    const distanceBytes = Math.min(windowBytesMax, distanceMs * bytesPerMs);
    if (distanceBytes <= windowBytesMin) windowed.recvWindow = windowBytesMin;
    else if (Number.isFinite(distanceMs)) {
      const nowMs = clock.monotonicMs();
      const horizonMs = Math.min(2 * distanceMs + queueMs, horizonMsMax);
      if (nowMs - sample.sinceMs >= horizonMs) {
        const rateBytes = Math.round((sample.bytes / (nowMs - sample.sinceMs)) * horizonMs);
        windowed.recvWindow = Math.floor(Math.min(distanceBytes, Math.max(slowWindowBytesMin, rateBytes)));
        sample = { sinceMs: nowMs, bytes: 0 };
      }
    }
    update();
    capacity = windowed.recvWindowCapacity;
  };
}

function halvesOf(stream: WindowedStream): () => void {
  const update = stream.sendWindowUpdate.bind(stream);
  return () => {
    if (stream.recvWindowCapacity <= stream.recvWindow / 2) update();
  };
}
