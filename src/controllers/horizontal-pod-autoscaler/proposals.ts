/** Computes the replicas that each metric recommends, and its entries in status, conditions and events. */
import { errorMessage } from '../../lib/errors.ts';
import type { HorizontalPodAutoscaler } from '../../machinery/kinds/kind-types.ts';
import type { LabelSelector, Pod } from '../../machinery/kinds/types.ts';
import type { Resource } from '../../machinery/resources/resources.ts';
import { goSelector } from '../../machinery/values/go-format.ts';
import { formatMilli, quantityMilli, quantityNano } from '../../machinery/values/quantity.ts';
import { isActive } from '../pod-state.ts';
import type { Metric, MetricsSource } from './metrics-source.ts';
import {
  countReady,
  type PodLoad,
  replicasForPods,
  replicasForRatio,
  replicasForShares,
  type Sample,
  type Tolerance,
} from './replicas.ts';

export type HpaSpec = NonNullable<HorizontalPodAutoscaler['spec']>;
export type HpaMetric = NonNullable<HpaSpec['metrics']>[number];
export type HpaMeasured = NonNullable<NonNullable<HorizontalPodAutoscaler['status']>['currentMetrics']>[number];

export interface Proposal {
  replicas: number;
  /** Names the metric in events. */
  name: string;
  status: HpaMeasured;
}

export interface Load {
  source: MetricsSource;
  /** All pods that the target's selector matches. */
  pods: readonly Pod[];
  /** The desired replicas now. */
  current: number;
  /** The existing replicas. */
  running: number;
  tolerance: Tolerance;
  resourceOf(described: { apiVersion?: string; kind: string }): Resource | undefined;
  nowMs: number;
}

/** A metric that gives no recommendation. The cause goes into the condition. */
export class MetricFailure extends Error {
  readonly reason: string;

  constructor(reason: string, what: string, cause: unknown) {
    super(`failed to get ${what} metric value: ${errorMessage(cause)}`, { cause });
    this.reason = reason;
  }
}

const toleratedShare = 0.1;
const billion = 1e9;

export function toleranceOf({ behavior }: HpaSpec): Tolerance {
  const share = (text: string | undefined) => (text === undefined ? toleratedShare : Number(quantityNano(text)) / billion);
  return { up: share(behavior?.scaleUp?.tolerance), down: share(behavior?.scaleDown?.tolerance) };
}

/** Rejects with a MetricFailure. */
export async function propose(metric: HpaMetric, load: Load): Promise<Proposal> {
  const { type, resource, containerResource, pods, object, external } = metric;
  try {
    if (resource) return await byResource(resource, load, undefined);
    if (containerResource) return await byResource(containerResource, load, containerResource.container);
    if (pods) return await byPodMetric(pods, load);
    if (object) return await byObject(object, load);
    if (external) return await byExternal(external, load);
  } catch (error) {
    const name = resource?.name ?? containerResource?.name ?? external?.metric.name;
    const words = { Resource: `${name} resource`, ContainerResource: `${name} container`, External: `${name} external` };
    throw new MetricFailure(`FailedGet${type}Metric`, words[type as keyof typeof words] ?? type.toLowerCase(), error);
  }
  throw new MetricFailure('InvalidMetricSourceType', type, new Error(`unknown metric source type ${JSON.stringify(type)}`));
}

type ResourceTarget = NonNullable<HpaMetric['resource']>;

async function byResource({ name, target }: ResourceTarget, load: Load, container: string | undefined): Promise<Proposal> {
  const what = container === undefined ? `${name} resource` : `${name} container resource`;
  const { averageUtilization: percent, averageValue } = target;
  const toMeasured = (current: object): HpaMeasured =>
    container === undefined
      ? { type: 'Resource', resource: { name, current } }
      : { type: 'ContainerResource', containerResource: { name, container, current } };
  const isCpu = name === 'cpu';
  try {
    const samples = await load.source.resource(name, container).catch((error: unknown) => {
      throw new Error(`unable to get metrics for resource ${name}: ${errorMessage(error)}`);
    });
    if (percent === undefined) {
      const { replicas, average } = byAverage(load, samples, quantityMilli(averageValue ?? 0), isCpu);
      return { replicas, name: what, status: toMeasured({ averageValue: formatMilli(average) }) };
    }
    const requests = requestsOf(load.pods, name, container);
    const percentOf = (amounts: ReadonlyMap<string, number>) => {
      const requested = [...amounts.keys()].reduce((sum, pod) => sum + (requests.get(pod) ?? 0), 0);
      if (requested === 0) throw new Error('no metrics returned matched known pods');
      return Math.floor((sumOf(amounts) * 100) / requested);
    };
    const { replicas, measured } = replicasForPods({
      ...podLoad(load, samples, isCpu),
      ratioOf: (amounts) => percentOf(amounts) / percent,
      fullAmountOf: (pod) => ((requests.get(pod) ?? 0) * Math.max(100, percent)) / 100,
    });
    const current = { averageUtilization: percentOf(measured), averageValue: formatMilli(averageOf(measured)) };
    return { replicas, name: `${what} utilization (percentage of request)`, status: toMeasured(current) };
  } catch (error) {
    throw new Error(`failed to get ${name} ${percent === undefined ? 'usage' : 'utilization'}: ${errorMessage(error)}`);
  }
}

