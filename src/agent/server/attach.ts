/**
 * `POST /attach/…`: the standard streams of a container's main process. Output comes from its log, from the moment of attaching on (conmon
 * writes every byte there, including a terminal's). Input goes to conmon's attach socket through a small program, since
 * Node.js cannot connect to a socket of type SOCK_SEQPACKET.
 */
import { join } from 'node:path';
import { perlProgram } from '../../host/linux/perl/programs.ts';
import { spawn } from '../../host/linux/processes/spawn.ts';
import { errorMessage } from '../../lib/errors.ts';
import { channels } from '../../protocols/streams/stream-frames.ts';
import { LineCutter, parseLogLine } from './cri-log.ts';
import { parseSize, takeInput } from './exec.ts';
import { exitStatus, type FrameSocket, failureStatus } from './frame-socket.ts';
import { logEnd, readLog } from './log-file.ts';
import type { StreamFlags } from './sessions.ts';
import type { RunningContainer } from './targets.ts';
import { conmonSize, TerminalSize } from './terminal-size.ts';

/** The output still flows for this long after the end of the input, so that a script sees the answer to its last line. */
const answerMs = 1_000;
const inputProgram = perlProgram('attach-input.pl');

/**
 * Resolves when the container has ended or the client has disconnected. The end of the client's input ends the session too, as with
 * containerd, unless that closes the container's input (`stdinOnce` without a terminal).
 */
export async function serveAttach(found: RunningContainer, flags: StreamFlags, socket: FrameSocket, head: Buffer): Promise<void> {
  const { worker, container, run, target } = found;
  const gone = new AbortController();
  const terminal = new TerminalSize(conmonSize(join(target.bundle, 'winsz')), gone.signal);
  const file = worker.paths.log(container.name, run.attempt);
  // Read before any input is sent, so that the program's answer to it comes later.
  const offset = await logEnd(file);
  const relay =
    flags.stdin && container.stdin
      ? spawn('perl', [inputProgram], { cwd: target.bundle, stdio: ['pipe', 'ignore', 'ignore'] })
      : undefined;
  relay?.on('error', () => gone.abort());
  relay?.on('exit', () => {
    if (relay.stdin.writableEnded && (!container.stdinOnce || container.tty)) setTimeout(() => gone.abort(), answerMs).unref();
  });
  relay?.stdin.on('error', () => {}); // The container has exited, so further input is dropped.
  socket.resumeWith(relay?.stdin);
  socket.listen(
    head,
    (frame) => {
      const size = frame.channel === channels.resize && container.tty ? parseSize(frame.payload) : undefined;
      if (size) terminal.set(size);
      return takeInput(frame, relay?.stdin);
    },
    () => gone.abort(),
  );
  try {
    const cutter = new LineCutter();
    const running = () => run.state === 'running';
    for await (const chunk of readLog({ file, tailLines: { offset }, running, signal: gone.signal })) {
      for (const bytes of cutter.push(chunk)) {
        const line = parseLogLine(bytes);
        if (!line || !flags[line.stream]) continue;
        if (!socket.send(channels[line.stream], line.content)) await socket.drained();
      }
    }
    // Attaching succeeded, however the container ended. Clients read its exit code from the pod.
    socket.finish(exitStatus(0));
  } catch (error) {
    socket.finish(error === gone.signal.reason ? exitStatus(0) : failureStatus(errorMessage(error)));
  } finally {
    relay?.stdin.end();
  }
}
