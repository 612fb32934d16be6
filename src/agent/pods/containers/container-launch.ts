/**
 * Starts one run of a container, from its image to the process. Steps that can fail because of the pod's spec come before the run is
 * recorded, so that a missing ConfigMap does not count as a restart. After that, every outcome belongs to the run.
 */

import { isExecutorUnavailable } from '../../../host/errors.ts';
import type { Executor } from '../../../host/executor.ts';
import type { Image, ImageStore } from '../../../images/index.ts';
import { errorMessage, ignoring } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import type { Container, Pod } from '../../../machinery/kinds/types.ts';
import { runtimeOperation } from '../../../machinery/metrics/agent-metrics.ts';
import { composeOptionsOf } from '../../../machinery/pods/compose-options.ts';
import type { PodEvents } from '../../../machinery/pods/pod-events.ts';
import type { NodeNetwork } from '../../../network/index.ts';
import type { AgentOptions } from '../../agent-options.ts';
import type { Cgroups } from '../../cgroups/cgroups.ts';
import { isAgentError } from '../../errors.ts';
import { noLease } from '../../fencing/lease-gate.ts';
import { findingOf } from '../../findings.ts';
import type { NodeLayout } from '../../layout/node-layout.ts';
import { raiseBackOff } from '../../pod-facts/back-off.ts';
import type { PodObjects } from '../../pod-facts/objects.ts';
import type { FieldValues } from '../../pod-facts/pod-fields.ts';
import { containerId, isOwnEnd, type PodPaths, type RecordOf, type RunExit, type RunOf } from '../../pod-facts/record.ts';
import { mappingOf } from '../../pod-facts/user-namespaces.ts';
import type { AppArmor } from '../../runtime/apparmor.ts';
import type { EditSource } from '../../runtime/container-edits.ts';
import type { SeccompProfiles } from '../../runtime/seccomp.ts';
import type { HostDevice, OciSpec } from '../../runtime/spec.ts';
import type { PodRuntime, SandboxRequest, StartedContainer } from '../../runtime/types.ts';
import type { PodVolumes } from '../../volumes/pod-volumes.ts';
import type { CpuManager } from '../admission/cpu-manager.ts';
import type { ComposeRoots } from './compose-roots.ts';
import { awaitDependencies, respondToInspection } from './compose-waits.ts';
import { ContainerWaiting } from './container-waiting.ts';
import type { ImagePuller } from './image-puller.ts';
import { mountImageVolumes } from './image-volumes.ts';

type OwnRecord = RecordOf<'pods/containers/container-launch.ts'>;
type OwnRun = RunOf<'pods/containers/container-launch.ts'>;

/** What releasing a run's host resources needs. */
export interface ReleaseParts {
  executor: Executor;
  images: ImageStore;
  composeRoots: Pick<ComposeRoots, 'release' | 'restore'>;
  runtime: PodRuntime;
  unmountBelow(dir: string): Promise<void>;
}

export interface LaunchParts extends ReleaseParts {
  prepareSpec(context: LaunchContext, container: Container, attempt: number, image: Image, id: string): Promise<OciSpec>;
  removeOldRun(paths: PodPaths, container: string, attempt: number): Promise<void>;
  layout: Pick<NodeLayout, 'addContainer' | 'addRun'>;
  options: Pick<AgentOptions, 'nodeName' | 'lxcfs' | 'apiSocket'>;
  clock: Clock;
  events: PodEvents;
  logger: Logger;
  cgroups: Pick<Cgroups, 'version'>;
  /** The `CAP_…` names in this process's bounding set. */
  bounding: ReadonlySet<string>;
  seccomp: SeccompProfiles;
  appArmor: AppArmor;
  hostDevices(): Promise<HostDevice[]>;
  network: Pick<NodeNetwork, 'lend'>;
  cpuManager: CpuManager;
  /** Sources of devices and other container edits from outside the pod spec. */
  editSources: readonly EditSource[];
  nodeMemoryBytes: number;
  nodeInUserNamespace?: boolean;
  /** The sizes of huge pages that can be limited for containers. */
  hugePages: readonly string[];
  /** Environment variables for the services in a namespace. */
  serviceLinks(namespace: string, all: boolean): ReadonlyMap<string, string>;
}

