/** Decides on one pod: filters select nodes, scores rank them. Pure; `pick` breaks ties. */
import { nominatedNode, prepareChecks } from './checks.ts';
import { nodesWithFiles } from './kept-files.ts';
import type { NodeState } from './node-state.ts';
import type { PodNeeds } from './pod-needs.ts';
import { scores } from './scores/index.ts';
import type { Decision, Failure, Snapshot } from './types.ts';

/** The search ends when enough nodes are suitable, in clusters with more than this. */
const smallMax = 100;
/** Enough feasible nodes for a pod without preferences. */
const enoughForPlain = 50;
/** A prime larger than any cluster. Steps of this size visit each node once, and consecutive ones are far apart in the list. */
const stride = 611_953;

/** `pick(n)` chooses one of n equally good nodes: an integer from 0 to n − 1. */
export function schedule(needs: PodNeeds, cluster: Snapshot, pick: (count: number) => number): Decision {
  const { namespace = '', name, uid = '' } = needs.pod.metadata;
  const decision: Decision = { pod: { namespace, name, uid }, nodes: [] };
  const checks = prepareChecks(needs, cluster);
  const refuse = (failure: Failure): Decision => ({
    ...decision,
    refusal: failure,
    nodes: cluster.nodes.map((node) => ({ node: node.name, failure })),
  });
  if ('reasons' in checks) return refuse(checks);
  const passed: NodeState[] = [];
  const enough = enoughOf(needs, cluster);
  const evaluate = (node: NodeState) => {
    const failure = checks.test(node);
    decision.nodes.push(failure ? { node: node.name, failure } : { node: node.name, total: 0 });
    if (!failure) passed.push(node);
  };
  const homes = nodesWithFiles(needs.pod, cluster, checks);
  const nodes = homes.length > 0 ? homes : cluster.nodes;
  const isLarge = enough < nodes.length;
  // In a large cluster the search tries the nominated node first, then starts at a random one, so that all nodes are used.
  const [first, start, step] = isLarge ? [nominatedNode(needs.pod, cluster), pick(nodes.length), stride] : [undefined, 0, 1];
  if (first) evaluate(first);
  for (let index = 0; index < nodes.length && passed.length < enough; index++) {
    const node = nodes[(start + index * step) % nodes.length] as NodeState;
    if (node !== first) evaluate(node);
  }
  const fatal = decision.nodes.find(({ failure }) => failure?.fatal)?.failure;
  if (fatal) return refuse(fatal);
  if (passed.length > 0) chooseBest(decision, needs, passed, cluster, pick);
  return decision;
}

/**
 * How many suitable nodes are enough. For a pod that may prefer a few nodes to all others, about half of a few hundred, and a smaller
 * fraction of thousands, as in Kubernetes. Others only avoid full nodes and their siblings: the best of fifty spreads the load as well as the
 * best of all.
 */
function enoughOf({ pod, owner }: PodNeeds, { nodes, defaultSpread }: Snapshot): number {
  if (nodes.length <= smallMax) return nodes.length;
  const { affinity, topologySpreadConstraints } = pod.spec ?? {};
  const prefers = affinity || topologySpreadConstraints?.length || (owner && defaultSpread.length > 0);
  if (!prefers) return enoughForPlain;
  const percent = Math.max(5, 50 - Math.floor(nodes.length / 125));
  return Math.max(smallMax, Math.floor((nodes.length * percent) / 100));
}

function chooseBest(
  decision: Decision,
  needs: PodNeeds,
  passed: readonly NodeState[],
  cluster: Snapshot,
  pick: (count: number) => number,
): void {
  const totals: number[] = Array(passed.length).fill(0);
  decision.scores = {};
  for (const { name, weight, rate } of scores) {
    const points = rate(needs, passed, cluster);
    if (!points) continue;
    for (let index = 0; index < totals.length; index++) {
      points[index] = Math.round(points[index] as number);
      totals[index] = (totals[index] as number) + weight * (points[index] as number);
    }
    decision.scores[name] = points;
  }
  let index = 0;
  for (const verdict of decision.nodes) if (!verdict.failure) verdict.total = totals[index++] as number;
  const most = Math.max(...totals);
  const nominated = nominatedNode(needs.pod, cluster);
  const winners = nominated && passed.includes(nominated) ? [nominated] : passed.filter((_, index) => totals[index] === most);
  decision.node = (winners[pick(winners.length)] as NodeState).name;
}
