/**
 * Computes node-pressure conditions and whether an eviction is due. Pure. Source: Kubernetes documentation, "Node-pressure
 * Eviction" (grace periods, minimum reclaim, transition period).
 */
import {
  type EvictionSettings,
  relievedUnits,
  type Signal,
  signals,
  type Threshold,
  unitsOf,
} from '../../machinery/settings/eviction.ts';
import { conditionOf, type Observation, type Observations, type PressureCondition } from './types.ts';

export interface PressureState {
  /** Thresholds that are met, and since when (monotonic time). */
  since: ReadonlyMap<Threshold, number>;
  /** When a threshold of each condition was last met. */
  lastSeenMs: ReadonlyMap<PressureCondition, number>;
}

export const noPressure: PressureState = { since: new Map(), lastSeenMs: new Map() };

export interface Verdict {
  state: PressureState;
  conditions: ReadonlySet<PressureCondition>;
  /** The threshold that requires an eviction now, if any. */
  due: Threshold | undefined;
}

export function evaluatePressure(before: PressureState, settings: EvictionSettings, seen: Observations, nowMs: number): Verdict {
  const since = new Map<Threshold, number>();
  for (const threshold of settings.thresholds) {
    const observation = seen[threshold.signal];
    const wasMet = before.since.get(threshold);
    // Without a measurement the previous result stays.
    const met = observation ? isMet(threshold, observation, wasMet !== undefined) : wasMet !== undefined;
    if (met) since.set(threshold, wasMet ?? nowMs);
  }
  const lastSeenMs = new Map(before.lastSeenMs);
  for (const { signal } of since.keys()) lastSeenMs.set(conditionOf[signal], nowMs);
  for (const [condition, ms] of lastSeenMs) {
    const holds = ms === nowMs || nowMs - ms < settings.transitionMs;
    if (!holds) lastSeenMs.delete(condition);
  }
  const overdue = [...since].filter(([{ graceMs, signal }, ms]) => nowMs - ms >= graceMs && seen[signal]).map(([each]) => each);
  const rank = ({ signal, hard }: Threshold) => signals.indexOf(signal) * 2 + (hard ? 0 : 1);
  overdue.sort((a, b) => rank(a) - rank(b));
  return { state: { since, lastSeenMs }, conditions: new Set(lastSeenMs.keys()), due: overdue[0] };
}

function isMet({ value, reclaim }: Threshold, { available, capacity }: Observation, wasMet: boolean): boolean {
  const more = wasMet && reclaim ? unitsOf(reclaim, capacity) : 0;
  return available < unitsOf(value, capacity) + more;
}

/** How much the signal lacks to exceed all its thresholds by their minimum reclaim; 0 or less once it does. */
export function shortageOf(signal: Signal, { thresholds }: EvictionSettings, { available, capacity }: Observation): number {
  return relievedUnits(thresholds, signal, capacity) - available;
}
