/** `/metrics/slis`, as on API servers and kubelets: the results of the health checks run for each scrape. */
import { healthMetrics } from './declarations.ts';
import { family, labelsText } from './text.ts';

export interface CheckResult {
  name: string;
  passes: boolean;
}

export class HealthSeries {
  readonly #type: string;
  /** Result counts, by labels. */
  readonly #totals = new Map<string, number>();

  /** `type`: the checks' endpoint, such as `readyz`. */
  constructor(type: string) {
    this.#type = type;
  }

  /** Counts the results, and returns all series in Prometheus' text format. */
  text(results: readonly CheckResult[]): string {
    const type = this.#type;
    for (const { name, passes } of results) {
      const counted = labelsText({ name, status: passes ? 'success' : 'error', type });
      this.#totals.set(counted, (this.#totals.get(counted) ?? 0) + 1);
    }
    const now = results.map(({ name, passes }) => [labelsText({ name, type }), passes ? 1 : 0] as const);
    const { kubernetes_healthcheck, kubernetes_healthchecks_total } = healthMetrics;
    return family(kubernetes_healthcheck, now) + family(kubernetes_healthchecks_total, this.#totals);
  }
}
