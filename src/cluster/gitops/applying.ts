/**
 * Applies the objects of one file or repository: all of them, or none if a dry run rejects one. Only a version that was applied
 * without error drops objects from the inventory. pruning/plan.ts decides what happens to those.
 */

import { objectOf } from '../../api/objects/stored-objects.ts';
import { poll } from '../../lib/async/poll.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { destroy } from '../../lib/removal.ts';
import { redacted } from '../../lib/text/reason-text.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { Client } from '../../machinery/client/client.ts';
import { ManifestError } from '../../machinery/errors.ts';
import { isHelmChart, targetNamespaceOf } from '../../machinery/helm/helm-charts.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { inOrder, resourceOf } from '../../machinery/manifests/order.ts';
import { type Pacer, pacerOf } from '../../machinery/manifests/pacer.ts';
import type { Manifest } from '../../machinery/manifests/reading.ts';
import type { KindDefinition } from '../../machinery/resources/kind.ts';
import { namespaces } from '../../machinery/resources/resources.ts';
import { failure, isReason, StatusError } from '../../machinery/values/status.ts';
import { withoutPeriod } from '../../machinery/values/words.ts';
import type { StoreRecord } from '../../store/types.ts';
import { type Copy, orRecreate, tryManifest } from '../../what-if/tried-manifests.ts';
import { type AppliedSource, type InventoryObject, keyOf, nameOf, type Provenance, sourceName } from './applied-sources.ts';
import { dependents } from './dependents.ts';
import { fieldManager, isAutoscaled, ownedBy } from './field-owners.ts';
import { dropping, type Lineages, pruneRiskBetween } from './inventory.ts';
import type { Files } from './manifests/files.ts';
import { type Contents, ifManifestError, otherToolProblem } from './manifests/source-tree.ts';
import { hashOf } from './saved-files.ts';

const defaultNamespace = 'default';
const problemsMax = 10;
/** A problem may quote a large value, and must fit into the inventory. */
const problemLengthMax = 4_000;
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
  /** Returns the files, and the file or directory among them to apply. Throws ManifestError. */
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
  /** A copy of the cluster for dry runs. */
  openSandbox(signal: AbortSignal): Promise<Copy>;
  kinds(): readonly KindDefinition[];
  /** The object's record in the local store. */
  record(object: InventoryObject): StoreRecord | undefined;
  /** The object in the local store, parsed. */
  live(object: InventoryObject): KubeObject | undefined;
}

export interface ApplyOptions {
  cluster: Cluster;
  /** The source that owns each object, by `keyOf`. */
  owners: ReadonlyMap<string, string>;
  lineages: Lineages;
  /** The store revision at the start of the round. */
  revision: number;
  clusterId: string;
  /** Whether to revert drift. */
  revertsDrift: boolean;
  /** The revision at which each object was last compared, by `keyOf`; 0: it was missing. Unchanged objects are not read again. */
  compared: Map<string, number>;
  clock: Clock;
  logger: Logger;
  signal: AbortSignal;
  /** False when another node is the leader. */
  saveInventory(source: AppliedSource): Promise<boolean>;
  /** Throws ManifestError. */
  read(): Promise<Contents>;
}

/** A manifest's inventory entry, without the fields that are not known yet. A kind that is not served counts as namespaced. */
export function inventoryObjectOf({ object }: Manifest, kinds: readonly KindDefinition[]): InventoryObject {
  const { apiVersion, kind, metadata } = object;
  const [group = '', version = ''] = apiVersion.includes('/') ? apiVersion.split('/') : ['', apiVersion];
  const resource = resourceOf(kinds, object) ?? { group, version, resource: '', kind, namespaced: true };
  return { resource, namespace: resource.namespaced ? metadata.namespace || defaultNamespace : undefined, name: metadata.name };
}

const locationOf = ({ file, line }: Pick<Manifest, 'file' | 'line'>) => `${file}:${line}`;
const hashOfObject = (object: KubeObject) => hashOf(JSON.stringify(object));
const firstOf = (items: string[] | undefined, count: number) => (items?.length ? items.slice(0, count) : undefined);

