/** All built-in and custom kinds, indexed by their names in URLs, objects and internal code. */
import { compareVersions } from '../../machinery/custom/definition.ts';
import { groupOf, type KindDefinition, type KindVersion, type Verb } from '../../machinery/resources/kind.ts';
import type { GroupResource } from '../../machinery/values/status.ts';
import { ApiError } from '../errors.ts';

/** A kind at one of its versions, as a URL names it. */
export interface ResolvedKind {
  kind: KindDefinition;
  version: KindVersion;
}

export interface GroupVersions {
  group: string;
  /** Preferred first. */
  versions: string[];
}

const allVerbs: Verb[] = ['create', 'delete', 'deletecollection', 'get', 'list', 'patch', 'update', 'watch'];

export interface CustomGroups {
  /** They have only built-in CRDs, which must not hide an operator's resource of the same name. */
  fallback: ReadonlySet<string>;
  hasObjects(group: string): boolean;
}

/** An immutable state of the table. */
class KindIndex {
  readonly byResource = new Map<string, ResolvedKind>();
  /** Versions that only internal clients can use. */
  readonly unserved = new Map<string, ResolvedKind>();
  readonly groups = new Map<string, string[]>();
  /** Groups with at least one version that is not deprecated. */
  readonly current = new Set<string>();

  /** False when the resource exists already. */
  add(kind: KindDefinition): boolean {
    let fresh = true;
    for (const version of kind.versions) {
      const group = groupOf(kind, version);
      const key = `${group}/${version.name}/${kind.plural}`;
      if (version.served === false) {
        if (version === kind.versions[0]) this.unserved.set(key, { kind, version });
        continue;
      }
      if (this.byResource.has(key)) {
        fresh = false;
        continue;
      }
      const versions = this.groups.getOrInsert(group, []);
      if (!version.deprecation) this.current.add(group);
      this.byResource.set(key, { kind, version });
      if (!versions.includes(version.name)) versions.push(version.name);
    }
    return fresh;
  }
}

export class KindTable {
  readonly #builtIn: readonly KindDefinition[];
  #custom: readonly KindDefinition[] = [];
  #customGroups: CustomGroups = { fallback: new Set(), hasObjects: () => false };
  #index: KindIndex;
  #generation = 0;
  readonly #listeners = new Set<() => void>();

  /** Throws ApiError 'DuplicateKind' when two kinds have the same group, version and plural name. */
  constructor(kinds: readonly KindDefinition[]) {
    this.#builtIn = kinds;
    this.#index = new KindIndex();
    for (const kind of kinds) {
      if (this.#index.add(kind)) continue;
      const key = `${kind.group}/${kind.plural}`;
      throw new ApiError('DuplicateKind', `two kinds are served as ${key}`, { key });
    }
  }

  /** Changes whenever the kinds do. */
  get generation(): number {
    return this.#generation;
  }

  get kinds(): readonly KindDefinition[] {
    return [...this.#builtIn, ...this.#custom];
  }

  /** Sets the custom kinds, one per version. A built-in kind of the same name takes precedence. */
  setCustom(kinds: readonly KindDefinition[], groups: CustomGroups): void {
    this.#custom = kinds;
    this.#customGroups = groups;
    this.#index = new KindIndex();
    for (const kind of this.kinds) this.#index.add(kind);
    const custom = new Set(kinds.map(({ group }) => group));
    const builtIn = new Set(this.#builtIn.flatMap((kind) => kind.versions.map((version) => groupOf(kind, version))));
    for (const [group, versions] of this.#index.groups) {
      if (custom.has(group) && !builtIn.has(group)) versions.sort(compareVersions);
    }
    this.#generation++;
    for (const listener of this.#listeners) listener();
  }

  /** Calls `listener` when the custom kinds change. Returns the unsubscribe function. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  find(group: string, version: string, plural: string): ResolvedKind | undefined {
    return this.#index.byResource.get(`${group}/${version}/${plural}`);
  }

  /** Also finds unserved versions, for internal clients. */
  findStored(group: string, version: string, plural: string): ResolvedKind | undefined {
    return this.find(group, version, plural) ?? this.#index.unserved.get(`${group}/${version}/${plural}`);
  }

  /** All kinds of a group at a version, in order of declaration. */
  inVersion(group: string, version: string): ResolvedKind[] {
    return [...this.#index.byResource.values()].filter(
      ({ kind, version: candidate }) => groupOf(kind, candidate) === group && candidate.name === version,
    );
  }

  /**
   * The core group, then the others by name. Fallback groups and groups with only deprecated versions come last, because clients use the first
   * group that has a resource.
   */
  groups(): GroupVersions[] {
    return [...this.#index.groups]
      .map(([group, versions]) => ({ group, versions }))
      .sort((a, b) => this.#rank(a.group) - this.#rank(b.group) || (a.group < b.group ? -1 : a.group > b.group ? 1 : 0));
  }

  /** True for a group with only deprecated versions. */
  isOld(group: string): boolean {
    return !this.#index.current.has(group);
  }

  #rank(group: string): number {
    if (this.isOld(group)) return 2;
    const { fallback, hasObjects } = this.#customGroups;
    const rank = fallback.has(group) ? 1 : 0;
    if (group !== 'traefik.containo.us') return rank;

    // traefik.io has replaced this group, with the same names. They must lead to the objects that the cluster has.
    return hasObjects(group) && !hasObjects('traefik.io') ? rank : rank + 0.5;
  }
}

export function verbsOf(kind: KindDefinition): Verb[] {
  return kind.verbs ? [...kind.verbs].sort() : allVerbs;
}

/** The kind's name in error texts. */
export function groupResource(kind: KindDefinition): GroupResource {
  return { group: kind.group, resource: kind.plural };
}

export function apiVersionOf({ kind, version }: ResolvedKind): string {
  const group = groupOf(kind, version);
  return group ? `${group}/${version.name}` : version.name;
}

export function isStorageVersion({ kind, version }: ResolvedKind): boolean {
  return kind.versions[0] === version;
}
