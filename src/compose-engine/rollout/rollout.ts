/** Waits for a project's services, and reports how they are. */
import type { Converted } from '../../compose/convert.ts';
import { delay } from '../../lib/time/clock.ts';
import type { KubeObject, Pod, ReplicaSet, Service } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import { runsOnVolume } from '../../machinery/workloads/compose-release.ts';
import { ifAllowed } from '../project/allowance.ts';
import { containersIn, podsOf } from '../project/containers.ts';
import { revisionsOf } from '../project/current-version.ts';
import { despiteOutage } from '../project/outage.ts';
import { counterpart, keyOf, labelled, serviceOf, workloadKinds } from '../project/project-objects.ts';
import { type Unpublished, unpublished } from '../project/published-ports.ts';
import { type Api, EngineError, type Session } from '../session.ts';
import type { Excuses } from './excuses.ts';
import { failedChecks, HealthWatch } from './health-watch.ts';
import { failuresOf, isReady, isStarting, isStuck, onlyCrashesRemain, type Progress, progressOf } from './readiness.ts';
import { warnOfRefusedVolumes } from './refused-volumes.ts';
import { downServices, healthyServices, isDue, isRenewed, isReplacing, Uptimes } from './stages.ts';
import { unreachableServices, withholdingHints } from './withholding.ts';

type Wanted = Pick<Converted, 'project' | 'objects' | 'awaitedServices'> & Partial<Pick<Converted, 'healthTimings'>>;

export interface Applied {
  podsBefore: readonly Pod[];
  /** Those that are on their way out. */
  formerPods: readonly Pod[];
  /** Workloads that are written only when their dependencies are met, so that the old version serves until then. */
  staged?: {
    unwritten: readonly KubeObject[];
    write(workload: KubeObject): Promise<void>;
    /** Called repeatedly while the workload has new pods, and all are healthy. */
    onHealthy(workload: KubeObject): Promise<void>;
  };
}

export interface Waiting {
  /** Whether containers must be healthy, or only run. */
  health: boolean;
  /** Whether new containers must stay up for a while, and services that were healthy must be so again. */
  mustStayUp?: boolean;
  /** A first deployment has nothing to return to, so crashing services have until the timeout. */
  isFirst?: boolean;
  /** These services are waited for only while they are starting. */
  excuses?: Excuses | undefined;
  /** Excused services that are waited for until the timeout. */
  awaited?: readonly string[];
  signal?: AbortSignal;
  limitMs: number;
}

interface State {
  written: KubeObject[];
  unwritten: readonly KubeObject[];
  progress: Progress[];
  /** The part of `progress` that is not ready, and fails nothing. */
  excused: Progress[];
  ports: Unpublished[];
  pods: Pod[];
  services: Service[];
}

/** Throws EngineError 'NotReady' unless all become ready or are excused, after reporting the causes and logs. */
export async function awaitRollout(api: Session, wanted: Wanted, applied: Applied, waiting: Waiting): Promise<void> {
  let progress: Progress[] = [];
  const activity = () => progress.map(({ name, ready, wanted }) => `${name} ${ready}/${wanted}`).join(', ');
  const state = await api.reporter.during(
    activity,
    waitReady(api, wanted, { ...applied, ...waiting }, (now) => (progress = now)),
  );

  await report(api, state);
  const { unwritten, written, pods } = state;
  if (unwritten.length > 0)
    throw new EngineError('NotReady', `the dependencies of ${unwritten.map(serviceOf).join(', ')} are not met`);

  const isStalled = (one: KubeObject) => waiting.excuses?.[serviceOf(one)!] && !healthyServices(pods).includes(serviceOf(one)!);
  for (const one of written.filter(({ kind }) => kind === 'Deployment').filter(isStalled))
    await stopOldVersions(api, wanted.project, one);
}

/** As Docker's `up --wait`: throws EngineError 'NotReady' unless all services become healthy, with no excuses. */
export async function awaitHealth(api: Session, wanted: Wanted, limitMs: number, signal: AbortSignal): Promise<void> {
  const { project, awaitedServices: awaited } = wanted;
  const read = () => Promise.all([labelled(api, project, workloadKinds), podsOf(api, project)]);
  const [made, podsBefore] = await despiteOutage(api, read, signal);

  const objects = made
    .map(({ object }) => object)
    .filter((one) => counterpart(wanted.objects, one) && !isReady(progressOf(one, podsBefore, { health: true, awaited })));
  if (objects.length > 0)
    await awaitRollout(api, { ...wanted, objects }, { podsBefore, formerPods: [] }, { health: true, limitMs, signal });
}

