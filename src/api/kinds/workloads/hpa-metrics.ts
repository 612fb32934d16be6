/** Validates an autoscaler's metrics, and formats them for `kubectl get`. Source: API reference, "MetricSpec v2 autoscaling". */

import { ownProperty } from '../../../lib/collections/own-property.ts';
import { pushAll } from '../../../lib/collections/push-all.ts';
import type { HorizontalPodAutoscaler } from '../../../machinery/kinds/kind-types.ts';
import { isDns1123Label, isPathSegment, isQualifiedName } from '../../../machinery/values/names.ts';
import { quantityMilli, quantityNano, quantityProblem } from '../../../machinery/values/quantity.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import {
  checkName,
  checkNotNegative,
  checkOneOf,
  checkOptional,
  invalidValue,
  invalidWhen,
  notPermitted,
  required,
  unsupported,
} from '../../objects/field-errors.ts';
import { validateContainerResourceName } from '../pods/resource-validation.ts';

export type HpaSpec = NonNullable<HorizontalPodAutoscaler['spec']>;
export type HpaMetric = NonNullable<HpaSpec['metrics']>[number];
export type HpaCurrent = NonNullable<NonNullable<HorizontalPodAutoscaler['status']>['currentMetrics']>[number];
export interface MetricTarget {
  type?: string;
  value?: string;
  averageValue?: string;
  averageUtilization?: number;
}
type Behavior = NonNullable<HpaSpec['behavior']>;
type Rules = NonNullable<Behavior['scaleUp']>;

const sourceOf = {
  Resource: 'resource',
  ContainerResource: 'containerResource',
  Pods: 'pods',
  Object: 'object',
  External: 'external',
} as const;
type Source = (typeof sourceOf)[keyof typeof sourceOf];
const metricTypes = Object.keys(sourceOf).sort();
const sources = ['object', 'external', 'pods', 'resource', 'containerResource'] as const;
const targetTypes = ['AverageValue', 'Utilization', 'Value'];
const metricsShown = 2;
const windowSecondsMax = 3600;
const periodSecondsMax = 1800;

export function validateHpaSpec(spec: HpaSpec | undefined): FieldError[] {
  const { minReplicas = 0, maxReplicas = 0, metrics = [], behavior } = spec ?? ({} as Partial<HpaSpec>);
  const errors = checkNotNegative('spec.minReplicas', minReplicas);
  if (maxReplicas < 1) errors.push(invalidValue('spec.maxReplicas', maxReplicas, 'must be greater than 0'));
  if (maxReplicas < minReplicas) {
    errors.push(invalidValue('spec.maxReplicas', maxReplicas, 'must be greater than or equal to `minReplicas`'));
  }
  pushAll(errors, validateReference(spec?.scaleTargetRef, 'spec.scaleTargetRef'), validateGroup(spec?.scaleTargetRef));
  for (const [index, metric] of metrics.entries()) pushAll(errors, validateMetric(metric, `spec.metrics[${index}]`));
  // Without pods there is nothing else to measure, so it could never grow again.
  if (spec && minReplicas === 0 && !metrics.some(({ object, external }) => object ?? external)) {
    const detail = 'must specify at least one Object or External metric to support scaling to zero replicas';
    errors.push(notPermitted('spec.metrics', detail));
  }
  if (behavior?.scaleUp) pushAll(errors, validateRules(behavior.scaleUp, 'spec.behavior.scaleUp'));
  if (behavior?.scaleDown) pushAll(errors, validateRules(behavior.scaleDown, 'spec.behavior.scaleDown'));
  return errors;
}

function validateReference(reference: { kind?: string; name?: string } | undefined, path: string): FieldError[] {
  return (['kind', 'name'] as const).flatMap((field) => checkName(`${path}.${field}`, reference?.[field], isPathSegment));
}

