/** Selects the objects of an earlier state that belong to a restore. Pure. */
import type { RestoreStep } from '../../history/client/restore-plan.ts';
import { builtInKind } from '../../history/restore/restored-object.ts';
import { asBuffer } from '../../lib/text/bytes.ts';
import type { CustomResourceDefinition } from '../../machinery/custom/definition.ts';
import { ManifestLimitError } from '../../machinery/errors.ts';
import {
  type HelmChart,
  helmChartConfigs,
  inputsOf,
  isHelmChart,
  releaseNameOf,
  targetNamespaceOf,
  untrustedWriter,
} from '../../machinery/helm/helm-charts.ts';
import { releaseStorageOf } from '../../machinery/helm/helm-releases.ts';
import type { RecordedObjects } from '../../machinery/helm/recorded-objects.ts';
import type { ApiService } from '../../machinery/kinds/kind-types.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import type { KindDefinition } from '../../machinery/resources/kind.ts';
import type { StoreReader } from '../../store/types.ts';
import { type KindTable, verbsOf } from '../objects/kind-table.ts';
import { storedList } from '../objects/lookups.ts';
import { keyOf, namespaceKey, objectOf, parseOwnership, prefixOf } from '../objects/stored-objects.ts';
import type { MayRead } from './conflicts.ts';

export interface Found {
  kind: KindDefinition;
  object: KubeObject;
}

export interface Member extends Found, Pick<RestoreStep, 'title' | 'resource'> {
  /** The current object of this name. */
  held: KubeObject | undefined;
  /** Whether `held` is rolled back. Dependents are only recreated. */
  isReverted: boolean;
}

export interface ScopeContext {
  table: KindTable;
  earlier: StoreReader;
  present: StoreReader;
  mayRead: MayRead;
}

type TypeMeta = Pick<KubeObject, 'apiVersion' | 'kind'>;
type PodSpec = { volumes?: { persistentVolumeClaim?: { claimName: string } }[] };
type Template = { template?: { spec?: PodSpec } };
type Workload = KubeObject & {
  spec?: PodSpec & Template & { jobTemplate?: { spec?: Template }; volumeClaimTemplates?: KubeObject[] };
};

const core = (kind: string): TypeMeta => ({ apiVersion: 'v1', kind });

export function kindOf(table: KindTable, { apiVersion, kind }: TypeMeta): KindDefinition | undefined {
  const group = apiVersion.includes('/') ? apiVersion.split('/', 1)[0] : '';
  return table.kinds.find((one) => one.kind === kind && one.group === group);
}

export class RestoreScope {
  /** What cannot be selected, and why. */
  readonly notes = new Set<string>();
  readonly #context: ScopeContext;
  readonly #recorded: RecordedObjects;
  readonly #namespace: string | undefined;
  readonly #members = new Map<string, Member>();
  /** By namespace and owner uid. The namespace `undefined` stands for the whole cluster. */
  readonly #dependents = new Map<string | undefined, Map<string, (() => Found)[]>>();

  constructor(context: ScopeContext, target: Found, recorded: RecordedObjects) {
    const { name, namespace } = target.object.metadata;
    const isNamespace = builtInKind(target.object) === 'Namespace';
    this.#context = context;
    this.#recorded = recorded;
    this.#namespace = isNamespace ? name : namespace;
    this.#insert(target, true);

    // The loop also visits the members that it adds.
    for (const member of this.#members.values()) {
      const { object } = member;
      if (builtInKind(object) === 'Namespace') this.#addContents(member);
      else if (builtInKind(object) === 'CustomResourceDefinition') this.#noteUnserved(object as CustomResourceDefinition);
      else if (!isNamespace || object.metadata.namespace !== name) this.#addDependents(object);
      if (isHelmChart(object) && !object.metadata.deletionTimestamp) this.#addRelease(object, member.held !== undefined);
    }
  }