type SyncStep =
  /** This version is applied, and still yields the objects of its inventory. */
  | 'check-drift'
  /** This version was applied by release 0.2.0, whose own kustomize gave other hashes. */
  | 'apply-keeping-drift'
  | 'apply';

function stepFor(version: string, summary: Summary | undefined, before: AppliedSource | undefined): SyncStep {
  if (!summary || before?.version !== version || !before.isDone) return 'apply';
  if (summary.isBuilt && !before.provenance?.built) return 'apply-keeping-drift';

  const keys = new Set(before.objects.map(keyOf));
  if (summary.objects.length !== keys.size) return 'apply';
  // The same commit can give other objects with another release of Kontiki, of kustomize or of a chart.
  if (summary.isBuilt && summary.objects.some((one) => !keys.has(keyOf(one)))) return 'apply';
  return 'check-drift';
}

interface Validation {
  /** The manifests to write now. Undefined: the whole source is rejected. */
  accepted?: readonly Manifest[];
  problems: string[];
}

interface Written {
  /** The inventory's objects, and those of the manifests. */
  objects: InventoryObject[];
  /** The keys of the manifests. */
  keys: Set<string>;
  problems: string[];
}

/** One round for one source. */
export class SourceSync {
  readonly #wanted: WantedSource;
  readonly #options: ApplyOptions;
  readonly #pacer: Pacer;

  constructor(wanted: WantedSource, options: ApplyOptions) {
    this.#wanted = wanted;
    this.#options = options;
    this.#pacer = pacerOf(options.clock, options.signal);
  }

  /** Returns the new inventory; undefined when another node is the leader now. `summary` is undefined if the source is unreadable. */
  async run(summary: Summary | undefined, before: AppliedSource | undefined): Promise<AppliedSource | undefined> {
    const { version, origins, mtimeMs } = this.#wanted;
    const { suspects = [], isBuilt } = summary ?? {};
    const { clusterId } = this.#options;
    const provenance: Provenance = { clusterId, origins, mtimeMs, suspects, built: isBuilt ? version : undefined };
    const pending = this.#pendingInventory(summary, before);

    const step = stepFor(version, summary, before);
    if (step !== 'check-drift') return this.#applyVersion(step, pending, provenance);

    // The former cluster id stays until the next version, since a node may not have read its directory since the restore.
    const kept = { ...provenance, clusterId: pending.provenance?.clusterId ?? clusterId };
    return { ...pending, isDone: true, provenance: kept, objects: await this.#checkDrift(pending.objects) };
  }

  /** The inventory while the wanted version is not applied: it keeps the objects and the provenance of the last one. */
  #pendingInventory(summary: Summary | undefined, before: AppliedSource | undefined): AppliedSource {
    const { id, version, title, fetchError } = this.#wanted;
    return {
      id,
      version,
      title,
      sinceMs: before?.version === version ? before.sinceMs : this.#options.clock.wallMs(),
      isDone: false,
      objects: before?.objects ?? [],
      dropped: before?.dropped ?? [],
      provenance: before?.provenance,
      failure: fetchError,
      unread: firstOf(summary?.unread, problemsMax),
      ignored: firstOf(summary?.ignored, ignoredMax),
    };
  }

