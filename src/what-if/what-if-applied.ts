/**
 * Responds to `kontiki what-if apply`: applies manifests to a copy of the cluster behind the full API, creates the pods that
 * controllers would, and schedules them. Writes nothing.
 */

import { planQuota } from '../controllers/resource-quota/plan.ts';
import { keyOf } from '../machinery/client/informer-cache.ts';
import type { KubeObject, Pod } from '../machinery/kinds/types.ts';
import { inOrder } from '../machinery/manifests/order.ts';
import type { Manifest } from '../machinery/manifests/reading.ts';
import { countedResources } from '../machinery/pods/quota.ts';
import * as r from '../machinery/resources/resources.ts';
import { badRequest, type GroupResource, isReason, unless } from '../machinery/values/status.ts';
import { counted, listed, withoutPeriod } from '../machinery/values/words.ts';
import { claimKeysOf } from '../machinery/volumes/pod-claims.ts';
import { placementMessage } from '../scheduler/placement-messages.ts';
import { SchedulingSimulation, type SimulationOptions } from '../scheduler/simulation.ts';
import type { Outcome } from '../scheduler/trial.ts';
import { type Caller, limitConcurrency } from '../why/concurrency-limit.ts';
import { requireNodeImpactAccess } from '../why/rights.ts';
import { type NamespaceObjects, type Replacement, replacementOf } from './changed-workloads.ts';
import { claimsFor, type PlannedPod } from './new-pods.ts';
import { checkStarts, type StartOptions } from './start-problems.ts';
import { type AppliedObject, type Copy, type TriedManifest, tryManifest } from './tried-manifests.ts';
import { effectsOnNew, podOutcomesOf, textOf, type WhatIfResponse } from './what-if-response.ts';

/** A new pod that would get no node. */
export interface PendingPod {
  /** The file of its workload's manifest. */
  file: string;
  /** Its PVCs, as `NAMESPACE/NAME`. */
  claims: string[];
  obstacle: 'admission' | 'scheduler';
  why: string;
}

export interface AppliedResponse extends WhatIfResponse {
  objects: AppliedObject[];
  /** Only for an import. */
  pendingPods?: PendingPod[];
}

interface AppliedRequest extends Caller {
  manifests: readonly Manifest[];
  /** The namespace for objects that name none. */
  namespace: string;
  /** As `kontiki migrate import` creates them: in the given order, and without their unknown fields. */
  isImport?: boolean;
  copy: (signal: AbortSignal) => Promise<Copy>;
  signal: AbortSignal;
}

export type AppliedOptions = Omit<SimulationOptions, 'client'> & StartOptions;

const manifestsMax = 5_000;
/** More would take too long to try. */
const podsMax = 2_000;
const namedMax = 6;

export function whatIfApplied(options: AppliedOptions): (request: AppliedRequest) => Promise<AppliedResponse> {
  return limitConcurrency(async ({ manifests, namespace, isImport = false, copy, signal }) => {
    if (manifests.length > manifestsMax) throw badRequest(`too many objects: at most ${manifestsMax} can be simulated at once`);
    const cluster = await copy(signal);
    try {
      await requireNodeImpactAccess(cluster.caller, signal);
      return await new Attempt(cluster, options, signal).respond(manifests, namespace, isImport);
    } finally {
      cluster.close();
    }
  });
}

interface Rolled extends Replacement {
  name: string;
  file: string;
  after: KubeObject;
}

interface Stuck {
  of: Rolled;
  waiting: Pod[];
  why: string;
  fixes: string[];
}

class Attempt {
  readonly #copy: Copy;
  readonly #options: AppliedOptions;
  readonly #signal: AbortSignal;
  /** The manifest that each new pod comes from. */
  readonly #files = new Map<KubeObject, string>();
  readonly #refusedPods: PendingPod[] = [];

  constructor(copy: Copy, options: AppliedOptions, signal: AbortSignal) {
    this.#copy = copy;
    this.#options = options;
    this.#signal = signal;
  }