/** Only ReplicationControllers are in the core group. Old manifests omit the version. */
function validateGroup(reference: { kind?: string; apiVersion?: string } | undefined): FieldError[] {
  const path = 'spec.scaleTargetRef.apiVersion';
  const { apiVersion = '', kind } = reference ?? {};
  const slashes = apiVersion.split('/').length - 1;
  if (slashes > 1) return [invalidValue(path, apiVersion, `unexpected GroupVersion string: ${apiVersion}`)];
  return apiVersion.indexOf('/') > 0 || apiVersion === '' || kind === 'ReplicationController'
    ? []
    : [invalidValue(path, apiVersion, 'apiVersion must specify API group')];
}

/** Of several sources only the first is validated. A single source is validated even if it does not match the type. */
function validateMetric(metric: HpaMetric, path: string): FieldError[] {
  const { type = '' } = metric;
  const field = ownProperty<Source>(sourceOf, type);
  const errors = type ? [] : [required(`${path}.type`, 'must specify a metric source type')];
  if (!field) errors.push(unsupported(`${path}.type`, type, metricTypes));
  const present = sources.filter((source) => metric[source]);
  const [first] = present;
  if (first) pushAll(errors, validateSource({ [first]: metric[first] } as unknown as HpaMetric, `${path}.${first}`));
  if (field && !metric[field]) {
    errors.push(required(`${path}.${field}`, 'must populate information for the given metric source'));
  }
  const others = present.length > 1 ? present.filter((source) => source !== field) : [];
  return [...errors, ...others.map((other) => notPermitted(`${path}.${other}`, 'must populate the given metric source only'))];
}

function validateSource({ resource, containerResource, pods, object, external }: HpaMetric, path: string): FieldError[] {
  const named = resource ?? containerResource;
  if (named) {
    const errors = named.name ? [] : [required(`${path}.name`, 'must specify a resource name')];
    if (containerResource?.name) pushAll(errors, validateMeasured(containerResource.name, `${path}.name`));
    if (containerResource?.container)
      errors.push(...invalidWhen(`${path}.container`, containerResource.container, isDns1123Label));
    else if (containerResource) errors.push(required(`${path}.container`, 'must specify a container'));
    pushAll(errors, validateTarget(named.target, `${path}.target`));
    const { averageUtilization, averageValue } = (named.target ?? {}) as MetricTarget;
    if (averageUtilization == null && averageValue == null) {
      const detail = 'must set either a target raw value or a target utilization';
      errors.push(required(`${path}.target.averageUtilization`, detail));
    }
    if (averageUtilization != null && averageValue != null) {
      const detail = 'may not set both a target raw value and a target utilization';
      errors.push(notPermitted(`${path}.target.averageValue`, detail));
    }
    return errors;
  }
  const { metric, target } = pods ?? object ?? external ?? {};
  const { value, averageValue } = target ?? {};
  const errors = object ? validateReference(object.describedObject, `${path}.describedObject`) : [];
  if (metric?.name) errors.push(...invalidWhen(`${path}.metric.name`, metric.name, isPathSegment));
  else errors.push(required(`${path}.metric.name`, 'must specify a metric name'));
  pushAll(errors, validateTarget(target, `${path}.target`));
  if (averageValue == null && (pods || value == null)) {
    const ofMetric = `must set either a target value ${object ? 'or averageValue' : 'for metric or a per-pod target'}`;
    errors.push(required(`${path}.target.averageValue`, pods ? 'must specify a positive target averageValue' : ofMetric));
  }
  if (external && value != null && averageValue != null) {
    const detail = 'may not set both a target value for metric and a per-pod target';
    errors.push(notPermitted(`${path}.target.value`, detail));
  }
  return errors;
}

function validateMeasured(name: string, path: string): FieldError[] {
  return name.includes('/') ? invalidWhen(path, name, isQualifiedName) : validateContainerResourceName(name, path);
}

