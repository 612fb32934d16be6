/** Runs a peer in the peer thread, under a watchdog. */
import { BorrowedLog } from '../../consensus/borrowed-log.ts';
import { createLogger } from '../../lib/logging/logger.ts';
import { endThread } from '../../lib/process/entry-points.ts';
import { activityOf } from '../../lib/process/process-state.ts';
import { ThreadRpc } from '../../lib/process/thread-rpc.ts';
import { workerStack } from '../../lib/process/thread-stack.ts';
import { silenceMsMax, Watchdog } from '../../lib/process/watchdog.ts';
import { daemonClock } from '../../lib/time/aligned-clock.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { PeerRunner } from '../peer-protocol.ts';
import { loadPeerThread } from './loading-thread.ts';

const stopTimeoutMs = 10_000;

export function threadRunner({ worker, optionsPort } = loadPeerThread(), clock: Clock = daemonClock(process.pid)): PeerRunner {
  const start: PeerRunner['start'] = (options, handlers, onExit) => {
    optionsPort.postMessage(options);
    const port = new ThreadRpc(worker, handlers, ['apply', 'durable']);
    const onSilent = async () => {
      const seen = await workerStack(worker.threadId, clock);
      // The thread may have responded meanwhile.
      if (seen?.debugged || watchdog.silentMs < silenceMsMax) return;
      const where = seen ? { stack: seen.stack } : { state: 'blocked in a system call' };
      const message = `stopping the peer thread: unresponsive for ${watchdog.silentMs / 1000} s`;
      createLogger('peer', options.logLevel).error(where, message);
      // The process cannot exit while the thread runs.
      if (!(await endThread(worker, clock))) process.kill(process.pid, 'SIGKILL');
    };
    const activity = () => activityOf(process.pid, 'peer-thread');
    // The peer thread calls `alive` every two seconds.
    const watchdog = new Watchdog({ clock, request: () => port.heard(), activity, onSilent });
    const exited = (error: Error) => {
      watchdog.stop();
      port.close(error);
      onExit(error);
    };
    worker.on('error', exited);
    worker.on('exit', (code) => exited(new Error(`the peer thread exited with code ${code}`)));
    watchdog.start();
    return {
      port,
      borrowLog: (loan) => new BorrowedLog(loan),
      silentMs: () => watchdog.silentMs,
      async stop() {
        watchdog.stop();
        try {
          await port.call('stop', null, AbortSignal.timeout(stopTimeoutMs));
        } finally {
          await worker.terminate();
        }
      },
    };
  };
  return { start, terminate: () => worker.terminate() };
}
