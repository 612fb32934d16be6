/**
 * The join of a node that cannot dial any member, such as a rented server whose cluster is behind NAT. A member dials the new node and proves that
 * it knows the token. The new node then joins as usual (join.ts), over that connection.
 */
import { isIP } from 'node:net';
import type { HostNetwork } from '../../../host/host.ts';
import { Semaphore } from '../../../lib/async/semaphore.ts';
import { errorCode, errorMessage } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import { canonical, peerAddress } from '../../../lib/net/addresses.ts';
import { NodeError } from '../../../lib/node-error.ts';
import { type Clock, delay } from '../../../lib/time/clock.ts';
import type { Member } from '../../../peer/peer-protocol.ts';
import { memberKey, tokenRecords } from '../../../records/cluster-records.ts';
import { hashOf, joinProof, parseToken, sameProof } from '../../../records/join-token.ts';
import { readPeerMessage, type SendPeerRequest } from '../../../rpc/peer-requests.ts';
import type { StoreReader } from '../../../store/types.ts';
import { type JoinOptions, joinCluster } from './join.ts';
import { isExpired } from './tokens.ts';

const defaultPeerPort = 7420;
const inviteEveryMs = 1_000;
/** How long a new node waits for an invitation after its own dial has failed. It then reports that failure. */
export const invitationWaitMs = 6_000;
/** Meanwhile it dials again after one to two times this. */
const redialMs = 1_000;
/** The hosts that one member dials. A request for more is refused. */
const invitedMax = 1_024;
/** Further dials are queued, so that dials to members are not delayed. */
const dialsAtOnce = 16;

interface Invitation {
  type: 'invite';
  /** The multiaddr that the member has dialed. */
  address: string;
  proof: string;
}

/** The member does not know the new node's ID before it dials, so the proof is bound only to its own. It does not grant admission. */
const proofOf = (secretHash: string, memberId: string, address: string) =>
  joinProof('member', secretHash, '', memberId, 'invite', address);

export interface DialTarget {
  host: string;
  port: number;
}

/** Reads `host`, `host:port`, an IPv6 address or `[IPv6]:port`. Throws NodeError 'JoinRefused'. */
export function parseDialTarget(text: unknown): DialTarget {
  if (typeof text === 'string' && isIP(text)) return { host: text, port: defaultPeerPort };
  const match = typeof text === 'string' ? /^(?:\[([\da-f:.]+)\]|([\w.-]{1,253}))(?::(\d{1,5}))?$/i.exec(text) : null;
  const [, ipv6, host = ipv6 ?? '', port = defaultPeerPort] = match ?? [];
  if (match && (!ipv6 || isIP(ipv6)) && Number(port) > 0 && Number(port) < 65_536) return { host, port: Number(port) };
  throw new NodeError(
    'JoinRefused',
    `${JSON.stringify(text)} is not an address to dial; use the form 203.0.113.5 or 203.0.113.5:7420`,
  );
}

export interface InviterOptions {
  ownId: string;
  /** Decrypts tokens. */
  store: Promise<StoreReader>;
  sendRequest: SendPeerRequest;
  network: Pick<HostNetwork, 'resolve'>;
  clock: Clock;
  logger: Logger;
  /** Aborts when the daemon stops. */
  signal: AbortSignal;
}

/** The member's side. */
export class Inviter {
  readonly #options: InviterOptions;
  readonly #slots = new Semaphore(dialsAtOnce);
  #invited = 0;

  constructor(options: InviterOptions) {
    this.#options = options;
  }

  /** Dials each target in the background until it is a member, or the token is no longer valid. Throws NodeError 'JoinRefused'. */
  invite(targets: readonly DialTarget[], token: string): void {
    const { logger, signal } = this.#options;
    if (this.#invited + targets.length > invitedMax)
      throw new NodeError('JoinRefused', `this node dials at most ${invitedMax} hosts; revoke unused tokens: kontiki token list`);
    for (const target of targets) {
      this.#invited++;
      this.#dialUntilJoined(target, parseToken(token).id)
        .catch((error: unknown) => signal.aborted || logger.warn({ ...target, error }, 'stopped dialing a new node'))
        .finally(() => this.#invited--);
    }
  }

  async #dialUntilJoined({ host, port }: DialTarget, tokenId: string): Promise<void> {
    const { ownId, sendRequest, network, clock, logger, signal } = this.#options;
    const store = await this.#options.store;
    for (let round = 0; ; round++) {
      const token = tokenRecords.at(tokenId).get(store);
      if (!token || token.nodesLeft === 0 || isExpired(token, clock.wallMs())) return;
      try {
        const { from } = await this.#slots.run(signal, async () => {
          const ips = await network.resolve(host, signal);
          const address = peerAddress(ips[round % ips.length]!, port);
          const invitation: Invitation = { type: 'invite', address, proof: proofOf(token.secretHash, ownId, address) };
          return await sendRequest(address, Buffer.from(JSON.stringify(invitation)));
        });
        if (store.get(memberKey(from))) return;
      } catch (error) {
        logger.debug({ host, port, error: errorMessage(error) }, 'the new node does not respond yet');
      }
      await delay(clock, inviteEveryMs, signal);
    }
  }
}