/** A rolling update keeps the old pods until a new one is ready, even if those are not. */
async function stopOldVersions(api: Api, project: string, { metadata }: KubeObject): Promise<void> {
  const sets = ((await ifAllowed(labelled(api, project, [r.replicaSets]))) ?? []).map(({ object }) => object);
  const own = revisionsOf(metadata.uid, sets) as ReplicaSet[];

  for (const old of own.slice(1).filter(({ spec }) => spec?.replicas))
    await ifAllowed(
      api.client.patch(r.replicaSets, old.metadata.name, 'merge', { spec: { replicas: 0 } }, { namespace: api.namespace }),
    );
}

const pollMs = 1_000;
/** A pod of the former version may be stuck until its successor has replaced it, and a port may be about to become free. */
const stuckMsMin = 10_000;
/** Services that are ready when the time is over are still watched for this long, and then count as good. */
const settlingMsMax = 20_000;

/** Waits until all are ready and published, one cannot become so, or the time is over. */
async function waitReady(
  api: Session,
  { project, objects, awaitedServices, healthTimings = new Map() }: Wanted,
  { health, limitMs, formerPods, podsBefore, staged, mustStayUp, isFirst, excuses = {}, awaited = [], signal }: Applied & Waiting,
  onProgress: (progress: Progress[]) => void,
): Promise<State> {
  const { clock } = api;
  const keys = new Set(objects.map(keyOf));
  const wereHealthy = mustStayUp ? healthyServices(podsBefore) : [];
  const needsHealth = (workload: KubeObject) => health || wereHealthy.includes(serviceOf(workload) ?? '');
  const notAmong = (others: readonly Pod[]) => (pod: Pod) => !others.some(({ metadata }) => metadata.uid === pod.metadata.uid);
  const mayFail = (pod: Pod) => excuses[serviceOf(pod)!] !== 'down';
  const persistently = <T>(request: () => Promise<T>) => despiteOutage(api, request, signal);
  const read = () =>
    Promise.all([
      labelled(api, project, workloadKinds),
      podsOf(api, project),
      unpublished(api, objects),
      servicesOf(api, project),
    ]);

  const uptimes = new Uptimes(podsBefore);
  const watch = new HealthWatch(healthTimings, (container) => failedChecks(api, container));
  let end = clock.monotonicMs() + limitMs;
  let unwritten = staged?.unwritten ?? [];
  let stuckSince = new Map<string, number>();
  const refusedVolumes = new Set<string>();

  while (true) {
    signal?.throwIfAborted();
    const [made, allPods, allPorts, services] = await persistently(read);
    const now = clock.monotonicMs();
    const pods = allPods.filter(notAmong(formerPods));
    const newPods = pods.filter(notAmong(podsBefore));
    const written = made
      .map(({ object }) => object)
      .filter((one) => keys.has(keyOf(one)) && !unwritten.some((other) => keyOf(other) === keyOf(one)));
    const progress = written.map((object) => progressOf(object, pods, { health: needsHealth(object), awaited: awaitedServices }));
    const { starting, unhealthy } = await persistently(() => watch.observe(pods, now));
    onProgress(progress);
    await persistently(() => warnOfRefusedVolumes(api, pods, refusedVolumes));

    // With --detach, the timeout is for starting containers. Their health checks say how long they may take then.
    const isSlow = starting.filter(notAmong(podsBefore)).some((pod) => wereHealthy.includes(serviceOf(pod) ?? ''));
    if (!health && isSlow) end = Math.max(end, now + stuckMsMin);

    const mayStillStart = (pod: Pod) =>
      clock.wallMs() - Date.parse(pod.metadata.creationTimestamp!) < limitMs &&
      !unhealthy.includes(pod) &&
      isStarting(pod, healthTimings);
    const excused = progress.filter((one) => {
      const containers = pods.filter((pod) => serviceOf(pod) === one.name).flatMap(containersIn);
      const runs = containers.length > 0 && containers.every(({ status, exitCode }) => status?.state?.running || exitCode === 0);
      if (isReady(one) || !(excuses[one.name] === 'down' || (excuses[one.name] && runs))) return false;

      const own = allPods.filter((pod) => serviceOf(pod) === one.name);
      const isAwaited = awaited.includes(one.name) ? own.some((pod) => isStarting(pod)) : own.some(mayStillStart);
      return now >= end || failuresOf(one).length > 0 || (one.hasNewPod && !isAwaited);
    });
    const excusedNames = excused.map(({ name }) => name);
    const judged = progress.filter((one) => !excused.includes(one));
    const ports = allPorts.filter(({ service }) => !excusedNames.includes(service));
    const state = { written, unwritten, progress, excused, ports, pods, services };
    if (judged.flatMap(failuresOf).length > 0) return state;

    for (const workload of written.filter((one) => isRenewed(one, pods, newPods)))
      await persistently(async () => staged?.onHealthy(workload));

    const stage = { written, unwritten, pods, unreachable: unreachableServices(services, pods), excused: excusedNames };
    const due = unwritten.filter((workload) => isDue(workload, stage));
    for (const workload of due) await persistently(() => staged!.write(workload));
    unwritten = unwritten.filter((workload) => !due.includes(workload));
    if (due.length > 0) continue;

    const own = pods.filter((pod) => judged.some(({ name }) => name === serviceOf(pod)));
    const isSettling = (object: KubeObject) =>
      needsHealth(object) && !excusedNames.includes(serviceOf(object)!) && isReplacing(object, pods);
    const isSettled = uptimes.observe(own, now) && !written.some(isSettling);
    const areReady = judged.every(isReady) && ports.length === 0 && unwritten.length === 0;
    if ((areReady && (isSettled || !mustStayUp)) || now >= end + (areReady ? settlingMsMax : 0)) return state;
    if (!isFirst && onlyCrashesRemain(judged, newPods.filter(mayFail))) return state;

    // A service that may be converting its data has until the timeout.
    const failsEarly = (name: string) =>
      wereHealthy.includes(name) && !own.some((pod) => serviceOf(pod) === name && runsOnVolume(pod));
    const stuck = [
      ...downServices(judged, pods, unhealthy.filter(notAmong(podsBefore))).filter(failsEarly),
      ...own
        .filter(mayFail)
        .filter(isStuck)
        .map(({ metadata }) => metadata.uid ?? ''),
      ...ports.filter(({ problem }) => problem).map(({ name }) => name),
    ];
    stuckSince = new Map(stuck.map((key) => [key, stuckSince.get(key) ?? now]));
    if ([...stuckSince.values()].some((since) => now - since >= stuckMsMin)) return state;
    await delay(clock, pollMs);
  }
}

