import { dirname } from 'node:path';
import type { Executor } from '../../host/executor.ts';
import { readOptional, writeAtomic } from '../../host/linux/durable-file.ts';
import { unmountBelow } from '../../host/linux/file-systems/mounts.ts';
import { type NodeImages, openImages } from '../../images/index.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { removeScratch } from '../../lib/removal.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { AgentOptions } from '../agent-options.ts';
import type { Cgroups } from '../cgroups/cgroups.ts';
import { endpointFile, leaveRuntime } from '../cri/leave-runtime.ts';
import { type Cri, openCri } from '../cri/open-cri.ts';
import { isAgentError } from '../errors.ts';
import { listPods, readRecord } from '../pod-facts/linux/record-files.ts';
import { type PodPaths, type PodRecord, podPaths } from '../pod-facts/record.ts';
import { ContainerRuntime } from '../runtime/container-runtime.ts';

export interface RuntimeContext {
  options: AgentOptions;
  executor: Executor;
  cgroups: Cgroups;
  clock: Clock;
  logger: Logger;
}

export interface ChosenRuntime extends NodeImages {
  /** The configured CRI runtime. Unset: the built-in runtime. */
  cri?: Cri;
  /** Explains why the previous runtime still runs the pods. */
  notice?: string;
}

const builtIn = 'the built-in runtime';

export async function chooseRuntime(context: RuntimeContext): Promise<ChosenRuntime> {
  const { dataDir, nodeName, runtimeEndpoint: wanted = '' } = context.options;
  const file = endpointFile(dataDir);
  const former = (await readOptional(file)) ?? '';
  if (former === wanted) return open(context, wanted);
  const left = await presentPods(dataDir);
  if (left.some(isDrained)) {
    const [now, next] = [former || builtIn, wanted || builtIn];
    const fix = `kubectl drain ${nodeName} --ignore-daemonsets --delete-emptydir-data, then restart Kontiki on this node`;
    return { ...(await open(context, former)), notice: `Pods still run on ${now}; to switch to ${next}: ${fix}` };
  }
  try {
    await retire(context, former, left);
  } catch (error) {
    if (!isAgentError(error, 'RuntimeAway')) throw error;
    // After a drain the runtime may already be gone, with no pods left in it.
    if (left.length > 0) {
      const fix = `start it, then restart Kontiki; if it was uninstalled, delete ${file} instead`;
      const notice = `Containers remain in the runtime at ${former}, which is unreachable: ${fix}`;
      return { ...(await open(context, former)), notice };
    }
  }
  await writeAtomic(file, wanted);
  return open(context, wanted);
}

async function open({ options, executor, clock, logger }: RuntimeContext, endpoint: string): Promise<ChosenRuntime> {
  if (!endpoint) return openImages({ ...options, executor, clock, logger });
  const cri = await openCri({ ...options, endpoint, executor, clock, logger });
  return { cri, images: cri.images, disk: () => cri.images.disk() };
}

/** The records of pods that have not ended. */
async function presentPods(dataDir: string): Promise<PodRecord[]> {
  const uids = await listPods(dataDir);
  // The pod manager reports records that it cannot read, and removes their pods.
  const records = await Promise.all(uids.map((uid) => readRecord(podPaths(dataDir, uid).state).catch(() => undefined)));
  return records.filter((record) => record !== undefined && !record.ended) as PodRecord[];
}

const isDrained = ({ pod, static: isStatic }: PodRecord): boolean =>
  !isStatic && !pod.metadata.ownerReferences?.some(({ kind }) => kind === 'DaemonSet');

/** Stops these pods' containers. To the next runtime the node then looks freshly rebooted. */
async function retire(context: RuntimeContext, endpoint: string, pods: readonly PodRecord[]): Promise<void> {
  const { options, executor } = context;
  const all = pods.map(({ pod }) => podPaths(options.dataDir, pod.metadata.uid!));
  if (endpoint) {
    const [problem] = await leaveRuntime(options.dataDir);
    if (problem) throw problem;
  } else if (all.length > 0) await endBuiltIn(context, all);
  for (const { netns, shm } of all) {
    for (const dir of [dirname(netns), shm]) {
      await unmountBelow(dir, executor, { isPrivate: true });
      await removeScratch(dir);
    }
  }
}

async function endBuiltIn(context: RuntimeContext, pods: readonly PodPaths[]): Promise<void> {
  const runtime = new ContainerRuntime({ ...context, ...context.options });
  await runtime.prepare();
  const { images } = await open(context, '');
  for (const { dir } of pods) for (const id of await runtime.deleteBelow(dir)) await images.removeRoot(id);
}
