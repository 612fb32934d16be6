/** Explains why a pod is unscheduled, or waits for its PVCs. */

import { controllerOf } from '../../controllers/ownership.ts';
import type { Refusal } from '../../machinery/diagnosis/decisions.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { bindRecordName, dataNodesOf, dataPathsOf } from '../../machinery/pods/bind-mounts.ts';
import { awaitedBy, isHeldBack, startAfter } from '../../machinery/pods/start-after.ts';
import * as r from '../../machinery/resources/resources.ts';
import { counted, listed, withoutPeriod } from '../../machinery/values/words.ts';
import { localVolumeOf } from '../../machinery/volumes/local.ts';
import { claimNamesOf } from '../../machinery/volumes/pod-claims.ts';
import { placementAdvice, placementMessage } from '../../scheduler/placement-messages.ts';
import { type CauseCode, cause, causedBy, type Explanation, lead } from '../explanation.ts';
import type { Sources } from '../sources.ts';
import { inspectClaim, isUnusable } from '../volumes/claim.ts';
import { deviceText, deviceUsers } from './devices.ts';

/** The blocker of the pod's first PVC that waits for something other than the pod. */
export async function pendingClaim(pod: Pod, sources: Sources): Promise<Omit<Explanation, 'state'> | undefined> {
  for (const name of claimNamesOf(pod)) {
    const claim = await sources.find(r.persistentVolumeClaims, pod.metadata.namespace, name);
    if (!claim || (claim.status?.phase === 'Bound' && !(await isUnusable(claim, sources)))) continue;

    const { why, fixes, causes, event, unchecked, isStuck, awaitsPod } = await inspectClaim(claim, sources);
    const named = (text = '') => `PVC ${name}: ${text}`;
    if (awaitsPod) continue;
    return {
      why: [named(why[0])],
      fixes,
      causes: causes?.map((one) => ({ ...one, why: named(one.why) })),
      event,
      unchecked,
      // The loss of its volume has no code, but is known.
      isStuck: isStuck ?? false,
    };
  }
  return undefined;
}

async function bindMountTie(pod: Pod, sources: Sources): Promise<Omit<Explanation, 'state'> | undefined> {
  const paths = dataPathsOf(pod);
  const record = paths.length > 0 ? await sources.find(r.configMaps, pod.metadata.namespace, bindRecordName(pod)) : undefined;
  const nodes = record ? dataNodesOf(pod, record) : [];
  if (nodes.length === 0) return undefined;

  return {
    why: [`its data in ${listed(paths)} is on ${listed(nodes)}, so it runs only there`],
    fixes: [
      `make ${listed(nodes, 'or')} available to it`,
      'copy the data to another node, and set deploy.placement.constraints: [node.hostname == NAME]',
    ],
  };
}

/** The volumes' filter is among the last, so a node that fails only there would take the pod. */
async function volumeMoves(pod: Pod, refusals: readonly Refusal[], sources: Sources): Promise<string[]> {
  const { namespace } = pod.metadata;
  const node = refusals.find(({ cause }) => cause?.type === 'volume-unreachable')?.nodes[0];
  if (!node) return [];

  const moves: string[] = [];
  for (const name of claimNamesOf(pod)) {
    const volumeName = (await sources.find(r.persistentVolumeClaims, namespace, name))?.spec?.volumeName;
    const volume = volumeName ? await sources.find(r.persistentVolumes, undefined, volumeName) : undefined;
    const local = volume && localVolumeOf(volume);
    if (local && local.node !== node) moves.push(`kontiki volume move ${name} --to ${node} -n ${namespace}`);
  }
  return moves.length > 0 ? [`move its data to a node where it fits (${moves.join('; ')})`] : [];
}