async function servicesOf(api: Api, project: string): Promise<Service[]> {
  const found = (await ifAllowed(labelled(api, project, [r.services]))) ?? [];
  return found.map(({ object }) => object as Service);
}

async function report({ reporter }: Session, { progress, excused, ports, pods, services }: State): Promise<void> {
  const rows = progress.map(({ name, ready, wanted, exited }) => {
    const exits = exited.map(({ service, exitCode }) => `${service === name ? '' : `${service} `}exited (${exitCode})`);
    return [name, `${ready}/${wanted}`, [...new Set(exits)].join(', ')];
  });
  if (rows.length > 0) reporter.table([['SERVICE', 'READY', ''], ...rows]);

  const judged = progress.filter((one) => !excused.includes(one));
  const exited = judged.filter((one) => failuresOf(one).length > 0);
  // Others may only be waiting for the one that has failed.
  const late = exited.length > 0 ? [] : judged.filter((one) => !isReady(one));
  for (const { object, name } of [...excused, ...exited, ...late]) await reporter.explain(object, name, pods);
  for (const { name } of excused)
    reporter.warn(`warning: ${name} is NOT READY; that does not fail this release, which has not made it worse`);

  const problems = exited
    .flatMap(failuresOf)
    .map(({ service, exitCode }) => `${service} exited with code ${exitCode}, and its restart policy leaves it so`);
  if (late.length > 0) problems.push(`${late.map(({ name }) => name).join(', ')} not ready`);
  for (const { name, problem } of ports) {
    if (problem || exited.length === 0)
      problems.push(`the ports of the Service ${name} are not published: ${problem ?? 'it has no external address yet'}`);
  }
  if (problems.length > 0)
    throw new EngineError('NotReady', [...new Set(problems), ...withholdingHints(services, pods)].join('\n'));
}
