/** Explains why a node gets no pods, and what blocks its drain. */

import { commandLine } from '../lib/text/command-line.ts';
import { devicesOf } from '../machinery/devices/device-users.ts';
import { commandRemedy } from '../machinery/diagnosis/advice.ts';
import { findingOn } from '../machinery/diagnosis/findings.ts';
import type { PodDisruptionBudget } from '../machinery/kinds/kind-types.ts';
import type { Node, Pod } from '../machinery/kinds/types.ts';
import { networkFix, probeCondition } from '../machinery/network/network-probe.ts';
import { evacuationFix, isEvacuating } from '../machinery/nodes/evacuation.ts';
import { fullDiskOf, fullDiskText, refusalText } from '../machinery/nodes/full-disk.ts';
import { pressuresOf } from '../machinery/nodes/pressure.ts';
import { cordonAnnotation } from '../machinery/nodes/reboot-cordon.ts';
import { conditionOf } from '../machinery/objects/conditions.ts';
import { labelSelectorMatches } from '../machinery/objects/selectors.ts';
import * as r from '../machinery/resources/resources.ts';
import { counted, listed, sinceText, withoutPeriod } from '../machinery/values/words.ts';
import { fullInMs, fullText } from '../machinery/volumes/filling-up.ts';
import { taintText } from '../scheduler/placement-messages.ts';
import type { Explanation, Suggestion } from './explanation.ts';
import { findingFix } from './finding-fixes.ts';
import { caveats } from './health/verdict.ts';
import { outOfServiceKey } from './pods/outside-storage.ts';
import type { Sources } from './sources.ts';

const silentFix = 'start its daemon, and check that it can reach the other nodes: kontiki status, kontiki member list';

export async function explainNode(node: Node, sources: Sources): Promise<Explanation> {
  const { name } = node.metadata;
  const conditions = node.status?.conditions ?? [];
  const ready = conditionOf(node, 'Ready');
  const pods = await sources.list(r.pods, { fieldSelector: `spec.nodeName=${name}` });
  const running = (pods ?? []).filter(({ status }) => status?.phase !== 'Succeeded' && status?.phase !== 'Failed');
  const why: string[] = [];
  const fixes: Suggestion[] = [];
  let state = 'ready';
  if (ready?.status !== 'True') {
    state = ready?.status === 'Unknown' ? 'unreachable' : 'not ready';
    const since = ready
      ? `has been ${ready.status === 'Unknown' ? 'unreachable' : 'NotReady'} for ${sinceText(ready.lastTransitionTime, sources.nowMs)}`
      : 'is not ready';
    why.push(`it ${since}: ${withoutPeriod(ready?.message ?? 'its agent has not reported yet')}`);
    // A silent node's current state is unknown.
    const finding = ready?.status === 'False' ? findingOn(node) : undefined;
    fixes.push(findingFix(finding, '') ?? silentFix);
  } else if (sources.loss?.unreachable.includes(name)) {
    state = 'unreachable';
    why.push(`${sources.loss.nodeName} cannot reach it`);
    fixes.push(silentFix);
  } else if (sources.loss && sources.loss.nodeName !== name) {
    state += caveats.unknown;
    why.push('without a quorum, its status is not updated');
  }
  for (const { type, message } of conditions.filter(({ type, status }) => type !== 'Ready' && status === 'True')) {
    why.push(`${type}: ${withoutPeriod(message ?? '')}`);
  }
  const full = fullDiskOf(node, sources.nowMs);
  if (full) {
    const text = fullDiskText(full, (await sources.list(r.nodes))?.length);
    if (state === 'ready' && full.state !== 'recovering') state += caveats.diskFull;
    why.push(`its disk ${text.why}`);
    fixes.push(...text.fixes);
  }
  if (state === 'ready' && pressuresOf(node).length > 0) state += caveats.pressure;
  const refusal = sources.diskPressure();
  if (refusal) why.push(`${refusalText}: ${refusal}`);
  const network = probeCondition(node);
  if (network?.reason === 'PeerUnreachable') why.push(withoutPeriod(network.message ?? ''));
  if (network && network.reason !== 'PodNetworkReady') fixes.push(networkFix(network.reason));
  if (node.spec?.unschedulable) {
    state = `${state}, cordoned`;
    if (isEvacuating(node)) {
      why.push('it is cordoned, and is being evacuated for its removal');
      fixes.push(evacuationFix(name));
    } else if (node.metadata.annotations?.[cordonAnnotation]) {
      why.push('a rolling reboot has cordoned it, and uncordons it when it is back');
      fixes.push('see the progress: kontiki member reboot --status');
    } else {
      why.push('it is cordoned, so no new pods are scheduled on it');
      fixes.push(commandRemedy('uncordon-node', 'uncordon it', commandLine('kubectl', 'uncordon', name)));
    }
    why.push(...(await heldBack(running, sources)));
  }
  if (node.spec?.taints?.some(({ key }) => key === outOfServiceKey)) {
    why.push(`it has the taint ${outOfServiceKey}, which keeps pods off it`);
    const when = ready?.status === 'True' ? '' : 'when it is back, ';
    fixes.push(`${when}remove that taint: kubectl taint node ${name} ${outOfServiceKey}-`);
  }
  const taints = (node.spec?.taints ?? []).filter(({ key }) => !key.startsWith('node.kubernetes.io/'));
  const [avoided, closed] = [true, false].map((is) => taints.filter(({ effect }) => (effect === 'PreferNoSchedule') === is));
  if (closed!.length > 0) why.push(`only pods that tolerate ${listed(closed!.map(taintText))} are scheduled on it`);
  if (avoided!.length > 0) why.push(`pods that do not tolerate ${listed(avoided!.map(taintText))} prefer other nodes`);
  for (const { resource, device, pod } of devicesOf(node))
    why.push(
      pod ? `${pod} uses its device ${device} (${resource})` : `its device ${device} (${resource}) is missing or unhealthy`,
    );
  const fullMs = fullInMs(node, sources.nowMs);
  if (fullMs !== undefined && !full) {
    why.push(`its disk ${fullText(fullMs)}`);
    fixes.push('free up space (kontiki image prune, kontiki volume list), or enlarge the disk');
  }
  for (const { cause, fix } of await sources.problemsOf(name)) {
    why.push(cause);
    fixes.push(fix);
  }
  const most = node.status?.allocatable?.pods ?? '?';
  why.push(pods ? `${counted(running.length, 'pod')} (limit ${most})` : 'you have no permission to list its pods');
  return { state, why, fixes };
}

/** Pods whose eviction their budgets currently block. */
async function heldBack(pods: readonly Pod[], sources: Sources): Promise<string[]> {
  const budgets = (await sources.list(r.podDisruptionBudgets)) ?? [];
  const guards = ({ metadata, spec, status }: PodDisruptionBudget, pod: Pod) =>
    metadata.namespace === pod.metadata.namespace &&
    labelSelectorMatches(spec?.selector, pod.metadata.labels) &&
    (status?.disruptionsAllowed ?? 0) <= 0;
  return pods.flatMap((pod) => {
    const budget = budgets.find((each) => guards(each, pod));
    if (!budget) return [];
    const { desiredHealthy = 0, currentHealthy = 0 } = budget.status ?? {};
    const { namespace, name } = pod.metadata;
    return [
      `${namespace}/${name} cannot be evicted now: PodDisruptionBudget ${budget.metadata.name} needs ${counted(desiredHealthy, 'healthy pod')} and has ${currentHealthy}`,
    ];
  });
}
