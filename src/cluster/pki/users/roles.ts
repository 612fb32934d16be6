/** Grants, revokes and lists users' roles, through bindings that it manages. */

import { onBehalfOf } from '../../../api/requests/user.ts';
import type { Api } from '../../../api/types.ts';
import { errorMessage } from '../../../lib/errors.ts';
import { NodeError } from '../../../lib/node-error.ts';
import type { Revocation, RoleGrant } from '../../../machinery/access/user-access.ts';
import type { Client } from '../../../machinery/client/client.ts';
import type { ClusterRoleBinding, RoleBinding } from '../../../machinery/kinds/types.ts';
import * as r from '../../../machinery/resources/resources.ts';
import { ifFound, isReason } from '../../../machinery/values/status.ts';

const rolesShownMax = 30;
/** The label on the bindings that are created here. */
const madeLabel = 'kontiki.io/access';
const apiGroup = 'rbac.authorization.k8s.io';

type Binding = RoleBinding | ClusterRoleBinding;

export const refusal = (message: string) => new NodeError('AccessRefused', message);

export class RoleGrants {
  readonly #api: Pick<Api, 'client'>;
  readonly #client: Client;

  constructor(api: Pick<Api, 'client'>) {
    this.#api = api;
    this.#client = api.client();
  }

  async bindings(): Promise<Binding[]> {
    const newest = { resourceVersion: '0' };
    const everywhere = await this.#client.list(r.clusterRoleBindings, newest);
    return [...everywhere.items, ...(await this.#client.list(r.roleBindings, newest)).items];
  }

  /** Without a namespace the role is cluster-wide. NodeError 'AccessRefused' when the role or namespace does not exist. */
  async give(name: string, role: string, namespace: string | undefined, signal: AbortSignal, author?: string): Promise<void> {
    const client = this.#api.client(onBehalfOf(author));
    const kind = await this.#kindOf(role, namespace, signal);
    const binding = {
      metadata: { name: `access:${name}:${kind}:${role}`, labels: { [madeLabel]: 'added' } },
      roleRef: { apiGroup, kind, name: role },
      subjects: [{ apiGroup, kind: 'User', name }],
    };
    try {
      if (namespace === undefined) await client.create(r.clusterRoleBindings, binding, { signal });
      else await client.create(r.roleBindings, binding, { namespace, signal });
    } catch (error) {
      if (isReason(error, 'AlreadyExists')) return;
      throw isReason(error, 'NotFound') ? refusal(errorMessage(error)) : error;
    }
  }

  /** Removes the bindings that `give` has created for this user. Returns how many. */
  async takeBack(name: string, signal: AbortSignal, author?: string): Promise<number> {
    const made = (await this.bindings()).filter(
      ({ metadata, subjects }) =>
        metadata.labels?.[madeLabel] !== undefined && subjects?.every((one) => one.kind === 'User' && one.name === name),
    );
    for (const { metadata } of made) {
      const { name: binding, namespace } = metadata;
      const resource = namespace === undefined ? r.clusterRoleBindings : r.roleBindings;
      // It may have been deleted concurrently.
      await ifFound(this.#api.client(onBehalfOf(author)).delete(resource, binding, { namespace, signal }));
    }
    return made.length;
  }

  async keptFor(users: string[]): Promise<Pick<Revocation, 'keptBindings'>> {
    const keptBindings = (await this.bindings()).flatMap(({ metadata: { name, namespace }, roleRef, subjects }) =>
      (subjects ?? [])
        .filter((one) => one.kind === 'User' && users.includes(one.name))
        .map((one) => ({ name, namespace, user: one.name, role: roleRef.name, isShared: subjects!.length > 1 })),
    );
    return keptBindings.length > 0 ? { keptBindings } : {};
  }

  /** A Role in the namespace takes precedence over a ClusterRole of the same name. */
  async #kindOf(role: string, namespace: string | undefined, signal: AbortSignal): Promise<'Role' | 'ClusterRole'> {
    const own = namespace === undefined ? [] : (await this.#client.list(r.roles, { namespace, signal })).items;
    if (own.some(({ metadata }) => metadata.name === role)) return 'Role';
    const { items } = await this.#client.list(r.clusterRoles, { signal });
    if (items.some(({ metadata }) => metadata.name === role)) return 'ClusterRole';
    const names = [...own, ...items].map(({ metadata }) => metadata.name).filter((each) => !each.startsWith('system:'));
    const shown = names.slice(0, rolesShownMax).join(', ');
    const more = names.length > rolesShownMax ? ' and others: kubectl get clusterroles' : '';
    throw refusal(`role ${role}${namespace === undefined ? '' : ` in ${namespace}`} not found; available roles: ${shown}${more}`);
  }
}

export function rightsOf({ name, groups }: { name: string; groups: readonly string[] }, bindings: Binding[]): RoleGrant[] {
  return bindings.flatMap(({ metadata: { namespace }, roleRef: { name: role }, subjects }) =>
    (subjects ?? []).flatMap((subject): RoleGrant[] => {
      const isOwn = subject.kind === 'User' && subject.name === name;
      const isOfGroup = subject.kind === 'Group' && groups.includes(subject.name);
      if (!isOwn && !isOfGroup) return [];
      return [{ role, ...(namespace !== undefined && { namespace }), ...(isOfGroup && { group: subject.name }) }];
    }),
  );
}
