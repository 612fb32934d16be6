/**
 * Notifies the receivers of a lost quorum, and of its end. Runs on every control-plane node. The survivors cannot elect a sender.
 * So they act one after another, and each first queries the others for what they have sent.
 */

import { isDeepStrictEqual } from 'node:util';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { QuorumLoss } from '../../machinery/diagnosis/quorum-loss.ts';
import type { Alert, AlertRecord, AlertReport } from '../../rpc/messages/alerts.ts';
import { Reconciler } from '../part.ts';
import { quietMs, shownMs, unsentAlerts, withDelivered } from './plan.ts';
import { quorumAlert, withDeliveriesOf, withQuorumLoss } from './quorum-alert.ts';
import type { NamedReceiver } from './receivers.ts';

const pollMs = 2_000;
/** Longer than a restart of the only voter's daemon. Outages less than `quietMs` apart add up. */
const firingMs = 30_000;
/** How long a node waits for each survivor whose name sorts before its own. */
const turnMs = 10_000;
const retryMs = 30_000;
/** A node whose cable is back has found the quorum by then, if there is one. */
const rejoinMs = 20_000;

export interface QuorumNotifierOptions {
  nodeName: string;
  loss: () => QuorumLoss | undefined;
  /** No interface of this host has a carrier. */
  isUnplugged: () => boolean;
  /** The other control-plane nodes that are alive. */
  survivors: () => { nodeName: string; alert(signal: AbortSignal): Promise<Alert | undefined> }[];
  receivers: () => readonly NamedReceiver[];
  /** What the previous daemon has saved. */
  saved: Alert | undefined;
  save: (alert: Alert) => void;
  clock: Clock;
  logger: Logger;
}

export class QuorumNotifier extends Reconciler {
  readonly #options: QuorumNotifierOptions;
  readonly #problems = new Map<string, string>();
  #alert: Alert | undefined;
  #outageMs = 0;
  /** Monotonic times: of the last poll without a quorum, and of the first survivor's next turn. */
  #lastLostMs: number;
  #dueMs: number;

  constructor(options: QuorumNotifierOptions) {
    const { clock, logger } = options;
    super({
      name: 'the quorum alert',
      clock,
      logger,
      intervalMs: pollMs,
      reconcile: (signal) => {
        this.#evaluate();
        return this.#notify(signal);
      },
      failure: 'failed to report the state of the quorum; retrying',
    });
    this.#options = options;
    this.#alert = options.saved;
    this.#lastLostMs = clock.monotonicMs();
    // The links to the other survivors need a moment.
    this.#dueMs = clock.monotonicMs() + turnMs;
  }

  /** The latest one. */
  get alert(): Alert | undefined {
    return this.#alert;
  }

  /** Adds this node's alert to the leader's record. It is listed as active exactly while there is no quorum. */
  report(record: AlertRecord): AlertReport {
    const { clock, receivers } = this.#options;
    const loss = this.#options.loss();
    if (loss) {
      const deliveries = receivers().map(({ name }) => ({ name, problem: this.#problems.get(name) }));
      return withQuorumLoss({ ...record, receivers: deliveries }, loss, this.#firing?.told);
    }

    if (!this.#alert) return record;
    const { endedMs = this.#lastLostWallMs } = this.#alert;
    if (clock.wallMs() - endedMs >= shownMs) return record;
    return { ...record, alerts: [...record.alerts, { ...this.#alert, endedMs }] };
  }

  get #firing(): Alert | undefined {
    return this.#alert?.endedMs === undefined ? this.#alert : undefined;
  }

  get #lastLostWallMs(): number {
    const { clock } = this.#options;
    return Math.round(clock.wallMs() - (clock.monotonicMs() - this.#lastLostMs));
  }

  #evaluate(): void {
    const loss = this.#options.loss();
    const nowMs = this.#options.clock.monotonicMs();

    if (loss) {
      this.#lastLostMs = nowMs;
      this.#outageMs += pollMs;
      if (this.#firing || this.#outageMs < firingMs) return;
      this.#set(quorumAlert(loss));
      this.#dueMs = nowMs;
    } else if (nowMs - this.#lastLostMs >= quietMs) {
      this.#outageMs = 0;
      if (!this.#firing) return;
      this.#set({ ...this.#firing, endedMs: this.#lastLostWallMs });
      this.#dueMs = nowMs;
    }
  }

  async #notify(signal: AbortSignal): Promise<void> {
    const { nodeName, loss, isUnplugged, clock, logger } = this.#options;
    if (!this.#alert || this.#unnotified(this.#alert).length === 0) return;
    if (isUnplugged()) this.#dueMs = clock.monotonicMs() + rejoinMs;

    const survivors = this.#options.survivors();
    const rank = survivors.filter((other) => other.nodeName < nodeName).length;
    if (clock.monotonicMs() < this.#dueMs + rank * turnMs) return;

    let alert = this.#alert;
    for (const response of await Promise.allSettled(survivors.map((other) => other.alert(signal)))) {
      // A duplicate is better than silence.
      if (response.status === 'rejected') logger.debug({ error: response.reason }, "failed to read another node's quorum alert");
      else if (response.value) alert = withDeliveriesOf(alert, response.value);
    }
    if (!isDeepStrictEqual(alert, this.#alert)) this.#set(alert);
    // It outlasts the outage by `quietMs`. A node that was only cut off would now report a loss that the cluster never had.
    if (alert.endedMs === undefined && !loss()) return;

    // In parallel, so that a receiver that is down with the cluster delays no other.
    await Promise.all(this.#unnotified(alert).map((receiver) => this.#send(receiver, alert, signal)));
    this.#dueMs = clock.monotonicMs() + retryMs;
  }

  #unnotified(alert: Alert): NamedReceiver[] {
    return this.#options.receivers().filter(({ name }) => unsentAlerts([alert], name).length > 0);
  }

  async #send({ name, send }: NamedReceiver, alert: Alert, signal: AbortSignal): Promise<void> {
    try {
      await send([alert], signal);
      this.#problems.delete(name);
      this.#set(withDelivered([this.#alert ?? alert], name, [alert])[0]!);
    } catch (error) {
      if (signal.aborted) return;
      const problem = errorMessage(error);
      if (this.#problems.get(name) !== problem)
        this.#options.logger.warn({ problem }, 'failed to send the quorum alert; retrying');
      this.#problems.set(name, problem);
    }
  }

  #set(alert: Alert): void {
    this.#alert = alert;
    this.#options.save(alert);
  }
}
