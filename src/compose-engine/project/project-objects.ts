/** Writes, finds and removes a project's objects. */

import type { Converted } from '../../compose/convert.ts';
import { anonymousLabel, directoryAnnotation, oneOffLabel, projectLabel, serviceLabel } from '../../compose/names.ts';
import { routeKinds } from '../../compose/traefik/routes.ts';
import { poll } from '../../lib/async/poll.ts';
import { errorMessage } from '../../lib/errors.ts';
import { destroy, type Removal } from '../../lib/removal.ts';
import type { WriteOptions } from '../../machinery/client/client.ts';
import type { PersistentVolumeClaim } from '../../machinery/kinds/kind-types.ts';
import type { Deployment, KubeObject, Pod, PodTemplateSpec } from '../../machinery/kinds/types.ts';
import { virtualIpOfAnnotation } from '../../machinery/network/compose-services.ts';
import { anonymousVolumesAnnotation } from '../../machinery/pods/anonymous-volumes.ts';
import { referencesOf } from '../../machinery/pods/pod-references.ts';
import * as r from '../../machinery/resources/resources.ts';
import { compareQuantities } from '../../machinery/values/quantity.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { ifFound, isReason } from '../../machinery/values/status.ts';
import { dockerBuildAnnotation, fieldManager } from '../../machinery/workloads/compose-release.ts';
import { type Api, failed, type Session } from '../session.ts';

export { fieldManager };

export const workloadKinds: r.Resource[] = [r.deployments, r.statefulSets, r.daemonSets, r.jobs];
/** Workloads come first, so that their dependencies are not removed before them. */
const kinds = [...workloadKinds, ...routeKinds, r.services, r.networkPolicies, r.configMaps, r.secrets, r.persistentVolumeClaims];

export interface Made {
  resource: r.Resource;
  object: KubeObject;
}

export const isVolume = ({ object }: Made): boolean => object.kind === 'PersistentVolumeClaim';
export const isVip = ({ metadata }: KubeObject): boolean => metadata.annotations?.[virtualIpOfAnnotation] !== undefined;
export const serviceOf = ({ metadata }: KubeObject): string | undefined => metadata.labels?.[serviceLabel];
export const keyOf = ({ kind, metadata: { name } }: KubeObject): string => `${kind}/${name}`;

export const keysOf = (made: readonly Made[]): string => made.map(({ object }) => keyOf(object)).join(', ');

/** Undefined for objects that are not workloads. */
export const templateOf = (object: KubeObject): PodTemplateSpec | undefined =>
  (object as { spec?: { template?: PodTemplateSpec } }).spec?.template;

/** The services that a workload runs, the owner of the pod first. */
export const servicesIn = (object: KubeObject): string[] => templateOf(object)?.spec?.containers.map(({ name }) => name) ?? [];

/** A service has two workloads while its kind changes. */
export function isPodOf(pod: KubeObject, workload: KubeObject): boolean {
  const ownerKind = workload.kind === 'Deployment' ? 'ReplicaSet' : workload.kind;
  return serviceOf(pod) === serviceOf(workload) && pod.metadata.ownerReferences?.[0]?.kind === ownerKind;
}

export function resourceOf({ kind }: KubeObject): r.Resource {
  const found = kinds.find((resource) => resource.kind === kind);
  if (!found) throw new Error(`unexpected kind in a Compose project: ${kind}`);
  return found;
}

/** A project as it is in the cluster. */
export interface Live {
  objects: KubeObject[];
  pods: Pod[];
}

export const counterpart = (objects: readonly KubeObject[], object: KubeObject): KubeObject | undefined =>
  objects.find((one) => keyOf(one) === keyOf(object));

export function withImages(object: KubeObject, images: Record<string, string>): KubeObject {
  const pinned = structuredClone(object);
  for (const container of templateOf(pinned)?.spec?.containers ?? []) {
    if (Object.hasOwn(images, container.name)) container.image = images[container.name]!;
  }
  return pinned;
}

export const serviceNames = (objects: readonly KubeObject[]): string[] => [
  ...new Set(objects.flatMap((one) => serviceOf(one) ?? [])),
];

export const asMade = (object: KubeObject): Made => ({ resource: resourceOf(object), object });

/** All objects with the project's label, including those not labelled by `kontiki compose`. */
export const labelled = (api: Api, project: string, resources = kinds): Promise<Made[]> =>
  selected(api, `${projectLabel}=${project}`, resources);

