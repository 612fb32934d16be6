/**
 * Opens and accepts streams that survive an outage (resumable-stream.ts). The links know nothing of them, and are reset and redialed
 * as ever. The opener finds the next carrier, on whatever path the link has by then. docs/adr/0117-resumable-streams.md gives the reasons.
 */
import type { Duplex } from 'node:stream';
import { retry } from '../lib/async/retry.ts';
import { errorCode, errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logging/logger.ts';
import { type Random, randomUuid } from '../lib/random.ts';
import { encodeFrame } from '../lib/streams/frames.ts';
import { type Clock, type Timer, timeoutSignal } from '../lib/time/clock.ts';
import { outageMsMax } from '../machinery/nodes/stream-outage.ts';
import { readFrame } from '../transport/duplex-frame.ts';
import { TransportError } from '../transport/errors.ts';
import type { PeerId, Transport } from '../transport/types.ts';
import { ResumableStream, resetCarrier } from './resumable-stream.ts';

const retryMs = 250;
/** A carrier's first frame is `open ID` or `resume ID`. One that is longer or later is dropped. */
const headerBytesMax = 64;
const headerTimeoutMs = 5_000;
/** The streams of one member, with those that wait for a carrier. Further ones are reset. */
export const acceptedMax = 2_048;

const carrierService = (service: string) => `${service}/resumable`;

/** `id` is set if the stream can be held. */
export type ResumableHandler = (from: PeerId, stream: Duplex, id?: string) => void;

export interface ResumableServicesOptions {
  transport: Pick<Transport, 'openStream' | 'handleStream'>;
  clock: Clock;
  random: Random;
  logger: Logger;
}

export class ResumableServices {
  readonly #options: ResumableServicesOptions;
  readonly #streams = new Set<ResumableStream>();
  readonly #accepted = new Map<PeerId, Map<string, ResumableStream>>();

  constructor(options: ResumableServicesOptions) {
    this.#options = options;
  }

  /** Rejects like `Transport.openStream`: only a stream that is open survives an outage. */
  async open(to: PeerId, service: string, signal: AbortSignal, { isHeld = false } = {}): Promise<Duplex> {
    const { transport, clock, random } = this.#options;
    const first = await transport.openStream(to, carrierService(service), signal);

    const id = randomUuid(random);
    const attach = (carrier: Duplex, verb: 'open' | 'resume') => {
      carrier.write(encodeFrame(Buffer.from(`${verb} ${id}`)));
      stream.attach(carrier);
    };
    const stream = this.#create(to, async (waiting) => {
      const isRetryable = (error: unknown) => errorCode(error) !== 'NoSuchService';
      const carrier = await retry({ clock, delayMs: retryMs, isRetryable, signal: waiting }, () =>
        transport.openStream(to, carrierService(service), waiting),
      );
      if (waiting.aborted) carrier.destroy();
      else attach(carrier, 'resume');
    });
    if (isHeld) stream.hold(true);
    attach(first, 'open');
    return stream;
  }

  /** Also serves plain streams, for requests that must not wait in an outage. */
  handle(service: string, handler: ResumableHandler): void {
    const { transport, logger } = this.#options;
    transport.handleStream(service, handler);
    transport.handleStream(carrierService(service), (from, carrier) => {
      this.#accept(from, carrier, handler).catch((error: unknown) => {
        logger.debug({ peer: from, service, error: errorMessage(error) }, 'a stream was not accepted');
        carrier.destroy();
      });
    });
  }

  /** Holds or releases an accepted stream, if it is still open. */
  hold(from: PeerId, id: string, isHeld: boolean): void {
    this.#accepted.get(from)?.get(id)?.hold(isHeld);
  }

  /** Resets all streams, so that their other ends do not wait for this node. */
  close(): void {
    for (const stream of [...this.#streams]) stream.destroy(new TransportError('Closed', 'the daemon is stopping'));
  }

  async #accept(from: PeerId, carrier: Duplex, handler: ResumableHandler): Promise<void> {
    const header = await readFrame(carrier, headerBytesMax, timeoutSignal(this.#options.clock, headerTimeoutMs));
    // The ID becomes part of a line for the main thread.
    const [, verb, id] = /^(open|resume) ([\w-]+)$/.exec(header.toString()) ?? [];
    if (id === undefined) throw new TransportError('BadFrame', 'malformed stream header');

    const accepted = this.#accepted.get(from) ?? new Map<string, ResumableStream>();
    const known = accepted.get(id);
    if (known && !known.destroyed) return known.attach(carrier);
    if (known || verb === 'resume' || accepted.size >= acceptedMax) return resetCarrier(carrier);

    const stream = this.#create(from);
    this.#accepted.set(from, accepted.set(id, stream));
    stream.once('close', () => {
      accepted.delete(id);
      if (accepted.size === 0) this.#accepted.delete(from);
    });
    stream.attach(carrier);
    handler(from, stream, id);
  }

  /** `resume` attaches the next carrier. Its signal aborts when the wait is over. */
  #create(peer: PeerId, resume?: (waiting: AbortSignal) => Promise<void>): ResumableStream {
    const { clock, logger } = this.#options;
    let outage: { deadline: Timer; over: AbortController } | undefined;

    const abandon = (cause?: unknown) =>
      stream.abandon(new TransportError('NotConnected', `a stream to peer ${peer} could not be resumed`, { peer }, cause));
    const stream: ResumableStream = new ResumableStream(clock, {
      onLost() {
        // A carrier that is lost before the other end has responded does not extend the wait.
        outage ??= { deadline: clock.setTimer(outageMsMax, abandon), over: new AbortController() };
        const { signal } = outage.over;
        resume?.(signal).catch((error: unknown) => signal.aborted || abandon(error));
      },
      onSettled() {
        outage?.deadline.cancel();
        outage?.over.abort(new Error('the stream waits no more'));
        outage = undefined;
      },
    });

    this.#streams.add(stream);
    stream.once('close', () => this.#streams.delete(stream));
    // It may fail before its user listens for errors.
    stream.on('error', (error) => logger.debug({ peer, error: errorMessage(error) }, 'a stream was reset'));
    return stream;
  }
}
