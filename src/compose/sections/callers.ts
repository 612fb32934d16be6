/** Whether a service must be reachable to become healthy (docs/adr/0098-compose-virtual-ips.md). */
import type { Deployment, KubeObject } from '../../machinery/kinds/types.ts';
import { needsCallerLabel, trialSecondsAnnotation, withholdUpdatesAnnotation } from '../../machinery/network/compose-services.ts';
import { isFalse, isList, isText, isTrue, pairsOf, type Value } from '../value.ts';
import { areOrdered, isHealthyBeforeOthers } from './dependencies.ts';
import { healthTimingOf } from './health.ts';
import { isSingle, restartsMaxOf } from './restart.ts';
import { reportKey, type Scope, scopesBeside } from './scope.ts';

const trialSecondsMin = 30;

/** Undefined if the file does not say. */
export function needsCaller(scope: Scope): boolean | undefined {
  const value = pairsOf(scope.fields.get('labels')).get(needsCallerLabel);
  if (!value) return undefined;
  if (isTrue(value) || isFalse(value)) return isTrue(value);

  reportKey(scope, value, `labels.${needsCallerLabel}`, 'is ignored: expected true or false');
  return undefined;
}

/** The label as an annotation for the service's Services. */
export function declaredNeedOf(scope: Scope): Record<string, string> {
  const declared = needsCaller(scope);
  return declared === undefined ? {} : { [needsCallerLabel]: String(declared) };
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

  const caller = scopesBeside(scope).find((other) => mayGiveUpOn(scope, other))?.service;
  if (!caller) return { [trialSecondsAnnotation]: String(Math.max(trialSecondsMin, healthTimingOf(scope)?.startPeriod ?? 0)) };

  const text = `gets traffic before it is healthy, since ${caller} may not retry; give ${caller} depends_on or restart`;
  scope.report({ location: scope.location, of: `services.${scope.service}`, text });
  return {};
}

/** Whether `caller` names the service as a host, does not wait for it, and is not restarted after a failure. */
function mayGiveUpOn(scope: Scope, caller: Scope): boolean {
  if (caller.pod === scope.pod || areOrdered(scope, caller) || restartsMaxOf(caller) !== 0) return false;

  const names = [scope.service, ...['container_name', 'hostname'].flatMap((key) => textsIn(scope.fields.get(key)))];
  const texts = ['command', 'entrypoint', 'environment'].flatMap((key) => textsIn(caller.fields.get(key)));
  const hosts = texts.flatMap((text) => text.split(/\/\/|[^\w.:/-]/)).map((word) => word.split(/[:/]/)[0]);
  return names.some((name) => hosts.includes(name));
}

function textsIn(value: Value | undefined): string[] {
  if (!value) return [];
  if (isText(value)) return value.text ? [value.text] : [];
  return (isList(value) ? value.items : [...value.fields.values()]).flatMap(textsIn);
}
