/** Upgrades and reboots take one node at a time. This decides whose turn is next, and keeps the two apart. */

import type { Node } from '../machinery/kinds/types.ts';
import type { NodeHealth } from '../machinery/nodes/node-health.ts';
import { isReady } from '../machinery/objects/conditions.ts';
import { holdsState, isWitness, type MemberRecord } from '../records/cluster-records.ts';
import { TypedRecord } from '../records/record.ts';
import type { Condition, StoreReader } from '../store/types.ts';
import { rebootRecord } from './reboot-record.ts';

export const upgradeKey = '/kontiki/upgrade';
/** The part of upgrade/record.ts that says whether an upgrade is in progress. */
const upgradeRecord = new TypedRecord<{ version: string; endedMs?: number }>(upgradeKey);

/** A member as the leader sees it now. */
export interface TurnNode {
  id: string;
  name: string;
  leads: boolean;
  /** It holds the state, or only votes. */
  inControlPlane: boolean;
  /** It sends heartbeats, its agent responds, and its Node is Ready. */
  isReady: boolean;
}

/** The members that stay in the cluster, each with the fields that `more` adds. */
export function turnNodes<More>(
  cluster: { members: readonly MemberRecord[]; nodes: readonly Node[]; health: NodeHealth; leaderId: string | undefined },
  more: (member: MemberRecord) => More,
): (TurnNode & More)[] {
  const { members, nodes, health, leaderId } = cluster;
  const ready = new Set(nodes.filter(isReady).map(({ metadata }) => metadata.name));
  return members
    .filter(({ wanted }) => wanted !== 'gone')
    .map((member) => {
      const { id, nodeName: name } = member;
      const view = health.get(name);
      // A witness has no agent and no Node. Its vote may be needed during another node's turn.
      const witness = isWitness(member);
      const isReady = witness || (ready.has(name) && (!view || view.agentReady === true));
      const isAlive = view ? view.verdict === 'alive' : id === leaderId;
      const inControlPlane = witness || holdsState(member);
      return { id, name, leads: id === leaderId, inControlPlane, isReady: isAlive && isReady, ...more(member) };
    });
}

/**
 * Control-plane nodes go first, since they must understand workers' requests. The leader is the last of them, so leadership moves
 * once, to a node that has had its turn.
 */
const rank = ({ leads, inControlPlane }: TurnNode) => (leads ? 1 : inControlPlane ? 0 : 2);
export const inOrder = <Entry extends TurnNode>(nodes: readonly Entry[]): Entry[] =>
  nodes.toSorted((a, b) => rank(a) - rank(b) || (a.name < b.name ? -1 : 1));

/** The unready nodes for which this node's turn waits. While a control-plane node is down, the cluster might not survive another. */
export const awaitedNodes = <Entry extends TurnNode>(node: Entry, nodes: readonly Entry[]): Entry[] =>
  nodes.filter((other) => !other.isReady && (other.inControlPlane || other.id === node.id));

export interface TurnHolder {
  /** What is in progress, and how to end it. Undefined if nothing is. */
  busy: string | undefined;
  /** A write that begins an upgrade, a rollback or reboots has these conditions, so only one of them begins. */
  unchanged: Condition[];
}

export function turnHolder(store: Pick<StoreReader, 'get'>): TurnHolder {
  const [upgrade, reboot] = [upgradeRecord.read(store), rebootRecord.read(store)];
  const unchanged = [upgrade.unchanged, reboot.unchanged];
  if (upgrade.value && upgrade.value.endedMs === undefined)
    return { busy: `an upgrade to ${upgrade.value.version} is in progress; to cancel it: kontiki upgrade rollback`, unchanged };
  if (!reboot.value || reboot.value.endedMs !== undefined) return { busy: undefined, unchanged };
  if (reboot.value.request === 'cancel')
    return { busy: 'reboots are being cancelled; see: kontiki member reboot --status', unchanged };
  return { busy: 'reboots are in progress; to cancel them: kontiki member reboot --cancel', unchanged };
}