  async respond(manifests: readonly Manifest[], namespace: string, isImport: boolean): Promise<AppliedResponse> {
    const written: TriedManifest[] = [];
    const { clock } = this.#options;
    const trial = { copy: this.#copy, namespace, fieldManager: 'kubectl', isLenient: isImport, clock, signal: this.#signal };
    for (const manifest of isImport ? manifests : inOrder(manifests)) written.push(await tryManifest(manifest, trial));
    const rolled = await this.#replacements(written.filter(({ change }) => change === 'created' || change === 'changed'));
    const stuck = await this.#stuck(rolled);
    const progressing = rolled.filter((one) => !stuck.some(({ of }) => of === one));
    const ending = progressing.flatMap((one) => one.ending);
    const { made, refusals } = await this.#replace(progressing, ending);
    const lone = written.flatMap(({ resource, change, after }) =>
      resource?.kind === 'Pod' && change === 'created' && !(after as Pod).spec?.nodeName ? [after as Pod] : [],
    );
    const simulation = await this.#simulation();
    const pods = [...made, ...lone];
    const request = { ...this.#options, pods, nodes: simulation.nodes, client: this.#copy.system, signal: this.#signal };
    const { outcome, ...unstarted } = await checkStarts(await simulation.adding(pods, []), request);
    const placed = effectsOnNew(outcome, pods);
    const refused = written.filter(({ change }) => change === 'refused');
    const problems = [
      ...refused.map(({ object, why, file, line }) => `${object} would be rejected: ${why} (${file}:${line})`),
      ...stuck.map(({ of, why }) => `the rollout of ${of.name} would be stuck: ${why}`),
      ...refusals,
      ...placed.effects,
      ...unstarted.effects,
    ];
    const down = progressing.filter((one) => one.down > 0);
    const fixes = [...new Set([...stuck.flatMap((one) => one.fixes), ...placed.fixes])];
    const found = {
      about: `If ${sourceOf(manifests)} were applied now`,
      effects: [...summaryOf(written), ...problems, ...progressing.flatMap(rolloutText)],
      harm: problems.length > 0 || down.length > 0 ? ('some' as const) : ('none' as const),
      fixes,
    };
    const podOutcomes = [
      ...podOutcomesOf(outcome, () => 0),
      ...unstarted.fates,
      ...stuck.flatMap(({ waiting, why }) => waiting.map((pod) => ({ pod: keyOf(pod), fate: 'waits' as const, why }))),
      ...ending.map((pod) => ({
        pod: keyOf(pod),
        ...fromOf(pod),
        fate: 'ends' as const,
        why: 'it is replaced or scaled down',
      })),
    ];
    const objects = written.map(({ object, change, why, file, line }) => ({ object, change, ...(why && { why }), file, line }));
    const response = { ...found, objects, pods: podOutcomes, text: textOf(found, outcome, () => 0) };
    return isImport ? { ...response, pendingPods: this.#pendingPods(outcome, written) } : response;
  }

  #pendingPods({ homeless }: Outcome, written: readonly TriedManifest[]): PendingPod[] {
    const unschedulable = homeless.flatMap(({ pod, decision }): PendingPod[] => {
      const file = this.#files.get(pod) ?? written.find(({ after }) => after === pod)?.file;
      return file ? [{ file, claims: claimKeysOf(pod), obstacle: 'scheduler', why: placementMessage(decision).why }] : [];
    });
    return [...this.#refusedPods, ...unschedulable];
  }

  async #replacements(changed: readonly TriedManifest[]): Promise<Rolled[]> {
    const { system } = this.#copy;
    const signal = this.#signal;
    const nodes = (await system.list(r.nodes, { signal })).items;
    const known = new Map<string, NamespaceObjects>();
    const found: Rolled[] = [];
    for (const { resource, before, after, file } of changed) {
      const namespace = after?.metadata.namespace;
      if (!resource || !after || !namespace) continue;
      const around = known.get(namespace) ?? {
        nodes,
        pods: (await system.list(r.pods, { namespace, signal })).items,
        sets: (await system.list(r.replicaSets, { namespace, signal })).items,
      };
      known.set(namespace, around);
      const replacement = replacementOf(resource.kind, before, after, around);
      const { ending, starting } = replacement;
      if (ending.length + starting.length > 0)
        found.push({ ...replacement, after, file, name: `${namespace}/${after.metadata.name}` });
    }
    const count = found.reduce((sum, { starting }) => sum + starting.length, 0);
    if (count > podsMax) throw badRequest(`${count} pods would be created; at most ${podsMax} can be simulated`);
    return found;
  }

  /** Rollouts that keep all old pods until a first new one runs, which does not fit beside them. */
  async #stuck(rolled: readonly Rolled[]): Promise<Stuck[]> {
    const careful = rolled.filter(
      ({ surge = 0, starting: [first] }) => surge > 0 && !first?.pod.spec?.volumes?.some(isEphemeral),
    );
    if (careful.length === 0) return [];
    const simulation = await this.#simulation();
    const found: Stuck[] = [];
    for (const of of careful) {
      const first = of.starting.slice(0, of.surge);
      const { made, refusal } = await this.#create(of, first, true);
      const { homeless } = await simulation.adding(made, []);
      const waiting = homeless.filter(({ pod }) => made.includes(pod));
      if (waiting.length < made.length || (made.length === 0 && refusal === undefined)) continue;
      const { why, fixes } = waiting[0] ? placementMessage(waiting[0].decision) : { why: '', fixes: [] };
      const reason = waiting[0] ? `a new pod could not be scheduled while the old ones are running: ${why}` : (refusal ?? '');
      // Pending pods count towards quotas.
      found.push({ of, waiting: (await this.#create(of, first)).made, why: reason, fixes: [...fixes] });
    }
    return found;
  }

  /** Returns the new pods, and why the others were refused. */
  async #replace(rolled: readonly Rolled[], ending: readonly Pod[]): Promise<{ made: Pod[]; refusals: string[] }> {
    await this.#remove(ending);
    for (const namespace of new Set(rolled.map(({ after }) => after.metadata.namespace ?? ''))) await this.#recount(namespace);
    const all: Pod[] = [];
    const refusals: string[] = [];
    // Each rollout pod takes the space of a terminated one before any other pod can.
    for (const one of rolled.toSorted((a, b) => Number(b.ending.length > 0) - Number(a.ending.length > 0))) {
      const { made, refusal } = await this.#create(one, one.starting);
      all.push(...made);
      const missing = counted(one.starting.length - made.length, 'pod');
      if (refusal !== undefined) refusals.push(`${missing} of ${one.name} would not be created: ${refusal}`);
    }
    return { made: all, refusals };
  }

  /** Creates pods as controllers do, until the API refuses one. With `dryRun` they are not stored even in the copy. */
  async #create(
    { after, file }: Rolled,
    starting: readonly PlannedPod[],
    dryRun = false,
  ): Promise<{ made: Pod[]; refusal?: string }> {
    const { system } = this.#copy;
    const requestOptions = { namespace: after.metadata.namespace ?? '', dryRun, signal: this.#signal };
    const made: Pod[] = [];
    for (const plan of starting) {
      try {
        made.push(await system.create(r.pods, plan.pod, requestOptions));
      } catch (error) {
        if (!isReason(error, 'Forbidden') && !isReason(error, 'Invalid')) throw error;
        const why = withoutPeriod(error.message);
        const claims = claimKeysOf({ ...plan.pod, metadata: after.metadata } as Pod);
        this.#refusedPods.push({ file, claims, obstacle: 'admission', why });
        return { made, refusal: why };
      }
      this.#files.set(made.at(-1)!, file);
      const { name, uid = '' } = made.at(-1)!.metadata;
      // An earlier pod's PVC is reused.
      for (const claim of claimsFor(plan, name, uid))
        await unless('AlreadyExists', system.create(r.persistentVolumeClaims, claim, requestOptions));
    }
    return { made };
  }

  async #remove(pods: readonly Pod[]): Promise<void> {
    for (const { metadata } of pods) {
      const { name, namespace = '' } = metadata;
      await this.#copy.system.delete(r.pods, name, { namespace, gracePeriodSeconds: 0, signal: this.#signal });
    }
  }

  /** Recomputes quota usage, for ended pods and for new quotas. */
  async #recount(namespace: string): Promise<void> {
    const { system, kinds } = this.#copy;
    const signal = this.#signal;
    const ofStatus = { namespace, subresource: 'status', signal };
    for (const quota of (await system.list(r.resourceQuotas, { namespace, signal })).items) {
      const found = new Map<string, readonly KubeObject[]>();
      const idOf = ({ group, resource }: GroupResource) => `${group}/${resource}`;
      for (const of of countedResources(quota.spec?.hard ?? {})) {
        const kind = kinds().find(({ group, plural }) => group === of.group && plural === of.resource);
        if (!kind) continue;
        const resource = { ...of, version: kind.versions[0].name, kind: kind.kind, namespaced: true };
        found.set(idOf(of), (await system.list(resource, { namespace, signal })).items);
      }
      const { status } = planQuota(quota, (resource) => found.get(idOf(resource)) ?? [], this.#options.clock.wallMs());
      await system.patch(r.resourceQuotas, quota.metadata.name, 'merge', { status }, ofStatus);
    }
  }

  #simulation(): Promise<SchedulingSimulation> {
    return SchedulingSimulation.open({ ...this.#options, client: this.#copy.system }, this.#signal);
  }
}

function sourceOf(manifests: readonly Manifest[]): string {
  const files = [...new Set(manifests.map(({ file }) => file))];
  return files.length === 0 ? 'nothing' : listed(files, 'and', 3);
}

function summaryOf(written: readonly TriedManifest[]): string[] {
  const named = (change: AppliedObject['change'], text: string) => {
    const objects = written.filter((one) => one.change === change).map(({ object }) => object);
    return objects.length > 0 ? [`${listed(objects, 'and', namedMax)} would be ${text}`] : [];
  };
  const same = written.filter(({ change }) => change === 'unchanged').length;
  return [
    ...named('created', 'created'),
    ...named('changed', 'changed'),
    ...(same > 0 ? [`${counted(same, 'object')} would be unchanged`] : []),
  ];
}

function rolloutText({ name, ending, starting, down }: Rolled): string[] {
  if (ending.length === 0) return [];
  const pods = counted(ending.length, 'pod');
  if (starting.length === 0) return [`${pods} of ${name} would be terminated`];
  if (down === 0) return [`${pods} of ${name} would be replaced, each after its replacement is ready`];
  const all = down >= ending.length;
  return [`${pods} of ${name} would be replaced, ${all ? 'with downtime' : `with ${down} unavailable at a time`}`];
}

const isEphemeral = ({ ephemeral }: { ephemeral?: unknown }) => ephemeral !== undefined;
const fromOf = ({ spec }: Pod) => (spec?.nodeName ? { from: spec.nodeName } : {});