async function byPodMetric({ metric, target }: NonNullable<HpaMetric['pods']>, load: Load): Promise<Proposal> {
  const samples = await namingMetric(metric, '', load.source.ofPods(metric as Metric));
  const { replicas, average } = byAverage(load, samples, quantityMilli(target.averageValue ?? 0), false);
  const status: HpaMeasured = { type: 'Pods', pods: { metric, current: { averageValue: formatMilli(average) } } };
  return { replicas, name: `pods metric ${metric.name}`, status };
}

async function byObject({ metric, target, describedObject }: NonNullable<HpaMetric['object']>, load: Load): Promise<Proposal> {
  const { kind, name } = describedObject;
  const resource = load.resourceOf(describedObject);
  if (!resource) throw new Error(`unable to get metric ${metric.name}: ${kind} is of an unknown kind`);
  const amount = await namingMetric(metric, ` on ${kind} ${name}`, load.source.ofObject(metric as Metric, resource, name));
  const { replicas, current } = byAmount(load, amount, target);
  const status: HpaMeasured = { type: 'Object', object: { describedObject, metric, current } };
  return { replicas, name: `${kind} metric ${metric.name}`, status };
}

async function byExternal({ metric, target }: NonNullable<HpaMetric['external']>, load: Load): Promise<Proposal> {
  const amount = await namingMetric(metric, '', load.source.external(metric as Metric));
  const { replicas, current } = byAmount(load, amount, target);
  const status: HpaMeasured = { type: 'External', external: { metric, current } };
  return { replicas, name: `external metric ${metric.name}(${goSelector(metric.selector as LabelSelector)})`, status };
}

function namingMetric<T>({ name }: { name: string }, of: string, response: Promise<T>): Promise<T> {
  return response.catch((error: unknown) => {
    throw new Error(`unable to get metric ${name}${of}: ${errorMessage(error)}`);
  });
}

/** The proposal for a target value per pod. */
function byAverage(load: Load, samples: ReadonlyMap<string, Sample>, wanted: number, isCpu: boolean) {
  const { replicas, measured } = replicasForPods({
    ...podLoad(load, samples, isCpu),
    ratioOf: (amounts) => averageOf(amounts) / wanted,
    fullAmountOf: () => wanted,
  });
  return { replicas, average: averageOf(measured) };
}

/** The proposal for a single value that all pods share. */
function byAmount(load: Load, amount: number, { type, value, averageValue }: ResourceTarget['target']) {
  const { pods, running, current, tolerance } = load;
  if (averageValue != null && (type !== 'Value' || value == null)) {
    const replicas = replicasForShares(amount, quantityMilli(averageValue), { running, current, tolerance });
    return { replicas, current: { averageValue: formatMilli(running > 0 ? amount / running : amount) } };
  }
  const count = countReady(pods.filter(isActive));
  const replicas = replicasForRatio(amount / quantityMilli(value ?? 0), { count, current, tolerance });
  return { replicas, current: { value: formatMilli(amount) } };
}

function podLoad({ pods, current, tolerance, nowMs }: Load, samples: ReadonlyMap<string, Sample>, isCpu: boolean) {
  const active = pods.filter(isActive);
  if (active.length === 0) throw new Error('no pods returned by selector while calculating replica count');
  return { pods: active, samples, current, tolerance, nowMs, isCpu } satisfies Partial<PodLoad>;
}

/** The pods' requests in thousandths. Throws when one has none, since usage is then a percentage of nothing. */
function requestsOf(pods: readonly Pod[], resource: string, container: string | undefined): Map<string, number> {
  const requests = new Map<string, number>();
  for (const { metadata, spec } of pods.filter(isActive)) {
    const shared = spec?.resources?.requests?.[resource];
    if (spec && shared !== undefined && container === undefined) {
      requests.set(metadata.name, quantityMilli(shared));
      continue;
    }
    const running = [
      ...(spec?.containers ?? []),
      ...(spec?.initContainers ?? []).filter(({ restartPolicy }) => restartPolicy === 'Always'),
    ];
    const counted = running.filter(({ name }) => container === undefined || name === container);
    let sum = 0;
    for (const { name, resources } of counted) {
      const request = resources?.requests?.[resource];
      if (request === undefined) throw new Error(`missing request for ${resource} in container ${name} of Pod ${metadata.name}`);
      sum += quantityMilli(request);
    }
    if (counted.length === 0) throw new Error(`container ${container} not found in Pod ${metadata.name}`);
    requests.set(metadata.name, sum);
  }
  return requests;
}

function sumOf(amounts: ReadonlyMap<string, number>): number {
  return [...amounts.values()].reduce((sum, amount) => sum + amount, 0);
}

function averageOf(amounts: ReadonlyMap<string, number>): number {
  return sumOf(amounts) / amounts.size;
}
