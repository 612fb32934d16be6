/**
 * Creates the default roles and bindings at bootstrap and restores permissions that were removed from them. Additions stay. Objects whose
 * autoupdate annotation is "false" are left alone.
 */

import { attempts } from '../../../lib/async/attempts.ts';
import { aggregatedRules } from '../../../machinery/access/aggregation.ts';
import type { Client, NewObject } from '../../../machinery/client/client.ts';
import type { ClusterRole, KubeObject, Role, RoleBinding, Subject } from '../../../machinery/kinds/types.ts';
import { clusterRoleBindings, clusterRoles, type Resource, roleBindings, roles } from '../../../machinery/resources/resources.ts';
import { copyJson } from '../../../machinery/values/copy.ts';
import { sameJson } from '../../../machinery/values/same-json.ts';
import { unless } from '../../../machinery/values/status.ts';
import { missingRules } from './coverage.ts';
import {
  autoUpdateAnnotation,
  type DefaultBinding,
  type DefaultRole,
  defaultBindings,
  defaultRoles,
  laterRoles,
  metricsReaderRole,
  rulesOfNewClusters,
} from './default-roles.ts';
import { namespaceGrants } from './namespace-roles.ts';

/** Idempotent. Rejects with the first error, ignoring conflicts with another peer's reconciliation. */
export async function reconcileDefaultRoles(client: Client, signal: AbortSignal): Promise<void> {
  const { attempt, end } = attempts();
  // Created first, because the existence of the other roles marks the cluster as not new.
  await attempt(reconcileRoles(client, clusterRoles, laterRoles, { signal }));
  await attempt(reconcileRoles(client, clusterRoles, defaultRoles, { signal }));
  await attempt(reconcileBindings(client, clusterRoleBindings, defaultBindings, { signal }));
  for (const [namespace, grants] of Object.entries(namespaceGrants)) {
    const scope = { namespace, signal };
    const given = grants.map(({ role }) => role);
    const bound = grants.map(({ binding }) => binding);
    await attempt(reconcileRoles(client, roles, given, scope));
    await attempt(reconcileBindings(client, roleBindings, bound, scope));
  }
  end();
}

interface Scope {
  namespace?: string;
  signal: AbortSignal;
}

async function reconcileRoles<T extends Role>(
  client: Client,
  resource: Resource<T>,
  all: DefaultRole[],
  scope: Scope,
): Promise<void> {
  const { items } = await client.list(resource, scope);
  const present = new Map<string, Role>(items.map((role) => [role.metadata.name, role]));
  const isNew = !present.has('view');
  const reconcile = async (wanted: DefaultRole) => {
    if (!isNew && laterRoles.includes(wanted) && !present.has(wanted.metadata.name)) return;
    const next = roleStep(wanted, present.get(wanted.metadata.name));
    if (next?.step === 'create') {
      const first = { ...wanted, rules: firstRules(wanted) };
      await unlessDone(client.create(resource, first as NewObject<T>, scope));
    }
    if (next?.step === 'update') await unlessDone(client.update(resource, next.object as T, scope));
  };
  await Promise.all(all.map(reconcile));
}

async function reconcileBindings<T extends RoleBinding>(
  client: Client,
  resource: Resource<T>,
  all: DefaultBinding[],
  scope: Scope,
): Promise<void> {
  const { items } = await client.list(resource, scope);
  const present = new Map<string, RoleBinding>(items.map((binding) => [binding.metadata.name, binding]));
  const reconcile = async (wanted: DefaultBinding) => {
    const next = bindingStep(wanted, present.get(wanted.metadata.name));
    if (next?.step === 'replace') await client.delete(resource, wanted.metadata.name, scope);
    if (next?.step === 'update') await unlessDone(client.update(resource, next.object as T, scope));
    else if (next) await unlessDone(client.create(resource, wanted as NewObject<T>, scope));
  };
  await Promise.all(all.map(reconcile));
}

type Step<T> = { step: 'create' } | { step: 'replace' } | { step: 'update'; object: T } | undefined;

export function roleStep(wanted: DefaultRole, present: ClusterRole | undefined): Step<ClusterRole> {
  if (!present) return { step: 'create' };
  if (leftAlone(present) || wanted.metadata.name === metricsReaderRole) return undefined;
  const { aggregationRule } = wanted;
  // The rules of an aggregated role belong to its controller.
  const isSame = aggregationRule || sameJson(present.rules, wanted.rules);
  const missing = isSame ? [] : missingRules(present.rules ?? [], wanted.rules ?? []);
  const object = withMetadata(present, wanted.metadata);
  object.rules = [...(present.rules ?? []), ...missing];
  if (aggregationRule) object.aggregationRule = aggregationRule;
  return sameJson(object, present) ? undefined : { step: 'update', object };
}

export function bindingStep(wanted: DefaultBinding, present: RoleBinding | undefined): Step<RoleBinding> {
  if (!present) return { step: 'create' };
  if (leftAlone(present)) return undefined;
  if (!sameJson(present.roleRef, wanted.roleRef)) return { step: 'replace' };
  const there = new Set((present.subjects ?? []).map(subjectText));
  const object = withMetadata(present, wanted.metadata);
  object.subjects = [
    ...(present.subjects ?? []),
    ...(wanted.subjects ?? []).filter((subject) => !there.has(subjectText(subject))),
  ];
  return sameJson(object, present) ? undefined : { step: 'update', object };
}

const subjectText = ({ kind, namespace = '', name }: Subject) => JSON.stringify([kind, namespace, name]);

function leftAlone({ metadata }: KubeObject): boolean {
  return metadata.annotations?.[autoUpdateAnnotation] === 'false';
}

function withMetadata<T extends KubeObject>(present: T, wanted: KubeObject['metadata']): T {
  const copy = copyJson(present);
  copy.metadata.labels = { ...copy.metadata.labels, ...wanted.labels };
  copy.metadata.annotations = { ...copy.metadata.annotations, ...wanted.annotations };
  return copy;
}

/** The initial rules of a new role. An aggregated role starts with its aggregated rules, so users need not wait for the controller. */
function firstRules(wanted: DefaultRole): DefaultRole['rules'] {
  if (!wanted.aggregationRule) return [...(wanted.rules ?? []), ...(rulesOfNewClusters[wanted.metadata.name] ?? [])];
  const all = [...defaultRoles, ...laterRoles].map((each) => ({ apiVersion: '', kind: '', ...copyJson(each) }));
  // `edit` aggregates `view`, and `admin` aggregates `edit`, so start with the innermost.
  for (const name of ['view', 'edit', 'admin']) {
    const found = all.find(({ metadata }) => metadata.name === name);
    if (found) found.rules = aggregatedRules(found, all) ?? [];
  }
  return all.find(({ metadata }) => metadata.name === wanted.metadata.name)?.rules ?? [];
}

/** The previous leader may have just made the same write. */
async function unlessDone(write: Promise<unknown>): Promise<void> {
  await unless(['AlreadyExists', 'Conflict', 'NotFound'], write);
}
