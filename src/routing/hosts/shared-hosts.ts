/**
 * Finds hosts that several namespaces use. Age does not decide who owns a host, since an old object can be edited: the owner
 * is whoever has the host when another namespace adds it. Pure.
 */
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { suffixesOf } from '../host-suffixes.ts';
import { isWithin, wildcardFor } from '../ingress/clients.ts';
import type { HostUse } from './host-uses.ts';

export interface SharedHost {
  own: HostUse;
  /** In another namespace. */
  other: HostUse;
}

const namespaceOf = ({ object }: HostUse) => object.metadata.namespace;
const isWildcard = ({ host }: HostUse) => host.startsWith('*');

/** Traefik's default priority of the shortest rule for a host is this plus the host's length. */
const hostRuleLength = 'Host(``)'.length;

function covers(wide: HostUse, { host }: HostUse): boolean {
  if (wide.host === '*') return host !== '*' && (wide.priority ?? 0) >= host.length + hostRuleLength;
  if (wide.host.startsWith('**.')) return host.endsWith(wide.host.slice(2));
  return isWithin(host, wide.host);
}

function competes(a: HostUse, b: HostUse): boolean {
  if (namespaceOf(a) === namespaceOf(b)) return false;
  // The Gateway's owner has chosen which namespaces share its listeners.
  if (a.gateway !== undefined && a.gateway === b.gateway) return false;
  return covers(a, b) || covers(b, a);
}

/** Pairs each of `uses` with those of `all` that compete with it. */
function sharedHosts(uses: readonly HostUse[], all: readonly HostUse[]): SharedHost[] {
  const { wildcards = [], names = [] } = Object.groupBy(all, (use) => (isWildcard(use) ? 'wildcards' : 'names'));
  const byName = Map.groupBy(names, ({ host }) => host);
  const byWildcard = Map.groupBy(names, ({ host }) => wildcardFor(host));
  const wildcardsByHost = Map.groupBy(wildcards, ({ host }) => host);
  const wildcardsAt = (host: string) =>
    ['*', wildcardFor(host), ...suffixesOf(host).map((suffix) => `**${suffix}`)].flatMap((key) => wildcardsByHost.get(key) ?? []);
  const candidatesOf = (own: HostUse) => {
    if (isWildcard(own) && !own.host.startsWith('*.')) return [...names, ...wildcards];
    return [...((isWildcard(own) ? byWildcard : byName).get(own.host) ?? []), ...wildcardsAt(own.host)];
  };

  return uses.flatMap((own) =>
    candidatesOf(own)
      .filter((other) => competes(own, other))
      .map((other) => ({ own, other })),
  );
}

/** All wildcards share one key. */
const keyOf = (use: HostUse) => (isWildcard(use) ? '*' : use.host);

export class HostIndex {
  readonly #byHost: Map<string, HostUse[]>;
  readonly #byUid: Map<string | undefined, readonly HostUse[]>;

  constructor(uses: readonly HostUse[]) {
    this.#byHost = Map.groupBy(uses, keyOf);
    this.#byUid = Map.groupBy(uses, ({ object }) => object.metadata.uid);
  }

  get objects(): KubeObject[] {
    return [...this.#byUid.values()].flatMap(([first]) => first?.object ?? []);
  }

  /** Replaces the uses of one object. */
  update({ metadata: { uid } }: KubeObject, uses: readonly HostUse[]): void {
    const before = new Set(this.#byUid.get(uid));
    const added = Map.groupBy(uses, keyOf);
    for (const key of new Set([...[...before].map(keyOf), ...added.keys()])) {
      const now = [...this.#usesOf(key).filter((use) => !before.has(use)), ...(added.get(key) ?? [])];
      if (now.length > 0) this.#byHost.set(key, now);
      else this.#byHost.delete(key);
    }

    if (uses.length > 0) this.#byUid.set(uid, uses);
    else this.#byUid.delete(uid);
  }

  sharedBy({ metadata }: KubeObject): SharedHost[] {
    const uses = this.#byUid.get(metadata.uid) ?? [];
    const keys = uses.some(isWildcard) ? [...this.#byHost.keys()] : [...new Set(uses.map(keyOf)), '*'];
    const foreign = keys.flatMap((key) => this.#usesOf(key)).filter((use) => namespaceOf(use) !== metadata.namespace);
    return sharedHosts(uses, foreign);
  }

  #usesOf(key: string): readonly HostUse[] {
    return this.#byHost.get(key) ?? [];
  }
}

/** Solvers and rules for all hosts own nothing, or they would lock out the real owner. */
const isOwner = ({ host, isSolver }: HostUse) => host !== '*' && !isSolver;

/** The hosts that a write adds to a namespace, although another namespace owns them. */
export function takenHosts(before: readonly HostUse[], after: readonly HostUse[]): SharedHost[] {
  const held = Map.groupBy(before, (use) => `${namespaceOf(use)} ${use.host}`);
  const isSameUse = (earlier: HostUse, use: HostUse) =>
    earlier.gateway === use.gateway &&
    (use.host !== '*' || earlier.priority === use.priority) &&
    (!earlier.isSolver || earlier.object === use.object);
  const added = after.filter((use) => !held.get(`${namespaceOf(use)} ${use.host}`)?.some((earlier) => isSameUse(earlier, use)));

  return sharedHosts(added, before.filter(isOwner));
}

/** Further messages about one object are only counted. */
const messagesMax = 5;

export function sharedHostMessages(shared: readonly SharedHost[]): string[] {
  const messages = [...new Set(shared.map(sharedHostMessage))].sort();
  if (messages.length <= messagesMax) return messages;
  return [...messages.slice(0, messagesMax), `Other namespaces use its hosts ${messages.length - messagesMax} more times`];
}

function sharedHostMessage(shared: SharedHost): string {
  const { host, other } = namesOf(shared);
  if (shared.other.isSolver) return `An ACME challenge for host ${host} is answered by ${other}, which can get a certificate`;
  return `Host ${host} is also used by ${other}. Each namespace can take the other's requests`;
}

/** Names the narrower of the two hosts, and the other namespace. Its objects are not for this one's users to see. */
export function namesOf({ own, other }: SharedHost): { host: string; other: string } {
  const { host } = covers(own, other) ? other : own;
  return { host: host.replace('**', '*'), other: `namespace ${namespaceOf(other)}` };
}
