/** Whether a service must be reachable to become healthy (docs/adr/0098-compose-virtual-ips.md). */
import { needsCallerLabel, withholdUpdatesAnnotation } from '../../machinery/network/compose-services.ts';
import { isFalse, isTrue, pairsOf } from '../value.ts';
import { isHealthyBeforeOthers } from './dependencies.ts';
import { isSingle } from './restart.ts';
import { reportKey, type Scope } from './scope.ts';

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
export function withholdingOf(scope: Scope): Record<string, string> {
  const declared = needsCaller(scope);
  const isProven = declared === undefined ? isSingle(scope) && isHealthyBeforeOthers(scope) : !declared;
  return isProven ? { [withholdUpdatesAnnotation]: 'true' } : {};
}
