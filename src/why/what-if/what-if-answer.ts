/** The answer of `kontiki what-if`: each pod's outcome, as data and as text. */
import { fixText } from '../../machinery/hints.ts';
import type { Pod } from '../../machinery/types.ts';
import { counted, listed } from '../../machinery/words.ts';
import { placementWords } from '../../scheduler/placement-words.ts';
import type { Outcome } from '../../scheduler/trial.ts';
import type { MachineFailure } from '../explanation.ts';
import { namesOf } from './machine-effects.ts';

/** A pod's outcome. New pods get placeholder names. */
export interface PodFate {
  /** The pod's name with its namespace. */
  pod: string;
  /** Its current node. */
  from?: string;
  /**
   * `moves`: it starts elsewhere, or for the first time. `waits`: it is unschedulable, or cannot start. `stays`: it is not
   * replaced while it exists. `ends`: it gets no replacement.
   */
  fate: 'moves' | 'waits' | 'stays' | 'ends';
  to?: string;
  /** The earliest start of its replacement. */
  afterSeconds?: number;
  why?: string;
}

export interface WhatIfAnswer extends Pick<MachineFailure, 'effects' | 'harm'> {
  about: string;
  pods: PodFate[];
  cures: string[];
  /** The whole answer as text. */
  text: string;
}

const movesMax = 8;

/** The effects on new pods, and on the pods that they preempt. */
export function effectsOnNew(outcome: Outcome, pods: readonly Pod[]): { effects: string[]; cures: string[] } {
  const isNew = ({ pod }: { pod: Pod }) => pods.includes(pod);
  const waiting = outcome.homeless.filter(isNew);
  const others = [...outcome.moved, ...outcome.homeless].filter((one) => !isNew(one)).map(({ pod }) => pod);
  const displaced = [...others, ...outcome.gone];
  const effects = [
    ...[...Map.groupBy(waiting, ({ decision }) => placementWords(decision).why)].map(
      ([why, { length }]) => `${counted(length, 'new pod')} could not be scheduled: ${why}`,
    ),
    ...(displaced.length > 0 ? [`${namesOf(displaced)} would be preempted by pods with a higher priority`] : []),
  ];
  return { effects, cures: [...new Set(outcome.homeless.flatMap(({ decision }) => placementWords(decision).cures))] };
}

export function fatesOf(
  { moved, homeless, gone, kept, staying = [], held = [] }: Outcome & { staying?: readonly Pod[]; held?: readonly Pod[] },
  delayOf: (pod: Pod) => number,
): PodFate[] {
  const of = ({ metadata, spec }: Pod) => ({
    pod: `${metadata.namespace}/${metadata.name}`,
    ...(spec?.nodeName && { from: spec.nodeName }),
  });
  return [
    ...homeless.map(({ pod, decision }) => ({ ...of(pod), fate: 'waits' as const, why: placementWords(decision).why })),
    ...kept.map(({ pod, budgets }) => {
      const names = budgets.map(({ metadata }) => metadata.name);
      return { ...of(pod), fate: 'stays' as const, why: `PodDisruptionBudget ${listed(names)}` };
    }),
    ...held.map((pod) => ({ ...of(pod), fate: 'stays' as const, why: 'its node has the last in-sync replica of its volume' })),
    ...staying.map((pod) => ({ ...of(pod), fate: 'stays' as const, why: 'it tolerates an unreachable node' })),
    ...gone.map((pod) => ({ ...of(pod), fate: 'ends' as const, why: 'no controller recreates it' })),
    ...moved.map(({ pod, node }) => ({ ...of(pod), fate: 'moves' as const, to: node, afterSeconds: delayOf(pod) })),
  ];
}

export function textOf(
  { about, effects, cures }: Pick<WhatIfAnswer, 'about' | 'effects' | 'cures'>,
  { moved }: Outcome,
  delayOf: (pod: Pod) => number,
): string {
  const lines = [`${about}:`, ...effects.map((effect) => `  ${effect}`)];
  const ways = [...Map.groupBy(moved, ({ pod, node }) => `on ${node}${delayOf(pod) ? `, after ${delayOf(pod)} s` : ''}`)].sort();
  if (ways.length > 0) lines.push('Pods would start:');
  for (const [way, pods] of ways.slice(0, movesMax)) lines.push(`  ${way}: ${namesOf(pods.map(({ pod }) => pod))}`);
  if (ways.length > movesMax) lines.push(`  and ${ways.length - movesMax} more; use -o json to list all`);
  if (cures.length > 0) lines.push(fixText(cures));
  return `${lines.join('\n')}\n`;
}
