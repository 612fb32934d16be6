/** Responds to `kontiki what-if`: simulates a change with the real scheduler logic on a copy of the cluster. Writes nothing. */
import type { Client } from '../machinery/client/client.ts';
import type { KubeObject, Pod } from '../machinery/kinds/types.ts';
import { isUnreachable } from '../machinery/objects/conditions.ts';
import { mayRunUnfenced, needsLease } from '../machinery/pods/lease-loss.ts';
import { toleratedSeconds, unreachableTaint } from '../machinery/pods/tolerations.ts';
import * as r from '../machinery/resources/resources.ts';
import { badRequest, notFound } from '../machinery/values/status.ts';
import { counted } from '../machinery/values/words.ts';
import type { OutsideWrite } from '../machinery/volumes/outside-writers.ts';
import { placementMessage } from '../scheduler/placement-messages.ts';
import { SchedulingSimulation } from '../scheduler/simulation.ts';
import { limitConcurrency, type QueryRequest } from '../why/concurrency-limit.ts';
import { requestedObject } from '../why/explained-kinds.ts';
import {
  forLaterOutages,
  optInFixes,
  outOfServiceFix,
  risksSecondWriter,
  secondsUntilReleased,
  secondWriterFix,
} from '../why/pods/outside-storage.ts';
import { requireNodeImpactAccess } from '../why/rights.ts';
import { type DeletionOptions, deleting } from './deletions.ts';
import { newPods } from './new-pods.ts';
import {
  awaitedStorage,
  effectsOf,
  failing,
  heldByLostNode,
  heldByReplicas,
  lostMajority,
  type NodesOptions,
  pullsOf,
  readCluster,
  stoppedOnSurvivors,
  whyUnstartable,
} from './node-effects.ts';
import { checkStarts, type StartOptions } from './start-problems.ts';
import { moving } from './volume-moves.ts';
import { effectsOnNew, plainResponse, podOutcomesOf, textOf, type WhatIfResponse, waitingOutcomes } from './what-if-response.ts';

export interface WhatIfOptions extends NodesOptions, StartOptions, DeletionOptions {
  /** When a silent node counts as dead. */
  readonly deadAfterMs: number;
  /** How much later it has certainly stopped its at-most-once pods. */
  readonly fencedAfterMs: number;
}

/** More than the largest cluster runs, and slow to simulate. */
const replicasMax = 10_000;

/**
 * The query has `change`: `fails` or `drain`, with a node in `of`; or `scale`, with `of` such as `deploy/web`, `namespace` and
 * `replicas`. The dashboard also requests `delete` and `move`.
 */
export function whatIf(options: WhatIfOptions): (request: QueryRequest) => Promise<WhatIfResponse> {
  return limitConcurrency(async (request) => {
    const { query, client, signal } = request;
    const [change, of] = [query.get('change') ?? '', query.get('of') ?? ''];
    if (change === 'delete') return deleting(request, options);
    if (change !== 'fails' && change !== 'drain' && change !== 'scale' && change !== 'move') {
      throw badRequest(`unknown change "${change}": expected fails, drain, scale, move or delete`);
    }
    await requireNodeImpactAccess(client, signal);
    if (change === 'move') return moving(request, options);
    return change === 'scale' ? scaling(query, client, options, signal) : nodeChange(change, of, options, signal);
  });
}

