/** Plans the write that creates an object, for every verb that can. */

import { runInSlices } from '../../lib/async/pausing.ts';
import type { CustomResourceDefinition } from '../../machinery/custom/definition.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { copyJson } from '../../machinery/values/copy.ts';
import { admitRoleWrite } from '../access/rbac/escalation.ts';
import { admitIntoNamespace } from '../admission/namespaces/namespace-lifecycle.ts';
import { admissionRequest } from '../admission/request.ts';
import { slicerOf } from '../admission/slicer.ts';
import { firstWarnings } from '../objects/first-warnings.ts';
import { respell } from '../objects/go-spelling.ts';
import { groupResource } from '../objects/kind-table.ts';
import { stampNew } from '../objects/object-metadata.ts';
import { objectErrors, refuseInvalid, uniqueErrors, unlessRestored, withEarlier } from '../objects/refused-object.ts';
import { requireAccess } from '../requests/authorization.ts';
import type { NamedTarget, WriteOptions } from '../requests/types.ts';
import { systemUser } from '../requests/user.ts';
import { admitByDefinition } from './definition-admission.ts';
import { setManaged, type Track } from './field-tracking.ts';
import { isServiceKind } from './services/address-claims.ts';
import { establish, isUnclaimedDefinition } from './unclaimed-definitions.ts';
import { type Plan, type WriteContext, withAdmitted } from './write-loop.ts';

/** PUT and apply can create objects, which needs the permission to create. StatusError 403 without it. */
export function authorizeCreate({ access }: WriteContext, { resolved, namespace, name, user }: NamedTarget): void {
  const { group, resource } = groupResource(resolved.kind);
  requireAccess(access.authorizer, { user, verb: 'create', group, resource, namespace, name });
}

export interface Creation {
  uid: string;
  track: Track;
  options: WriteOptions;
}

/** Plans the write that creates `object`, which is changed. */
export async function planCreation(
  context: WriteContext,
  target: NamedTarget,
  object: KubeObject,
  { uid, track, options }: Creation,
): Promise<Plan> {
  const { kind } = target.resolved;
  const wallMs = context.clock.wallMs();
  const conditions = [
    ...admitIntoNamespace(context, kind, target.namespace, target.name),
    ...admitByDefinition(context, kind, target.name),
  ];
  const request = admissionRequest({ operation: 'CREATE', target, object, options });
  const stamp = (created: KubeObject) => {
    stampNew(created, kind, { uid, wallMs });
    kind.setDefaults?.(created);
  };
  if (options.external) respell(object, undefined, kind.versions[0].schema);
  const { managedFields } = object.metadata;
  stamp(object);
  await context.turns.afterStep(target.lane);
  // Fields added by admission have no field manager.
  const managed = track(undefined, object, managedFields);
  const next = await context.admission.mutate(request, context, stamp);
  setManaged(next, managed);
  if (kind.initialStatus) Object.assign(next, { status: copyJson(kind.initialStatus) });
  kind.prepare?.(next, undefined, { nowMs: wallMs, creating: true, user: target.user });
  if (target.user === systemUser && isUnclaimedDefinition(kind, next)) establish(next as CustomResourceDefinition, wallMs);
  admitRoleWrite(context.access, { user: target.user, kind, next, previous: undefined });
  const claims = isServiceKind(kind) ? context.claims.claim(next, undefined) : undefined;
  const found = kind.validatePausing && (await runInSlices(kind.validatePausing(next), slicerOf(context)));
  const errors = uniqueErrors(
    withEarlier(claims?.errors, objectErrors(kind, next, undefined, found)),
    kind.validateCreate?.(next) ?? [],
    target.resolved.version.validate?.(next, undefined) ?? [],
  );
  refuseInvalid(kind, target.name, options, unlessRestored(kind, next, options, errors));
  await context.turns.afterStep(target.lane);
  options.warnings.push(...firstWarnings(kind.warnings?.(next, undefined)));
  await context.admission.validate(request, context);
  const plan = { next, conditions: [...conditions, ...(claims?.conditions ?? [])], operations: claims?.operations ?? [] };
  return withAdmitted(plan, request);
}
