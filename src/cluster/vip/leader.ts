/**
 * Holds the virtual IP while this node is the leader. Each term has one leader, so no two nodes hold it:
 *
 * - The leader holds it for a second at a time, and only after a quorum has confirmed its leadership in a round that began at
 *   most `lateMs` before.
 * - The next leader was elected after that round. It waits until the second is over, and until no host answers for the IP.
 */

import type { ConsensusStatus } from '../../consensus/types.ts';
import { releasedLogFields } from '../../lib/logging/codecs.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { type Clock, timeoutSignal } from '../../lib/time/clock.ts';
import { addressProblemCodec } from '../../machinery/codecs.ts';
import { type AddressProblem, addressProblemText } from '../../machinery/settings/address-problem.ts';
import type { Link } from '../../network/index.ts';
import { Reconciler } from '../part.ts';
import type { VipAssigner } from './linux/assigner.ts';

/** A slower confirmation is not used, since the IP would outlast the next leader's wait. */
const lateMs = 300;
/**
 * A new leader probes for the IP this long after its election. The probe takes 250 ms, which covers the rest of the old leader's
 * second.
 */
const waitMs = 1_300;
/** A host that still answers after this time is not a former leader. */
const formerMsMax = 4_000;
const confirmMsMax = 1_000;
const pauseMs = { waiting: 50, held: 350, failed: 5_000, idle: 60_000 };
/** A node that resumes from suspend may have announced the IP to its neighbours. */
const announceForMs = 2_000;
const announceIntervalMs = 700;

export interface VipHolderOptions {
  /** True when a quorum has confirmed, after this call, that this node is the leader in that term. */
  leads: (term: number, signal: AbortSignal) => Promise<boolean>;
  assigner: Pick<VipAssigner, 'prepare' | 'linkTo' | 'responderOf' | 'assign' | 'release' | 'announce'>;
  /** Called while this node is the leader but not in the IP's subnet. */
  transferLeadership: (ip: string) => Promise<void>;
  /** Also serves the API at the IP. Returns the function that stops this. */
  serve: (ip: string) => Promise<() => void>;
  nodeName: string;
  /** Its durations include time in suspend. */
  clock: Clock;
  logger: Logger;
}

interface Held {
  ip: string;
  term: number;
  link: Link;
  /** When the last confirmation was requested. */
  confirmedMs: number;
}

export class VipHolder extends Reconciler {
  readonly #options: VipHolderOptions;
  #ip: string | undefined;
  #leadership: { term: number; sinceMs: number } | undefined;
  #held: Held | undefined;
  /**
   * The IP that this leader found free. No other node takes it during the same term, so after a late confirmation or an expiry,
   * the next confirmation is enough.
   */
  #found: Pick<Held, 'ip' | 'term' | 'link'> | undefined;
  /** Outlasts an expiry, so that clients keep their connections when a busy leader renews the IP late. */
  #serving: { ip: string; term: number; end: () => void } | undefined;
  #problem: AddressProblem | undefined;
  #announceUntilMs = 0;
  #announcedMs = 0;

  constructor(options: VipHolderOptions) {
    super({
      ...options,
      name: 'the virtual IP',
      intervalMs: () => this.#pauseMs(),
      reconcile: (signal) => this.#reconcile(signal),
      failure: 'failed to renew the virtual IP; retrying',
    });
    this.#options = options;
  }

  /** Releases the IP. */
  override async stop(): Promise<void> {
    await super.stop();
    await this.#release();
    this.#endServing();
  }

