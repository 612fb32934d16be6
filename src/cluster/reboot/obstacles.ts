/** Whether the cluster can spare a node. Pure. */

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

export const namedMax = 4;
const namesOf = (nodes: readonly RebootNode[]) =>
  listed(
    nodes.map(({ name }) => name),
    'and',
    namedMax,
  );

/** Unlike in an upgrade, the leader also follows the workers. */
export const rebootOrder = (nodes: readonly RebootNode[]): RebootNode[] =>
  inOrder(nodes).toSorted((a, b) => Number(a.leads) - Number(b.leads));

/** No other node could run its pods or serve the API. */
export const isOnlyNode = (node: RebootNode, { members }: ClusterView): boolean =>
  members.every((other) => other === node || other.isWitness);

export const isLeaving = (name: string, nodes: readonly Node[]): boolean =>
  nodes.some((node) => node.metadata.name === name && isEvacuating(node));

/** Why this node's reboot is not even planned, with the fix. */
export function refusalOf(node: RebootNode, view: ClusterView): string | undefined {
  const { members } = view;
  // 1.3.0 would start an upgrade during the reboots, and as the leader it would leave a node cordoned.
  const outdated = members.filter(({ version }) => version?.startsWith('1.'));
  if (outdated.length > 0) return `an earlier release runs on ${namesOf(outdated)}; upgrade all nodes first`;

  if (isLeaving(node.name, view.nodes)) return `${node.name} is being evacuated; ${evacuationFix(node.name)}`;
  const awaited = awaitedNodes(node, members);
  if (awaited.length > 0) return `${namesOf(awaited)} must be Ready first; see: kontiki status`;
  if (!node.host) return `${node.name} has not reported its host yet; try again in a minute`;
  if (node.host.refusal) return `${node.name} cannot reboot its host: ${node.host.refusal}`;
  return quorumRefusal(node, view);
}

const votes = ({ role }: RebootNode) => role === 'leader' || role === 'voter';

/** All control-plane nodes are ready. */
function quorumRefusal(node: RebootNode, view: ClusterView): string | undefined {
  const voters = view.members.filter(votes);
  if (!votes(node) || voters.length > 2 || isOnlyNode(node, view)) return undefined;

  // Its shutdown transfers the vote: src/cluster/membership/leave/vote-transfer.ts.
  const hasSuccessor = view.members.some(({ role, isWitness }) => role === 'learner' && !isWitness);
  if (voters.length === 1 && node.wanted !== 'voter' && hasSuccessor) return undefined;
  const fix = 'undo promotions and demotions with kontiki member auto NAME, or add a node or a witness';
  return `the cluster would lose its quorum without ${node.name}; ${fix}`;
}

/** The last in-sync replicas that the node has. Cordoning it builds others, where none is catching up. */
export function lastReplicasOf({ name }: RebootNode, { volumes, nodes }: ClusterView): string | undefined {
  const blockers = drainBlockers(name, volumes, nodes);
  return blockers.length > 0 ? `${drainBlockerText(name, blockers, nodes)}; see: kontiki volume list` : undefined;
}

/** Why this node must not even be cordoned now. */
export function obstacleOf(node: RebootNode, view: ClusterView): string | undefined {
  const refusal = refusalOf(node, view);
  if (refusal) return refusal;

  // The pods of these volumes can run only on this node.
  const down = new Set(view.members.flatMap(({ name, isReady }) => (isReady ? [] : name)));
  const degraded = view.volumes.filter((volume) => {
    const record = replicaRecordOf(volume);
    return record && replicaNodesOf(record).some((name) => down.has(name));
  });
  return lastReplicasOf(node, { ...view, volumes: degraded });
}

/** Why this node must not go down now. */
export const dangerOf = (node: RebootNode, view: ClusterView): string | undefined =>
  refusalOf(node, view) ?? lastReplicasOf(node, view);