export const ofAllProjects = async (api: Api): Promise<KubeObject[]> =>
  (await selected(api, projectLabel, kinds)).map(({ object }) => object);

/** The pods that `compose run` has left. */
export const oneOffPods = (api: Api, project: string): Promise<Made[]> =>
  selected(api, `${projectLabel}=${project},${oneOffLabel}`, [r.pods]);

async function selected({ client, namespace }: Api, labelSelector: string, resources: readonly r.Resource[]): Promise<Made[]> {
  const found = resources.map(async (resource) => {
    try {
      const { items } = await client.list(resource, { namespace, labelSelector });
      return items.map((object) => ({ resource, object: { ...object, kind: resource.kind } }));
    } catch (error) {
      // Only a project with Traefik labels needs these, and `checkAll` fails for it.
      if (routeKinds.includes(resource) && (isReason(error, 'Forbidden') || isReason(error, 'NotFound'))) return [];
      throw error;
    }
  });
  return (await Promise.all(found)).flat();
}

export const isWrittenByUp = ({ metadata }: KubeObject): boolean =>
  metadata.managedFields?.some((entry) => (entry as { manager?: string }).manager === fieldManager) === true;

/** Only objects written by `kontiki compose up`, and the PVCs that its StatefulSets added for further replicas. */
export async function madeBefore(api: Api, project: string): Promise<Made[]> {
  const holderOf = ({ metadata }: KubeObject) => metadata.labels?.[anonymousLabel];
  const all = await labelled(api, project);
  const holders = new Set(all.flatMap(({ object }) => (isWrittenByUp(object) && holderOf(object)) || []));
  return all.filter(({ object }) => isWrittenByUp(object) || holders.has(holderOf(object) ?? ''));
}

export function apply({ client, namespace }: Api, object: KubeObject, options: WriteOptions): Promise<KubeObject> {
  return client.patch(resourceOf(object), object.metadata.name, 'apply', object, { namespace, fieldManager, ...options });
}

/** A merge patch that leaves the fields' managers as they were, so that the next `up` meets no conflict. */
export async function patchUnowned({ client, namespace }: Api, { resource, object }: Made, patch: object): Promise<void> {
  const { name, managedFields } = (await client.get(resource, object.metadata.name, { namespace })).metadata;
  await client.patch(resource, name, 'merge', patch, { namespace, fieldManager });
  await client.patch(resource, name, 'merge', { metadata: { managedFields } }, { namespace, fieldManager });
}

/** Returns the object as it would be stored. */
export const dryRun = (api: Api, object: KubeObject, force: boolean): Promise<KubeObject> =>
  apply(api, object, { force, dryRun: true });

export interface ApplyOptions {
  /** Objects to remove first, such as a Deployment that is now a StatefulSet, or exited ones that must restart. */
  stale: readonly Made[];
  /** Whether to overwrite fields that others have changed. */
  force: boolean;
  /** The objects that were just read. The others are read one by one. */
  known?: readonly KubeObject[];
  /** Whether the release can do without this object, if the user may not write it. */
  isOptional?(object: KubeObject): boolean;
}

export interface Checked {
  /** The objects to apply. */
  changed: KubeObject[];
  /** Those among them whose apply would store nothing. */
  upToDate: KubeObject[];
  /** The optional objects that the user may not write. */
  forbidden: KubeObject[];
  /** The objects to remove before their successors are applied. */
  removed: Made[];
  /** The Deployments whose strategy must be patched first. */
  toRecreate: Made[];
}

