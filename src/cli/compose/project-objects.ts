/** What a project has in the cluster: writing, finding and removing it. */
import type { Converted } from '../../compose/convert.ts';
import { projectLabel, serviceLabel } from '../../compose/names.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { WriteOptions } from '../../machinery/client/client.ts';
import type { PersistentVolumeClaim } from '../../machinery/kind-types.ts';
import { compareQuantities } from '../../machinery/quantity.ts';
import * as r from '../../machinery/resources.ts';
import { ifFound, isReason } from '../../machinery/status.ts';
import type { KubeObject } from '../../machinery/types.ts';
import type { Api } from '../client/api-access.ts';
import { CliError } from '../terminal/errors.ts';

const fieldManager = 'kontiki-compose';

/** What runs first, so that nothing that it needs goes before it. */
const kinds: readonly r.Resource[] = [
  r.deployments,
  r.statefulSets,
  r.daemonSets,
  r.jobs,
  r.services,
  r.networkPolicies,
  r.configMaps,
  r.secrets,
  r.persistentVolumeClaims,
];

export interface Made {
  resource: r.Resource;
  object: KubeObject;
}

const keyOf = ({ kind, metadata: { name } }: KubeObject) => `${kind}/${name}`;

function resourceOf({ kind }: KubeObject): r.Resource {
  const found = kinds.find((resource) => resource.kind === kind);
  if (!found) throw new Error(`no Compose file becomes a ${kind}`);
  return found;
}

/** The objects with the project's label, also those that other commands than `kontiki compose` have labelled so. */
async function labelled({ client, namespace }: Api, project: string): Promise<Made[]> {
  const found = kinds.map(async (resource) => {
    const { items } = await client.list(resource, { namespace, labelSelector: `${projectLabel}=${project}` });
    return items.map((object) => ({ resource, object: { ...object, kind: resource.kind } }));
  });
  return (await Promise.all(found)).flat();
}

/** Only what `kontiki compose up` has written. */
export async function madeBefore(api: Api, project: string): Promise<Made[]> {
  const isOurs = ({ metadata }: KubeObject) =>
    metadata.managedFields?.some((entry) => (entry as { manager?: string }).manager === fieldManager) === true;
  return (await labelled(api, project)).filter(({ object }) => isOurs(object));
}

/** Services that are no longer in the files keep running; what a remaining service no longer has is removed. */
export function leftOver({ objects }: Pick<Converted, 'objects'>, before: readonly Made[]): { stale: Made[]; orphans: Made[] } {
  const wanted = new Set(objects.map(keyOf));
  const services = new Set(objects.map(({ metadata }) => metadata.labels?.[serviceLabel]));
  const rest = before.filter(({ resource, object }) => !wanted.has(keyOf(object)) && resource !== r.persistentVolumeClaims);
  const isStale = ({ object: { metadata } }: Made) =>
    metadata.labels?.[serviceLabel] !== undefined && services.has(metadata.labels[serviceLabel]);
  return { stale: rest.filter(isStale), orphans: rest.filter((one) => !isStale(one)) };
}

/**
 * Writes all or, if the cluster refuses one of them, nothing. `instead`: what goes before, such as a Deployment that is now a StatefulSet.
 * `force`: also fields that others have changed.
 */
export async function applyAll(
  api: Api,
  { project, objects }: Converted,
  instead: readonly Made[],
  force: boolean,
): Promise<void> {
  const { client, namespace } = api;
  const present = await Promise.all(objects.map((object) => find(api, object)));
  const foreign = present.filter((object) => object && object.metadata.labels?.[projectLabel] !== project);
  if (foreign.length > 0) {
    const names = foreign.map((object) => keyOf(object!)).join(', ');
    const cure = 'choose another namespace with -n';
    throw new CliError('CommandFailed', `nothing was changed: namespace ${namespace} has ${names} of somebody else; ${cure}`);
  }
  const changed = objects.filter((object, index) => !isLargeEnough(object, present[index]));
  const write = (object: KubeObject, options: WriteOptions) =>
    client.patch(resourceOf(object), object.metadata.name, 'apply', object, { namespace, fieldManager, force, ...options });
  const refused: string[] = [];
  const replaced: KubeObject[] = [];
  const isFine = (object: KubeObject) =>
    write(object, { dryRun: true }).then(
      () => true,
      () => false,
    );
  for (const object of changed) {
    try {
      await write(object, { dryRun: true });
    } catch (error) {
      // The pods of a Job cannot be changed: a new one takes its place, if it would be accepted.
      const isChangedJob = object.kind === 'Job' && isReason(error, 'Invalid') && present[objects.indexOf(object)];
      if (isChangedJob && (await isFine(renamed(object)))) replaced.push(object);
      else refused.push(`${keyOf(object)}: ${errorMessage(error)}${isReason(error, 'Conflict') ? conflictCure : ''}`);
    }
  }
  if (refused.length > 0) throw new CliError('CommandFailed', `nothing was changed:\n${refused.join('\n')}`);
  await removeAll(api, [...instead, ...replaced.map((object) => ({ resource: r.jobs, object }))]);
  for (const object of changed) await write(object, {});
}

const renamed = (object: KubeObject): KubeObject => ({
  ...object,
  metadata: { ...object.metadata, name: `${object.metadata.name.slice(0, 50)}-next` },
});

const conflictCure = '; to overwrite it: --force-conflicts';

async function find({ client, namespace }: Api, object: KubeObject): Promise<KubeObject | undefined> {
  try {
    return { ...(await client.get(resourceOf(object), object.metadata.name, { namespace })), kind: object.kind };
  } catch (error) {
    if (isReason(error, 'NotFound')) return undefined;
    throw error;
  }
}

/** Volumes grow and never shrink, so one that somebody has made larger stays as it is. */
function isLargeEnough(wanted: KubeObject, present: KubeObject | undefined): boolean {
  if (wanted.kind !== 'PersistentVolumeClaim' || !present) return false;
  const [size, now] = [wanted, present].map(
    (claim) => (claim as PersistentVolumeClaim).spec?.resources?.requests?.storage ?? '0',
  );
  return compareQuantities(size!, now!) <= 0;
}

export async function removeAll({ client, namespace }: Api, made: readonly Made[]): Promise<void> {
  for (const { resource, object } of made) {
    const { name, uid } = object.metadata;
    await ifFound(
      client.delete(resource, name, { namespace, propagationPolicy: 'Background', ...(uid && { preconditions: { uid } }) }),
    );
  }
}