export interface LaunchContext extends Omit<SandboxRequest, 'hostname'> {
  parts: LaunchParts;
  volumes: PodVolumes;
  objects: PodObjects;
  puller: ImagePuller;
  values: FieldValues;
  /** False while the pod needs the node's lease, and that is not certain. */
  mayStart(): boolean;
  /** Resolves when a client has attached to the container. */
  awaitClient(): Promise<void>;
  /** Writes the record to disk. */
  save(): Promise<void>;
  signal: AbortSignal;
}

const configRetryMs = 10_000;
const leaseRetryMs = 500;
const startErrorCode = 128;

/** `spec.containers{name}`, for events. */
export function fieldPathOf(pod: Pod, container: string): string {
  const lists = ['initContainers', 'ephemeralContainers'] as const;
  const list = lists.find((candidate) => pod.spec?.[candidate]?.some(({ name }) => name === container));
  return `spec.${list ?? 'containers'}{${container}}`;
}

/** NAME_NAMESPACE(UID), as in messages. */
export function podLabel(pod: Pod): string {
  return `${pod.metadata.name}_${pod.metadata.namespace}(${pod.metadata.uid})`;
}

/** Rejects with ContainerWaiting when the container cannot start now. Otherwise the record has a run, running or exited. */
export async function launchContainer(context: LaunchContext, container: Container, attempt: number): Promise<void> {
  const { parts, pod, signal } = context;
  const record: OwnRecord = context.record;
  const { events, clock, runtime } = parts;
  const fieldPath = fieldPathOf(pod, container.name);
  const previous = record.containers[container.name]?.current;
  const firstRunOf = previous ? undefined : container.name;
  const wanted = { reference: container.image ?? '', policy: container.imagePullPolicy, fieldPath, firstRunOf };
  awaitDependencies(composeOptionsOf(pod, container.name), container.name, record, clock.wallMs());
  const id = containerId(pod.metadata.uid!, container.name, attempt);
  // An earlier start of this attempt was interrupted at an unknown point.
  if (previous?.state === 'creating') await releaseRun(context, container.name, previous);
  const pull = () => context.puller.ensure(pod, wanted, signal);
  const image = await parts.composeRoots.restore({ pod, container, id, previous, pull, signal });
  respondToInspection(pod, image, clock.wallMs());
  const mapping = mappingOf(pod, record, context.paths);
  await mountImageVolumes({ pod, images: parts.images, puller: context.puller, firstRunOf, mapping, signal }, container);
  const bundle = context.paths.bundle(container.name, attempt);
  let spec: OciSpec;
  try {
    spec = await parts.prepareSpec(context, container, attempt, image, id);
  } catch (error) {
    await parts.unmountBelow(context.paths.subPathsOf(container.name, attempt));
    signal.throwIfAborted();
    if (error instanceof ContainerWaiting || isExecutorUnavailable(error)) throw error;
    const message = errorMessage(error);
    const finding = findingOf(error);
    events.record(pod, 'Warning', 'Failed', `Error: ${message}`, fieldPath, finding);
    parts.logger.info({ pod: podLabel(pod), container: container.name, error }, "failed to create a container's configuration");
    const reason = finding?.type === 'command-missing' ? 'CreateContainerError' : 'CreateContainerConfigError';
    throw new ContainerWaiting(reason, message, clock.wallMs() + configRetryMs);
  }
  signal.throwIfAborted();
  let state = record.containers[container.name] ?? {};
  if (previous?.state === 'exited') {
    const isOther = previous.wantedImage !== container.image;
    if (isOther) state = { ...state, backOffMs: undefined, backOffRaisedAtMs: undefined };
    else if (isOwnEnd(previous)) state = { ...state, ...raiseBackOff(state, previous.exit!.finishedAtMs, clock.wallMs()) };
    state = { ...state, last: previous };
  }
  const run: OwnRun = {
    id,
    attempt,
    image: referenceShown(image, container.image ?? ''),
    imageId: image.digests[0] ?? image.id,
    wantedImage: container.image ?? '',
    state: 'creating',
    startedAtMs: clock.wallMs(),
    stopSignal: composeOptionsOf(pod, container.name).stopSignal || image.config.stopSignal || 'SIGTERM',
    resources: container.resources ?? {},
    ...(spec.root.path ? { user: spec.process.user } : {}),
    ...(container.lifecycle?.postStart ? { inPostStart: true } : {}),
  };
  record.containers = { ...record.containers, [container.name]: { ...state, current: run } };
  await context.save();
  await parts.layout.addContainer(record, container.name);
  try {
    const { stdin = false, stdinOnce = false } = container;
    const logFile = context.paths.log(container.name, attempt);
    const handler = record.runtimeHandler;
    const podUid = pod.metadata.uid!;
    const facts = { id, podUid, pod, container, attempt, image, handler };
    const awaitsAttach = stdin && composeOptionsOf(pod, container.name).awaitsAttach;
    const wanted = { ...facts, bundle, logFile, spec, stdin, stdinOnce, awaitsAttach };
    const created = await runtimeOperation('create_container', () => runtime.create(wanted));
    await parts.cpuManager.created(podUid, container.name, created.id);
    events.record(pod, 'Normal', 'Created', `Created container: ${container.name}`, fieldPath);
    if (awaitsAttach) await context.awaitClient();
    // The steps before may have outlasted the lease. The next launch replaces this run.
    if (!context.mayStart()) throw new ContainerWaiting(noLease.reason, noLease.message, clock.wallMs() + leaseRetryMs);
    const started = await runtimeOperation('start_container', () => created.start());
    noteStart(run, started);
    run.startedAtMs = clock.wallMs();
    await parts.layout.addRun(pod, container.name, run);
    events.record(pod, 'Normal', 'Started', `Started container ${container.name}`, fieldPath);
  } catch (error) {
    if (!isAgentError(error, 'ContainerStart')) throw error;
    events.record(pod, 'Warning', 'Failed', `Error: ${error.message}`, fieldPath);
    noteEnd(run, { code: startErrorCode, reason: 'StartError', message: error.message, finishedAtMs: clock.wallMs() });
    await releaseRun(context, container.name, run);
  }
  await context.save();
  await parts.removeOldRun(context.paths, container.name, attempt - 2);
}