/** Writes nothing. EngineError if the cluster would refuse one of the objects. */
export async function checkAll(api: Session, converted: Converted, options: ApplyOptions): Promise<Checked> {
  const { stale, force, known = [], isOptional } = options;
  const { project, directory } = converted;
  await checkRoutePermission(api, converted.objects);
  const present = await Promise.all(converted.objects.map((object) => findSettled(api, object, known)));
  const foreign = present.filter((object) => object && object.metadata.labels?.[projectLabel] !== project);
  if (foreign.length > 0) {
    const names = foreign.map((object) => keyOf(object!)).join(', ');
    const why = `namespace ${api.namespace} already has ${names}, not managed by this project`;
    throw failed(`nothing was changed: ${why}; choose another namespace with -n`);
  }

  const changed: KubeObject[] = [];
  const upToDate: KubeObject[] = [];
  const forbidden: KubeObject[] = [];
  const refused: string[] = [];
  const replaced: Made[] = [];
  const toRecreate: Made[] = [];
  for (const [index, plain] of converted.objects.entries()) {
    const before = present[index];
    if (before && isLargeEnough(plain, before)) {
      warnOfKeptSize(api, plain, before, converted.objects);
      continue;
    }
    const object = withOrigin(plain, before, directory);
    changed.push(object);
    try {
      const applied = await dryRun(api, object, force);
      // The items of a list have no apiVersion.
      if (before && sameJson(applied, { ...before, apiVersion: applied.apiVersion })) upToDate.push(object);
      // Creating a workload again may need a permission that updating it does not.
      const isRemovedFirst = templateOf(object) && stale.some((one) => keyOf(one.object) === keyOf(object));
      if (isRemovedFirst) await dryRun(api, renamed(object), false);
    } catch (error) {
      if (isReason(error, 'Forbidden') && isOptional?.(object)) {
        forbidden.push(object);
        continue;
      }
      if (before && isReason(error, 'Invalid') && (await onlyStrategyIsRefused(api, object, force))) {
        toRecreate.push({ resource: r.deployments, object: before });
        continue;
      }
      const isFixed = before && isReason(error, 'Invalid') && isReplaceable(before, object);
      if (isFixed && (await isAccepted(api, renamed(object)))) replaced.push({ resource: resourceOf(object), object: before });
      else refused.push(`${keyOf(object)}: ${errorMessage(error)}${isReason(error, 'Conflict') ? conflictFix : ''}`);

      // Each further object would wait for the same hung webhook or server.
      if (isReason(error, 'InternalError') || isReason(error, 'ServiceUnavailable')) break;
    }
  }
  if (refused.length > 0) throw failed(`nothing was changed:\n${refused.join('\n')}`);

  const allowed = changed.filter((object) => !forbidden.includes(object));
  return { changed: allowed, upToDate, forbidden, removed: [...stale, ...replaced], toRecreate };
}

/** A Deployment keeps the defaults of a rolling update, which `Recreate` does not allow, and which an apply cannot remove. */
async function onlyStrategyIsRefused(api: Api, object: KubeObject, force: boolean): Promise<boolean> {
  const { strategy, ...spec } = (object as Deployment).spec ?? {};
  return strategy?.type === 'Recreate' && isAccepted(api, { ...object, spec } as KubeObject, force);
}

/** Some changes need a new workload. A Job's pods are immutable, and so are a StatefulSet's PVC templates. */
const isReplaceable = (before: KubeObject, wanted: KubeObject) =>
  wanted.kind === 'Job' || [before, wanted].some((one) => templateOf(one)?.metadata?.annotations?.[anonymousVolumesAnnotation]);

const isAccepted = (api: Api, object: KubeObject, force = false) =>
  dryRun(api, object, force).then(
    () => true,
    () => false,
  );

/** A volume keeps the directory that created it: another project of the same name must not come to own it by running `up`. */
function withOrigin(object: KubeObject, before: KubeObject | undefined, directory: string): KubeObject {
  const first = object.kind === 'PersistentVolumeClaim' ? before?.metadata.annotations?.[directoryAnnotation] : undefined;
  const annotations: Record<string, string> = { ...object.metadata.annotations, [directoryAnnotation]: first ?? directory };
  if (templateOf(object)) annotations[dockerBuildAnnotation] = 'true';
  return { ...object, metadata: { ...object.metadata, annotations } };
}

export const renamed = (object: KubeObject): KubeObject => ({
  ...object,
  metadata: { ...object.metadata, name: `${object.metadata.name.slice(0, 50)}-next` },
});

/** `edit` and `admin` lack this permission in some clusters. */
async function checkRoutePermission({ client, namespace }: Api, objects: readonly KubeObject[]): Promise<void> {
  const needed = objects.map(resourceOf).find(({ group }) => group === 'traefik.io');
  try {
    if (needed) await client.list(needed, { namespace, labelSelector: projectLabel });
  } catch (error) {
    if (!isReason(error, 'Forbidden')) throw error;
    const lines = [
      "nothing was changed: Traefik's labels need a permission for IngressRoutes and Middlewares. An administrator can grant it:",
      "  kubectl create clusterrole routes --verb='*' --resource=ingressroutes.traefik.io,middlewares.traefik.io",
      '  kubectl label clusterrole routes rbac.authorization.k8s.io/aggregate-to-edit=true',
    ];
    throw failed(lines.join('\n'), error);
  }
}

const conflictFix = '; to overwrite it: --force-conflicts';

/** `up` fails after this time if a deleted PVC is still in use. */
const deletionMsMax = 120_000;

