/** Compares an export with the target, and plans the steps of a restore. Every object is a step, an omission or a problem. Pure. */
import type { RestoreStep } from '../history/client/restore-plan.ts';
import { ordered, withOwners } from '../history/restore/restore-order.ts';
import { builtInKind } from '../history/restore/restored-object.ts';
import { skipReason } from '../history/restore/skipped-objects.ts';
import { isTimeZone } from '../lib/time/time-zone.ts';
import { usageError } from '../machinery/commands/errors.ts';
import type { KubeObject } from '../machinery/kinds/types.ts';
import { customResourceDefinitions, ingressClasses, type Resource } from '../machinery/resources/resources.ts';
import { sameJson } from '../machinery/values/same-json.ts';
import { addOns, hasExternalStorage, isLoadBalancer } from './add-ons.ts';
import { planAddresses } from './addresses.ts';
import { type Archive, type Entry, importedFrom, isImported, objectsOf, titleOf, typeOf } from './archive.ts';
import { converted, warningsOf } from './conversion.ts';
import { globalGuards } from './global-guards.ts';
import { knownNames } from './option-values.ts';
import { pin } from './pins.ts';
import type { Plan, PlanOptions, Target } from './plan-types.ts';
import { type Omission, Selection } from './selection.ts';
import { StorageMapping } from './storage-mapping.ts';
import { planVolumes } from './volume-plan.ts';

export const isServed = ({ resources }: Pick<Target, 'resources'>, wanted: Resource): boolean =>
  resources.some(
    ({ group, version, resource }) => resource === wanted.resource && group === wanted.group && version === wanted.version,
  );

/** A controller creates this in each namespace. The import adds the source's fields, such as imagePullSecrets. */
export const isGeneratedServiceAccount = (object: KubeObject): boolean =>
  builtInKind(object) === 'ServiceAccount' && skipReason(object) === 'generated';

/** Which of the source's add-ons, IngressClasses and StorageClasses are replaced by built-ins. */
function replacementsOf(archive: Archive, target: Target, options: PlanOptions) {
  const addOnNames = addOns.map(({ name }) => name);
  const kept = knownNames('--keep-add-on', options.keepAddOn, addOnNames);
  const keepsLoadBalancer = addOns.some((addOn) => isLoadBalancer(addOn) && kept.includes(addOn.name));
  const replacesLoadBalancer = target.hasLoadBalancer && !keepsLoadBalancer;

  const replaced = addOns
    .filter(({ name }) => !kept.includes(name))
    .filter((addOn) => !isLoadBalancer(addOn) || target.hasLoadBalancer)
    .filter((addOn) => !hasExternalStorage(addOn, archive.entries));

  const classNames = objectsOf(archive.entries, ingressClasses).map(({ metadata }) => metadata.name);
  const selection = new Selection(
    archive.entries,
    replaced,
    knownNames('--built-in-ingress', options.builtInIngress, classNames),
  );
  return { selection, replacesLoadBalancer, storage: new StorageMapping(archive, target, replaced, options) };
}

