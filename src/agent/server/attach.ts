/** `POST /attach/…`: the standard streams of a container's main process, from the moment of attaching on, through its conmon. */
import { join } from 'node:path';
import { isAlive } from '../../host/linux/processes/process-identity.ts';
import { poll } from '../../lib/async/poll.ts';
import { errorMessage } from '../../lib/errors.ts';
import { systemClock } from '../../lib/time/clock.ts';
import { channels, type Frame } from '../../protocols/streams/stream-frames.ts';
import { type ContainerRun, lostExit } from '../pod-facts/record.ts';
import { attachOutput } from './attach-output.ts';
import { parseSize, takeInput } from './exec.ts';
import { exitStatus, type FrameSocket, failureStatus } from './frame-socket.ts';
import { MonitorConnection } from './monitor-connection.ts';
import type { StreamFlags } from './sessions.ts';
import type { AttachTarget } from './targets.ts';
import { conmonSize, TerminalSize } from './terminal-size.ts';

/** The output still flows for this long after the end of the input, so that a script sees the response to its last line. */
const responseMs = 1_000;
const exitPollMs = 20;

/** conmon closes an input with `stdinOnce` at any disconnect. So clients without input share a connection that stays. */
const keptConnections = new WeakMap<ContainerRun, MonitorConnection>();

/**
 * Resolves when the container has ended or the client has disconnected. The end of the client's input ends the session too, as with
 * containerd, unless that closes the container's input (`stdinOnce` without a terminal).
 */
export async function serveAttach(found: AttachTarget, flags: StreamFlags, socket: FrameSocket, head: Buffer): Promise<void> {
  const { container, target } = found;
  const detached = new AbortController();
  const { signal } = detached;
  const terminal = new TerminalSize(conmonSize(join(target.bundle, 'winsz')), signal);
  const hasInput = flags.stdin && container.stdin === true;
  const connection =
    hasInput || !container.stdinOnce ? new MonitorConnection(target.bundle, { isKept: false }) : keptConnection(found);

  const input = hasInput ? connection.input : undefined;
  if (!container.stdinOnce || container.tty) input?.on('finish', () => setTimeout(() => detached.abort(), responseMs).unref());
  socket.resumeWith(input);
  socket.listen(
    head,
    (frame) => {
      const size = frame.channel === channels.resize && container.tty ? parseSize(frame.payload) : undefined;
      if (size) terminal.set(size);
      return takeInput(frame, input);
    },
    () => detached.abort(),
  );

  const send = attachOutput(found, socket);
  const sendWanted = async (frame: Frame) => {
    if (frame.channel === channels.stdout ? flags.stdout : flags.stderr) await send(frame);
  };
  try {
    const started = connection.connected.then(() => connection.isOver || signal.aborted || found.start?.());
    await Promise.all([connection.read(sendWanted, signal), started]);
    if (!(await hasReportedExit(found, signal))) throw new Error("the output is incomplete: the container's monitor has died");
    // Attaching succeeded, however the container ended. Clients read its exit code from the pod.
    socket.finish(exitStatus(0));
  } catch (error) {
    socket.finish(error === signal.reason ? exitStatus(0) : failureStatus(errorMessage(error)));
  } finally {
    detached.abort();
  }
}

function keptConnection({ run, target }: AttachTarget): MonitorConnection {
  const known = keptConnections.get(run);
  const connection = known && !known.isOver ? known : new MonitorConnection(target.bundle, { isKept: true });
  keptConnections.set(run, connection);
  return connection;
}

/** A conmon that is killed closes its connections just like one that has sent everything. Only the latter reports an exit. */
async function hasReportedExit({ worker, container, run }: AttachTarget, signal: AbortSignal): Promise<boolean> {
  await poll(
    { clock: systemClock, intervalMs: exitPollMs, signal },
    async () =>
      run.state === 'exited' ||
      run !== worker.record.containers[container.name]?.current ||
      (run.pidStart !== undefined && (await isAlive({ pid: run.pid!, start: run.pidStart }))),
  );
  return run.exit !== undefined && run.exit.reason !== lostExit(0).reason;
}
