/** Tells a container that is still starting from one that Docker would call unhealthy. It measures by this host's clock. */

import type { HealthTiming } from '../../compose/sections/health.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import { ifAllowed } from '../project/allowance.ts';
import { containersIn, type ServiceContainer } from '../project/containers.ts';
import type { Api } from '../session.ts';

type CountFailures = (container: ServiceContainer) => Promise<number>;

/** At least this many of its checks have failed: Events are rate-limited. */
export async function failedChecks({ client, namespace }: Api, { pod, service }: ServiceContainer): Promise<number> {
  const fieldSelector = `involvedObject.uid=${pod.metadata.uid},reason=Unhealthy`;
  const events = (await ifAllowed(client.list(r.events, { namespace, fieldSelector })))?.items ?? [];
  return events
    .filter(({ involvedObject }) => involvedObject?.fieldPath === `spec.containers{${service}}`)
    .reduce((sum, { count = 1 }) => sum + count, 0);
}

export class HealthWatch {
  readonly #timings: ReadonlyMap<string, HealthTiming>;
  readonly #countFailures: CountFailures;
  /** By container ID. `excused`: the failures of its start period. */
  readonly #seen = new Map<string | undefined, { sinceMs: number; excused?: number }>();

  constructor(timings: ReadonlyMap<string, HealthTiming>, countFailures: CountFailures) {
    this.#timings = timings;
    this.#countFailures = countFailures;
  }

  /** A container's time counts from when it runs, so pulling its image takes none of it. */
  async observe(pods: readonly Pod[], nowMs: number): Promise<{ starting: Pod[]; unhealthy: Pod[] }> {
    const starting: Pod[] = [];
    const unhealthy: Pod[] = [];
    for (const container of pods.flatMap(containersIn)) {
      const { pod, service, status } = container;
      const timing = this.#timings.get(service);
      if (!timing || !status?.state?.running || status.ready) continue;

      if (await this.#isUnhealthy(container, timing, nowMs)) unhealthy.push(pod);
      else if (status.restartCount === 0) starting.push(pod);
    }
    return { starting, unhealthy };
  }

  async #isUnhealthy(container: ServiceContainer, timing: HealthTiming, nowMs: number): Promise<boolean> {
    const { startPeriod, interval, timeout, retries } = timing;
    const seen = this.#seen.getOrInsertComputed(container.status!.containerID, () => ({ sinceMs: nowMs }));

    const seconds = (nowMs - seen.sinceMs) / 1_000 - startPeriod;
    if (seconds < 0) return false;
    seen.excused ??= startPeriod > 0 ? await this.#countFailures(container) : 0;
    if (seconds < retries * interval) return false;

    // Each check may take until its timeout.
    return seconds >= retries * (interval + timeout) || (await this.#countFailures(container)) - seen.excused >= retries;
  }
}
