/** Nodes that are down or report a bad condition, and the risk to the quorum. */

import { timeMs } from '../../../controllers/pod-state.ts';
import { explainedObject, type Problem, problemObject } from '../../../machinery/diagnosis/problems.ts';
import type { Node } from '../../../machinery/kinds/types.ts';
import { probeCondition } from '../../../machinery/network/network-probe.ts';
import * as r from '../../../machinery/resources/resources.ts';
import type { MemberView } from '../../../rpc/messages/membership.ts';
import { type RebootRecord, rebootRecord } from '../../reboot-record.ts';
import type { Detector } from '../detector.ts';

/** The first part of these problems' IDs, as released. */
const lostNodesArea = 'machines';

export const nodeDetector: Detector = {
  name: 'nodes',
  area: lostNodesArea,
  resources: [r.nodes],
  async detect(facts) {
    const members = await facts.members();
    const lostNames = new Set(members.filter(lost).map(({ name }) => name));
    const unhealthy = await facts.derive(r.nodes, badCondition);
    return [
      ...lostNodes(members, rebootRecord.get(facts.node.store)),
      ...unhealthy.filter(({ object }) => !lostNames.has(object?.name ?? '')),
    ];
  },
};

export const quorumDetector: Detector = {
  name: 'quorum',
  area: 'quorum',
  resources: [],
  detect: async (facts) => quorumAtRisk(await facts.members()),
};

const minute = 60_000;
/** Longer than a reboot takes. */
const lostMs = 2 * minute;
const unhealthyMs = 10 * minute;
const alertedConditions = ['Ready', 'MemoryPressure', 'DiskPressure', 'PIDPressure'];

const lost = ({ verdict, wanted }: MemberView) => verdict === 'dead' && wanted !== 'gone';

export function lostNodes(members: readonly MemberView[], reboots?: RebootRecord): Problem[] {
  const rebooting = reboots?.turn?.phase === 'rebooting' ? reboots.turn.name : undefined;
  return members.filter(lost).map(({ name, witness }) => ({
    id: `${lostNodesArea}/${name}`,
    name: 'MachineLost',
    severity: 'critical',
    about: `machine ${name}`,
    ...(!witness && { object: problemObject(r.nodes, name), isExplained: true }),
    cause: witness
      ? `witness ${name} is unreachable, so the cluster tolerates one node failure fewer`
      : `node ${name} is unreachable; its pods are rescheduled to other nodes where possible`,
    fix: `power it on or fix its network; if it is permanently lost: kontiki member remove ${name}`,
    ...(name === rebooting && {
      cause: `${name} is unreachable: a rolling reboot has ${witness ? '' : 'cordoned and '}rebooted it`,
      fix: 'if it does not return, check its console; see: kontiki member reboot --status',
    }),
    afterMs: lostMs,
  }));
}

/** A single voter has no other voter to lose, so it gets no alert. A quorum that is already lost has its own. */
export function quorumAtRisk(members: readonly MemberView[]): Problem[] {
  const voters = members.filter(({ role }) => role === 'leader' || role === 'voter');
  const alive = voters.filter((member) => !lost(member));
  const majority = Math.floor(voters.length / 2) + 1;
  if (voters.length < 3 || alive.length !== majority) return [];
  const silent = voters.filter(lost).map(({ name }) => name);
  return [
    {
      id: 'quorum/voters',
      name: 'QuorumAtRisk',
      severity: 'warning',
      about: 'the cluster',
      cause: `quorum is at risk with ${silent.join(' and ')} unreachable: if one more of the ${voters.length} voters fails, the control plane stops`,
      fix: `bring ${silent.length === 1 ? 'it' : 'them'} back online, or add a node: kontiki member add`,
      afterMs: lostMs,
    },
  ];
}

function badCondition(node: Node): Problem[] {
  // The pod network has its own detector.
  const probed = probeCondition(node)?.type;
  const bad = node.status?.conditions?.find(({ type, status }) => type !== probed && (type === 'Ready') !== (status === 'True'));
  if (!bad) return [];

  // Add-ons set conditions of their own, some of which are good when true.
  const isKnown = alertedConditions.includes(bad.type);
  return [
    {
      ...explainedObject(lostNodesArea, r.nodes, node.metadata),
      name: 'NodeUnhealthy',
      severity: isKnown ? 'critical' : 'warning',
      cause: `node ${node.metadata.name} ${bad.type === 'Ready' ? 'is not ready' : `has the condition ${bad.type}`}`,
      sinceMs: timeMs(bad.lastTransitionTime),
      afterMs: isKnown ? unhealthyMs : undefined,
    },
  ];
}
