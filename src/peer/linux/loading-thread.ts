/** Starts the peer thread before anything is known that it needs. This file loads nothing else of the daemon. */
import { MessageChannel, type Worker } from 'node:worker_threads';
import { startThread } from '../../lib/entry-points.ts';
import type { PeerThreadData } from '../peer-protocol.ts';

/** A thread that loads its program, which takes longest of all that a start needs. */
export interface LoadingThread {
  readonly worker: Worker;
  /** It waits for this. */
  begin(data: PeerThreadData): void;
}

export function loadPeerThread(): LoadingThread {
  const { port1, port2 } = new MessageChannel();
  const worker = startThread('peer-thread', {
    // A small heap is enough, because queues and windows bound what the thread holds.
    youngSpaceMb: 8,
    resourceLimits: { maxOldGenerationSizeMb: 512 },
    workerData: port2,
    transferList: [port2],
  });
  return { worker, begin: (data) => port1.postMessage(data) };
}

/** Starts a thread now, while the caller loads its own program. Returns what gives that thread at first, and a new one each time after. */
export function loadAhead(): () => LoadingThread {
  const ahead = [loadPeerThread()];
  return () => ahead.pop() ?? loadPeerThread();
}