  /** The target comes first. */
  get members(): Member[] {
    return [...this.#members.values()];
  }

  #insert({ kind, object }: Found, isReverted: boolean): void {
    const { name, namespace } = object.metadata;
    const key = keyOf(kind, namespace, name);
    if (this.#members.has(key)) return;

    const { group, plural, versions, namespaced } = kind;
    const elsewhere = namespaced && namespace !== this.#namespace ? ` in ${namespace}` : '';
    const title = `${plural}${group ? `.${group}` : ''}/${name}${elsewhere}`;
    const resource = { group, version: versions[0].name, resource: plural, kind: kind.kind, namespaced };
    const record = this.#context.present.get(key);
    this.#members.set(key, { kind, object, title, resource, held: record && objectOf(record), isReverted });
  }

  /** Returns whether the object existed and the caller may read it. */
  #add(found: Found | undefined, isReverted = false): found is Found {
    if (!found) return false;
    const isReadable = this.#context.mayRead(found.kind, found.object.metadata.namespace);
    if (isReadable) this.#insert(found, isReverted);
    else this.notes.add(`${found.kind.plural} are skipped: you are not allowed to read them`);
    return isReadable;
  }

  #find(type: TypeMeta, namespace: string | undefined, name: string): Found | undefined {
    const kind = kindOf(this.#context.table, type);
    const record = kind && this.#context.earlier.get(keyOf(kind, namespace, name));
    return record && { kind, object: objectOf(record) };
  }

