/** Describes the impact of each node's failure, by simulating the scheduler. */

import type { Clock } from '../../lib/clock.ts';
import { isReady } from '../../machinery/conditions.ts';
import { listed } from '../../machinery/words.ts';
import type { MachineFailure } from '../explanation.ts';
import { type Effects, effectsOf, lookAround, type MachinesOptions } from './machine-effects.ts';

/** Minimum cache time; longer for slow results, so that computing them takes at most 2 % of the time. */
const freshMs = 5_000;
const freshTimes = 50;
const lookMsMax = 60_000;
const namedMax = 4;
const linesMax = 8;

export class MachineFailures {
  readonly #options: MachinesOptions;
  readonly #clock: Clock;
  #latest: { untilMs: number; answer: Promise<MachineFailure[]> } | undefined;

  constructor(options: MachinesOptions) {
    this.#options = options;
    this.#clock = options.clock;
  }

  /** Worst first; nodes that have already failed are omitted. */
  look(): Promise<MachineFailure[]> {
    const beginMs = this.#clock.monotonicMs();
    if (this.#latest && this.#latest.untilMs > beginMs) return this.#latest.answer;
    const latest = { untilMs: Number.POSITIVE_INFINITY, answer: this.#look(AbortSignal.timeout(lookMsMax)) };
    this.#latest = latest;
    latest.answer.then(
      () => {
        const nowMs = this.#clock.monotonicMs();
        latest.untilMs = nowMs + Math.max(freshMs, freshTimes * (nowMs - beginMs));
      },
      () => {
        this.#latest = undefined;
      },
    );
    return latest.answer;
  }

  async #look(signal: AbortSignal): Promise<MachineFailure[]> {
    const known = await lookAround(this.#options, signal);
    const found: Effects[] = [];
    for (const machine of known.rehearsal.nodes.filter(isReady)) {
      signal.throwIfAborted();
      found.push(effectsOf(machine, await known.rehearsal.failing(machine), known));
    }
    return found
      .sort((a, b) => b.weight - a.weight || a.machine.localeCompare(b.machine, 'en', { numeric: true }))
      .map(({ machine, effects, harm }) => ({ machine, effects, harm }));
  }
}

/** Groups nodes with the same effects, worst first. */
export function failuresText(failures: readonly MachineFailure[]): string {
  const together = [...Map.groupBy(failures, ({ effects }) => effects.join('; '))];
  const lines = together.slice(0, linesMax).map(([effects, machines]) => {
    return `  ${listed(
      machines.map(({ machine }) => machine),
      'or',
      namedMax,
    )}: ${effects}`;
  });
  if (together.length > linesMax) lines.push(`  and ${together.length - linesMax} more with less impact`);
  return lines.length > 0 ? `If a node failed now:\n${lines.join('\n')}\n` : '';
}