/** Records that the run's process has started. */
export function noteStart(run: OwnRun, { id, pid, start, runtime }: StartedContainer): void {
  run.state = 'running';
  run.id = id;
  if (runtime) run.runtime = runtime;
  run.pid = pid;
  run.pidStart = start;
}

/** `isReleased`: nothing of the run is left on the host. */
export function noteEnd(run: OwnRun, exit: RunExit, { isReleased = false } = {}): void {
  run.state = 'exited';
  run.exit = exit;
  if (isReleased) run.released = true;
}

/** The fully qualified image name that matches the pod's reference. */
function referenceShown({ references }: Image, wanted: string): string {
  const forms = [wanted, `${wanted}:latest`];
  return references.find((full) => forms.some((form) => full === form || full.endsWith(`/${form}`))) ?? wanted;
}

/** Releases the host resources of an exited or failed run, once. Its bundle and log stay. Idempotent. */
export async function releaseRun(
  context: { parts: ReleaseParts; paths: PodPaths },
  container: string,
  run: OwnRun,
): Promise<void> {
  const { runtime, composeRoots } = context.parts;
  if (run.released) return;
  if (run.state === 'creating') await runtime.abandon(context.paths.uid, run.id);
  else await runtimeOperation('remove_container', () => runtime.delete(run.id, context.paths.uid));
  await composeRoots.release(context.paths.uid, container, run.id);
  // A busy one does not hold up the next run, which has its own. The pod's teardown waits for it.
  await context.parts.unmountBelow(context.paths.subPathsOf(container, run.attempt)).catch(ignoring('StillMounted'));
  // An interrupted run is created again under the same id.
  if (run.state === 'exited') run.released = true;
}
