/**
 * An in-memory index of roles and bindings by user and group. Its watch on this peer's store delivers before the write resolves,
 * so authorization never reads the store and a write through this peer takes effect at once.
 */

import type { PolicyRule, RoleBinding, RoleRef, Subject } from '../../../machinery/kinds/types.ts';
import { rbacGroup } from '../../../machinery/resources/resources.ts';
import type { StoreReader, StoreRecord, Watch } from '../../../store/types.ts';
import { followPrefix } from '../../objects/follow-prefix.ts';
import { objectOf } from '../../objects/stored-objects.ts';
import type { User } from '../../requests/user.ts';

const prefix = `/registry/${rbacGroup}/`;
/** The scope of cluster-wide bindings. */
const clusterScope = '';

/** A binding, its subject that matches the user, and its role's rules. */
export interface Grant {
  binding: RoleBinding;
  subject: Subject;
  rules: readonly PolicyRule[];
}

interface Bound {
  binding: RoleBinding;
  subject: Subject;
}

export class RoleIndex {
  /** Keyed by store key without the prefix: `roles/NAMESPACE/NAME` or `clusterroles/NAME`. */
  readonly #roles = new Map<string, readonly PolicyRule[]>();
  /** Scope → user or group → binding key. */
  readonly #bound = new Map<string, Map<string, Map<string, Bound>>>();

  readonly #watch: Watch;

  constructor(store: StoreReader) {
    this.#watch = followPrefix(store, prefix, {
      onReset: (records) => {
        this.#roles.clear();
        this.#bound.clear();
        for (const record of records) this.#put(record);
      },
      onEvents: (events) => {
        for (const { type, record, previous } of events) {
          if (previous) this.#remove(previous);
          if (type === 'put') this.#put(record);
          else this.#remove(record);
        }
      },
    });
  }

  close(): void {
    this.#watch.cancel();
  }

  /** The user's grants from cluster-wide bindings, then from those in the namespace. */
  *grants(user: User, namespace: string | undefined): Generator<Grant> {
    for (const { binding, subject, scope } of this.#bindings(user, namespace)) {
      const rules = this.rulesOf(binding.roleRef, scope);
      if (rules) yield { binding, subject, rules };
    }
  }

  /** The namespaces whose own bindings name the user or one of their groups. */
  namespacesOf(user: User): string[] {
    const identities = identitiesOf(user);
    const scopes = [...this.#bound].filter(([, bySubject]) => identities.some((identity) => bySubject.has(identity)));
    return scopes.map(([scope]) => scope).filter((scope) => scope !== clusterScope);
  }

  /** Roles that the user is bound to but that do not exist. */
  missing(user: User, namespace: string | undefined): RoleRef[] {
    return [...this.#bindings(user, namespace)]
      .filter(({ binding, scope }) => !this.rulesOf(binding.roleRef, scope))
      .map(({ binding }) => binding.roleRef);
  }

  *#bindings(user: User, namespace: string | undefined): Generator<Bound & { scope: string }> {
    const identities = identitiesOf(user);
    for (const scope of namespace ? [clusterScope, namespace] : [clusterScope]) {
      const bySubject = this.#bound.get(scope);
      if (!bySubject) continue;
      for (const identity of identities) {
        for (const bound of bySubject.get(identity)?.values() ?? []) yield { ...bound, scope };
      }
    }
  }

  /** All rules that apply to the user, cluster-wide and in the namespace. */
  rules(user: User, namespace: string | undefined): PolicyRule[] {
    return [...this.grants(user, namespace)].flatMap(({ rules }) => rules);
  }

  /** The rules of the role that a binding in `namespace` refers to. Undefined when the role does not exist. */
  rulesOf({ kind, name }: Pick<RoleRef, 'kind' | 'name'>, namespace: string | undefined): readonly PolicyRule[] | undefined {
    return this.#roles.get(kind === 'ClusterRole' ? `clusterroles/${name}` : `roles/${namespace}/${name}`);
  }

  #put(record: StoreRecord): void {
    const key = record.key.slice(prefix.length);
    const object = objectOf(record);
    if (!key.includes('bindings/')) {
      this.#roles.set(key, (object as { rules?: PolicyRule[] }).rules ?? []);
      return;
    }
    for (const [scope, identity, bound] of entriesOf(object as RoleBinding)) {
      const bySubject = this.#bound.getOrInsertComputed(scope, () => new Map<string, Map<string, Bound>>());
      bySubject.getOrInsertComputed(identity, () => new Map<string, Bound>()).set(key, bound);
    }
  }

  #remove(record: StoreRecord): void {
    const key = record.key.slice(prefix.length);
    if (!key.includes('bindings/')) {
      this.#roles.delete(key);
      return;
    }
    for (const [scope, identity] of entriesOf(objectOf(record) as RoleBinding)) {
      const bySubject = this.#bound.get(scope);
      const bindings = bySubject?.get(identity);
      bindings?.delete(key);
      if (bindings?.size === 0) bySubject?.delete(identity);
      if (bySubject?.size === 0) this.#bound.delete(scope);
    }
  }
}

const identitiesOf = ({ name, groups }: User): string[] => [`User:${name}`, ...groups.map((group) => `Group:${group}`)];

/** The index entries of a binding: scope and identity of each subject. */
function entriesOf(binding: RoleBinding): [scope: string, identity: string, bound: Bound][] {
  const scope = binding.metadata.namespace ?? clusterScope;
  return (binding.subjects ?? []).flatMap((subject): [string, string, Bound][] => {
    const { kind, name } = subject;
    if (kind === 'User' || kind === 'Group') return [[scope, `${kind}:${name}`, { binding, subject }]];
    const namespace = subject.namespace || scope;
    return kind === 'ServiceAccount' && namespace
      ? [[scope, `User:${serviceAccountUserName(namespace, name)}`, { binding, subject }]]
      : [];
  });
}

export function serviceAccountUserName(namespace: string, name: string): string {
  return `system:serviceaccount:${namespace}:${name}`;
}