export async function waiting(pod: Pod, sources: Sources): Promise<Explanation> {
  const { spec, status } = pod;
  const state = 'Pending';
  if (isHeldBack(pod) && spec?.schedulingGates?.length === 1) {
    const awaited = awaitedBy(pod);
    const names = awaited.map(({ name }) => name);
    const why = `it starts after ${listed(awaited.map(({ name, state }) => `${name} is ${state}`))}`;
    return {
      state,
      why: [why],
      fixes: [`repair ${listed(names, 'or')}, or remove the annotation ${startAfter} and the scheduling gate from the template`],
    };
  }
  const gates = (spec?.schedulingGates ?? []).map(({ name }) => name);
  if (gates.length > 0) {
    const block = gates.length === 1 ? 'blocks' : 'block';
    const why = `${counted(gates.length, 'scheduling gate')} ${block} it: ${listed(gates)}`;
    return { state, why: [why], fixes: ['start the controllers that own these scheduling gates'] };
  }
  const scheduler = spec?.schedulerName ?? 'default-scheduler';
  if (scheduler !== 'default-scheduler') {
    const why = `it is waiting for the scheduler ${scheduler}, which is not built into Kontiki`;
    return causedBy(state, cause('unschedulable', why, 'start that scheduler, or remove schedulerName'));
  }
  const records = await sources.decisions(r.pods, pod);
  const last = records.findLast(({ decision }) => ['unplaced', 'binding-failed', 'placed'].includes(decision.type))?.decision;
  const preempting = status?.nominatedNodeName
    ? [`lower-priority pods are being preempted for it on ${status.nominatedNodeName}`]
    : [];
  if (last?.type === 'unplaced') {
    const { why } = placementMessage(last);
    const filters = new Set(last.refusals.map(({ filter }) => filter));
    const labels = Object.entries(spec?.nodeSelector ?? {}).map(([key, value]) => `${key}=${value}`);
    const requested = filters.has('NodeAffinity') && labels.length > 0 ? `; its nodeSelector requires ${listed(labels)}` : '';
    const claim = filters.has('VolumeBinding') ? await pendingClaim(pod, sources) : undefined;
    const lacking = new Set(last.refusals.flatMap(({ short }) => (short?.resource.includes('/') ? short.resource : [])));
    const nodes = lacking.size > 0 ? await sources.list(r.nodes) : undefined;
    const devices = [...lacking].flatMap((resource) => deviceText(resource, nodes ?? []) ?? []);
    devices.push(...(await deviceUsers(last.refusals, sources)));
    const isExclusive = filters.has('VolumeRestrictions');
    const holders = isExclusive || isRepelledFromVolume(last.refusals) ? await claimHolders(pod, sources) : [];
    const names = listed(holders.map(({ metadata }) => metadata.name));
    const held = holders.length === 0 ? '' : isExclusive ? ` (${names})` : `; it shares a PVC with ${names}`;
    const placed = `${why}${requested}${held}`;
    const tie = await bindMountTie(pod, sources);
    const details = [...(tie?.why ?? []), ...devices, ...preempting];
    if (claim) {
      const causes = claim.causes ?? [cause('unschedulable', `${placed}: ${claim.why[0]}`, claim.fixes[0])];
      return { ...claim, state, why: [`${placed}: ${claim.why[0]}`, ...details], causes };
    }

    // A holder that is deleted would only be replaced.
    const advice = holders.some(controllerOf)
      ? ['run only one pod on this PVC, or give each a PVC of its own']
      : [...placementAdvice(last), ...(await volumeMoves(pod, last.refusals, sources))];
    const all = tie?.fixes ?? advice;
    return { state, why: [placed, ...details], fixes: all, causes: [cause(refusalCode(last.refusals), placed, all[0])] };
  }

  const claim = await pendingClaim(pod, sources);
  if (claim) return { ...claim, state };
  if (last?.type === 'binding-failed') {
    return {
      state,
      why: [`it could not be bound to ${last.node}: ${withoutPeriod(last.message)}`],
      fixes: [],
    };
  }
  const claims = claimNamesOf(pod);
  if (last?.type === 'placed' && claims.length > 0) {
    const volumes = claims.length === 1 ? 'volume' : 'volumes';
    return {
      state,
      why: [`it will be bound to ${last.node} as soon as its ${volumes} can be used there`],
      fixes: claims.map((name) => lead(`pvc/${name}`, pod.metadata.namespace)),
    };
  }
  const conditionMessage = status?.conditions?.find(({ type, status }) => type === 'PodScheduled' && status === 'False')?.message;
  return {
    state,
    why: [conditionMessage ? withoutPeriod(conditionMessage) : 'the scheduler has not processed it yet', ...preempting],
    fixes: [],
  };
}

/** Anti-affinity excludes the nodes that reach its volume, so neither capacity nor another node would help. */
function isRepelledFromVolume(refusals: readonly Refusal[]): boolean {
  const types = refusals.map(({ cause }) => cause?.type);
  return types.includes('volume-unreachable') && (types.includes('anti-affinity-unmet') || types.includes('kept-off'));
}

/** The scheduled pods that use one of its PVCs. */
async function claimHolders(pod: Pod, sources: Sources): Promise<Pod[]> {
  const pods = (await sources.list(r.pods, { namespace: pod.metadata.namespace })) ?? [];
  return pods.filter((other) => other.spec?.nodeName && claimNamesOf(other).some((name) => claimNamesOf(pod).includes(name)));
}

function refusalCode(refusals: readonly Refusal[]): CauseCode {
  if (refusals.some((one) => one.cause?.type === 'claim' && one.cause.is === 'missing')) return 'object-missing';
  if (refusals.some(({ short }) => short)) return 'insufficient-resources';
  const isExcluded = refusals.every(({ filter }) => filter === 'NodeAffinity' || filter === 'TaintToleration');
  return isExcluded ? 'no-matching-node' : 'unschedulable';
}
