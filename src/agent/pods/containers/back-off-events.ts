import type { Pod } from '../../../machinery/types.ts';
import type { PodEvents } from '../../pod-facts/pod-events.ts';
import type { ContainerRecord } from '../../pod-facts/record.ts';
import { fieldPathOf, podLabel } from './container-launch.ts';

/** Records one event for each back-off of a container, however often the worker checks during it. */
export class BackOffEvents {
  readonly #events: PodEvents;
  /** The runs whose back-off was reported, by container. */
  readonly #reported = new Map<string, string>();

  constructor(events: PodEvents) {
    this.#events = events;
  }

  report(pod: Pod, container: string, { current: run, backOffMs = 0 }: Readonly<ContainerRecord> = {}): void {
    if (!run || this.#reported.get(container) === run.id) return;
    this.#reported.set(container, run.id);
    const message = `Back-off restarting failed container ${container} in pod ${podLabel(pod)}`;
    const finding = { type: 'restart-delayed', container, seconds: Math.round(backOffMs / 1_000) } as const;
    this.#events.record(pod, 'Warning', 'BackOff', message, fieldPathOf(pod, container), finding);
  }
}
