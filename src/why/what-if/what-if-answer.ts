/** What `kontiki what-if` answers: what becomes of each pod, and the same in words. */
import { fixText } from '../../machinery/hints.ts';
import type { Pod } from '../../machinery/types.ts';
import { counted, listed } from '../../machinery/words.ts';
import { placementWords } from '../../scheduler/placement-words.ts';
import type { Outcome } from '../../scheduler/trial.ts';
import type { MachineFailure } from '../explanation.ts';
import { namesOf } from './machine-effects.ts';

/** What becomes of a pod. Names of new ones are made up. */
export interface PodFate {
  /** The pod's name with its namespace. */
  pod: string;
  /** The machine that it is on now. */
  from?: string;
  /** `moves`: it starts elsewhere, or for the first time. `waits`: it finds no node, or cannot start there. `stays`: it is not replaced as long as it is there. `ends`: nobody replaces it. */
  fate: 'moves' | 'waits' | 'stays' | 'ends';
  to?: string;
  /** When its successor starts, at the earliest. */
  afterSeconds?: number;
  why?: string;
}

export interface WhatIfAnswer extends Pick<MachineFailure, 'effects' | 'harm'> {
  about: string;
  pods: PodFate[];
  cures: string[];
  /** All of it, for people. */
  text: string;
}

const movesMax = 8;

/** What happens to pods that are new, and to those that make room for them. */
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
