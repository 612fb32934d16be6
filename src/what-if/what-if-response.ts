/** The response of `kontiki what-if`: each pod's outcome, as data and as text. */

import { linesText } from '../lib/text/printable.ts';
import { adviceLines } from '../machinery/diagnosis/advice.ts';
import type { Pod } from '../machinery/kinds/types.ts';
import { lacksFencing } from '../machinery/pods/lease-loss.ts';
import { counted, listed } from '../machinery/values/words.ts';
import { placementMessage } from '../scheduler/placement-messages.ts';
import type { Outcome } from '../scheduler/trial.ts';
import type { NodeFailure } from '../why/explanation.ts';
import { namesOf } from './node-effects.ts';

/** A pod's outcome. New pods get placeholder names. */
export interface PodOutcome {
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
  /** For a node's failure or drain: the images that its new node lacks. */
  pulls?: string[];
  why?: string;
}

export interface WhatIfResponse extends Pick<NodeFailure, 'effects' | 'harm'> {
  about: string;
  pods: PodOutcome[];
  fixes: string[];
  /** Only for a volume's move: the nodes on which its pods could run. */
  targets?: string[];
  /** The whole response as text. */
  text: string;
}

const movesMax = 8;

/** The effects on new pods, and on the pods that they preempt. */
export function effectsOnNew(outcome: Outcome, pods: readonly Pod[]): { effects: string[]; fixes: string[] } {
  const isNew = ({ pod }: { pod: Pod }) => pods.includes(pod);
  const waiting = outcome.homeless.filter(isNew);
  const others = [...outcome.moved, ...outcome.homeless].filter((one) => !isNew(one)).map(({ pod }) => pod);
  const displaced = [...others, ...outcome.gone];
  const effects = [
    ...[...Map.groupBy(waiting, ({ decision }) => placementMessage(decision).why)].map(
      ([why, { length }]) => `${counted(length, 'new pod')} could not be scheduled: ${why}`,
    ),
    ...(displaced.length > 0 ? [`${namesOf(displaced)} would be preempted by pods with a higher priority`] : []),
  ];
  return { effects, fixes: [...new Set(outcome.homeless.flatMap(({ decision }) => placementMessage(decision).fixes))] };
}

const identityOf = ({ metadata, spec }: Pod) => ({
  pod: `${metadata.namespace}/${metadata.name}`,
  ...(spec?.nodeName && { from: spec.nodeName }),
});

export const waitingOutcomes = (pods: readonly Pod[], why: string): PodOutcome[] =>
  pods.map((pod) => ({ ...identityOf(pod), fate: 'waits', why }));

/** `writers`: the pods that wait for a failed node because of their storage. */
type PodGroup = 'staying' | 'held' | 'writers';

export function podOutcomesOf(
  { moved, homeless, gone, kept, staying = [], held = [], writers = [] }: Outcome & Partial<Record<PodGroup, readonly Pod[]>>,
  delayOf: (pod: Pod) => number,
  pullsOf: (move: Outcome['moved'][number]) => string[] = () => [],
): PodOutcome[] {
  const whyStaying = (pod: Pod) => {
    if (writers.includes(pod)) return 'its node must confirm the unmount of a hostPath or of storage outside it';
    return lacksFencing(pod) ? 'it is not fenced' : 'it tolerates an unreachable node';
  };

  return [
    ...homeless.map(({ pod, decision }) => ({ ...identityOf(pod), fate: 'waits' as const, why: placementMessage(decision).why })),
    ...kept.map(({ pod, budgets }) => {
      const names = budgets.map(({ metadata }) => metadata.name);
      return { ...identityOf(pod), fate: 'stays' as const, why: `PodDisruptionBudget ${listed(names)}` };
    }),
    ...held.map((pod) => ({
      ...identityOf(pod),
      fate: 'stays' as const,
      why: 'its node has the last in-sync replica of its volume',
    })),
    ...staying.map((pod) => ({
      ...identityOf(pod),
      fate: 'stays' as const,
      why: whyStaying(pod),
    })),
    ...gone.map((pod) => ({ ...identityOf(pod), fate: 'ends' as const, why: 'no controller recreates it' })),
    ...moved.map(({ pod, node }) => {
      const pulls = pullsOf({ pod, node });
      return {
        ...identityOf(pod),
        fate: 'moves' as const,
        to: node,
        afterSeconds: delayOf(pod),
        ...(pulls.length > 0 && { pulls }),
      };
    }),
  ];
}

/** A response in which no pod is placed. */
export function plainResponse(found: Omit<WhatIfResponse, 'pods' | 'text'>): WhatIfResponse {
  return { ...found, pods: [], text: textOf(found, { moved: [] }, () => 0) };
}

export function textOf(
  { about, effects, fixes }: Pick<WhatIfResponse, 'about' | 'effects' | 'fixes'>,
  { moved }: Pick<Outcome, 'moved'>,
  delayOf: (pod: Pod) => number,
): string {
  const lines = [`${about}:`, ...effects.map((effect) => `  ${effect}`)];
  const destinations = [
    ...Map.groupBy(moved, ({ pod, node }) => `on ${node}${delayOf(pod) ? `, after ${delayOf(pod)} s` : ''}`),
  ].sort();
  if (destinations.length > 0) lines.push('Pods would start:');
  for (const [destination, pods] of destinations.slice(0, movesMax))
    lines.push(`  ${destination}: ${namesOf(pods.map(({ pod }) => pod))}`);
  if (destinations.length > movesMax) lines.push(`  and ${destinations.length - movesMax} more; use -o json to list all`);
  return linesText([...lines, ...adviceLines({ fixes })]);
}
