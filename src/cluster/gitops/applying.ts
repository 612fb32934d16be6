/** Applies the objects of one file or repository: all of them, or none if the cluster rejects one. */
import { type Clock, delay } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { destroy } from '../../lib/removal.ts';
import type { Client } from '../../machinery/client/client.ts';
import { ManifestError } from '../../machinery/errors.ts';
import { isHelmChart, targetNamespaceOf } from '../../machinery/helm-charts.ts';
import type { KindDefinition } from '../../machinery/kind.ts';
import { inOrder, resourceOf } from '../../machinery/manifests/order.ts';
import type { Manifest } from '../../machinery/manifests/reading.ts';
import { namespaces, type Resource } from '../../machinery/resources.ts';
import { isReason, StatusError } from '../../machinery/status.ts';
import type { KubeObject } from '../../machinery/types.ts';
import { withoutPeriod } from '../../machinery/words.ts';
import { type Copy, orRecreate, tryManifest } from '../../why/what-if/tried-manifests.ts';
import { type AppliedSource, type InventoryObject, keyOf, nameOf, type Provenance, sourceName } from './applied-sources.ts';
import { fieldManager, isAutoscaled, ownedBy } from './field-owners.ts';
import { dropping, type Lineages, pruneRiskBetween } from './inventory.ts';
import type { Files } from './manifests/files.ts';
import { redacted } from './manifests/sops.ts';
import { type Contents, otherToolAt } from './manifests/source-tree.ts';
import { hashOf } from './saved-files.ts';

const defaultNamespace = 'default';
const objectsMax = 2_000;
const problemsMax = 10;
/** The limit on listed non-manifest files. */
const ignoredMax = 100;
/** The timeout for a new CRD to be established. */
const kindMsMax = 10_000;
const kindPollMs = 100;

export interface WantedSource extends Pick<Provenance, 'origins' | 'mtimeMs'> {
  id: string;
  /** Changes with the content. */
  version: string;
  /** The version's display name. */
  title?: string;
  /** The client name recorded in each object's history. */
  program: string;
  /** Why a newer version may exist but cannot be read. */
  fetchError?: string;
  /** Returns the files, and the file or directory among them to apply. Throws ManifestMistake. */
  open(): { files: Files; path: string };
}

/** The contents of one version without the manifests' bodies. */
export interface Summary extends Omit<Contents, 'manifests' | 'skipped' | 'secrets'> {
  objects: InventoryObject[];
  skipped: InventoryObject[];
}

export interface Cluster {
  /** A client that acts as the system. */
  client(program: string): Client;
  suppose(signal: AbortSignal): Promise<Copy>;
  kinds(): readonly KindDefinition[];
  /** Reads from the local store. The object is parsed on access. */
  live(
    object: InventoryObject,
  ): { readonly revision: number; readonly createRevision: number; readonly object: KubeObject } | undefined;
  clock: Clock;
}

export interface ApplyOptions {
  /** The source that owns each object, by `keyOf`. */
  owners: ReadonlyMap<string, string>;
  lineages: Lineages;
  /** The store revision at the start of the round. */
  revision: number;
  clusterId: string;
  /** Whether to revert drift. */
  undo: boolean;
  /** The revision at which each object was last compared, by `keyOf`; 0: it was missing. Unchanged objects are not read again. */
  compared: Map<string, number>;
  logger: Logger;
  /** Records what may exist from now on. False when another node is the leader. */
  note(source: AppliedSource): Promise<boolean>;
  /** Throws ManifestMistake. */
  read(): Promise<Contents>;
}

/** A manifest's inventory entry, without the fields that are not known yet. A kind that is not served counts as namespaced. */
export function inventoryObjectOf({ object }: Manifest, kinds: readonly KindDefinition[]): InventoryObject {
  const { apiVersion, kind, metadata } = object;
  const [group = '', version = ''] = apiVersion.includes('/') ? apiVersion.split('/') : ['', apiVersion];
  const resource = resourceOf(kinds, object) ?? { group, version, resource: '', kind, namespaced: true };
  return { resource, ...(resource.namespaced && { namespace: metadata.namespace || defaultNamespace }), name: metadata.name };
}

const locationOf = ({ file, line }: Pick<Manifest, 'file' | 'line'>) => `${file}:${line}`;

export class SourceWork {
  readonly #cluster: Cluster;
  readonly #applyOptions: ApplyOptions;
  readonly #signal: AbortSignal;

  constructor(cluster: Cluster, applyOptions: ApplyOptions, signal: AbortSignal) {
    this.#cluster = cluster;
    this.#applyOptions = applyOptions;
    this.#signal = signal;
  }