  async #applyVersion(step: SyncStep, pending: AppliedSource, provenance: Provenance): Promise<AppliedSource | undefined> {
    const contents = await this.#options.read().catch(ifManifestError);
    if (contents instanceof ManifestError)
      return { ...pending, problems: (await this.#otherToolProblems()) ?? [contents.message] };

    const { manifests, secrets } = contents;
    const shown = (all: readonly string[]) =>
      all.slice(0, problemsMax).map((problem) => redacted(problem, secrets).slice(0, problemLengthMax));
    const inventory = step === 'apply-keeping-drift' ? this.#keepingDrift(pending, manifests) : pending;
    const changed = await this.#changed(manifests, inventory);
    const { accepted, problems } = await this.#validate(manifests, changed);
    if (!accepted) return { ...pending, problems: (await this.#otherToolProblems()) ?? shown(problems) };

    const written = await this.#write(accepted, changed, inventory);
    if (!written) return undefined;
    problems.push(...written.problems);
    if (problems.length > 0) return { ...pending, objects: written.objects, problems: shown(problems) };

    const applied = { ...pending, isDone: true, objects: written.objects, provenance };
    return dropping(applied, written.keys, this.#options.revision, pruneRiskBetween(pending.provenance, provenance));
  }

  #entryOf = (manifest: Manifest) => inventoryObjectOf(manifest, this.#options.cluster.kinds());
  #byKey = (manifests: readonly Manifest[]) => new Map(manifests.map((one) => [keyOf(this.#entryOf(one)), one.object]));

  /** Marks the drifted objects as applied. A new hash alone must not revert a manual change, or run a deleted Job again. */
  #keepingDrift(source: AppliedSource, manifests: readonly Manifest[]): AppliedSource {
    const wanted = this.#byKey(manifests);
    const hash = (key: string) => (wanted.has(key) ? hashOfObject(wanted.get(key)!) : '');
    return { ...source, objects: source.objects.map((one) => (one.changed ? { ...one, manifest: hash(keyOf(one)) } : one)) };
  }

  /** The manifests that are not applied in this form. */
  async #changed(manifests: readonly Manifest[], { objects }: AppliedSource): Promise<Set<Manifest>> {
    const applied = new Map(objects.map((object) => [keyOf(object), object.manifest]));
    const changed = new Set<Manifest>();
    for (const manifest of manifests) {
      await this.#pacer.pause();
      const entry = this.#entryOf(manifest);
      const isServed = entry.resource.resource !== '';
      if (!isServed || applied.get(keyOf(entry)) !== hashOfObject(manifest.object)) changed.add(manifest);
    }
    return changed;
  }

  /** One rejected manifest rejects the source, unless it may only be waiting for a HelmChart. */
  async #validate(manifests: readonly Manifest[], changed: ReadonlySet<Manifest>): Promise<Validation> {
    const inventoryProblems = this.#inventoryProblems(manifests);
    if (inventoryProblems.length > 0) return { problems: inventoryProblems };

    // An unchanged object that was deleted is not written again, so the dry run must not create it either.
    const isDependent = dependents([...changed].map(({ object }) => object));
    const isAffected = (entry: InventoryObject) => isDependent(entry) && this.#options.cluster.record(entry) !== undefined;
    const refusals = await this.#dryRun(manifests.filter((one) => changed.has(one) || isAffected(this.#entryOf(one))));
    const problems = [...refusals.values()];
    if (!refusals.keys().every(this.#mayAwaitChart(manifests))) return { problems };
    return { accepted: manifests.filter((one) => !refusals.has(one)), problems };
  }

  /** Whether a HelmChart of the same source may create an object's CRD or namespace. The chart must then go first, as in k3s. */
  #mayAwaitChart(all: readonly Manifest[]): (manifest: Manifest) => boolean {
    const { kinds, record } = this.#options.cluster;
    const objects = all.map(({ object }) => object);
    const charts = objects.filter(isHelmChart);
    const created = new Set(charts.filter(({ spec }) => spec?.createNamespace).map(targetNamespaceOf));
    const declared = new Set(objects.filter(({ kind }) => kind === 'Namespace').map(({ metadata }) => metadata.name));

    return (manifest) => {
      const { resource, namespace = '' } = this.#entryOf(manifest);
      const lacksCrd = resource.group.includes('.') && !kinds().some(({ group }) => group === resource.group);
      if (lacksCrd) return charts.length > 0;
      return created.has(namespace) && !declared.has(namespace) && !record({ resource: namespaces, name: namespace });
    };
  }

  /** Replaces the many errors of a source that is written for a tool which the cluster does not have. */
  async #otherToolProblems(): Promise<string[] | undefined> {
    try {
      const { files, path } = this.#wanted.open();
      const problem = await otherToolProblem(files, path, this.#options.cluster.kinds(), this.#pacer);
      return problem === undefined ? undefined : [problem];
    } catch (error) {
      return void ifManifestError(error);
    }
  }

  /** Each object in an inventory needs a name and exactly one manifest. */
  #inventoryProblems(manifests: readonly Manifest[]): string[] {
    const seen = new Map<string, Manifest>();
    return manifests.flatMap((manifest) => {
      const entry = this.#entryOf(manifest);
      const key = keyOf(entry);
      const owner = this.#options.owners.get(key) ?? this.#wanted.id;
      const other = seen.get(key);
      seen.set(key, manifest);

      const refuse = (why: string) => [`${locationOf(manifest)}: ${why}`];
      if (!entry.name)
        return refuse(`this ${entry.resource.kind} needs a name: generateName would create a new object on every sync`);
      if (other) return refuse(`${nameOf(entry)} is also defined in ${locationOf(other)}`);
      return owner === this.#wanted.id ? [] : refuse(`${nameOf(entry)} is also defined in ${sourceName(owner)}`);
    });
  }

  /** The errors that the cluster would return for each manifest, after those before it. */
  async #dryRun(manifests: readonly Manifest[]): Promise<Map<Manifest, string>> {
    if (manifests.length === 0) return new Map();

    const { cluster, clock, signal } = this.#options;
    const copy = await cluster.openSandbox(signal);
    try {
      const refusals = new Map<Manifest, string>();
      const trial = { copy, namespace: defaultNamespace, fieldManager, replacesJobs: true, clock, signal };
      for (const manifest of inOrder(manifests)) {
        await this.#pacer.pause();
        const tried = await tryManifest(manifest, trial);
        if (tried.change === 'refused') refusals.set(manifest, `${locationOf(tried)}: ${tried.object}: ${tried.why}`);
      }
      return refusals;
    } finally {
      copy.close();
    }
  }

