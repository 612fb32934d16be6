/** Reports ongoing node problems: once in the log, and as Events of the Node for as long as they last. */
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Node } from '../../machinery/types.ts';
import type { PodEvents } from '../pod-facts/pod-events.ts';

/** Repeated because events expire after an hour. */
const againMs = 30 * 60_000;

export interface ProblemParts {
  clock: Clock;
  events: PodEvents;
  logger: Logger;
  /** This node's Node as last seen. */
  node(): Pick<Node, 'metadata'>;
}

export class StandingProblems {
  readonly #parts: ProblemParts;
  readonly #reason: string;
  /** When the last event was recorded; undefined before the Node is known. */
  #told = new Map<string, number | undefined>();

  /** `reason` is that of the events. */
  constructor(parts: ProblemParts, reason: string) {
    this.#parts = parts;
    this.#reason = reason;
  }

  /** Takes the full set of current problems. */
  tell(problems: readonly string[]): void {
    const { clock, events, logger, node } = this.#parts;
    const { metadata } = node();
    const nowMs = clock.monotonicMs();
    const told = new Map<string, number | undefined>();
    for (const problem of problems) {
      if (!this.#told.has(problem)) logger.error({ reason: this.#reason }, problem);
      let toldMs = this.#told.get(problem);
      if (metadata.uid && (toldMs === undefined || nowMs - toldMs >= againMs)) {
        events.record({ apiVersion: 'v1', kind: 'Node', metadata } as Node, 'Warning', this.#reason, problem);
        toldMs = nowMs;
      }
      told.set(problem, toldMs);
    }
    this.#told = told;
  }
}
