/** Checks the configuration's `agent.eviction` and translates it for the agent. Pure. */

import type { DiskPolicy } from '../machinery/nodes/disk-shares.ts';
import { type Amount, type EvictionSettings, type Signal, signals, type Threshold } from '../machinery/settings/eviction.ts';
import { quantityValue } from '../machinery/values/quantity.ts';

type BySignal<T> = Partial<Record<Signal, T>>;

export interface EvictionConfig {
  /** Amounts (`100Mi`) or percentages (`10%`). */
  hard: BySignal<string>;
  soft: BySignal<string>;
  softGracePeriodSeconds: BySignal<number>;
  minimumReclaim: BySignal<string>;
  pressureTransitionSeconds: number;
  maxPodGracePeriodSeconds: number;
}

/** The kubelet's interval. */
const pollIntervalMs = 10_000;

export function evictionProblems({ hard, soft, softGracePeriodSeconds, minimumReclaim }: EvictionConfig): string[] {
  const problems: string[] = [];
  for (const signal of signals) {
    for (const [group, amounts] of Object.entries({ hard, soft, minimumReclaim })) {
      const text = amounts[signal];
      if (text?.endsWith('%') && Number.parseFloat(text) > 100) {
        problems.push(`agent.eviction.${group}.${signal} must not exceed 100%; got "${text}"`);
      }
    }
    if (soft[signal] !== undefined && softGracePeriodSeconds[signal] === undefined) {
      problems.push(`agent.eviction.softGracePeriodSeconds.${signal} is required for the soft threshold`);
    }
  }
  return problems;
}

export function evictionSettings(config: EvictionConfig): EvictionSettings {
  const thresholds = signals.flatMap((signal) => {
    const reclaim = config.minimumReclaim[signal];
    const make = (text: string | undefined, hard: boolean, graceMs: number): Threshold[] => {
      if (text === undefined || isOff(text)) return [];
      return [{ signal, hard, graceMs, value: amountOf(text), ...(reclaim === undefined ? {} : { reclaim: amountOf(reclaim) }) }];
    };
    const graceMs = (config.softGracePeriodSeconds[signal] ?? 0) * 1_000;
    return [...make(config.hard[signal], true, 0), ...make(config.soft[signal], false, graceMs)];
  });
  return {
    thresholds,
    transitionMs: config.pressureTransitionSeconds * 1_000,
    maxPodGraceSeconds: config.maxPodGracePeriodSeconds,
    pollIntervalMs,
  };
}

export function diskPolicyOf(agent: { eviction: EvictionConfig; imageGCHighThresholdPercent: number }): DiskPolicy {
  return { eviction: evictionSettings(agent.eviction), imageGarbage: { highPercent: agent.imageGCHighThresholdPercent } };
}

function amountOf(text: string): Amount {
  return text.endsWith('%') ? { share: Number.parseFloat(text) / 100 } : { units: quantityValue(text) };
}

/** 0 and 100% count as no threshold, as with the kubelet. */
function isOff(text: string): boolean {
  const amount = amountOf(text);
  return 'share' in amount ? amount.share <= 0 || amount.share >= 1 : amount.units <= 0;
}