  /** Applies the manifests that have changed. Undefined when another node is the leader now. */
  async #write(
    manifests: readonly Manifest[],
    changed: ReadonlySet<Manifest>,
    inventory: AppliedSource,
  ): Promise<Written | undefined> {
    const { cluster, lineages, saveInventory } = this.#options;
    const known = new Map(inventory.objects.map((object) => [keyOf(object), object]));
    const added = manifests
      .map(this.#entryOf)
      .filter((one) => one.resource.resource !== '' && !known.has(keyOf(one)))
      .map((one) => ({ ...one, ...lineages.of(one, cluster.live(one)?.metadata.uid) }));
    // New objects are recorded first, so that the next leader knows of them however far this gets.
    if (added.length > 0 && !(await saveInventory({ ...inventory, objects: [...inventory.objects, ...added] }))) return undefined;

    const problems: string[] = [];
    const keys = new Set<string>();
    for (const manifest of inOrder(manifests)) {
      await this.#pacer.pause();
      try {
        await this.#untilServed(manifest.object);
        const entry = this.#entryOf(manifest);
        const key = keyOf(entry);
        keys.add(key);
        if (changed.has(manifest) || !known.has(key)) known.set(key, await this.#apply(entry, manifest.object));
      } catch (error) {
        if (!(error instanceof StatusError)) throw error;
        problems.push(`${locationOf(manifest)}: ${nameOf(this.#entryOf(manifest))}: ${withoutPeriod(error.message)}`);
      }
    }

    // A write that timed out may have happened.
    for (const entry of added) if (!known.has(keyOf(entry))) known.set(keyOf(entry), entry);
    return { objects: [...known.values()], keys, problems };
  }

  /** A CRD that was just written may not be served yet. */
  async #untilServed(object: KubeObject): Promise<void> {
    const { cluster, clock, signal } = this.#options;
    const isServed = () => resourceOf(cluster.kinds(), object);
    if (!(await poll({ clock, intervalMs: kindPollMs, timeoutMs: kindMsMax, signal }, isServed)))
      throw failure(404, 'NotFound', `the cluster has no kind ${object.kind} in ${object.apiVersion}`);
  }

  async #apply(entry: InventoryObject, object: KubeObject): Promise<InventoryObject> {
    const { cluster, lineages, logger, signal } = this.#options;
    const { resource, namespace, name } = entry;
    const client = cluster.client(this.#wanted.program);

    const write = () => client.patch(resource, name, 'apply', object, { namespace, fieldManager, force: true, signal });
    const uidBefore = cluster.live(entry)?.metadata.uid;
    const removal = { reason: { type: 'pruned', source: this.#wanted.id }, logger } as const;
    const deleting = (remove: () => Promise<unknown>) => destroy(nameOf(entry), removal, remove);
    const after = await orRecreate(client, { resource, name, of: { namespace, signal } }, write, deleting);

    const { uid, resourceVersion } = after.metadata;
    // Another client may create the object at the same moment, so the revisions decide.
    const isCreated = uid !== uidBefore && cluster.record(entry)?.createRevision === Number(resourceVersion);
    const lineage = { ...lineages.of(entry, uid), ...(isCreated && { isCreated }) };
    return { resource, namespace, name, ...lineage, manifest: hashOfObject(object), owned: ownedBy(after) };
  }

  /** Detects drift, and reverts it if configured. */
  async #checkDrift(objects: readonly InventoryObject[]): Promise<InventoryObject[]> {
    const { cluster, compared, read } = this.#options;
    let wanted: Map<string, KubeObject> | undefined;
    const checked: InventoryObject[] = [];
    for (const entry of objects) {
      await this.#pacer.pause();
      const key = keyOf(entry);
      const record = cluster.record(entry);
      let next: InventoryObject | undefined = entry;
      if (this.#needsComparison(entry, record)) {
        wanted ??= this.#byKey((await read()).manifests);
        const object = wanted.get(key);
        next = object && (await this.#reconcileDrift(entry, object, record && objectOf(record)));
      }

      // An object that could not be compared is checked again soon.
      if (next) compared.set(key, record?.modRevision ?? 0);
      checked.push(next ?? entry);
    }
    return checked;
  }

  #needsComparison(entry: InventoryObject, record: StoreRecord | undefined): boolean {
    const { compared, revertsDrift } = this.#options;
    if (entry.changed && revertsDrift) return true;
    if (compared.get(keyOf(entry)) === (record?.modRevision ?? 0)) return false;
    if (!record || entry.changed) return true;
    return ownedBy(objectOf(record)) !== entry.owned;
  }

  /** Returns the new entry; undefined if the API refuses a request. */
  async #reconcileDrift(entry: InventoryObject, object: KubeObject, live?: KubeObject): Promise<InventoryObject | undefined> {
    const { revertsDrift } = this.#options;
    try {
      if (!live) return revertsDrift ? await this.#apply(entry, object) : { ...entry, changed: 'deleted' };

      const conflicts = await this.#conflicts(entry, object);
      // Reapplying takes shared ownership of fields that another writer has set to the same value.
      if (conflicts.length === 0) return await this.#apply(entry, object);

      // An autoscaler's replica count is no drift.
      const drifted = conflicts.filter((field) => field !== 'spec.replicas' || !isAutoscaled(live));
      if (drifted.length === 0) return { ...entry, changed: undefined, owned: ownedBy(live) };
      return revertsDrift ? await this.#apply(entry, object) : { ...entry, changed: drifted };
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      return undefined;
    }
  }

  /** The fields that other managers have set to a different value. */
  async #conflicts({ resource, namespace, name }: InventoryObject, object: KubeObject): Promise<string[]> {
    const { cluster, signal } = this.#options;
    try {
      await cluster.client('').patch(resource, name, 'apply', object, { namespace, fieldManager, dryRun: true, signal });
      return [];
    } catch (error) {
      if (!isReason(error, 'Conflict')) throw error;
      return (error.status.details?.causes ?? []).flatMap(({ field }) => (field ? [field.replace(/^\./, '')] : []));
    }
  }
}
