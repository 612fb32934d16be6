/** Reads the target of an import, and finds what would stop it. Changes nothing. */
import { existsSync } from 'node:fs';
import { statfs } from 'node:fs/promises';
import { hostname } from 'node:os';
import type { RestoreStep } from '../history/client/restore-plan.ts';
import type { Client } from '../machinery/client/client.ts';
import type { Api } from '../machinery/commands/api.ts';
import { usageError } from '../machinery/commands/errors.ts';
import type { KubeObject, Node } from '../machinery/kinds/types.ts';
import { isReady } from '../machinery/objects/conditions.ts';
import * as r from '../machinery/resources/resources.ts';
import { disabledBuiltIns } from '../machinery/settings/built-ins.ts';
import { type RuledSettings, settingsName } from '../machinery/settings/cluster-settings.ts';
import { ifFound, isReason, StatusError } from '../machinery/values/status.ts';
import { readableBytes } from '../machinery/values/words.ts';
import { localVolumeOf } from '../machinery/volumes/local.ts';
import { largeTemporaryDir } from '../restore-engine/volume/image.ts';
import { type Archive, isImported, type OpenArchive, titleOf, typeOf } from './archive.ts';
import { discover } from './discovery.ts';
import { filesOf } from './parts.ts';
import { usedBytesOf } from './placement.ts';
import { isServed, planImport } from './plan.ts';
import { creationsOf, type Plan, type PlanOptions, type Target } from './plan-types.ts';
import { simulate } from './simulation.ts';
import { imageFileOf } from './volume-image.ts';

type TargetApi = Pick<Api, 'client' | 'request'>;

export async function checkedPlan(api: TargetApi, opened: OpenArchive, options: PlanOptions): Promise<Plan> {
  const target = await readTarget(api, opened.archive);
  const plan = planImport(opened.archive, target, options);
  await checkFiles(opened, plan);
  await checkObjects(api.client, target, plan);
  await simulate(api, opened.archive, target, plan, options);
  warnOfFreeSpace(target, plan);
  return plan;
}

function warnOfFreeSpace({ freeBytes }: Target, { volumes, warnings }: Plan): void {
  const largestImage = Math.max(0, ...volumes.map(({ usedBytes }) => usedBytes));
  for (const [node, own] of Map.groupBy(volumes, (volume) => volume.node)) {
    if (!node) continue;
    const warn = (message: string) => warnings.push({ object: `nodes/${node}`, message });
    const free = freeBytes.get(node);

    if (free === undefined) warn('it does not report its free disk space');
    else if (node === hostname().toLowerCase() && usedBytesOf(own) + largestImage > free)
      warn('its disk may not hold an unpacked volume beside its own volumes: make sure that TMPDIR is on another disk');
  }
}

async function readTarget(api: TargetApi, archive: Archive): Promise<Target> {
  const { entries } = archive;
  const { client } = api;
  const { resources, isKontiki } = await discover(api);
  if (!isKontiki) throw usageError('the target is not a Kontiki cluster: check KUBECONFIG, or name it with --kubeconfig');

  const objects = new Map<string, KubeObject>();
  for (const resource of new Map(entries.map(({ resource }) => [typeOf(resource), resource])).values()) {
    if (!isServed({ resources }, resource)) continue;
    for (const object of (await client.list(resource)).items) objects.set(titleOf({ resource, object }), object);
  }

  const { items: nodes } = await client.list(r.nodes);
  const { items: volumes } = await client.list(r.persistentVolumes);
  const settings = await ifFound(client.get(r.clusterSettings, settingsName));
  return {
    resources,
    objects,
    nodes,
    freeBytes: await freeBytesOf(api, nodes.filter(isReady)),
    volumes: volumes.filter((one) => isImported(one, archive) && localVolumeOf(one) && one.status?.phase !== 'Released'),
    classes: (await client.list(r.storageClasses)).items,
    foreignServices: (await client.list(r.services)).items.filter((service) => !isImported(service, archive)),
    hasLoadBalancer: !disabledBuiltIns(settings?.spec?.builtIns).includes('load-balancer'),
    pool: (settings?.spec as RuledSettings | undefined)?.loadBalancer?.addresses ?? [],
  };
}

async function freeBytesOf(api: TargetApi, nodes: readonly Node[]): Promise<Map<string, number>> {
  type Summary = { node?: { fs?: { availableBytes?: number } } };
  const free = new Map<string, number>();
  for (const { metadata } of nodes) {
    // The plan warns if such a node gets a volume.
    const summary = await api
      .request<Summary>('GET', `/api/v1/nodes/${metadata.name}/proxy/stats/summary`)
      .catch(() => undefined);
    const bytes = summary?.node?.fs?.availableBytes;
    if (bytes !== undefined) free.set(metadata.name, bytes);
  }
  return free;
}

async function checkFiles(opened: OpenArchive, { volumes, problems, warnings }: Plan): Promise<void> {
  for (const planned of volumes) {
    const { claim: object, volume } = planned.source;
    const missing = filesOf(opened, volume.metadata.name).find((file) => !existsSync(file));
    if (missing) problems.push({ object, message: `${missing} is missing: copy the whole export` });

    const image = imageFileOf(opened.archive, planned);
    const { bavail, bsize } = await statfs(largeTemporaryDir());
    if (planned.usedBytes <= bavail * bsize || existsSync(image)) continue;

    // The import deletes an unfinished image first, which may free enough.
    const remarks = existsSync(`${image}.partial`) ? warnings : problems;
    const need = `unpacking it needs ${readableBytes(planned.usedBytes)} in ${largeTemporaryDir()}`;
    remarks.push({ object, message: `${need}: set TMPDIR to a directory with more free space` });
  }
}

async function checkObjects(client: Client, target: Target, plan: Plan): Promise<void> {
  for (const step of creationsOf(plan).filter(({ resource }) => isServed(target, resource))) {
    const hasNamespace = !step.resource.namespaced || target.objects.has(`namespaces/${step.object.metadata.namespace}`);
    const strictError = await dryRun(client, step, hasNamespace, true);
    if (!strictError) continue;

    const error = await dryRun(client, step, hasNamespace, false);
    if (error) plan.problems.push({ object: step.title, message: error.message });
    else plan.warnings.push({ object: step.title, message: `fields are dropped: ${strictError.message}` });
  }
}

/** Returns the refusal. Without its namespace, an object can still be validated in `default`. */
async function dryRun(client: Client, step: RestoreStep, hasNamespace: boolean, strict: boolean): Promise<Error | undefined> {
  const { resource, object } = step;
  const metadata = hasNamespace ? object.metadata : { ...object.metadata, namespace: 'default' };
  try {
    await client.create(resource, { ...object, metadata }, { dryRun: true, strict });
    return undefined;
  } catch (error) {
    if (!(error instanceof StatusError) || isReason(error, 'ServiceUnavailable')) throw error;
    if (isReason(error, 'Invalid') || isReason(error, 'BadRequest')) return error;

    // The simulation judges the others, together with their namespace.
    return !resource.namespaced && isReason(error, 'Forbidden') ? error : undefined;
  }
}