/** The new node's side. */
export class Joiner {
  readonly #clock: Clock;
  #secretHash: string | undefined;
  /** The latest valid invitation. Its connection stays open until `release` is called. */
  #held: { from: string; address: string; release: () => void } | undefined;
  #onInvited: (() => void) | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Undefined unless the request is a valid invitation to this node, while it joins. */
  respond(from: string, bytes: Uint8Array): Promise<Uint8Array> | undefined {
    if (this.#secretHash === undefined) return undefined;
    const { type, address, proof } = (readPeerMessage(bytes) ?? {}) as Partial<Invitation>;
    if (type !== 'invite' || typeof address !== 'string') return undefined;
    if (!sameProof(proofOf(this.#secretHash, from, address), String(proof))) return undefined;
    return new Promise((resolve) => {
      this.#held?.release();
      this.#held = { from, address, release: () => resolve(Buffer.from('{}')) };
      this.#onInvited?.();
    });
  }

  /** Works like joinCluster. If the member's address cannot be reached, joins through a member that dials this node. */
  async join(options: JoinOptions): Promise<Member[]> {
    this.#secretHash = hashOf(parseToken(options.token).secret);
    try {
      return await joinCluster(options);
    } catch (error) {
      if (!isUnreachable(error)) throw error;
      return await this.#keepTrying(options, error);
    } finally {
      this.#secretHash = undefined;
      this.#held?.release();
      this.#held = undefined;
    }
  }

  /** A member refuses handshakes while hundreds of nodes join, so the node also dials again. */
  async #keepTrying(options: JoinOptions, unreachable: NodeError): Promise<Member[]> {
    const clock = this.#clock;
    const untilMs = clock.monotonicMs() + invitationWaitMs;
    for (;;) {
      const redialAtMs = clock.monotonicMs() + redialMs * (1 + options.random.float());
      const invitation = await this.#invitation(Math.min(redialAtMs, untilMs));
      if (!invitation && redialAtMs >= untilMs) {
        const fix = 'if the cluster is behind NAT, let it dial this host: kontiki member add --dial ADDRESS';
        throw new NodeError('JoinRefused', `${unreachable.message}; ${fix}`, unreachable.fields, unreachable.cause);
      }
      try {
        if (invitation) requireReachable(invitation.address, options.self.addresses);
        return await joinCluster({
          ...options,
          sendRequest: (to, request) => options.sendRequest(to, request, invitation?.from),
        });
      } catch (error) {
        // A member that has given up on its connection dials again.
        if (!isUnreachable(error)) throw error;
      } finally {
        invitation?.release();
      }
    }
  }

  async #invitation(untilMs: number) {
    const leftMs = untilMs - this.#clock.monotonicMs();
    if (!this.#held && leftMs > 0) {
      const { promise, resolve } = Promise.withResolvers<void>();
      const timer = this.#clock.setTimer(leftMs, resolve);
      this.#onInvited = resolve;
      await promise;
      timer.cancel();
    }
    const held = this.#held;
    this.#held = undefined;
    return held;
  }
}

/** Whether the join has failed in the network, and not by a member's refusal. */
const isUnreachable = (error: unknown): error is NodeError =>
  error instanceof NodeError && errorCode(error) === 'JoinRefused' && error.cause !== undefined;

/** The members must keep dialing this node after the join, and they know only the addresses in its record. */
function requireReachable(dialed: string, own: readonly string[]): void {
  const partsOf = (address: string) => {
    const [, , ip = '', , port = ''] = address.split('/');
    return { ip: canonical(ip), port };
  };
  const { ip, port } = partsOf(dialed);
  const known = own.map(partsOf).filter((one) => one.ip === ip);
  if (known.some((one) => one.port === port)) return;
  const fix =
    known.length > 0
      ? `set peer.port to ${port}`
      : `pass --node-ip ${ip} if this host has that address, or else --node-external-ip ${ip}`;
  throw new NodeError(
    'JoinRefused',
    `the cluster reaches this host at ${ip}, port ${port}, which this node does not announce: ${fix}`,
  );
}
