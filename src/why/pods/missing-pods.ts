/** Why workloads lack pods: those that cannot be created, and those that are not ready. */

import { isFinished } from '../../controllers/pod-state.ts';
import { type Advice, adviceText, remedy } from '../../machinery/diagnosis/advice.ts';
import { type AdmissionCheck, findingOn } from '../../machinery/diagnosis/findings.ts';
import type { KubeObject, LabelSelector, Pod } from '../../machinery/kinds/types.ts';
import { isReady } from '../../machinery/objects/conditions.ts';
import { formatLabelSelector } from '../../machinery/objects/selectors.ts';
import * as r from '../../machinery/resources/resources.ts';
import { counted, listed, withoutPeriod } from '../../machinery/values/words.ts';
import { limitFindings } from '../diagnosis/limits.ts';
import { keepsRestarting } from '../diagnosis/runs.ts';
import { type Cause, cause, type Diagnosis, type Explanation, fixesOf, joinDiagnoses } from '../explanation.ts';
import { createObject } from '../finding-fixes.ts';
import type { Sources } from '../sources.ts';
import { explainPod } from './pod.ts';

/** Pods to explain; the rest are only counted. */
const explainedMax = 4;

/** Finds pod creation failures in events, for workloads that lack pods and whose status gives no reason. */
export async function whyNotCreated(owner: KubeObject, sources: Sources, what = 'pods'): Promise<Cause | undefined> {
  const last = (await sources.events(owner)).find(({ reason }) => reason === 'FailedCreate' || reason === 'SuccessfulCreate');
  if (last?.reason !== 'FailedCreate') return undefined;
  const finding = findingOn(last);
  const refusal = finding?.type === 'not-created' ? finding : undefined;

  const why = `${what} cannot be created: ${withoutPeriod(refusal?.why ?? last.message ?? '')}`;
  return cause('pods-refused', why, admissionFix(refusal?.check, owner.metadata.namespace ?? ''));
}

function admissionFix(check: AdmissionCheck | undefined, namespace: string): Advice | undefined {
  switch (check?.type) {
    case 'account-missing':
      return createObject('ServiceAccount', check.name, namespace);
    case 'quota-exceeded':
      return remedy('raise-quota', `have the ResourceQuota ${check.name} raised`, { name: check.name });
    case 'quota-undeclared':
      return remedy('declare-resources', `set those resources on every container, as the ResourceQuota ${check.name} requires`);
    case 'limit-range':
      return "keep requests and limits within the namespace's bounds: kubectl describe limitranges";
    default:
      return undefined;
  }
}

/** The pods that match the selector. Finished ones were replaced, so the latest failed one counts only if there are too few others. */
export async function ownPods(
  { metadata }: KubeObject,
  selector: LabelSelector | undefined,
  wanted: number,
  sources: Sources,
): Promise<Pod[] | undefined> {
  const options = { namespace: metadata.namespace ?? '', labelSelector: formatLabelSelector(selector) };
  const all = await sources.list(r.pods, options);
  const present = all?.filter((pod) => !isFinished(pod));
  if (!all || !present || present.length >= wanted) return present;
  const createdMs = (pod: Pod) => Date.parse(pod.metadata.creationTimestamp ?? '');
  const failed = all.filter(({ status }) => status?.phase === 'Failed').sort((a, b) => createdMs(b) - createdMs(a));
  return [...present, ...failed.slice(0, 1)];
}

/** The pods on unreachable or removed nodes. They may still have the Ready condition, but get no traffic. */
export async function lostPods(pods: readonly Pod[], sources: Sources): Promise<Set<Pod>> {
  const losses = await Promise.all(pods.map(({ spec }) => spec?.nodeName && sources.lossOf(spec.nodeName)));
  return new Set(pods.filter((_, index) => losses[index]));
}