/** Right after `down --volumes` a PVC exists until its pods have ended. It must be created anew, not taken for present. */
async function findSettled(
  { client, namespace, clock }: Session,
  object: KubeObject,
  known: readonly KubeObject[],
): Promise<KubeObject | undefined> {
  let found = counterpart(known, object);
  if (found && !found.metadata.deletionTimestamp) return found;

  const isSettled = await poll({ clock, intervalMs: 500, timeoutMs: deletionMsMax }, async () => {
    found = await ifFound(client.get(resourceOf(object), object.metadata.name, { namespace }));
    return object.kind !== 'PersistentVolumeClaim' || !found?.metadata.deletionTimestamp;
  });
  if (isSettled) return found && { ...found, kind: object.kind };

  const fix = `see which pod still uses it: kubectl describe pvc ${object.metadata.name}`;
  throw failed(`nothing was changed: ${keyOf(object)} is being deleted; ${fix}`);
}

/** Volumes never shrink, so one that was expanded is left as it is. */
function isLargeEnough(wanted: KubeObject, present: KubeObject): boolean {
  return wanted.kind === 'PersistentVolumeClaim' && compareQuantities(sizeOf(wanted), sizeOf(present)) <= 0;
}

const sizeOf = (claim: KubeObject) => (claim as PersistentVolumeClaim).spec?.resources?.requests?.storage ?? '0';

/** Only a PVC that has no volume yet gets the command that deletes it. */
function warnOfKeptSize({ reporter, namespace }: Session, wanted: KubeObject, present: KubeObject, all: readonly KubeObject[]) {
  if (compareQuantities(sizeOf(wanted), sizeOf(present)) === 0) return;
  const { name } = present.metadata;
  reporter.warn(`the PVC ${name} keeps its size of ${sizeOf(present)}: it cannot shrink to ${sizeOf(wanted)}`);
  if ((present as PersistentVolumeClaim).spec?.volumeName) return;

  const users = all.filter((one) => templateOf(one)?.spec?.volumes?.some((v) => v.persistentVolumeClaim?.claimName === name));
  const down = ['kontiki compose down', ...users.flatMap(servicesIn), '-n', namespace].join(' ');
  reporter.warn(
    `  it has no volume yet; to replace it, run this and then up again: ${down} && kubectl delete pvc ${name} -n ${namespace}`,
  );
}

export async function removeAll({ client, namespace }: Api, made: readonly Made[]): Promise<void> {
  for (const { resource, object } of made) {
    const { name, uid } = object.metadata;
    const options = { namespace, propagationPolicy: 'Background', ...(uid && { preconditions: { uid } }) } as const;
    await client.delete(resource, name, options).catch((error: unknown) => {
      // Conflict: it is gone, and another has its name.
      if (!isReason(error, 'NotFound') && !isReason(error, 'Conflict')) throw error;
    });
  }
}

/** The only place where `kontiki compose` deletes volumes. */
export async function removeVolumes(api: Session, volumes: readonly Made[]): Promise<void> {
  const removal: Removal = {
    reason: { type: 'command', command: 'kontiki compose down --volumes' },
    logger: { info: ({ target }) => api.reporter.info(`removing the volume ${target}`) },
  };
  for (const volume of volumes) await destroy(volume.object.metadata.name, removal, () => removeAll(api, [volume]));
}

/** The Secrets and ConfigMaps that anything in the namespace uses, except the objects of the project `besides`. */
export async function usedContent({ client, namespace }: Api, besides?: string): Promise<Set<string>> {
  const options = { namespace, ...(besides && { labelSelector: `${projectLabel}!=${besides}` }) };
  const list = async <T extends KubeObject>(resource: r.Resource<T>) => (await client.list(resource, options)).items;
  const ofWorkloads = (await Promise.all([...workloadKinds, r.replicaSets].map(list))).flat().map((one) => templateOf(one)?.spec);
  const ofCronJobs = (await list(r.cronJobs)).map(({ spec }) => spec?.jobTemplate.spec?.template.spec);

  const specs = [...ofWorkloads, ...ofCronJobs, ...(await list(r.pods)).map(({ spec }) => spec)];
  const keys = specs
    .flatMap((spec) => spec ?? [])
    .map(referencesOf)
    .flatMap(({ secrets, configMaps }) => [
      ...[...secrets].map((name) => `Secret/${name}`),
      ...[...configMaps].map((name) => `ConfigMap/${name}`),
    ]);
  return new Set(keys);
}