async function nodeChange(
  change: 'fails' | 'drain',
  name: string,
  options: WhatIfOptions,
  signal: AbortSignal,
): Promise<WhatIfResponse> {
  const known = await readCluster(options, signal);
  const node = known.rehearsal.nodes.find(({ metadata }) => metadata.name === name);
  if (!node) throw notFound({ group: '', resource: 'nodes' }, name);
  const fails = change === 'fails';
  const held = fails ? [] : heldByReplicas(name, known).pods;
  const unconfirmed = fails ? [] : heldByLostNode(node, known).filter((pod) => !held.includes(pod));
  const outcome = await (fails ? failing(node, known) : known.rehearsal.draining(node, [...held, ...unconfirmed]));
  const { effects, harm, forDisk } = effectsOf(node, outcome, known);
  const writeOf = (pod: Pod) => awaitedStorage(pod, known);
  const writers = fails || isUnreachable(node) ? known.rehearsal.podsOn(name).filter(writeOf) : [];
  const delayOf = (pod: Pod) => (fails && pod.spec?.nodeName === name ? secondsUntilReplaced(pod, writeOf(pod), options) : 0);
  const fixes = outcome.homeless
    .filter(({ pod }) => !forDisk.includes(pod))
    .flatMap(({ decision }) => placementMessage(decision).fixes);
  if (writers.length > 0 || unconfirmed.length > 0) fixes.push(outOfServiceFix(name));
  for (const pod of writers) {
    const optIns = await optInFixes(pod, async (...named) => known.find(...named));
    fixes.push(...(isUnreachable(node) && mayRunUnfenced(pod) ? optIns.map(forLaterOutages) : optIns));
    if (risksSecondWriter(pod, writeOf(pod) as OutsideWrite)) fixes.push(secondWriterFix);
  }
  const about = `If ${name} ${fails ? 'failed' : 'were drained'} now`;

  const losesQuorum = fails && lostMajority(name, known.voting).length > 0;
  const placed = losesQuorum ? [] : outcome.moved;
  const shown = { staying: unconfirmed, ...outcome, held, writers, moved: placed.filter((move) => !whyUnstartable(move, known)) };
  const pods = podOutcomesOf(shown, delayOf, (move) => pullsOf(move, known).map(({ reference }) => reference));
  for (const move of placed) {
    const why = whyUnstartable(move, known);
    if (why) pods.push(...waitingOutcomes([move.pod], why));
  }
  if (losesQuorum) {
    const unscheduled = outcome.moved.map(({ pod }) => pod).filter(({ spec }) => spec?.nodeName === name);
    pods.push(...waitingOutcomes(unscheduled, 'nothing is scheduled without a quorum'));
    pods.push(...waitingOutcomes(stoppedOnSurvivors(name, known).fenced, 'it is fenced until the quorum is back'));
  }

  const found = { about, effects, harm, pods, fixes: [...new Set(fixes)] };
  return { ...found, text: textOf(found, shown, delayOf) };
}

const scalable: readonly r.Resource[] = [r.deployments, r.statefulSets, r.replicaSets];

async function scaling(
  query: URLSearchParams,
  client: Client,
  options: WhatIfOptions,
  signal: AbortSignal,
): Promise<WhatIfResponse> {
  const { resource, name } = requestedObject(query.get('of') ?? '');
  const namespace = query.get('namespace') || 'default';
  const to = Number(query.get('replicas') || Number.NaN);
  if (!scalable.includes(resource))
    throw badRequest(`cannot simulate scaling a ${resource.kind}: only Deployments, StatefulSets and ReplicaSets are supported`);
  if (!Number.isInteger(to) || to < 0 || to > replicasMax) throw badRequest(`replicas must be a number from 0 to ${replicasMax}`);
  const workload: KubeObject & { spec?: { replicas?: number } } = await client.get(resource, name, { namespace, signal });
  // Checks the caller's permission, and runs admission.
  const patch = { spec: { replicas: to } };
  await client.patch(resource, name, 'merge', patch, { namespace, subresource: 'scale', dryRun: true, signal });
  const from = workload.spec?.replicas ?? 1;
  const about = `If ${resource.kind} ${namespace}/${name} had ${counted(to, 'pod')} now`;
  if (to <= from) {
    const effects = [to === from ? 'nothing would change' : `${counted(from - to, 'pod')} would be terminated`];
    return plainResponse({ about, effects, harm: 'none', fixes: [] });
  }
  const system = options.client();
  const nowMs = options.clock.wallMs();
  const { pods, claims, refusal } = await newPods({ resource, workload, from, to, client: system, nowMs, signal });
  const simulation = await SchedulingSimulation.open({ ...options, client: system }, signal);
  const request = { ...options, pods, claims, nodes: simulation.nodes, client: system, signal };
  const { outcome, ...unstarted } = await checkStarts(await simulation.adding(pods, claims), request);
  const { effects: onNew, fixes } = effectsOnNew(outcome, pods);
  const refused = to - from - pods.length;
  const effects = [
    ...(refused > 0 ? [`${counted(refused, 'pod')} would not be created: ${refusal}`] : []),
    ...onNew,
    ...unstarted.effects,
  ];
  const impact: WhatIfResponse['harm'] = effects.length > 0 ? 'some' : 'none';
  const summary = effects.length > 0 ? effects : [`${counted(to - from, 'new pod')} would be scheduled`];
  const found = { about, effects: summary, harm: impact, pods: [...podOutcomesOf(outcome, () => 0), ...unstarted.fates], fixes };
  return { ...found, text: textOf(found, outcome, () => 0) };
}

/** The time until a failed node, and the pod with it, is given up. */
function secondsUntilReplaced(pod: Pod, write: OutsideWrite | undefined, { deadAfterMs, fencedAfterMs }: WhatIfOptions): number {
  if (write) return Math.ceil(deadAfterMs / 1_000 + secondsUntilReleased(pod, write));

  const toleratedMs = (toleratedSeconds(pod.spec?.tolerations, unreachableTaint) ?? 0) * 1_000;
  return Math.ceil((deadAfterMs + Math.max(toleratedMs, needsLease(pod) ? fencedAfterMs : 0)) / 1_000);
}