  #list(kind: KindDefinition | undefined, namespace: string | undefined, store = this.#context.earlier): Found[] {
    return kind ? store.list(prefixOf(kind, namespace)).records.map((record) => ({ kind, object: objectOf(record) })) : [];
  }

  #kindsIn(namespace: string | undefined): KindDefinition[] {
    const isStored = (kind: KindDefinition) => verbsOf(kind).includes('create') && verbsOf(kind).includes('get');
    return this.#context.table.kinds.filter((kind) => isStored(kind) && (kind.namespaced || namespace === undefined));
  }

  #addContents({ object, held, isReverted }: Member): void {
    if (held && !isReverted) return;
    const { name } = object.metadata;
    for (const found of this.#kindsIn(name).flatMap((kind) => this.#list(kind, name))) this.#add(found, isReverted);

    const definitions = storedList<CustomResourceDefinition>(
      this.#context.earlier,
      'apiextensions.k8s.io/customresourcedefinitions',
    );
    for (const definition of definitions) this.#noteUnserved(definition, name);
    this.#noteExtensions();
  }

  /** Metrics servers store nothing. */
  #noteExtensions(): void {
    const services = storedList<ApiService>(this.#context.earlier, 'apiregistration.k8s.io/apiservices');
    for (const { spec } of services) {
      if (spec?.service && !/(^|\.)metrics\.k8s\.io$/.test(spec.group ?? ''))
        this.notes.add(`objects of ${spec.group} are not restored: its extension API server stores them, without a history`);
    }
  }

  /** Custom resources cannot be written, or even dry-run, without their CRD. */
  #noteUnserved({ metadata, spec }: CustomResourceDefinition, namespace?: string): void {
    const { table, earlier, mayRead } = this.#context;
    const { group } = spec;
    const { plural } = spec.names;
    if (table.kinds.some((kind) => kind.group === group && kind.plural === plural)) return;

    const prefix = `/registry/${group}/${plural}/${namespace ? `${namespace}/` : ''}`;
    const names = earlier.list(prefix).records.map(({ key }) => key.slice(prefix.length));
    if (names.length === 0) return;
    const which = mayRead({ group, plural }, namespace) ? ` (${names.join(', ')})` : '';
    this.notes.add(`${metadata.name}${which} are skipped: once their CRD is back, restore them with the same --at`);
  }

  /** The object's dependents, and the PVCs that its pods used. */
  #addDependents(object: KubeObject): void {
    const { namespace, uid = '' } = object.metadata;
    // The search reads the whole cluster, which is only worthwhile for an operator's object.
    if (namespace === undefined && builtInKind(object)) return;

    for (const read of this.#dependentsIn(namespace).get(uid) ?? []) this.#add(read());

    const isUsed = claimMatcher(object);
    if (!isUsed || !namespace) return;
    const claims = this.#list(kindOf(this.#context.table, core('PersistentVolumeClaim')), namespace);
    for (const claim of claims) if (isUsed(claim.object.metadata.name)) this.#add(claim);
  }

  #dependentsIn(namespace: string | undefined): Map<string, (() => Found)[]> {
    const known = this.#dependents.get(namespace);
    if (known) return known;

    const byOwner = new Map<string, (() => Found)[]>();
    for (const kind of this.#kindsIn(namespace)) {
      for (const record of this.#context.earlier.list(prefixOf(kind, namespace)).records) {
        if (!asBuffer(record.value).includes('"ownerReferences"')) continue;
        for (const { uid } of parseOwnership(record.value, record.modRevision).ownerReferences ?? []) {
          byOwner.getOrInsert(uid, []).push(() => ({ kind, object: objectOf(record) }));
        }
      }
    }
    this.#dependents.set(namespace, byOwner);
    return byOwner;
  }

  /** Helm sets no owner references. Its records list the objects; annotations would not do, since any user can set them. */
  #addRelease(chart: HelmChart, exists: boolean): void {
    const { table, earlier, present } = this.#context;
    const { name } = chart.metadata;
    const namespace = targetNamespaceOf(chart);
    // While the chart was gone, admission did not protect its inputs from the users of their namespace.
    this.#addInputs(chart, !exists);
    if (namespace !== this.#namespace && !present.get(namespaceKey(namespace)))
      this.#add(this.#find(core('Namespace'), undefined, namespace));

    const storage = kindOf(table, core(releaseStorageOf(chart).kind));
    const recordsIn = (store: StoreReader) =>
      this.#list(storage, namespace, store).filter(({ object }) => releaseNameOf(object) === name);
    const records = recordsIn(earlier);
    const latest = Math.max(...records.map(revisionOf));
    const isInstalled = recordsIn(present).some(isDeployed);
    if (isInstalled && !exists) this.notes.add(`the Helm release ${name} is installed, and its current records are kept`);

    for (const record of records) {
      const isReadable = this.#context.mayRead(record.kind, namespace);
      if (!isInstalled || !isReadable) this.#add(record);
      // After a failed upgrade, the objects of both revisions exist.
      if (isReadable && (revisionOf(record) === latest || isDeployed(record))) this.#addReleased(chart, record.object);
    }
  }

  #addReleased(chart: HelmChart, record: KubeObject): void {
    const { name, namespace, annotations = {} } = record.metadata;
    const objects = untrustedWriter in annotations ? undefined : this.#releasedBy(chart, record);
    if (!objects)
      this.notes.add(`the objects of the release record ${name} are skipped: it is unreadable, or no cluster-admin wrote it`);
    for (const object of objects ?? [])
      this.#add(this.#find(object, object.metadata.namespace || namespace, object.metadata.name));
  }

  #releasedBy(chart: HelmChart, record: KubeObject): KubeObject[] | undefined {
    try {
      return this.#recorded.of(chart, record);
    } catch (error) {
      if (!(error instanceof ManifestLimitError)) throw error;
      return undefined;
    }
  }

  #addInputs({ apiVersion, metadata, spec }: HelmChart, isReverted: boolean): void {
    const config = this.#find({ apiVersion, kind: helmChartConfigs.kind }, metadata.namespace, metadata.name);
    const configured = this.#add(config, isReverted) ? inputsOf((config.object as HelmChart).spec) : [];
    for (const input of [...inputsOf(spec), ...configured]) {
      const [resource, name = ''] = input.split('/');
      this.#add(this.#find(core(resource === 'secrets' ? 'Secret' : 'ConfigMap'), metadata.namespace, name), isReverted);
    }
  }
}

const revisionOf = ({ object }: Found) => Number(object.metadata.labels?.version);
const isDeployed = ({ object }: Found) => object.metadata.labels?.status === 'deployed';

/** Matches the names of the PVCs that a workload's pods use. Undefined when they use none. */
function claimMatcher({ kind, metadata, spec }: Workload): ((name: string) => boolean) | undefined {
  // A custom resource may have anything in these fields.
  const itemsOf = <T>(list: T[] | undefined): T[] => (Array.isArray(list) ? list : []);
  const podSpec = kind === 'Pod' ? spec : (spec?.jobTemplate?.spec ?? spec)?.template?.spec;
  const names = itemsOf(podSpec?.volumes).flatMap((volume) => volume?.persistentVolumeClaim?.claimName ?? []);
  const prefixes = itemsOf(spec?.volumeClaimTemplates).map((template) => `${template?.metadata?.name}-${metadata.name}-`);
  if (names.length + prefixes.length === 0) return undefined;

  return (name) =>
    names.includes(name) || prefixes.some((prefix) => name.startsWith(prefix) && /^\d+$/.test(name.slice(prefix.length)));
}