function validateTarget(target: MetricTarget | undefined, path: string): FieldError[] {
  const type = target?.type ?? '';
  const errors = type ? [] : [required(`${path}.type`, 'must specify a metric target type')];
  if (!targetTypes.includes(type)) {
    errors.push(invalidValue(`${path}.type`, type, 'must be either Utilization, Value, or AverageValue'));
  }
  for (const field of ['value', 'averageValue'] as const) {
    const amount = target?.[field];
    if (amount == null) continue;
    const problem = quantityProblem(amount);
    if (problem) errors.push(invalidValue(`${path}.${field}`, amount, problem));
    else if (quantityMilli(amount) <= 0) errors.push(invalidValue(`${path}.${field}`, amount, 'must be positive'));
  }
  const { averageUtilization } = target ?? {};
  if (averageUtilization != null && averageUtilization < 1) {
    errors.push(invalidValue(`${path}.averageUtilization`, averageUtilization, 'must be greater than 0'));
  }
  return errors;
}

function validateRules(rules: Rules, path: string): FieldError[] {
  const { stabilizationWindowSeconds: seconds, selectPolicy, policies = [], tolerance } = rules;
  const errors: FieldError[] = [];
  if (tolerance != null) {
    const problem = quantityProblem(tolerance);
    const tooSmall = !problem && quantityNano(tolerance) < 0n;
    const detail = tooSmall ? 'must be greater than or equal to 0' : problem;
    if (detail) errors.push(invalidValue(`${path}.tolerance`, tolerance, detail));
  }
  const field = `${path}.stabilizationWindowSeconds`;
  if (seconds != null && seconds < 0) errors.push(invalidValue(field, seconds, 'must be greater than or equal to zero'));
  if (seconds != null && seconds > windowSecondsMax) {
    errors.push(invalidValue(field, seconds, `must be less than or equal to ${windowSecondsMax}`));
  }
  errors.push(...checkOptional(`${path}.selectPolicy`, selectPolicy, ['Disabled', 'Max', 'Min']));
  if (policies.length === 0) errors.push(required(`${path}.policies`, 'must specify at least one Policy'));
  for (const [index, { type, value, periodSeconds }] of policies.entries()) {
    const at = `${path}.policies[${index}]`;
    errors.push(...checkOneOf(`${at}.type`, type, ['Percent', 'Pods']));
    if (!(value > 0)) errors.push(invalidValue(`${at}.value`, value ?? 0, 'must be greater than zero'));
    if (!(periodSeconds > 0)) errors.push(invalidValue(`${at}.periodSeconds`, periodSeconds ?? 0, 'must be greater than zero'));
    if (periodSeconds > periodSecondsMax) {
      errors.push(invalidValue(`${at}.periodSeconds`, periodSeconds, `must be less than or equal to ${periodSecondsMax}`));
    }
  }
  return errors;
}

/** `cpu: 12%/80%`: the first two metrics, each with its present and its target value. */
export function targetCells({ spec, status }: HorizontalPodAutoscaler): string {
  const metrics = spec?.metrics ?? [];
  if (metrics.length === 0) return '<none>';
  const shown = metrics.slice(0, metricsShown).map((metric, index) => targetCell(metric, status?.currentMetrics?.[index]));
  const rest = metrics.length - metricsShown;
  return rest > 0 ? `${shown.join(', ')} + ${rest} more...` : shown.join(', ');
}

function targetCell(metric: HpaMetric, measured: HpaCurrent | undefined): string {
  const field = ownProperty<Source>(sourceOf, metric.type ?? '');
  if (!field) return '<unknown type>';
  const target = (metric[field]?.target ?? {}) as MetricTarget;
  const current = (measured?.[field]?.current ?? {}) as MetricTarget;
  if (field === 'resource' || field === 'containerResource') {
    const name = metric[field]?.name ?? '';
    if (target.averageValue != null) return `${name}: ${current.averageValue ?? '<unknown>'}/${target.averageValue}`;
    const now = current.averageUtilization == null ? '<unknown>' : `${current.averageUtilization}%`;
    return `${name}: ${now}/${target.averageUtilization == null ? '<auto>' : `${target.averageUtilization}%`}`;
  }
  if (field === 'pods') return `${current.averageValue ?? '<unknown>'}/${target.averageValue ?? ''}`;
  if (target.averageValue != null) return `${current.averageValue ?? '<unknown>'}/${target.averageValue} (avg)`;
  return `${current.value ?? '<unknown>'}/${target.value ?? ''}`;
}
