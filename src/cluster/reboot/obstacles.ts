/**
 * Whether the cluster can spare a node. A reboot is planned, then the node is cordoned, then it shuts down, and each step has a stricter
 * check. An obstacle is a message for the user; undefined means that there is none. Pure.
 */

import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import type { Node } from '../../machinery/kinds/types.ts';
import { evacuationFix, isEvacuating } from '../../machinery/nodes/evacuation.ts';
import { listed } from '../../machinery/values/words.ts';
import { drainBlockers, drainBlockerText } from '../../machinery/volumes/last-replica.ts';
import { replicaNodesOf, replicaRecordOf } from '../../machinery/volumes/replica-record.ts';
import type { MemberView } from '../../rpc/messages/membership.ts';
import type { HostFacts } from '../../rpc/messages/reboot.ts';
import { awaitedNodes, inOrder, type TurnNode } from '../turns.ts';

export interface RebootNode extends TurnNode, Pick<MemberView, 'role' | 'wanted' | 'version'> {
  isWitness: boolean;
  /** Undefined until its running daemon has reported them. */
  host: HostFacts | undefined;
}

export interface ClusterView {
  members: readonly RebootNode[];
  nodes: readonly Node[];
  volumes: readonly PersistentVolume[];
}

export const listedNamesMax = 4;
const namesOf = (nodes: readonly RebootNode[]) =>
  listed(
    nodes.map(({ name }) => name),
    'and',
    listedNamesMax,
  );

/** The leader reboots last, even after the workers, unlike in an upgrade. */
export const rebootOrder = (nodes: readonly RebootNode[]): RebootNode[] =>
  inOrder(nodes).toSorted((a, b) => Number(a.leads) - Number(b.leads));

/** No other node could run its pods or serve the API. */
export const isOnlyNode = (node: RebootNode, { members }: ClusterView): boolean =>
  members.every((other) => other === node || other.isWitness);

export const isLeaving = (name: string, nodes: readonly Node[]): boolean =>
  nodes.some((node) => node.metadata.name === name && isEvacuating(node));

/** Why this node's reboot is not planned, with the fix. */
export function planningObstacle(node: RebootNode, view: ClusterView): string | undefined {
  const { members } = view;
  // 1.3.0 would start an upgrade during the reboots, and as the leader it would leave a node cordoned.
  const outdated = members.filter(({ version }) => version?.startsWith('1.'));
  if (outdated.length > 0) return `an earlier release runs on ${namesOf(outdated)}; upgrade all nodes first`;

  if (isLeaving(node.name, view.nodes)) return `${node.name} is being evacuated; ${evacuationFix(node.name)}`;
  const awaited = awaitedNodes(node, members);
  if (awaited.length > 0) return `${namesOf(awaited)} must be Ready first; see: kontiki status`;
  if (!node.host) return `${node.name} has not reported its host yet; try again in a minute`;
  if (node.host.refusal) return `${node.name} cannot reboot its host: ${node.host.refusal}`;
  return quorumObstacle(node, view);
}

const isVoter = ({ role }: RebootNode) => role === 'leader' || role === 'voter';

/** Assumes that all control-plane nodes are ready, so three or more voters can spare one. */
function quorumObstacle(node: RebootNode, view: ClusterView): string | undefined {
  const voters = view.members.filter(isVoter);
  if (!isVoter(node) || voters.length > 2 || isOnlyNode(node, view)) return undefined;

  // Its shutdown transfers the vote: src/cluster/membership/leave/vote-transfer.ts.
  const hasSuccessor = view.members.some(({ role, isWitness }) => role === 'learner' && !isWitness);
  if (voters.length === 1 && node.wanted !== 'voter' && hasSuccessor) return undefined;
  const fix = 'undo promotions and demotions with kontiki member auto NAME, or add a node or a witness';
  return `the cluster would lose its quorum without ${node.name}; ${fix}`;
}

/** Set if the node has the last in-sync replica of a volume. Cordoning it starts another replica, unless one is catching up. */
export function lastReplicaObstacle({ name }: RebootNode, { volumes, nodes }: ClusterView): string | undefined {
  const blockers = drainBlockers(name, volumes, nodes);
  return blockers.length > 0 ? `${drainBlockerText(name, blockers, nodes)}; see: kontiki volume list` : undefined;
}

/** Why this node must not be cordoned now. */
export function cordonObstacle(node: RebootNode, view: ClusterView): string | undefined {
  const obstacle = planningObstacle(node, view);
  if (obstacle) return obstacle;

  // If a volume's other replicas are down, its pods can run only on this node, and a drain would stop them.
  const down = new Set(view.members.flatMap(({ name, isReady }) => (isReady ? [] : name)));
  const degraded = view.volumes.filter((volume) => {
    const record = replicaRecordOf(volume);
    return record && replicaNodesOf(record).some((name) => down.has(name));
  });
  return lastReplicaObstacle(node, { ...view, volumes: degraded });
}

/** Why this node must not go down now. */
export const shutdownObstacle = (node: RebootNode, view: ClusterView): string | undefined =>
  planningObstacle(node, view) ?? lastReplicaObstacle(node, view);
