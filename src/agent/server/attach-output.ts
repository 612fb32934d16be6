/**
 * Sends a container's output to an attached client. A slow client slows the container, but only while that runs. Once it has ended, or
 * its pod terminates, the rest waits here: a blocked conmon would not report the exit, and containerd would drop the rest.
 */
import type { Frame } from '../../protocols/streams/stream-frames.ts';
import type { FrameSocket } from './frame-socket.ts';
import { isRunEnding, type RunningContainer } from './targets.ts';

/** The output that may wait for one client, and for all. That is more than an ended container leaves. Beyond it the session fails. */
const unsentBytesMax = 16 * 1024 * 1024;
const allUnsentBytesMax = 8 * unsentBytesMax;
const checkIntervalMs = 50;

/** The clients that are no longer waited for. */
const lagging = new Set<FrameSocket>();

/** Returns a function that resolves when more may be sent, and rejects when the client is too far behind. */
export function attachOutput({ worker, run }: RunningContainer, socket: FrameSocket): (frame: Frame) => Promise<void> {
  return async ({ channel, payload }) => {
    if (socket.send(channel, payload)) return;

    if (lagging.has(socket)) {
      const allBytes = [...lagging].reduce((sum, { unsentBytes }) => sum + unsentBytes, 0);
      if (socket.unsentBytes <= unsentBytesMax && allBytes <= allUnsentBytesMax) return;
      throw new Error('the output is incomplete: the container was stopped, and this client did not read fast enough');
    }

    const { promise, resolve } = Promise.withResolvers<void>();
    using _timer = setInterval(() => {
      if (!worker.terminating && !isRunEnding(run)) return;
      lagging.add(socket);
      socket.onClosed(() => lagging.delete(socket));
      resolve();
    }, checkIntervalMs);
    void socket.drained().then(resolve);
    await promise;
  };
}
