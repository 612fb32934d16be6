/**
 * Scales workloads through their `scale` subresource. Every 15 s it reads each autoscaler's metrics (metrics-source.ts), computes
 * a recommendation (proposals.ts, replicas.ts), and applies it within the autoscaler's limits (behavior.ts).
 */

import { errorMessage } from '../../lib/errors.ts';
import { keyOf } from '../../machinery/client/informer.ts';
import { SelectorIndex } from '../../machinery/client/label-index.ts';
import type { HorizontalPodAutoscaler } from '../../machinery/kinds/kind-types.ts';
import type { Scale } from '../../machinery/kinds/types.ts';
import { isConditionTrue } from '../../machinery/objects/conditions.ts';
import * as r from '../../machinery/resources/resources.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { ifFound } from '../../machinery/values/status.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { objectController } from '../queue-controller.ts';
import { sameStatus } from '../same.ts';
import { applyBehavior } from './behavior.ts';
import { type AutoscalerState, type Evaluation, type EvaluationContext, type Status, setCondition } from './evaluation.ts';
import { MetricsSource } from './metrics-source.ts';
import { recommend } from './recommendation.ts';
import { rescale, resourceOf } from './target.ts';

const concurrency = 5;
const everyMs = 15_000;
/** Time between the first two pod samples. A shorter window would measure spikes instead of load. */
const firstWindowMs = 10_000;

export function horizontalPodAutoscalerController(context: ControllerContext): Controller {
  const { client, clock } = context;
  const autoscalers = context.informer(r.horizontalPodAutoscalers);
  const recorder = context.recorder('horizontal-pod-autoscaler');
  const known = new Map<string, AutoscalerState>();
  const selectors = new SelectorIndex();
  const parts: EvaluationContext = { client, pods: context.pods, options: context.options, selectors, recorder, known };
  const controller = objectController(context, r.horizontalPodAutoscalers, {
    name: 'horizontal-pod-autoscaler',
    concurrency,
    reconcile,
  });
  const { queue } = controller;
  autoscalers.onChange(({ type, object, previous }) => {
    if (type === 'deleted') {
      known.delete(keyOf(object));
      selectors.set(keyOf(object), undefined);
    } else if (!previous || !sameJson(object.spec, previous.spec)) queue.add(keyOf(object));
  });

  async function reconcile(autoscaler: HorizontalPodAutoscaler, signal: AbortSignal, key: string): Promise<void> {
    const { spec } = autoscaler;
    if (!spec) return;
    const status = { ...autoscaler.status } as Status;
    const nowMs = clock.monotonicMs();
    const seen = known.getOrInsertComputed(key, () => ({ history: { recommendations: [], changes: [] } }));
    const evaluation: Evaluation = { key, autoscaler, spec, status, known: seen, nowMs, wallMs: clock.wallMs(), signal };
    const waitMs = (await autoscale(parts, evaluation)) ?? everyMs;
    await writeStatus(evaluation);
    queue.addAfter(key, waitMs);
  }

  async function writeStatus({ autoscaler, status, signal }: Evaluation): Promise<void> {
    if (sameStatus(status, autoscaler.status)) return;
    const { name, namespace = '', uid } = autoscaler.metadata;
    // Only this controller writes the status, so other changes of the autoscaler cause no conflict.
    const patch = { metadata: { uid }, status };
    await ifFound(client.patch(r.horizontalPodAutoscalers, name, 'merge', patch, { namespace, subresource: 'status', signal }));
  }

  return controller;
}

/** Scales the target if necessary, and updates `status`. Returns the time to wait when it is too early to decide. */
async function autoscale(context: EvaluationContext, evaluation: Evaluation): Promise<number | undefined> {
  const { client, options, recorder } = context;
  const { autoscaler, spec, status, known, nowMs, signal } = evaluation;
  const { namespace = '' } = autoscaler.metadata;
  const { name } = spec.scaleTargetRef;
  let resource: r.Resource;
  let scale: Scale;
  try {
    resource = resourceOf(options, spec.scaleTargetRef);
    scale = (await client.get(resource, name, { namespace, subresource: 'scale', signal })) as Scale;
  } catch (error) {
    signal.throwIfAborted();
    const why = errorMessage(error);
    recorder.record(autoscaler, 'Warning', 'FailedGetScale', why);
    const failed = `the HPA controller was unable to get the target's current scale: ${why}`;
    setCondition(evaluation, 'AbleToScale', false, 'FailedGetScale', failed);
    return undefined;
  }
  const succeeded = "the HPA controller was able to get the target's current scale";
  setCondition(evaluation, 'AbleToScale', true, 'SucceededGetScale', succeeded);
  const current = scale.spec?.replicas ?? 0;
  const { minReplicas = 1, maxReplicas } = spec;
  const { recommendations } = known.history;
  const isFirst = recommendations.length === 0;
  // Assume that the previous leader recommended the current size.
  if (isFirst) recommendations.push({ atMs: nowMs, replicas: current });
  status.currentReplicas = current;
  let replicas = current;
  let why = '';
  if (current === 0 && !mayLeaveZero(evaluation)) {
    status.desiredReplicas = 0;
    const message = 'scaling is disabled since the replica count of the target is zero';
    setCondition(evaluation, 'ScalingActive', false, 'ScalingDisabled', message);
    return undefined;
  }
  if (current > maxReplicas) {
    replicas = maxReplicas;
    why = 'Current number of replicas above Spec.MaxReplicas';
  } else if (current < minReplicas) {
    replicas = minReplicas;
    why = 'Current number of replicas below Spec.MinReplicas';
  } else {
    const selector = scale.status?.selector ?? '';
    const usesMetricsServer = options.disabled?.includes('metrics-api') ?? false;
    const source = new MetricsSource({
      client,
      usesMetricsServer,
      extensionMetrics: options.extensionMetrics,
      namespace,
      selector,
      signal,
    });
    if (isFirst && spec.metrics?.some(({ resource, containerResource }) => resource ?? containerResource)) {
      await source.begin();
      return firstWindowMs;
    }
    const recommended = await recommend(context, evaluation, scale, source);
    if (!recommended) return undefined;
    if (recommended.replicas !== current)
      why = recommended.replicas > current ? `${recommended.name} above target` : 'All metrics below target';
    const input = { spec, history: known.history, current, recommended: recommended.replicas, nowMs };
    const { stabilized, limited, ...result } = applyBehavior(input);
    setCondition(evaluation, 'AbleToScale', true, stabilized.reason, stabilized.message);
    const inRange = { reason: 'DesiredWithinRange', message: 'the desired count is within the acceptable range' };
    const { reason, message } = limited ?? inRange;
    setCondition(evaluation, 'ScalingLimited', limited !== undefined, reason, message);
    replicas = result.replicas;
  }
  if (replicas !== current && !(await rescale(context, evaluation, resource, { current, replicas, why }))) return undefined;
  status.desiredReplicas = replicas;
  return undefined;
}

/** Whether the autoscaler itself scaled the target to zero, and so may scale it up. Zero set by a user disables autoscaling. */
function mayLeaveZero({ spec, status }: Evaluation): boolean {
  const scaledToZero = isConditionTrue({ status }, 'ScaledToZero');
  return scaledToZero && (spec.minReplicas !== 0 || (spec.metrics?.some(({ object, external }) => object ?? external) ?? false));
}
