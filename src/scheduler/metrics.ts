/** The scheduler's metrics, under kube-scheduler's names. */
import { apiMetrics } from '../machinery/metrics/declarations.ts';
import { Meters } from '../machinery/metrics/meters.ts';
import { family, labelsText } from '../machinery/metrics/text.ts';

/** From 1 ms to 16 s. */
const attemptBounds = Array.from({ length: 15 }, (_, step) => 0.001 * 2 ** step);

export type AttemptResult = 'scheduled' | 'unschedulable' | 'error';

export class SchedulerMetrics {
  /** The number of pending pods in each queue. The running scheduler sets it. */
  queueLengths: () => Record<string, number> = () => ({ active: 0, backoff: 0, unschedulable: 0 });
  readonly #meters = new Meters();

  observeAttempt(labels: { profile: string; result: AttemptResult }, ms: number): void {
    this.#meters.count(apiMetrics.scheduler_schedule_attempts_total, labels);
    this.#meters.observe(apiMetrics.scheduler_scheduling_attempt_duration_seconds, attemptBounds, labels, ms / 1_000);
  }

  /** In Prometheus' text format. */
  text(): string {
    const pending = Object.entries(this.queueLengths()).map(([queue, length]) => [labelsText({ queue }), length] as const);
    return family(apiMetrics.scheduler_pending_pods, pending) + this.#meters.text();
  }
}
