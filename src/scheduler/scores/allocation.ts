/** Scores nodes by their usage with the pod. */
import type { NodeState } from '../node-state.ts';
import type { PodNeeds } from '../pod-needs.ts';
import type { Score } from '../types.ts';

/** The used fractions of cpu and memory with the pod, from 0 to 1. */
function shares({ assumed: more }: PodNeeds, { assumed, allocatable }: NodeState): [number, number] {
  const share = (used: number, total: number) => (total > 0 ? Math.min(1, used / total) : 1);
  return [
    share(assumed.cpuMilli + more.cpuMilli, allocatable.cpuMilli),
    share(assumed.memoryBytes + more.memoryBytes, allocatable.memoryBytes),
  ];
}

/** Prefers emptier nodes. */
export const leastAllocated: Score = (needs, nodes) =>
  nodes.map((node) => {
    const [cpu, memory] = shares(needs, node);
    return 100 * (1 - (cpu + memory) / 2);
  });

/** Prefers nodes with balanced usage, so that neither cpu nor memory is left over. */
export const balancedAllocation: Score = (needs, nodes) =>
  nodes.map((node) => {
    const [cpu, memory] = shares(needs, node);
    return 100 * (1 - Math.abs(cpu - memory) / 2);
  });
