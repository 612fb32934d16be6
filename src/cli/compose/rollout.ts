/** Waits for a project's services, and reports how they are. */

import { setTimeout as passed } from 'node:timers/promises';
import type { Converted } from '../../compose/convert.ts';
import { retry } from '../../lib/async/retry.ts';
import type { KubeObject, Pod, Service } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import type { Api } from '../client/api-access.ts';
import { CliError } from '../terminal/errors.ts';
import { say, textTable } from '../terminal/output.ts';
import { withProgress } from '../terminal/progress.ts';
import { stderr, type TextOutput } from '../terminal/streams.ts';
import { ifAllowed } from './allowance.ts';
import { podsOf } from './containers.ts';
import { diagnosisOf, lastLinesOf } from './diagnosis.ts';
import { failedChecks, HealthWatch } from './health-watch.ts';
import { outageRetry } from './outage.ts';
import { keyOf, labelled, serviceOf, workloadKinds } from './project-objects.ts';
import { type Unpublished, unpublished } from './published-ports.ts';
import { failingContainers, failuresOf, isReady, isStuck, onlyCrashesRemain, type Progress, progressOf } from './readiness.ts';
import { downServices, healthyServices, isDue, isRenewed, isReplacing, Uptimes } from './stages.ts';
import {
  adoptionWarnings,
  exposureWarnings,
  gatedServices,
  runningTrials,
  unreachableServices,
  withholdingHints,
} from './withholding.ts';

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
  signal?: AbortSignal;
  limitMs: number;
  output: TextOutput;
}

/** Throws CliError unless all become ready, after printing the causes and logs. */
export async function awaitRollout(api: Api, wanted: Wanted, applied: Applied, waiting: Waiting): Promise<void> {
  let state: State = { progress: [], ports: [], pods: [], services: [], unwritten: [] };
  const ready = waitReady(api, wanted, { ...applied, ...waiting }, (now) => {
    state = now;
  });
  await withProgress(() => state.progress.map(({ name, ready, wanted }) => `${name} ${ready}/${wanted}`).join(', '), ready);
  if (state.progress.length + state.ports.length > 0) await report(api, state, waiting.output);
  if (state.unwritten.length > 0)
    throw new CliError('NotReady', `the dependencies of ${state.unwritten.map(serviceOf).join(', ')} are not met`);

  const warnings = [...adoptionWarnings(state.services), ...exposureWarnings(state.services)];
  if (applied.staged) for (const warning of warnings) say(warning, stderr);
}

/** Throws CliError unless the ports of these Services are published. */
export async function awaitPorts(api: Api, project: string, objects: KubeObject[], waiting: Waiting): Promise<void> {
  if (objects.length === 0) return;
  await awaitRollout(api, { project, objects, awaitedServices: [] }, { podsBefore: [], formerPods: [] }, waiting);
}

interface State {
  progress: Progress[];
  ports: Unpublished[];
  pods: Pod[];
  services: Service[];
  unwritten: readonly KubeObject[];
}

const pollMs = 1_000;
/** A pod of the former version may be stuck until its successor has replaced it, and a port may be about to become free. */
const stuckMsMin = 10_000;
/** Services that are ready when the time is over are still watched for this long, and then count as good. */
const settlingMsMax = 20_000;

