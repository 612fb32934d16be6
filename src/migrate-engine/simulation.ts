/** Runs a plan through the target's admission and scheduler, on a copy of its state, as `kontiki what-if apply` does. */
import { builtInKind } from '../history/restore/restored-object.ts';
import type { Api } from '../machinery/commands/api.ts';
import { customResourceDefinitions, pods } from '../machinery/resources/resources.ts';
import type { AppliedResponse, PendingPod } from '../what-if/what-if-applied.ts';
import { type Archive, type Entry, typeOf } from './archive.ts';
import { type ClaimUser, claimUsers, podSpecOf } from './claim-users.ts';
import { Placement } from './placement.ts';
import { creationsOf, type Plan, type PlanOptions, type Remark, type Target } from './plan-types.ts';
import { affectsScheduling, podsOfOperators, type Simulated, schedulingObjects, slim } from './simulated-objects.ts';
import { claimKeyOf } from './volume-plan.ts';

type RequestApi = Pick<Api, 'request'>;

interface Findings {
  refusals: Remark[];
  pending: PendingPod[];
}

/** The API takes 3 MiB and 5,000 objects. More is simulated in several requests, which do not see each other. */
const requestBytesMax = 2_800_000;
const requestObjectsMax = 5_000;
/** Then pods that still do not fit are reported. */
const roundsMax = 20;

/** Chooses the node of each volume, and adds its findings to the plan. */
export async function simulate(
  api: RequestApi,
  archive: Archive,
  target: Target,
  plan: Plan,
  options: PlanOptions,
): Promise<void> {
  const { entries } = archive;
  const placement = new Placement(plan.volumes, usersOfVolumes(plan, entries, target), target);
  let findings = await schedule(api, plan, entries);
  for (let round = 1; round < roundsMax; round++) {
    const unschedulable = findings.pending.filter(({ obstacle }) => obstacle === 'scheduler');
    if (!placement.reject(unschedulable.flatMap(({ claims }) => claims))) break;
    findings = await schedule(api, plan, entries);
  }

  const steps = new Set(plan.steps.map(({ title }) => title));
  for (const refusal of [...findings.refusals, ...(await admitOthers(api, plan))]) {
    const remarks = steps.has(refusal.object) ? plan.problems : plan.warnings;
    if (!remarks.some(({ object }) => object === refusal.object)) remarks.push(refusal);
  }
  placement.report(plan);
  reportPods(plan, findings.pending, target, options);
}

/** Only volumes on a node's disk tie pods to each other. */
function usersOfVolumes(plan: Plan, entries: readonly Entry[], target: Target): ClaimUser[] {
  const keys = new Set([...plan.volumes.map(({ source }) => source.key), ...target.volumes.map(claimKeyOf)]);
  const planned = plan.steps.filter(({ isAdoption }) => !isAdoption);
  const operated = podsOfOperators(plan, entries).map(({ object }) => ({ resource: pods, object }));
  return claimUsers([...planned, ...operated]).map((user) => ({ ...user, claims: user.claims.filter((key) => keys.has(key)) }));
}

/** A pod without data can be fixed later, at no cost. */
function reportPods(plan: Plan, pending: readonly PendingPod[], target: Target, options: PlanOptions): void {
  for (const [object, own] of Map.groupBy(pending, ({ file }) => file)) {
    const { obstacle, why } = own[0]!;
    const volumes = plan.volumes.filter(({ source }) => own.some(({ claims }) => claims.includes(source.key)));
    const message = `${obstacle === 'admission' ? 'a pod would be refused' : 'a pod would stay Pending'}: ${why}`;

    const mayWait = options.allowPending || (obstacle === 'scheduler' && needsDevicePlugin(plan, object, target));
    if (volumes.length === 0 || mayWait) {
      plan.warnings.push({ object, message });
    } else {
      const where = volumes.map(({ source, node }) => `${source.key} on ${node}`).join(', ');
      plan.problems.push({ object, message: `with ${where}, ${message}. To import it anyway, add --allow-pending` });
    }
  }
}

/** No node has the device yet. Its plugin usually arrives with the import. */
function needsDevicePlugin({ steps }: Plan, title: string, { nodes }: Target): boolean {
  const workload = steps.find((step) => step.title === title)?.object;
  const containers = (workload && podSpecOf(workload)?.containers) ?? [];
  const names = containers.flatMap(({ resources }) => Object.keys(resources?.limits ?? {}));
  return names.some((name) => name.includes('/') && !nodes.some(({ status }) => status?.allocatable?.[name]));
}

function schedule(api: RequestApi, plan: Plan, entries: readonly Entry[]): Promise<Findings> {
  const all = schedulingObjects(plan, entries);
  const byNamespace = Map.groupBy(all, ({ object }) => object.metadata.namespace);
  const common = byNamespace.get(undefined) ?? [];
  byNamespace.delete(undefined);
  return tryObjects(api, common, [...byNamespace.values()]);
}

/** Objects that need no more than their namespace and their CRD. */
async function admitOthers(api: RequestApi, plan: Plan): Promise<Remark[]> {
  const steps = creationsOf(plan);
  const namespaces = steps.filter(({ object }) => builtInKind(object) === 'Namespace');
  const refusals: Remark[] = [];

  for (const [type, group] of Map.groupBy(steps, ({ resource }) => typeOf(resource))) {
    const { resource, object } = group[0]!;
    const definitions = steps.filter(({ title }) => title === `${typeOf(customResourceDefinitions)}/${type}`);
    // preflight.ts has tried the others.
    if (affectsScheduling(object) || (!resource.namespaced && definitions.length === 0)) continue;

    const units = group.map((step) => [slim(step)]);
    refusals.push(...(await tryObjects(api, [...namespaces, ...definitions].map(slim), units)).refusals);
  }
  return refusals;
}

/** Each request has `common` and whole `units`. */
async function tryObjects(api: RequestApi, common: readonly Simulated[], units: readonly Simulated[][]): Promise<Findings> {
  const findings: Findings = { refusals: [], pending: [] };
  for (const batch of batchesOf(common, units)) {
    const manifests = batch.map(({ title, object }) => ({ object, file: title, line: 1 }));
    const { objects, pendingPods = [] } = await api.request<AppliedResponse>('POST', '/kontiki/what-if', {
      manifests,
      isImport: true,
    });

    const refused = objects.filter(({ change }) => change === 'refused');
    findings.refusals.push(...refused.map(({ file, why = '' }) => ({ object: file, message: why })));
    findings.pending.push(...pendingPods);
  }
  return findings;
}

function* batchesOf(common: readonly Simulated[], units: readonly Simulated[][]): Generator<Simulated[]> {
  const sizeOf = (objects: readonly Simulated[]) => Buffer.byteLength(JSON.stringify(objects));
  let batch = [...common];
  let bytes = sizeOf(common);

  for (const unit of units) {
    const isFull = bytes + sizeOf(unit) > requestBytesMax || batch.length + unit.length > requestObjectsMax;
    if (isFull && batch.length > common.length) {
      yield batch;
      batch = [...common];
      bytes = sizeOf(common);
    }
    batch.push(...unit);
    bytes += sizeOf(unit);
  }
  yield batch;
}
