/** Runs on every machine that holds the state; the one that leads looks for trouble, and tells the receivers. */
import type { Clock } from '../../lib/clock.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { RepeatingTask } from '../../lib/repeating-task.ts';
import type { Alert, Waiting } from '../../rpc/messages/alerts.ts';
import type { ClusterStore, Watch } from '../../store/types.ts';
import { alertBook, writeAlertBook } from './book.ts';
import { Ledger, type Look, news, withTold } from './ledger.ts';
import { isNewlyCutOff, nodePrefix } from './pod-network-rules.ts';
import type { NamedReceiver } from './receivers.ts';

export interface AlertKeeperOptions {
  nodeName: string;
  store: ClusterStore;
  leads: () => Promise<boolean>;
  look: () => Promise<Look>;
  /** Adds to a new alert what is known of its cause. */
  explain: (alert: Alert, signal: AbortSignal) => Promise<Alert>;
  /** Asked for anew each time. */
  receivers: () => readonly NamedReceiver[];
  clock: Clock;
  logger: Logger;
}

const everyMs = 30_000;
/** The most messages to one receiver in one round, which has to end. The others follow in the next. */
const messagesMax = 20;

/** The alerts that go into each message. */
function messagesOf(due: readonly Alert[], oneByOne = false): (readonly Alert[])[] {
  if (oneByOne) return due.slice(0, messagesMax).map((alert) => [alert]);
  return due.length > 0 ? [due] : [];
}

export class AlertKeeper {
  readonly #options: AlertKeeperOptions;
  readonly #task: RepeatingTask;
  #ledger: Ledger | undefined;
  #nodeWatch: Watch | undefined;
  readonly #problems = new Map<string, string>();

  constructor(options: AlertKeeperOptions) {
    this.#options = options;
    const { clock, logger } = options;
    this.#task = new RepeatingTask({
      clock,
      intervalMs: everyMs,
      run: (signal) => this.#round(signal),
      onError: (error) => logger.debug({ error }, 'failed to evaluate alerts'),
    });
  }

  start(): void {
    this.#task.start();
  }

  async stop(): Promise<void> {
    await this.#task.stop();
    this.#nodeWatch?.cancel();
  }

  /** A node whose pods are cut off does not wait for the next round. Followers watch too, since one may become the leader between rounds. */
  #watchNodes(): void {
    const { local } = this.#options.store;
    this.#nodeWatch ??= local.watch(nodePrefix, local.revision, {
      onEvents: (events) => events.some(isNewlyCutOff) && this.#task.now(),
      onEnd: () => {
        this.#nodeWatch = undefined;
      },
    });
  }

  async #round(signal: AbortSignal): Promise<void> {
    const { store, leads, look, explain, clock } = this.#options;
    this.#watchNodes();
    if (!(await leads())) {
      this.#ledger = undefined;
      return;
    }
    await store.barrier(signal);
    const { alerts: before, waiting } = alertBook(store);
    const ledger = this.#ledger ?? new Ledger(waiting);
    // It goes on from what the state has, unless that gets to know of this look.
    this.#ledger = undefined;
    const seen = await look();
    const found = ledger.after(before, seen, { wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs() });
    const known = new Set(before);
    const alerts = await Promise.all(
      found.map((alert) => (known.has(alert) || alert.endedMs !== undefined ? alert : explain(alert, signal))),
    );
    if (!(await this.#write(alerts, ledger.waiting, signal))) return;
    this.#ledger = ledger;
    for (const receiver of this.#options.receivers()) await this.#tell(receiver, signal);
  }

  async #tell({ name, oneByOne, check, send }: NamedReceiver, signal: AbortSignal): Promise<void> {
    const { store, logger } = this.#options;
    const { alerts, waiting } = alertBook(store);
    const due = news(alerts, name);
    const sent: Alert[] = [];
    try {
      // A missing file must not wait for the first alert to be noticed.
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
    await this.#write(withTold(alerts, name, sent), waiting, signal);
  }

  #write(alerts: readonly Alert[], waiting: readonly Waiting[] = [], signal: AbortSignal): Promise<boolean> {
    const { store, nodeName, receivers } = this.#options;
    const told = receivers().map(({ name }) => {
      const problem = this.#problems.get(name);
      return problem === undefined ? { name } : { name, problem };
    });
    return writeAlertBook(store, { alerts: [...alerts], waiting: [...waiting], receivers: told, by: nodeName }, signal);
  }
}
