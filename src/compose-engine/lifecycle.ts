/** `kontiki compose stop`, `start` and `restart`. They act on what is deployed, and apply no change of the files. */

import type { KubeObject } from '../machinery/kinds/types.ts';
import * as r from '../machinery/resources/resources.ts';
import { refuseUninspected } from './planning/data-in-containers.ts';
import { awaitPodsGone, containersIn, type Deployed, podsOf } from './project/containers.ts';
import { finishHandovers, keepFiles } from './project/kept-files.ts';
import { isPodOf, labelled, type Made, removeAll, serviceOf, servicesIn, workloadKinds } from './project/project-objects.ts';
import { dependenciesOf, inStartOrder, withRestartedDependents } from './project/start-order.ts';
import { hasFinished, isStopped, rerunJob, startWorkload, stopWorkload } from './project/workload-state.ts';
import { awaitRollout } from './rollout/rollout.ts';
import { EngineError, failed, type Session } from './session.ts';

type Step = (api: Session, project: string, workloads: readonly Made[], limitMs: number) => Promise<void>;

const commandOf =
  (select: typeof workloadsOf, ...steps: Step[]) =>
  async (api: Session, deployed: Deployed, limitMs: number): Promise<void> => {
    for (const step of steps) await step(api, deployed.project, await select(api, deployed), limitMs);
  };

export const stop = commandOf(workloadsOf, stopAll);
export const start = commandOf(workloadsOf, startAll);
export const restart = commandOf(restartedWorkloadsOf, stopAll, startAll);

async function restartedWorkloadsOf(api: Session, deployed: Deployed): Promise<Made[]> {
  const named = (await workloadsOf(api, deployed)).map(({ object }) => object);
  const all = await labelled(api, deployed.project, workloadKinds);
  const objects = all.map(({ object }) => object);
  const services = withRestartedDependents(named, objects).map(serviceOf);
  return all.filter(({ object }) => services.includes(serviceOf(object)));
}

async function workloadsOf(api: Session, { project, services, files }: Deployed): Promise<Made[]> {
  const all = await labelled(api, project, workloadKinds);
  const unknown = services.find((name) => !all.some(({ object }) => servicesIn(object).includes(name)));
  if (all.length === 0 || unknown)
    throw failed(`${unknown ?? project} is not deployed in namespace ${api.namespace}; run kontiki compose up`);
  if (services.length === 0) {
    const inFiles = files?.objects.flatMap(servicesIn);
    return all.filter(({ object }) => !inFiles || inFiles.includes(serviceOf(object)!));
  }

  const named = all.filter(({ object }) => servicesIn(object).some((name) => services.includes(name)));
  const split = named.map(({ object }) => servicesIn(object)).find((members) => members.some((name) => !services.includes(name)));
  if (split) throw new EngineError('Usage', `nothing was changed: ${split.join(', ')} share a pod; name all of them`);
  return named;
}

async function stopAll(api: Session, project: string, workloads: readonly Made[], limitMs: number): Promise<void> {
  const running = workloads.filter(({ object }) => !hasFinished(object));
  refuseUninspected(running);
  await keepFiles(
    api,
    project,
    running.map(({ object }) => object),
  );
  for (const workload of running) await stopWorkload(api, workload);

  const services = running.map(({ object }) => serviceOf(object)!);
  const areGone = await api.reporter.during('stopping', awaitPodsGone(api, project, services, limitMs));
  if (!areGone) throw failed('some pods are still terminating; the services stay stopped until kontiki compose start');
  for (const service of services) api.reporter.info(`stopped ${service}`);
}

async function startAll(api: Session, project: string, workloads: readonly Made[], limitMs: number): Promise<void> {
  const objects = workloads.map(({ object }) => object);
  const podsBefore = await podsOf(api, project);
  const exited = podsBefore
    .filter((pod) => objects.some((object) => serviceOf(object) === serviceOf(pod)))
    .filter((pod) => containersIn(pod).some(({ exitCode }) => exitCode !== undefined));

  const isIdle = (object: KubeObject) => hasFinished(object) || isStopped(object) || exited.some((pod) => isPodOf(pod, object));
  await keepFiles(api, project, objects.filter(isIdle));

  const applied = { podsBefore, formerPods: exited };
  const waiting = { health: false, limitMs };
  // A failed dependency must not leave the others stopped.
  const failures: unknown[] = [];
  const met = new Set<string>();
  for (const object of inStartOrder(objects)) {
    // The cluster does not hold back a version that has run.
    for (const { name, state } of dependenciesOf(object)) {
      if (failures.length > 0) break;
      if (met.has(`${name} ${state}`)) continue;
      const awaited = objects.filter(({ metadata }) => metadata.name === name);
      const awaitedServices = state === 'completed' ? awaited.flatMap(servicesIn) : [];
      const goal = { ...waiting, health: state !== 'started' };
      await awaitRollout(api, { project, objects: awaited, awaitedServices }, applied, goal).catch((error: unknown) =>
        failures.push(error),
      );
      met.add(`${name} ${state}`);
    }

    const workload = workloads.find((one) => one.object === object)!;
    if (hasFinished(object)) await rerunJob(api, workload);
    else await startWorkload(api, workload);

    const own = exited.filter((pod) => serviceOf(pod) === serviceOf(object)).map((pod) => ({ resource: r.pods, object: pod }));
    await removeAll(api, own);
  }
  if (failures.length > 0) throw failures[0];

  await awaitRollout(api, { project, objects, awaitedServices: [] }, applied, waiting);
  await finishHandovers(api, project);
}