/** The volumes have no nodes yet: see simulation.ts. */
export function planImport(archive: Archive, target: Target, options: PlanOptions): Plan {
  const { timeZone, except = [] } = options;
  if (timeZone !== undefined && !isTimeZone(timeZone))
    throw usageError(`--time-zone ${timeZone}: unknown time zone. Name one such as Europe/Berlin or UTC`);

  const plan: Plan = { steps: [], volumes: [], addresses: [], commands: [], omitted: [], warnings: [], problems: [] };
  const { selection, storage, replacesLoadBalancer } = replacementsOf(archive, target, options);
  const { builtInClasses } = selection;
  const copiedVolumes = storage.moving;
  const omissionOf = omissionFinder(archive, target, selection, except);
  plan.problems.push(
    ...globalGuards(archive.entries, selection.formerControllers).filter(({ object }) => !except.includes(object)),
  );
  for (const object of archive.unreadApis)
    plan.warnings.push({ object, message: 'the objects of this aggregated API are not copied' });

  const steps: RestoreStep[] = [];
  for (const entry of archive.entries) {
    // A copied volume gets a new PersistentVolume, so only its PVC is imported.
    if (copiedVolumes.some(({ volume }) => volume === entry.object)) continue;
    const title = titleOf(entry);
    const reason = omissionOf(entry);
    if (reason) {
      plan.omitted.push({ object: title, reason });
      continue;
    }

    const isCopied = copiedVolumes.some(({ claim }) => claim === title);
    const object = converted(entry, { exportId: archive.id, storage, builtInClasses, replacesLoadBalancer, isCopied });
    const pinProblem = pin(object, archive.entries, timeZone);
    const step: RestoreStep = {
      verb: 'create',
      title,
      resource: entry.resource,
      object,
      formerUid: entry.object.metadata.uid,
      changes: [],
    };
    const present = target.objects.get(title);
    if (!present || isGeneratedServiceAccount(present)) {
      steps.push(step);
      if (pinProblem) plan.problems.push({ object: title, message: pinProblem });
      for (const message of warningsOf(entry.object, target.nodes)) plan.warnings.push({ object: title, message });
    } else if (present.metadata.deletionTimestamp) {
      plan.problems.push({ object: title, message: 'it is being deleted here: wait until it is gone' });
    } else if (isImported(present, archive)) {
      // An earlier run of this import has created it.
      steps.push({ ...step, present });
    } else if (!isCopied && hasSameContent(object, present)) {
      plan.omitted.push({ object: title, reason: 'identical' });
    } else if (options.keepExisting) {
      plan.omitted.push({ object: title, reason: 'kept' });
    } else {
      plan.problems.push({ object: title, message: 'a different object has this name here: delete it, or add --keep-existing' });
    }
  }

  plan.steps = ordered(withImportedOwners(steps, plan));
  planVolumes(plan, archive, target, storage, options);
  if (replacesLoadBalancer && !options.newAddresses) planAddresses(plan, archive.entries, target, builtInClasses);
  return plan;
}

/** Returns a function that says why an entry is not imported, or undefined if it is. */
function omissionFinder({ entries }: Archive, target: Target, selection: Selection, except: readonly string[]) {
  const titles = new Set(entries.map(titleOf));
  const unknown = except.find((title) => !titles.has(title));
  if (unknown !== undefined)
    throw usageError(
      `--except ${unknown}: the export has no such object. Name it as the plan does, such as shop/deployments.apps/web`,
    );

  const ownOmission = (entry: Entry) => (except.includes(titleOf(entry)) ? 'excluded' : selection.omissionOf(entry));
  const omissions = new Map(entries.map((entry) => [titleOf(entry), ownOmission(entry)]));
  const created = entries.filter((entry) => !omissions.get(titleOf(entry)) && !target.objects.has(titleOf(entry)));
  const newTypes = new Set(objectsOf(created, customResourceDefinitions).map(({ metadata }) => metadata.name));

  return (entry: Entry): Omission | undefined => {
    const { resource, object } = entry;
    const namespaceOmission = resource.namespaced ? omissions.get(`namespaces/${object.metadata.namespace}`) : undefined;
    const hasKind = isServed(target, resource) || newTypes.has(typeOf(resource));
    return omissions.get(titleOf(entry)) ?? namespaceOmission ?? (hasKind ? undefined : 'unserved');
  };
}

/** The source's labels and annotations count, since they hold Pod Security levels, access rules and Helm's ownership. */
function hasSameContent(wanted: KubeObject, present: KubeObject): boolean {
  const fieldsOf = ({ metadata: _, status: __, ...fields }: KubeObject & { status?: unknown }) => fields;
  const hasAll = (map: 'labels' | 'annotations') =>
    Object.entries(wanted.metadata[map] ?? {}).every(
      ([key, value]) => key === importedFrom || present.metadata[map]?.[key] === value,
    );
  return hasAll('labels') && hasAll('annotations') && sameJson(fieldsOf(wanted), fieldsOf(present));
}

/** With a reference to any other owner, an object would be garbage-collected. */
function withImportedOwners(steps: readonly RestoreStep[], { warnings }: Plan): RestoreStep[] {
  const uids = new Set(steps.map(({ formerUid }) => formerUid));
  return steps.map((step) => {
    const owners = step.object.metadata.ownerReferences ?? [];
    const { kept = [], lost = [] } = Object.groupBy(owners, ({ uid }) => (uids.has(uid) ? 'kept' : 'lost'));
    for (const { kind, name } of lost)
      warnings.push({ object: step.title, message: `it loses its owner ${kind} ${name}, which is not imported` });
    return { ...step, object: withOwners(step.object, kept) };
  });
}