  /** Sets the virtual IP; undefined for none. */
  setVip(ip: string | undefined): void {
    if (ip === this.#ip) return;
    this.#ip = ip;
    this.#problem = undefined;
    this.now();
  }

  lead({ role, term }: Pick<ConsensusStatus, 'role' | 'term'>): void {
    const isLeader = role === 'leader';
    if (isLeader ? this.#leadership?.term === term : this.#leadership === undefined) return;
    this.#leadership = isLeader ? { term, sinceMs: this.#options.clock.monotonicMs() } : undefined;
    this.#problem = undefined;
    if (isLeader && this.#ip !== undefined) this.#options.assigner.prepare();
    this.now();
  }

  /** Announces the IP to the neighbours again: another node may just have resumed. */
  announceAgain(): void {
    if (this.#held) this.#announceUntilMs = this.#options.clock.monotonicMs() + announceForMs;
  }

  /** What keeps this leader from holding the IP. */
  get problem(): AddressProblem | undefined {
    return this.#problem;
  }

  #pauseMs(): number {
    if (this.#ip === undefined || !this.#leadership) return pauseMs.idle;
    if (this.#problem) return pauseMs.failed;
    return this.#held ? pauseMs.held : pauseMs.waiting;
  }

  async #reconcile(signal: AbortSignal): Promise<void> {
    const { clock, leads } = this.#options;
    const [ip, led, held] = [this.#ip, this.#leadership, this.#held];
    // After a suspend, this node may briefly still have the IP while another node holds it.
    const isOver = held && clock.monotonicMs() - held.confirmedMs > waitMs;
    if (held && (isOver || held.ip !== ip || held.term !== led?.term)) await this.#release();
    if (this.#serving?.ip !== ip || this.#serving?.term !== led?.term) this.#endServing();
    if (ip === undefined || !led) return;

    const confirmed = () => leads(led.term, timeoutSignal(clock, confirmMsMax, signal));
    const { term } = led;
    if (this.#found?.ip !== ip || this.#found.term !== term) {
      const link = await this.#probeForConflict(ip, led.sinceMs, confirmed);
      this.#found = link && { ip, term, link };
    }
    const found = this.#found;
    if (!found) return;
    const requestedMs = clock.monotonicMs();
    if (!(await confirmed())) return;
    // The next round may be quicker.
    if (this.#isLate(requestedMs)) return this.now();
    // If the interface cannot get the IP, it is looked up again.
    if (!this.#held) this.#found = undefined;
    await this.#assign({ ...found, confirmedMs: requestedMs });
    this.#found = found;
    // The assignment may have outlasted our term, so confirm again.
    if (this.#isLate(requestedMs) && !(await confirmed())) await this.#release();
  }

  readonly #isLate = (requestedMs: number) => this.#options.clock.monotonicMs() - requestedMs > lateMs;

  /** The interface for the IP, once no other host holds it. */
  async #probeForConflict(ip: string, sinceMs: number, isLeader: () => Promise<boolean>): Promise<Link | undefined> {
    const { clock, assigner, nodeName, transferLeadership, logger } = this.#options;
    // A node that was paused may not know yet that another node is the leader and holds the IP.
    if (clock.monotonicMs() - sinceMs < waitMs || !(await isLeader())) return undefined;
    const link = await assigner.linkTo(ip);
    const by = link && (await assigner.responderOf(ip, link));
    if (link && by === undefined) {
      this.#problem = undefined;
      return link;
    }
    if (by !== undefined && clock.monotonicMs() - sinceMs < formerMsMax) return undefined;
    const problem: AddressProblem =
      by === undefined ? { type: 'elsewhere', node: nodeName, networks: [] } : { type: 'taken', by };
    if (problem.type === 'elsewhere') await transferLeadership(ip);
    const fields = releasedLogFields({ ip, failure: addressProblemCodec.encode(problem) });
    if (!this.#problem) logger.error(fields, `api.sharedAddress ${ip} ${addressProblemText(problem)}`);
    this.#problem = problem;
    return undefined;
  }

  async #assign(held: Held): Promise<void> {
    const { assigner, serve, logger, clock } = this.#options;
    const { ip, term, link } = held;
    await assigner.assign(ip, link);
    const isNew = !this.#held;
    this.#held = held;
    if (isNew) {
      this.#announceUntilMs = clock.monotonicMs() + announceForMs;
      this.#announcedMs = 0;
      try {
        this.#serving ??= { ip, term, end: await serve(ip) };
      } catch (error) {
        await this.#release();
        throw error;
      }
      logger.info({ ip, device: link.ifname }, 'acquired the virtual IP');
    }
    const nowMs = clock.monotonicMs();
    if (nowMs > this.#announceUntilMs || nowMs - this.#announcedMs < announceIntervalMs) return;
    this.#announcedMs = nowMs;
    // Not awaited: it takes a while, and the IP must be renewed meanwhile.
    assigner
      .announce(ip, link)
      .catch((error: unknown) => logger.warn({ error, ip }, 'failed to announce the virtual IP to the local network'));
  }

  async #release(): Promise<void> {
    const held = this.#held;
    if (!held) return;
    this.#held = undefined;
    await this.#options.assigner.release(held.ip, held.link);
    this.#options.logger.info({ ip: held.ip }, 'released the virtual IP');
  }

  #endServing(): void {
    this.#serving?.end();
    this.#serving = undefined;
  }
}