  /**
   * Returns the new inventory; undefined when another node is the leader now. `summary` is undefined if the source cannot be
   * parsed.
   */
  async bringUp(
    wanted: WantedSource,
    summary: Summary | undefined,
    before: AppliedSource | undefined,
  ): Promise<AppliedSource | undefined> {
    const { id, version, title, fetchError, origins, mtimeMs } = wanted;
    const isNew = before?.version !== version;
    const sinceMs = isNew ? this.#cluster.clock.wallMs() : before.sinceMs;
    const { objects = [], dropped = [], provenance: former } = before ?? {};
    const { unread = [], suspects = [], ignored = [], isBuilt } = summary ?? {};
    const state = {
      id,
      version,
      sinceMs,
      objects,
      dropped,
      ...(former && { provenance: former }),
      ...(unread.length > 0 && { unread: unread.slice(0, problemsMax) }),
      ...(ignored.length > 0 && { ignored: ignored.slice(0, ignoredMax) }),
      ...(title && { title }),
      ...(fetchError && { trouble: fetchError }),
    };
    const { clusterId, revision } = this.#applyOptions;
    const provenance: Provenance = {
      clusterId,
      origins,
      ...(mtimeMs !== undefined && { mtimeMs }),
      suspects,
      ...(isBuilt && { built: version }),
    };
    // The same commit can give other objects with another release of Kontiki, of kustomize or of a chart.
    const keys = new Set(objects.map(keyOf));
    const isSame =
      summary?.objects.length === keys.size &&
      (!isBuilt || (former?.built && summary.objects.every((one) => keys.has(keyOf(one)))));
    if (!isNew && before.isDone && isSame) {
      // The former cluster id stays until the next version, since a node may not have read its directory since the restore.
      const same = { ...provenance, clusterId: former?.clusterId ?? clusterId };
      return { ...state, isDone: true, provenance: same, objects: await this.#checkDrift(wanted, objects) };
    }
    let contents: Contents;
    try {
      contents = await this.#applyOptions.read();
    } catch (error) {
      if (!(error instanceof ManifestError)) throw error;
      return { ...state, isDone: false, problems: this.#forOtherTool(wanted) ?? [error.message] };
    }
    const { manifests, secrets } = contents;
    const shown = (all: readonly string[]) => all.slice(0, problemsMax).map((problem) => redacted(problem, secrets));
    const problems = this.#clashes(wanted, manifests);
    const refused = problems.length === 0 ? await this.#refusals(manifests) : new Map<Manifest, string>();
    const isInvalid = problems.length > 0 || refused.keys().some((one) => !this.#mayAwaitChart(one, manifests));
    problems.push(...refused.values());
    if (isInvalid) return { ...state, isDone: false, problems: this.#forOtherTool(wanted) ?? shown(problems) };
    const accepted = manifests.filter((one) => !refused.has(one));
    const isUpgraded = !isNew && before.isDone && isBuilt && !former?.built;
    const known = isUpgraded ? this.#keepingDrift(objects, manifests) : objects;
    const written = await this.#write(wanted, accepted, { ...state, objects: known });
    if (!written) return undefined;
    problems.push(...(written.source.problems ?? []));
    if (problems.length > 0) return { ...written.source, isDone: false, problems: shown(problems) };
    return dropping({ ...written.source, provenance }, written.keys, revision, pruneRiskBetween(former, provenance));
  }

  /** The kustomize of earlier releases gave other hashes. That alone must not revert a manual change, or run a deleted Job again. */
  #keepingDrift(objects: readonly InventoryObject[], manifests: readonly Manifest[]): InventoryObject[] {
    const hashes = new Map(
      manifests.map((one) => [keyOf(inventoryObjectOf(one, this.#cluster.kinds())), hashOfObject(one.object)]),
    );
    return objects.map((one) => (one.changed ? { ...one, manifest: hashes.get(keyOf(one)) ?? '' } : one));
  }

  /** Whether a HelmChart of the same source may create the object's CRD or namespace. The chart must then go first, as in k3s. */
  #mayAwaitChart(manifest: Manifest, all: readonly Manifest[]): boolean {
    const charts = all.map(({ object }) => object).filter(isHelmChart);
    const kinds = this.#cluster.kinds();
    const { resource, namespace = '' } = inventoryObjectOf(manifest, kinds);
    if (resource.group.includes('.') && !kinds.some(({ group }) => group === resource.group)) return charts.length > 0;
    const isCreated = charts.some((chart) => chart.spec?.createNamespace && targetNamespaceOf(chart) === namespace);
    const isDeclared = all.some(({ object }) => object.kind === 'Namespace' && object.metadata.name === namespace);
    return isCreated && !isDeclared && !this.#cluster.live({ resource: namespaces, name: namespace });
  }

  /** Replaces the many errors of a source that is written for a tool which the cluster does not have. */
  #forOtherTool(wanted: WantedSource): string[] | undefined {
    let tool: ReturnType<typeof otherToolAt>;
    try {
      const { files, path } = wanted.open();
      tool = otherToolAt(files, path);
    } catch (error) {
      if (!(error instanceof ManifestError)) throw error;
    }
    if (!tool || this.#cluster.kinds().some(({ group, kind }) => group === tool.group && kind === tool.kind)) return undefined;
    return [
      `${tool.file}: these manifests are for ${tool.name}; install ${tool.name}, which runs on Kontiki, and let it sync them`,
    ];
  }

  #clashes({ id }: WantedSource, manifests: readonly Manifest[]): string[] {
    if (manifests.length > objectsMax) return [`too many objects (${manifests.length}): at most ${objectsMax} can be synced`];
    const seen = new Map<string, Manifest>();
    return manifests.flatMap((manifest) => {
      const made = inventoryObjectOf(manifest, this.#cluster.kinds());
      const key = keyOf(made);
      const owner = this.#applyOptions.owners.get(key);
      const other = seen.get(key);
      seen.set(key, manifest);
      const refuse = (why: string) => [`${locationOf(manifest)}: ${why}`];
      if (!manifest.object.metadata.name)
        return refuse(`this ${made.resource.kind} needs a name: generateName would create a new object on every sync`);
      if (other) return refuse(`${nameOf(made)} is also defined in ${locationOf(other)}`);
      return owner !== undefined && owner !== id ? refuse(`${nameOf(made)} is also defined in ${sourceName(owner)}`) : [];
    });
  }

  /** The errors that the cluster would return for each manifest, after those before it. */
  async #refusals(manifests: readonly Manifest[]): Promise<Map<Manifest, string>> {
    const signal = this.#signal;
    const copy = await this.#cluster.suppose(signal);
    try {
      const refusals = new Map<Manifest, string>();
      const trial = { copy, namespace: defaultNamespace, fieldManager, replacesJobs: true, clock: this.#cluster.clock, signal };
      for (const manifest of inOrder(manifests)) {
        const { change, object, why, file, line } = await tryManifest(manifest, trial);
        if (change === 'refused') refusals.set(manifest, `${locationOf({ file, line })}: ${object}: ${why}`);
      }
      return refusals;
    } finally {
      copy.close();
    }
  }

  async #write(
    wanted: WantedSource,
    manifests: readonly Manifest[],
    state: Omit<AppliedSource, 'isDone'>,
  ): Promise<{ source: AppliedSource; keys: Set<string> } | undefined> {
    const { lineages, note } = this.#applyOptions;
    const known = new Map(state.objects.map((object) => [keyOf(object), object]));
    const coming = manifests
      .map((manifest) => inventoryObjectOf(manifest, this.#cluster.kinds()))
      .filter((one) => one.resource.resource !== '' && !known.has(keyOf(one)))
      .map((one) => ({ ...one, ...lineages.of(one, this.#cluster.live(one)?.object.metadata.uid) }));
    // Recorded first, so that the next leader knows of them however far this gets.
    if (coming.length > 0 && !(await note({ ...state, isDone: false, objects: [...state.objects, ...coming] }))) return;
    const problems: string[] = [];
    const keys = new Set<string>();
    for (const manifest of inOrder(manifests)) {
      try {
        const resource = await this.#served(manifest.object);
        const made = { ...inventoryObjectOf(manifest, this.#cluster.kinds()), resource };
        const key = keyOf(made);
        keys.add(key);
        const before = known.get(key);
        const hash = hashOfObject(manifest.object);
        known.set(key, before?.manifest === hash ? before : await this.#apply(wanted, made, manifest.object));
      } catch (error) {
        if (!(error instanceof StatusError)) throw error;
        problems.push(
          `${locationOf(manifest)}: ${nameOf(inventoryObjectOf(manifest, this.#cluster.kinds()))}: ${withoutPeriod(error.message)}`,
        );
      }
    }
    // A write that timed out may have happened.
    for (const made of coming) if (!known.has(keyOf(made))) known.set(keyOf(made), made);
    const source = { ...state, objects: [...known.values()], isDone: problems.length === 0 };
    return { source: problems.length > 0 ? { ...source, problems: problems.slice(0, problemsMax) } : source, keys };
  }

  /** A CRD that was just written may not be served yet. */
  async #served(object: KubeObject): Promise<Resource> {
    const { clock, kinds } = this.#cluster;
    const endMs = clock.monotonicMs() + kindMsMax;
    for (;;) {
      const resource = resourceOf(kinds(), object);
      if (resource) return resource;
      if (clock.monotonicMs() >= endMs) {
        const status = { kind: 'Status', apiVersion: 'v1', metadata: {}, status: 'Failure', code: 404 } as const;
        throw new StatusError({ ...status, message: `the cluster has no kind ${object.kind} in ${object.apiVersion}` });
      }
      await delay(clock, kindPollMs, this.#signal);
    }
  }

  async #apply({ id, program }: WantedSource, made: InventoryObject, object: KubeObject): Promise<InventoryObject> {
    const { resource, namespace, name } = made;
    const of = { ...(namespace && { namespace }), signal: this.#signal };
    const client = this.#cluster.client(program);
    const write = () => client.patch(resource, name, 'apply', object, { ...of, fieldManager, force: true });
    const uidBefore = this.#cluster.live(made)?.object.metadata.uid;
    const removal = { reason: { type: 'pruned', source: id }, logger: this.#applyOptions.logger } as const;
    const after = await orRecreate(client, { resource: resource as Resource, name, of }, write, (remove) =>
      destroy(nameOf(made), removal, remove),
    );
    const { uid, resourceVersion } = after.metadata;
    // Another client may create the object at the same moment, so the revisions decide.
    const isCreated = uid !== uidBefore && this.#cluster.live(made)?.createRevision === Number(resourceVersion);
    const lineage = { ...this.#applyOptions.lineages.of(made, uid), ...(isCreated && { isCreated }) };
    const owned = ownedBy(after);
    return {
      resource,
      ...(namespace && { namespace }),
      name,
      ...lineage,
      manifest: hashOfObject(object),
      ...(owned && { owned }),
    };
  }

  /** Detects drift, and reverts it if configured. */
  async #checkDrift(wanted: WantedSource, objects: readonly InventoryObject[]): Promise<InventoryObject[]> {
    const { compared, undo } = this.#applyOptions;
    let manifests: Map<string, Manifest> | undefined;
    const checked: InventoryObject[] = [];
    for (const made of objects) {
      const key = keyOf(made);
      const live = this.#cluster.live(made);
      const revision = live?.revision ?? 0;
      const isKnown = compared.get(key) === revision && !(undo && made.changed);
      if (isKnown || (live && !made.changed && ownedBy(live.object) === made.owned)) {
        compared.set(key, revision);
        checked.push(made);
        continue;
      }
      manifests ??= new Map(
        (await this.#applyOptions.read()).manifests.map((one) => [keyOf(inventoryObjectOf(one, this.#cluster.kinds())), one]),
      );
      const object = manifests.get(key)?.object;
      const next = object && (await this.#compared(wanted, made, object, live?.object));
      // An object that could not be compared is checked again soon.
      if (next) compared.set(key, revision);
      checked.push(next ?? made);
    }
    return checked;
  }

  async #compared(
    wanted: WantedSource,
    made: InventoryObject,
    object: KubeObject,
    live: KubeObject | undefined,
  ): Promise<InventoryObject | undefined> {
    const { changed: _, ...rest } = made;
    try {
      const conflicts = live ? await this.#conflicts(made, object) : [];
      const byHand = conflicts.filter((field) => field !== 'spec.replicas' || !isAutoscaled(live!));
      if (conflicts.length > byHand.length && byHand.length === 0) return { ...rest, owned: ownedBy(live!) };
      if (!this.#applyOptions.undo && !live) return { ...rest, changed: 'deleted' };
      if (!this.#applyOptions.undo && byHand.length > 0) return { ...rest, changed: byHand };
      // Reapplying also takes shared ownership of fields that another writer has set to the same value.
      return await this.#apply(wanted, made, object);
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      return undefined;
    }
  }

  /** The fields that other managers have set to a different value. */
  async #conflicts({ resource, namespace, name }: InventoryObject, object: KubeObject): Promise<string[]> {
    const options = { ...(namespace && { namespace }), fieldManager, dryRun: true, signal: this.#signal };
    try {
      await this.#cluster.client('').patch(resource, name, 'apply', object, options);
      return [];
    } catch (error) {
      if (!isReason(error, 'Conflict')) throw error;
      return (error.status.details?.causes ?? []).flatMap(({ field }) => (field ? [field.replace(/^\./, '')] : []));
    }
  }
}

const hashOfObject = (object: KubeObject) => hashOf(Buffer.from(JSON.stringify(object)));
