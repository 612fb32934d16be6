/**
 * An exec or attach session between the client's channels and the agent's frames. Nothing is buffered: each side is read only as fast as
 * the other accepts data, and if one disconnects, the other learns it.
 */
import type { Duplex } from 'node:stream';
import type { Logger } from '../../lib/logging/logger.ts';
import { drained } from '../../lib/streams/drained.ts';
import type { Clock, Timer } from '../../lib/time/clock.ts';
import { internalError, type Status } from '../../machinery/values/status.ts';
import { channels, clientGoneFrame, FrameDecoder, writeFrames } from '../../protocols/streams/stream-frames.ts';
import { parseStatus } from './agent-link.ts';
import type { SessionOptions } from './stream-options.ts';
import { TerminalSizes } from './terminal-sizes.ts';

export interface SessionInput {
  /** Bytes for stdin or resize. If it returns a promise, wait for it before sending more. Never rejects. */
  data(channel: number, payload: Buffer): Promise<void> | undefined;
  /** The client will send no more on this channel. */
  end(channel: number): void;
  /** The connection to the client is over. */
  gone(): void;
}

/** The client's side of a session, independent of its protocol. */
export interface ClientSession {
  start(input: SessionInput): void;
  /** Resolves when more can be sent, or the client has disconnected. Never rejects. */
  send(channel: number, payload: Buffer): Promise<void>;
  /** Sends the final status and closes. Resolves when the connection is over. Never rejects. */
  finish(status: Status): Promise<void>;
  /** Closes at once. */
  destroy(): void;
}

const success: Status = { kind: 'Status', apiVersion: 'v1', metadata: {}, status: 'Success', code: 200 };

/**
 * How long a client may take to read the end of a stream and close. Data that was sent may still be in the kernel's buffers. If the socket is
 * closed before the client has read it, the client's next ping causes a reset, which discards that data.
 */
export const closeTimeoutMs = 600_000;

/** Runs until both sides are closed. Never rejects. */
export async function runSession(
  client: ClientSession,
  agent: Duplex,
  { options, clock, logger, signal }: { options: SessionOptions; clock: Clock; logger: Logger; signal: AbortSignal },
): Promise<void> {
  let gone = false;
  let lastWait: Timer | undefined;
  const sizes = new TerminalSizes();
  const stop = () => {
    client.destroy();
    agent.destroy();
  };
  signal.addEventListener('abort', stop, { once: true });
  client.start({
    data(channel, payload) {
      if (channel === channels.stdin && options.stdin) return write(agent, channel, [payload]);
      if (channel !== channels.resize || !options.tty) return undefined;
      return write(
        agent,
        channel,
        sizes.push(payload).map((size) => Buffer.from(size)),
      );
    },
    end(channel) {
      if (channel === channels.stdin && options.stdin) write(agent, channels.close, [Buffer.of(channel)]);
    },
    gone() {
      gone = true;
      if (!options.stdin || options.tty || agent.destroyed) return void agent.destroy();
      // The agent closes when it has read the input.
      if (agent.writable) agent.write(clientGoneFrame);
      lastWait ??= clock.setTimer(closeTimeoutMs, () => agent.destroy());
    },
  });
  if (signal.aborted) stop();
  let status: Status | undefined;
  try {
    status = await forwardOutput(client, agent, options);
  } catch (error) {
    if (!gone && !signal.aborted) logger.warn({ error }, 'the stream from the node failed');
  }
  lastWait?.cancel();
  agent.destroy();
  if (!gone) await client.finish(status ?? internalError('the connection to the node was lost').status);
  signal.removeEventListener('abort', stop);
}

/** Returns the Status that ends the session; undefined when the agent closed without one. */
async function forwardOutput(client: ClientSession, agent: Duplex, options: SessionOptions): Promise<Status | undefined> {
  const decoder = new FrameDecoder();
  for await (const chunk of agent as AsyncIterable<Buffer>) {
    for (const { channel, payload } of decoder.push(chunk)) {
      if (channel === channels.error) return payload.length ? parseStatus(payload.toString('utf8')) : success;
      const wanted = (channel === channels.stdout && options.stdout) || (channel === channels.stderr && options.stderr);
      if (wanted && payload.length > 0) await client.send(channel, payload);
    }
  }
  return undefined;
}

/** Returns a promise while the agent should not get more. Data after the end of the session is dropped. */
function write(agent: Duplex, channel: number, payloads: Buffer[]): Promise<void> | undefined {
  if (agent.destroyed || !agent.writable) return undefined;
  let canWrite = true;
  for (const payload of payloads) canWrite = writeFrames(agent, channel, payload);
  return canWrite ? undefined : drained(agent);
}
