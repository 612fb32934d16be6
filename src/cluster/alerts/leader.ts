/** Runs on every control-plane node. The leader runs the detectors and notifies the receivers. */

import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { areaOf } from '../../machinery/diagnosis/problems.ts';
import { watchRecords } from '../../records/watch-records.ts';
import type { Alert, AlertRecord, Waiting } from '../../rpc/messages/alerts.ts';
import type { ClusterStore } from '../../store/types.ts';
import { alertsIn, writeAlerts } from '../alert-record.ts';
import { Reconciler, type Source } from '../part.ts';
import { isNewlyCutOff, nodePrefix } from '../problems/index.ts';
import { AlertTracker, type Findings, unsentAlerts, withDelivered } from './plan.ts';
import type { NamedReceiver, Ping } from './receivers.ts';

export interface AlertReconcilerOptions {
  nodeName: string;
  store: ClusterStore;
  leads: () => Promise<boolean>;
  check: (signal: AbortSignal) => Promise<Findings>;
  /** Adds the known cause to a new alert. */
  explain: (alert: Alert, evidence: readonly string[] | undefined, signal: AbortSignal) => Promise<Alert>;
  /** Called each round. */
  receivers: () => readonly NamedReceiver[];
  heartbeat?: () => Ping | undefined;
  /** A change starts a round, so that the record lists a new receiver at once. */
  settings?: Source;
  clock: Clock;
  logger: Logger;
}

const everyMs = 30_000;
/** The limit on messages per receiver and round, which bounds a round. The rest follow in the next. */
const messagesMax = 20;
/** Each diagnosis may wait for a silent node. Further alerts of a round have only their detector's text. */
const explainedMax = 12;

/** The alerts that go into each message. */
function messagesOf(due: readonly Alert[], oneByOne = false): (readonly Alert[])[] {
  if (oneByOne) return due.slice(0, messagesMax).map((alert) => [alert]);
  return due.length > 0 ? [due] : [];
}

export class AlertReconciler extends Reconciler {
  readonly #options: AlertReconcilerOptions;
  #ledger: AlertTracker | undefined;
  readonly #problems = new Map<string, string>();
  #heartbeat: AlertRecord['heartbeat'];

  constructor(options: AlertReconcilerOptions) {
    const { store, settings, clock, logger } = options;
    super({
      name: 'alerts',
      clock,
      logger,
      intervalMs: everyMs,
      // A node whose pods are partitioned is reported at once.
      watch: [(listener) => watchRecords(store.local, [nodePrefix], listener, isNewlyCutOff), ...(settings ? [settings] : [])],
      reconcile: (signal) => this.#reconcile(signal),
      failure: (error) => logger.debug({ error }, 'failed to evaluate alerts'),
    });
    this.#options = options;
  }

  async #reconcile(signal: AbortSignal): Promise<void> {
    const { store, leads, check, clock } = this.#options;
    if (!(await leads())) {
      this.#ledger = undefined;
      return;
    }
    await store.barrier(signal);
    const { alerts: before, waiting } = alertsIn(store);
    const ledger = this.#ledger ?? new AlertTracker(waiting);
    // Unless this evaluation is persisted, the next one starts from the stored state.
    this.#ledger = undefined;
    const seen = await check(signal);
    const found = ledger.after(before, seen, { wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs() });
    const alerts = await this.#explainNew(found, new Set(before), seen, signal);
    if (!(await this.#write(alerts, ledger.waiting, signal))) return;
    this.#ledger = ledger;
    for (const receiver of this.#options.receivers()) await this.#notify(receiver, signal);
    await this.#ping(signal);
  }

  /** One at a time, since `why` refuses more than a few requests at once. */
  async #explainNew(alerts: readonly Alert[], known: ReadonlySet<Alert>, seen: Findings, signal: AbortSignal): Promise<Alert[]> {
    const explained = new Map<Alert, Alert>();
    for (const alert of alerts.filter((one) => !known.has(one) && one.endedMs === undefined).slice(0, explainedMax)) {
      const problem = seen[areaOf(alert.id)]?.find(({ id }) => id === alert.id);
      explained.set(alert, await this.#options.explain(alert, problem?.evidence, signal));
    }
    return alerts.map((alert) => explained.get(alert) ?? alert);
  }

  /** It ends a round, so a heartbeat proves that there is a quorum and that the rules are evaluated. */
  async #ping(signal: AbortSignal): Promise<void> {
    const { store, heartbeat, logger } = this.#options;
    const ping = heartbeat?.();
    if (!ping && !this.#heartbeat) return;

    try {
      await ping?.(signal);
      this.#heartbeat = ping && {};
    } catch (error) {
      if (signal.aborted) return;
      const problem = errorMessage(error);
      if (this.#heartbeat?.problem !== problem) logger.warn({ problem }, 'failed to ping the heartbeat URL; retrying');
      this.#heartbeat = { problem };
    }

    const { alerts, waiting } = alertsIn(store);
    await this.#write(alerts, waiting, signal);
  }

  async #notify({ name, oneByOne, check, send }: NamedReceiver, signal: AbortSignal): Promise<void> {
    const { store, logger } = this.#options;
    const { alerts, waiting } = alertsIn(store);
    const due = unsentAlerts(alerts, name);
    const sent: Alert[] = [];
    try {
      // Detects a missing file before the first alert needs it.
      await check?.();
      for (const part of messagesOf(due, oneByOne)) {
        await send(part, signal);
        sent.push(...part);
      }
      this.#problems.delete(name);
    } catch (error) {
      if (signal.aborted) return;
      const problem = errorMessage(error);
      if (this.#problems.get(name) !== problem) logger.warn({ problem }, 'failed to send alert notifications; retrying');
      this.#problems.set(name, problem);
    }
    await this.#write(withDelivered(alerts, name, sent), waiting, signal);
  }

  #write(alerts: readonly Alert[], waiting: readonly Waiting[] = [], signal: AbortSignal): Promise<boolean> {
    const { store, nodeName, receivers } = this.#options;
    const deliveries = receivers().map(({ name }) => ({ name, problem: this.#problems.get(name) }));
    const record = {
      alerts: [...alerts],
      waiting: [...waiting],
      receivers: deliveries,
      heartbeat: this.#heartbeat,
      by: nodeName,
    };
    return writeAlerts(store, record, signal);
  }
}