/** Waits until all are ready and published, one cannot become so, or the time is over. */
async function waitReady(
  api: Api,
  { project, objects, awaitedServices, healthTimings = new Map() }: Wanted,
  { health, limitMs, formerPods, podsBefore, staged, mustStayUp, signal }: Applied & Waiting,
  onState: (state: State) => void,
): Promise<void> {
  const keys = new Set(objects.map(keyOf));
  const wereHealthy = mustStayUp ? healthyServices(podsBefore) : [];
  const needsHealth = (workload: KubeObject) => health || wereHealthy.includes(serviceOf(workload) ?? '');
  const read = () =>
    Promise.all([
      labelled(api, project, workloadKinds),
      podsOf(api, project),
      unpublished(api, objects),
      servicesOf(api, project),
    ]);
  const uptimes = new Uptimes(podsBefore);
  const notAmong = (others: readonly Pod[]) => (pod: Pod) => !others.some(({ metadata }) => metadata.uid === pod.metadata.uid);
  const watch = new HealthWatch(healthTimings, (container) => failedChecks(api, container));
  let end = performance.now() + limitMs;
  let unwritten = staged?.unwritten ?? [];
  let trials = new Map<string, number>();
  let stuckSince = new Map<string, number>();

  while (true) {
    signal?.throwIfAborted();
    const [made, allPods, ports, services] = await retry({ ...outageRetry(), signal }, read);
    const pods = allPods.filter(notAmong(formerPods));
    const written = made
      .map(({ object }) => object)
      .filter((object) => keys.has(keyOf(object)) && !unwritten.some((one) => keyOf(one) === keyOf(object)));
    const progress = written.map((object) => progressOf(object, pods, { health: needsHealth(object), awaited: awaitedServices }));
    onState({ progress, ports, pods, services, unwritten });
    if (progress.flatMap(failuresOf).length > 0) return;

    const newPods = pods.filter(notAmong(podsBefore));
    for (const workload of written.filter((one) => isRenewed(one, pods, newPods)))
      await retry({ ...outageRetry(), signal }, async () => staged?.onHealthy(workload));

    const unreachable = unreachableServices(services, pods);
    const due = unwritten.filter((workload) => isDue(workload, { written, unwritten, pods, unreachable }));
    for (const workload of due) await retry({ ...outageRetry(), signal }, () => staged!.write(workload));
    unwritten = unwritten.filter((workload) => !due.includes(workload));
    if (due.length > 0) continue;

    const now = performance.now();
    const own = pods.filter((pod) => progress.some(({ name }) => name === serviceOf(pod)));
    const isSettled = uptimes.observe(own, now) && !written.some((object) => needsHealth(object) && isReplacing(object, pods));
    const areReady = progress.every(isReady) && ports.length === 0 && unwritten.length === 0;
    if (areReady && (isSettled || !mustStayUp)) return;

    const { starting, unhealthy } = await retry({ ...outageRetry(), signal }, () => watch.observe(newPods, now));
    // With --detach, the timeout is for starting containers. Their health checks say how long they may take then.
    const isSlow = starting.some((pod) => wereHealthy.includes(serviceOf(pod) ?? ''));
    if (!health && isSlow) end = Math.max(end, now + stuckMsMin);

    // A service that needs a caller loses the time of its trial, and may crash in it.
    const running = runningTrials(services, own);
    trials = new Map([...trials, ...running]);
    const trialMs = [...trials.values()].reduce((sum, ms) => sum + ms, 0);
    if (now >= end + trialMs + (areReady ? settlingMsMax : 0)) return;
    if (onlyCrashesRemain(progress, newPods, running.size > 0 ? 1 : 0)) return;

    // Without the gate, a slow service has until the timeout. A check may also need a service that is still on trial.
    const judged = running.size > 0 ? [] : gatedServices(services).filter((name) => wereHealthy.includes(name));
    const stuck = [
      ...downServices(progress, pods, unhealthy).filter((name) => judged.includes(name)),
      ...own.filter(isStuck).map(({ metadata }) => metadata.uid ?? ''),
      ...ports.filter(({ problem }) => problem).map(({ name }) => name),
    ];
    stuckSince = new Map(stuck.map((key) => [key, stuckSince.get(key) ?? now]));
    if ([...stuckSince.values()].some((since) => now - since >= stuckMsMin)) return;
    await passed(pollMs);
  }
}

async function servicesOf(api: Api, project: string): Promise<Service[]> {
  const found = (await ifAllowed(labelled(api, project, [r.services]))) ?? [];
  return found.map(({ object }) => object as Service);
}

async function report(api: Api, { progress, ports, pods, services }: State, output: TextOutput): Promise<void> {
  const rows = progress.map(({ name, ready, wanted, exited }) => {
    const exits = exited.map(({ service, exitCode }) => `${service === name ? '' : `${service} `}exited (${exitCode})`);
    return [name, `${ready}/${wanted}`, [...new Set(exits)].join(', ')];
  });
  if (rows.length > 0) output.write(textTable([['SERVICE', 'READY', ''], ...rows]));

  const failures = progress.flatMap(failuresOf).map(({ service, exitCode }) => {
    return `${service} exited with code ${exitCode}, and its restart policy leaves it so`;
  });
  // Others may only be waiting for the one that has failed.
  const late = failures.length > 0 ? [] : progress.filter((one) => !isReady(one));
  for (const { object, name } of [...progress.filter((one) => failuresOf(one).length > 0), ...late]) {
    const { text, log } = await diagnosisOf(api, object);
    output.write(`\n${text}`);
    const unshown = failingContainers(pods, name).filter(
      ({ pod, service }) => log?.pod !== pod.metadata.name || log.container !== service,
    );
    for (const container of unshown) output.write(`\n${await lastLinesOf(api, container)}`);
  }

  const problems = [...new Set(failures), ...(late.length > 0 ? [`${late.map(({ name }) => name).join(', ')} not ready`] : [])];
  for (const { name, problem } of ports) {
    if (problem || failures.length === 0)
      problems.push(`the ports of the Service ${name} are not published: ${problem ?? 'it has no external address yet'}`);
  }
  if (problems.length > 0) throw new CliError('NotReady', [...problems, ...withholdingHints(services, pods)].join('\n'));
}