/** Why pods are unready, grouped by reason. `areAwaited`: a replacement must wait until a terminating pod is gone. */
export async function unreadyPods(
  pods: readonly Pod[] | undefined,
  sources: Sources,
  areAwaited = false,
): Promise<Omit<Explanation, 'state'>> {
  if (!pods) return { why: [], fixes: [], health: 'unknown', unchecked: ['its pods (needs list on pods)'] };
  const lost = await lostPods(pods, sources);
  const unready = pods.filter((pod) => {
    const { status, metadata } = pod;
    if (metadata.deletionTimestamp) return areAwaited;
    return isReady(pod) ? lost.has(pod) : status?.phase !== 'Succeeded';
  });
  const explained = await Promise.all(
    unready.slice(0, explainedMax).map(async (pod) => ({ name: pod.metadata.name, ...(await explainPod(pod, sources)) })),
  );
  // A reason without a code, such as the wait for a lost node's unmount, is only in the further lines.
  const reasonOf = ({ why, isStuck, causes }: Explanation) =>
    isStuck === false && !causes?.length ? why.join('; ') : (why[0] ?? '');
  const groups = Map.groupBy(explained, (one) => `${one.state}: ${reasonOf(one)}`);
  const why = [...groups].map(
    ([text, same]) => `${listed(same.map(({ name }) => name))} ${same.length === 1 ? 'is' : 'are'} ${text}`,
  );
  const others = unready.length - explained.length;
  if (others > 0) why.push(`${counted(others, 'other pod')} not ready either`);
  return {
    ...joinDiagnoses(explained),
    why,
    fixes: [...new Map(explained.flatMap(({ fixes }) => fixes.slice(0, 2)).map((fix) => [adviceText(fix), fix])).values()].slice(
      0,
      3,
    ),
  };
}

/** Like `unreadyPods`. If all are ready, some are examined, first those with bad counters, then the oldest. */
export async function workloadPods(
  pods: readonly Pod[] | undefined,
  sources: Sources,
  areAwaited = false,
): Promise<Omit<Explanation, 'state'>> {
  const unready = await unreadyPods(pods, sources, areAwaited);
  const createdMs = (pod: Pod) => Date.parse(pod.metadata.creationTimestamp ?? '');
  const ready = pods
    ?.filter((pod) => isReady(pod) && !pod.metadata.deletionTimestamp)
    .sort((a, b) => createdMs(a) - createdMs(b));
  if (unready.why.length > 0 || !ready?.length) return unready;

  const limits = await Promise.all(ready.map((pod) => limitFindings(pod, sources)));
  const failing = ready.filter((pod, index) => limits[index]?.causes?.length || keepsRestarting(pod, sources.nowMs));
  const examined = [...new Set([...failing, ...ready])].slice(0, explainedMax);
  const explained = await Promise.all(
    examined.map(async (pod) => ({ name: pod.metadata.name, ...(await explainPod(pod, sources)) })),
  );

  // Replicas mostly fail alike, so only the worst is shown.
  const worst =
    explained.find(({ causes }) => causes?.length) ??
    explained.find(({ health }) => health === 'suspect') ??
    explained.find(({ health }) => health) ??
    explained.find(({ notes }) => notes?.length) ??
    explained[0]!;
  const unknown = limits.filter(({ health }) => health === 'unknown');
  const details = worst.health === 'suspect' && worst.why.length > 1 ? worst.why.map((text) => `${worst.name}: ${text}`) : [];
  const source = ready.length > 1 && worst.causes?.length ? [`the evidence is from pod ${worst.name}`] : [];
  return { ...joinDiagnoses([worst, { notes: source }, ...unknown]), why: details, fixes: fixesOf(worst.causes ?? []) };
}

/** `refusal`: why pods cannot be created. */
export function workloadDiagnosis(ofPods: Diagnosis, refusal: Cause | undefined): Diagnosis {
  return joinDiagnoses([{ causes: refusal ? [refusal] : [] }, ofPods]);
}
