/**
 * The lease that replicas grant their writer. A replica takes over only after its last grant has expired, so the volume's pods may run
 * without the node's lease while all in-sync replicas renew this one (ADR 37).
 */
import { assert } from '../../../lib/assert.ts';
import { type Clock, delay, type Timer } from '../../../lib/time/clock.ts';
import type { ReplicaLink } from '../protocol/replica-link.ts';

/** A grant lasts this long from the request, on the writer's clock. Later releases rely on this value. */
export const replicaLeaseMs = 5_000;
/** Adds clock drift and the time to kill pods. Below `fencedAfterMs`, so that the failover from a dead node never waits for it. */
export const takeoverAfterMs = replicaLeaseMs + 500;
const renewIntervalMs = 1_000;
/** A link is closed after so many requests without a response. TCP sends no keepalive probes while data is unacknowledged. */
const pendingRequestsMax = 10;

export interface WriterLeaseOptions {
  links: ReadonlyMap<string, ReplicaLink>;
  /** The other nodes that the record lists, or may already list, as in sync. */
  needed(): readonly string[];
  /** Queries this node's agent, however long that takes. Never rejects. */
  hasQuorum(): Promise<boolean>;
  /** Called with each new end of the lease, on `clock`. 0: there is no lease. */
  onChange(untilMs: number): void;
  /** Must advance during suspend. */
  clock: Clock;
  /** Aborted when the term ends. */
  signal: AbortSignal;
}

export class WriterLease {
  readonly #options: WriterLeaseOptions;
  /** When the last request that each node has granted was sent. A grant outlasts its connection. */
  readonly #grantedMs = new Map<string, number>();
  #renewedMs = Number.NEGATIVE_INFINITY;
  /** Invariant: it is 0, or at most `replicaLeaseMs` after the last request that each needed node has granted. */
  #untilMs = 0;
  #timer: Timer | undefined;
  #isPinging = false;
  /** The agent's last response. */
  #hadQuorum = false;
  #hasEnded = false;

  constructor(options: WriterLeaseOptions) {
    this.#options = options;
    options.signal.addEventListener('abort', () => this.#end(), { once: true });
  }

  /** Renews the lease until the term ends. Each request tells whether this node's agent responds. */
  keepRenewing(): void {
    const { hasQuorum, clock } = this.#options;
    this.#timer = clock.setTimer(renewIntervalMs, () => this.keepRenewing());
    if (this.#isPinging) {
      // Pods that already depend on this lease keep it while their daemon restarts, as it may after a partition.
      this.renew({ isAgentDown: this.#hadQuorum });
      return;
    }

    this.#isPinging = true;
    void hasQuorum().then((result) => {
      this.#hadQuorum = result;
      this.#isPinging = false;
      this.renew();
    });
  }

  renew({ isAgentDown = false } = {}): void {
    const { links, clock } = this.#options;
    if (this.#hasEnded) return;

    this.#renewedMs = clock.monotonicMs();
    for (const link of links.values()) {
      if (link.pendingLeaseRequests >= pendingRequestsMax) link.close();
      else link.requestLease({ type: 'lease', askedMs: this.#renewedMs, isAgentDown });
    }
    this.update();
  }

  noteGrant(node: string, requestedMs: number): void {
    this.#grantedMs.set(node, Math.max(requestedMs, this.#grantedMs.get(node) ?? requestedMs));
    this.update();
  }

  /** Call when other replicas are needed. Without any, no node can take over, and the writer renews the lease alone. */
  update(): void {
    const { needed, onChange, clock } = this.#options;
    const grantsMs = needed().map((node) => this.#grantedMs.get(node) ?? Number.NEGATIVE_INFINITY);
    const untilMs = this.#hasEnded ? 0 : Math.max(0, Math.min(this.#renewedMs, ...grantsMs) + replicaLeaseMs);
    assert(untilMs <= clock.monotonicMs() + replicaLeaseMs, 'a replica lease ends within its duration');
    if (untilMs === this.#untilMs) return;

    this.#untilMs = untilMs;
    onChange(untilMs);
  }

  /** Ends the lease for good, so that a replica can take over at once. */
  release(): void {
    this.#end();
    for (const link of this.#options.links.values()) link.send({ type: 'release' });
  }

  #end(): void {
    this.#hasEnded = true;
    this.#timer?.cancel();
    this.update();
  }
}

/** A follower's side of the lease. */
export class GrantedLease {
  readonly #clock: Clock;
  /** Invariant: it is `takeoverAfterMs` after the last grant, unless the writer has released the lease. */
  #takeoverMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get hasExpired(): boolean {
    return this.#clock.monotonicMs() >= this.#takeoverMs;
  }

  grant(): void {
    this.#takeoverMs = this.#clock.monotonicMs() + takeoverAfterMs;
  }

  release(): void {
    this.#takeoverMs = Number.NEGATIVE_INFINITY;
  }

  /** Takes at most `takeoverAfterMs` after the last grant. */
  async expiry(): Promise<void> {
    while (!this.hasExpired) await delay(this.#clock, Math.ceil(this.#takeoverMs - this.#clock.monotonicMs()));
  }
}
