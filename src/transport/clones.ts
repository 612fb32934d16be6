/**
 * Refuses a second running instance of a member, as after a VM was cloned. Each transport has its own TLS certificate. When a
 * member presents a new one while it has connections, the instance behind those is told to sign an objection. After a restart or
 * a power failure nobody can. The clone verifies the objection with its own key, so no other member can forge one.
 */
import { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import type { Connection, PrivateKey, Stream } from '@libp2p/interface';
import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logging/logger.ts';
import { decodeJson } from '../lib/text/bytes.ts';
import type { Clock } from '../lib/time/clock.ts';
import { abortConnection } from './connections.ts';
import { TransportError } from './errors.ts';
import type { Handshake } from './native-tls.ts';
import { Responder, requestOver } from './requests.ts';
import type { CloneSighting, PeerId } from './types.ts';

export const cloneProtocol = '/kontiki/clone/1';
/** Longer than a link's idle timeout, which normally ends the wait. An instance that is silent for longer counts as gone. */
const objectionTimeoutMs = 8_000;
/** The original reports a clone for this long after its last attempt. */
export const cloneReportedMs = 600_000;

interface Objection {
  /** The IP address of the original. */
  ip: string;
  signature: string;
}

export interface CloneGuardOptions {
  key: PrivateKey;
  /** This transport's TLS certificate, in PEM. */
  cert: string;
  ip: string;
  isMember: (peer: PeerId) => boolean;
  connectionsOf: (peer: PeerId) => Connection[];
  /** Called when this instance is the clone. */
  onRefused: (originalIp: string) => void;
  clock: Clock;
  logger: Logger;
}

const encode = (value: object) => Buffer.from(JSON.stringify(value));
const signedText = (fingerprint: string, ip: string) => encode([cloneProtocol, fingerprint, ip]);

export class CloneGuard {
  readonly #options: CloneGuardOptions;
  readonly #fingerprint: string;
  readonly #responder: Responder;
  /** The certificate fingerprint of each member's admitted instance. */
  readonly #admitted = new Map<PeerId, string>();
  #last: { sighting: CloneSighting; atMs: number } | undefined;

  constructor(options: CloneGuardOptions) {
    this.#options = options;
    this.#fingerprint = new X509Certificate(options.cert).fingerprint256;
    this.#responder = new Responder(options.logger);
    this.#responder.handle((from, request) => this.#object(from, request));
  }

  /** The last clone of this peer, if it was recent. */
  get sighting(): CloneSighting | undefined {
    const last = this.#last;
    return last && this.#options.clock.monotonicMs() - last.atMs < cloneReportedMs ? last.sighting : undefined;
  }

  /** Resolves with the original's objection if this handshake is with a member's clone. */
  async check(handshake: Handshake): Promise<Uint8Array | undefined> {
    const { peer, fingerprint, ip } = handshake;
    const { connectionsOf, logger } = this.#options;
    const admitted = this.#admitted.get(peer);
    if (admitted === fingerprint) return undefined;

    const requests = connectionsOf(peer).map((connection) => this.#requestObjection(connection, handshake));
    // All requests fail when the earlier instance is gone.
    const objection = await Promise.any(requests).catch(() => undefined);
    if (objection) {
      logger.warn({ code: 'CloneRefused', peer, ip }, "refused a second host with a member's identity");
      return objection;
    }

    const admittedMeanwhile = this.#admitted.get(peer);
    if (admittedMeanwhile !== admitted && admittedMeanwhile !== fingerprint) {
      throw new TransportError('NotConnected', 'another instance of the peer is connecting');
    }
    this.#admitted.set(peer, fingerprint);
    return undefined;
  }

  forget(peer: PeerId): void {
    this.#admitted.delete(peer);
  }

  /** The libp2p handler of cloneProtocol. */
  accept(stream: Stream, connection: Connection): Promise<void> {
    return this.#responder.accept(stream, connection);
  }

  /** Call with the objection with which another peer has refused this one. Never rejects. */
  async refused(objection: Uint8Array): Promise<void> {
    const { key, onRefused, logger } = this.#options;
    try {
      const { ip, signature } = decodeJson<Objection>(objection);
      if (await key.publicKey.verify(signedText(this.#fingerprint, ip), Buffer.from(signature, 'base64'))) onRefused(ip);
    } catch (error) {
      logger.debug({ error: errorMessage(error) }, 'ignoring a malformed refusal');
    }
  }

  /** Without an objection it resets the connection, so that two instances never have connections at once. */
  async #requestObjection(connection: Connection, { fingerprint, ip }: Handshake): Promise<Uint8Array> {
    const replaced = new TransportError('StreamReset', 'the peer has restarted');
    try {
      const signal = AbortSignal.timeout(objectionTimeoutMs);
      const objection = await requestOver(connection, encode({ fingerprint, ip }), signal, this.#options.logger, cloneProtocol);
      if (objection.length === 0) throw replaced;
      return objection;
    } catch (error) {
      abortConnection(connection, replaced);
      throw error;
    }
  }

  /** An instance that has not started its links yet has no members, and does not object. */
  async #object(from: PeerId, request: Uint8Array): Promise<Uint8Array> {
    const { key, ip, isMember, clock } = this.#options;
    if (!isMember(from)) return new Uint8Array();
    const { fingerprint, ip: cloneIp = '' } = decodeJson<Pick<Handshake, 'fingerprint' | 'ip'>>(request);
    if (fingerprint === this.#fingerprint) return new Uint8Array();

    this.#last = { sighting: { ...this.sighting, ip, ...(isAddress(cloneIp) && { cloneIp }) }, atMs: clock.monotonicMs() };
    const signature = Buffer.from(await key.sign(signedText(fingerprint, ip))).toString('base64');
    return encode({ ip, signature } satisfies Objection);
  }
}

/** It goes into heartbeats, which must stay valid whatever a member reports. An IPv6 zone may have any length. */
const isAddress = (value: unknown) => typeof value === 'string' && isIP(value) !== 0 && !value.includes('%');
