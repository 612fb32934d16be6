/**
 * Exec and attach for a CRI runtime. It returns the URL of its streaming server, which speaks kubectl's protocol: one SPDY stream
 * per channel.
 */
import { request } from 'node:http';
import type { Duplex, Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { errorMessage } from '../../lib/errors.ts';
import type { Status } from '../../machinery/values/status.ts';
import { SpdyConnection } from '../../protocols/spdy/connection.ts';
import type { SpdyStream } from '../../protocols/spdy/stream.ts';
import { channels, encodeFrame, type Frame } from '../../protocols/streams/stream-frames.ts';
import type { CriClient } from '../cri/client.ts';
import { gateByte } from '../cri/start-gate.ts';
import { attachOutput } from './attach-output.ts';
import { pump } from './exec.ts';
import { exitStatus, type FrameSocket, failureStatus } from './frame-socket.ts';
import type { ExecRequest, Sessions, StreamFlags } from './sessions.ts';
import { type AttachTarget, isRunEnding } from './targets.ts';

const protocol = 'v4.channel.k8s.io';
/** Timeout for connecting to the runtime's local streaming server. */
const connectMs = 10_000;

export class CriSessions implements Sessions {
  readonly #client: CriClient;

  constructor(client: CriClient) {
    this.#client = client;
  }

  async exec(request_: ExecRequest, socket: FrameSocket, head: Buffer): Promise<void> {
    const { target, argv } = request_;
    const flags = flagsOf(request_);
    const request = () => this.#client.call('Exec', { containerId: target.id, cmd: argv, ...flags });
    await serve(request, { flags, socket, head, copy: (source, channel) => pump(source, channel, socket) });
  }

  async attach(found: AttachTarget, given: StreamFlags, socket: FrameSocket, head: Buffer): Promise<void> {
    const { container, run } = found;
    const flags = flagsOf({ ...given, stdin: given.stdin && container.stdin === true, tty: container.tty === true });
    const opensGate = await found.start?.();
    // It failed to start, which its status reports.
    if (opensGate && run.state === 'exited') return socket.finish(exitStatus(0));

    const send = attachOutput(found, socket);
    const copy = async (source: Readable, channel: number) => {
      for await (const payload of source as AsyncIterable<Buffer>) await send({ channel, payload });
    };
    const input = opensGate ? Buffer.concat([encodeFrame(channels.stdin, gateByte), head]) : head;
    const request = (wanted: Partial<StreamFlags>) => this.#client.call('Attach', { containerId: run.id, ...wanted });
    const session = { flags, socket, head: input, copy };
    if (container.stdinOnce || !(flags.stdin && flags.stdout && flags.stderr)) return serve(() => request(flags), session);

    // In such a session, containerd drops the rest of one output when the other ends. So standard error gets its own.
    const rest = { ...flags, stderr: false };
    let errors: Awaited<ReturnType<typeof copyStderr>> | undefined;
    const requestBoth = async () => {
      errors = await copyStderr(await request({ stderr: true }), copy);
      return request(rest);
    };
    const beforeEnd = async () => isRunEnding(run) && (await errors?.copied);
    await serve(requestBoth, { ...session, flags: rest, beforeEnd }).finally(() => errors?.connection.destroy());
  }
}

interface Session {
  flags: StreamFlags;
  socket: FrameSocket;
  head: Buffer;
  /** Sends an output to the client. */
  copy(source: Readable, channel: number): Promise<void>;
  /** The final status waits for this. */
  beforeEnd?(): Promise<unknown>;
}

/** Opens a session with only standard error. `copied` rejects if that is incomplete. */
async function copyStderr({ url = '' }: { url?: string }, copy: Session['copy']) {
  const connection = new SpdyConnection(await upgraded(url));
  // The connection ends with the streams, which report any error that matters.
  connection.run().catch(() => undefined);
  const outcome = await connection.open({ streamtype: 'error' });
  const stderr = await connection.open({ streamtype: 'stderr' });

  const copied = Promise.all([text(outcome), copy(stderr, channels.stderr)]).then(([last]) => {
    const { status, message } = finalStatus(last);
    if (status !== 'Success') throw new Error(message);
  });
  // It does not matter to a client that detaches.
  copied.catch(() => undefined);
  return { connection, copied };
}

/** A terminal has one output. */
const flagsOf = ({ stdin, stdout, stderr, tty }: StreamFlags): StreamFlags => ({ stdin, stdout, stderr: stderr && !tty, tty });

async function serve(request: () => Promise<{ url?: string }>, session: Session): Promise<void> {
  const { socket } = session;
  let connection: SpdyConnection | undefined;
  try {
    const { url = '' } = await request();
    connection = new SpdyConnection(await upgraded(url));
    // The connection ends with the streams, which report any error that matters.
    const over = connection.run().catch(() => undefined);
    const status = await relay(connection, session);
    await session.beforeEnd?.();
    socket.finish(status);
    await connection.close();
    await over;
  } catch (error) {
    socket.finish(failureStatus(errorMessage(error)));
  } finally {
    connection?.destroy();
  }
}

/** Resolves with the session's final status. */
async function relay(connection: SpdyConnection, { flags, socket, head, copy }: Session): Promise<Status> {
  const open = (streamtype: string) => connection.open({ streamtype });
  const outcome = await open('error');
  const stdin = flags.stdin ? await open('stdin') : undefined;
  const stdout = flags.stdout ? await open('stdout') : undefined;
  const stderr = flags.stderr ? await open('stderr') : undefined;
  const resize = flags.tty ? await open('resize') : undefined;
  socket.resumeWith(stdin);
  socket.listen(
    head,
    (frame) => passOn(frame, stdin, resize),
    // The input that the client has sent must still arrive.
    () => (stdin?.writable ? stdin.end(() => void connection.close()) : connection.destroy()),
  );
  const [last] = await Promise.all([
    text(outcome),
    stdout && copy(stdout, channels.stdout),
    stderr && copy(stderr, channels.stderr),
  ]);
  return finalStatus(last);
}

function finalStatus(last: string): Status {
  // The runtime omits the kind.
  if (last) return { ...(JSON.parse(last) as Status), kind: 'Status', apiVersion: 'v1' };
  return failureStatus('the container runtime closed the session unexpectedly');
}

function passOn({ channel, payload }: Frame, stdin: SpdyStream | undefined, resize: SpdyStream | undefined): boolean {
  if (channel === channels.stdin && stdin?.writable) return stdin.write(Buffer.from(payload));
  if (channel === channels.close && payload[0] === channels.stdin) stdin?.end();
  if (channel === channels.resize && resize?.writable) resize.write(Buffer.from(payload));
  return true;
}

function upgraded(url: string): Promise<Duplex> {
  if (!url.startsWith('http:')) throw new Error(`the container runtime serves sessions at ${url}, which is not plain HTTP`);
  const headers = { connection: 'Upgrade', upgrade: 'SPDY/3.1', 'x-stream-protocol-version': protocol };
  return new Promise((resolve, reject) => {
    const requested = request(url, { method: 'POST', headers, agent: false, timeout: connectMs });
    requested.on('upgrade', (_response, socket, head) => {
      socket.setTimeout(0);
      if (head.length > 0) socket.unshift(head);
      resolve(socket);
    });
    requested.on('response', (response) => {
      response.resume();
      reject(new Error(`the container runtime refused the session with HTTP ${response.statusCode}`));
    });
    requested.on('timeout', () => requested.destroy(new Error('the container runtime is not responding')));
    requested.on('error', reject);
    requested.end();
  });
}
