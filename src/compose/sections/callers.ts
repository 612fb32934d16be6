/** Whether a service must be reachable to become healthy (docs/adr/0098-compose-virtual-ips.md). */
import type { Deployment, KubeObject } from '../../machinery/kinds/types.ts';
import { needsCallerLabel, trialSecondsAnnotation, withholdUpdatesAnnotation } from '../../machinery/network/compose-services.ts';
import { isFalse, isTrue, pairsOf } from '../value.ts';
import { isHealthyBeforeOthers } from './dependencies.ts';
import { healthTimingOf } from './health.ts';
import { isSingle } from './restart.ts';
import { reportKey, type Scope } from './scope.ts';

const trialSecondsMin = 30;

/** Undefined if the file does not say. */
export function needsCaller(scope: Scope): boolean | undefined {
  const value = pairsOf(scope.fields.get('labels')).get(needsCallerLabel);
  if (!value) return undefined;
  if (isTrue(value) || isFalse(value)) return isTrue(value);

  reportKey(scope, value, `labels.${needsCallerLabel}`, 'is ignored: expected true or false');
  return undefined;
}

/** The annotations of the Services that give a service with a virtual IP its names. */
export function withholdingOf(scope: Scope, workload: KubeObject): Record<string, string> {
  const withheld = { [withholdUpdatesAnnotation]: 'true' };
  const declared = needsCaller(scope);
  if (declared !== undefined) return declared ? {} : withheld;

  const { template, strategy } = (workload as Deployment).spec!;
  const isChecked = template.spec!.containers.some(({ readinessProbe }) => readinessProbe);
  if (!isChecked || (isSingle(scope) && isHealthyBeforeOthers(scope))) return withheld;

  // A rolling update withholds its new version anyway.
  if (workload.kind === 'Deployment' && strategy?.type !== 'Recreate') return {};
  return { [trialSecondsAnnotation]: String(Math.max(trialSecondsMin, healthTimingOf(scope)?.startPeriod ?? 0)) };
}
