/**
 * Checks a policy's expressions against the kinds it matches. Problems are reported in the policy's status and do not prevent the write,
 * since a kind may be defined later. Pure. Source: Kubernetes documentation, "Validating Admission Policy", type checking.
 */

import { CelEnvironment, CelError, type CelType, celTypes, objectOf } from '../../cel/index.ts';
import { countSteps } from '../../lib/step-limit.ts';
import { groupOf } from '../../machinery/resources/kind.ts';
import { compiledOrError } from '../custom-resources/rules.ts';
import { authorizerVariables, namespaceVariables, requestVariables } from '../expressions/declarations.ts';
import type { PolicySpec } from '../expressions/expressions.ts';
import { variablesName, withinPolicySteps } from '../expressions/policy-compiler.ts';
import type { KindTable, ResolvedKind } from '../objects/kind-table.ts';
import { objectType } from './object-types.ts';
import { findByKind } from './parameters.ts';

export interface ExpressionWarning {
  /** The field, for example `spec.validations[0].expression`. */
  fieldRef: string;
  warning: string;
}

/** Kinds that are checked for each policy; the rest is skipped. */
const kindsMax = 10;

interface Checked {
  /** `apps/v1, Kind=Deployment` */
  title: string;
  environment: CelEnvironment;
}

type Rule = NonNullable<NonNullable<PolicySpec['matchConstraints']>['resourceRules']>[number];

export function typeWarnings(spec: PolicySpec, table: KindTable): ExpressionWarning[] {
  return withinPolicySteps(
    () => allWarnings(spec, table),
    (errors) => errors.map(({ field, detail }) => ({ fieldRef: field, warning: `types are not checked: ${detail}` })),
  );
}

function allWarnings(spec: PolicySpec, table: KindTable): ExpressionWarning[] {
  const params = paramsType(spec, table);
  const checked = kindsOf(spec, table).flatMap((resolved) => {
    const object = objectType(resolved.version, resolved.kind.kind);
    return object ? [{ title: titleOf(resolved), environment: environmentOf(spec, object, params) }] : [];
  });
  return (spec.validations ?? []).flatMap(({ expression, messageExpression }, index) => {
    const path = `spec.validations[${index}]`;
    return [
      ...warningOf(checked, `${path}.expression`, expression),
      ...warningOf(checked, `${path}.messageExpression`, messageExpression),
    ];
  });
}

function warningOf(checked: readonly Checked[], fieldRef: string, text: string | undefined): ExpressionWarning[] {
  if (!text) return [];
  const problems = checked.flatMap(({ title, environment }) => {
    const program = compiledOrError(() => environment.compile(text));
    return program instanceof CelError ? [`${title}: ${program.message}\n`] : [];
  });
  return problems.length > 0 ? [{ fieldRef, warning: problems.join('\n') }] : [];
}

function environmentOf({ variables = [] }: PolicySpec, object: CelType, params: CelType | undefined): CelEnvironment {
  const given: Record<string, CelType> = {
    ...requestVariables,
    ...namespaceVariables,
    ...authorizerVariables,
    object,
    oldObject: object,
    ...(params ? { params } : {}),
  };
  const known: Record<string, CelType> = {};
  const environment = () => new CelEnvironment({ variables: { ...given, variables: objectOf(variablesName, known) } });
  for (const { name, expression } of variables) {
    // A variable with an error is reported where it is used.
    const program = compiledOrError(() => environment().compile(expression));
    known[name] = program instanceof CelError ? celTypes.dyn : program.type;
  }
  return environment();
}

/** Undefined when the policy has no parameters or their kind is unknown. */
function paramsType({ paramKind }: PolicySpec, table: KindTable): CelType | undefined {
  const resolved = paramKind && findByKind(table, paramKind);
  return resolved && objectType(resolved.version, resolved.kind.kind);
}

const titleOf = ({ kind, version }: ResolvedKind) => `${groupOf(kind, version)}/${version.name}, Kind=${kind.kind}`;

/** Sorted by group, version and name. Rules with a wildcard for group or version are skipped. */
function kindsOf({ matchConstraints }: PolicySpec, table: KindTable): ResolvedKind[] {
  const found = new Map<string, ResolvedKind>();
  for (const rule of matchConstraints?.resourceRules ?? []) {
    let count = 0;
    for (const resolved of named(rule, table)) {
      found.set(titleOf(resolved), resolved);
      count++;
      if (count === kindsMax) return sorted(found);
    }
  }
  return sorted(found);
}

function* named({ apiGroups = [], apiVersions = [], resources = [] }: Rule, table: KindTable): Generator<ResolvedKind> {
  if ([...apiGroups, ...apiVersions].some((name) => name.includes('*'))) return;
  const whole = resources.filter((name) => !/[*/]/.test(name)).sort();
  for (const group of [...apiGroups].sort()) {
    for (const version of [...apiVersions].sort()) {
      for (const resource of whole) {
        countSteps(30);
        const resolved = table.find(group, version, resource);
        if (resolved) yield resolved;
      }
    }
  }
}

function sorted(found: ReadonlyMap<string, ResolvedKind>): ResolvedKind[] {
  const key = ({ kind, version }: ResolvedKind) => [groupOf(kind, version), version.name, kind.kind].join('\n');
  return [...found.values()].sort((a, b) => (key(a) < key(b) ? -1 : 1));
}
