/**
 * Starts one run of a container, from its image to the process. Steps that can fail because of the pod's spec come before the run is
 * recorded, so that a missing ConfigMap does not count as a restart. After that, every outcome belongs to the run.
 */

import { chmod, chown, mkdir, readFile, realpath, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Clock } from '../../../lib/clock.ts';
import { errorMessage } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logger.ts';
import { removeScratch } from '../../../lib/removal.ts';
import { composeOptionsOf } from '../../../machinery/pods/compose-options.ts';
import { qosClassOf } from '../../../machinery/pods/qos.ts';
import type { Container, Pod } from '../../../machinery/types.ts';
import type { AgentOptions } from '../../agent-options.ts';
import { AgentError, isAgentError, isExecutorAway } from '../../errors.ts';
import { findingOf } from '../../findings.ts';
import type { Cgroups } from '../../host/cgroups.ts';
import { lockedFlagsAt, unmountBelow } from '../../host/mounts.ts';
import { runtimeOperation } from '../../host/own-work.ts';
import type { CgroupLimits, Executor } from '../../host/types.ts';
import type { Image, ImageStore } from '../../images/types.ts';
import type { MachineNetwork } from '../../network/types.ts';
import { raiseBackOff } from '../../pod-facts/back-off.ts';
import { containerCgroupLimits, oomScoreAdjust, unthrottled } from '../../pod-facts/needs.ts';
import type { PodObjects } from '../../pod-facts/objects.ts';
import { mappingOf } from '../../pod-facts/own-users.ts';
import { ephemeralOf } from '../../pod-facts/pod-context.ts';
import type { PodEvents } from '../../pod-facts/pod-events.ts';
import type { FieldValues } from '../../pod-facts/pod-fields.ts';
import { containerId, isOwnEnd, type PodPaths, type RecordOf, type RunExit, type RunOf } from '../../pod-facts/record.ts';
import { resolveUser, type UserFiles, userByNumbers } from '../../pod-facts/user.ts';
import type { AppArmor } from '../../runtime/apparmor.ts';
import { containerCapabilities } from '../../runtime/capabilities.ts';
import { containerCommand } from '../../runtime/command.ts';
import {
  applyEdits,
  type ContainerEdits,
  cdiDevicesOf,
  type EditSource,
  editedVariables,
} from '../../runtime/container-edits.ts';
import { containerEnvironment } from '../../runtime/env.ts';
import { usersSeen, withHome } from '../../runtime/home.ts';
import { kernelSecurity } from '../../runtime/kernel-security.ts';
import { lxcfsMounts } from '../../runtime/lxcfs.ts';
import { hasRawText, withStarter } from '../../runtime/raw-text.ts';
import { readInRoot } from '../../runtime/root-path.ts';
import { namespacesOf } from '../../runtime/sandboxes.ts';
import type { SeccompProfiles } from '../../runtime/seccomp.ts';
import { bindMount, buildSpec, type HostDevice, type OciMount, type OciSpec } from '../../runtime/spec.ts';
import { startProgram } from '../../runtime/start-program.ts';
import type { PodRuntime, SandboxRequest, StartedContainer } from '../../runtime/types.ts';
import type { PodVolumes } from '../../volumes/pod-volumes.ts';
import type { CpuManager } from '../admission/cpu-manager.ts';
import { kernelHostnameOf, podMounts } from '../pod-files.ts';
import { awaitDependencies, chownFiles, deviceEdits } from './compose-options.ts';
import { type AnonymousVolumesContext, answerInspection, populateNamedVolumes, withAnonymousVolumes } from './compose-volumes.ts';
import { ContainerWaiting } from './container-waiting.ts';
import type { ImagePuller } from './image-puller.ts';
import { mountImageVolumes } from './image-volumes.ts';

type OwnRecord = RecordOf<'pods/containers/container-launch.ts'>;
type OwnRun = RunOf<'pods/containers/container-launch.ts'>;

/** Needed to release everything that a run holds on the machine. */
export interface ReleaseParts {
  executor: Executor;
  images: ImageStore;
  runtime: PodRuntime;
}

export interface LaunchParts extends ReleaseParts {
  options: Pick<AgentOptions, 'nodeName' | 'lxcfs'>;
  clock: Clock;
  events: PodEvents;
  logger: Logger;
  cgroups: Pick<Cgroups, 'version'>;
  /** The `CAP_…` names in this process's bounding set. */
  bounding: ReadonlySet<string>;
  seccomp: SeccompProfiles;
  appArmor: AppArmor;
  hostDevices(): Promise<HostDevice[]>;
  network: Pick<MachineNetwork, 'lend'>;
  cpuManager: CpuManager;
  /** Devices and all else that containers get from outside their pods' texts. */
  editSources: readonly EditSource[];
  machineMemoryBytes: number;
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
  /** Writes the record to disk. */
  save(): Promise<void>;
  signal: AbortSignal;
}

const configRetryMs = 10_000;
const targetRetryMs = 1_000;
const defaultTerminationPath = '/dev/termination-log';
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
  const wanted = { reference: container.image ?? '', policy: container.imagePullPolicy, fieldPath };
  awaitDependencies(composeOptionsOf(pod, container.name), container.name, record, clock.wallMs());
  const image = await context.puller.ensure(pod, wanted, signal);
  answerInspection(pod, image, clock.wallMs());
  const mapping = mappingOf(pod, record, context.paths);
  await mountImageVolumes({ pod, images: parts.images, puller: context.puller, mapping, signal }, container);
  const id = containerId(pod.metadata.uid!, container.name, attempt);
  const bundle = context.paths.bundle(container.name, attempt);
  const begun = record.containers[container.name]?.current;
  // An earlier start of this attempt was interrupted at an unknown point.
  if (begun?.state === 'creating') await releaseRun(context, container.name, begun);
  let spec: OciSpec;
  try {
    spec = await describe(context, container, attempt, image, id);
  } catch (error) {
    await unmountBelow(context.paths.subPathsOf(container.name, attempt), parts.executor);
    signal.throwIfAborted();
    if (error instanceof ContainerWaiting || isExecutorAway(error)) throw error;
    const message = errorMessage(error);
    const finding = findingOf(error);
    events.record(pod, 'Warning', 'Failed', `Error: ${message}`, fieldPath, finding);
    parts.logger.info({ pod: podLabel(pod), container: container.name, error }, "failed to create a container's configuration");
    const reason = finding?.type === 'command-missing' ? 'CreateContainerError' : 'CreateContainerConfigError';
    throw new ContainerWaiting(reason, message, clock.wallMs() + configRetryMs);
  }
  signal.throwIfAborted();
  let state = record.containers[container.name] ?? {};
  const previous = state.current;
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
  try {
    const { stdin = false, stdinOnce = false } = container;
    const logFile = context.paths.log(container.name, attempt);
    const handler = record.runtimeHandler;
    const podUid = pod.metadata.uid!;
    const facts = { id, podUid, pod, container, attempt, image, handler };
    const wanted = { ...facts, bundle, logFile, spec, stdin, stdinOnce };
    const created = await runtimeOperation('create_container', () => runtime.create(wanted));
    await parts.cpuManager.created(podUid, container.name, created.id);
    events.record(pod, 'Normal', 'Created', `Created container: ${container.name}`, fieldPath);
    const started = await runtimeOperation('start_container', () => created.start());
    noteStart(run, started);
    run.startedAtMs = clock.wallMs();
    events.record(pod, 'Normal', 'Started', `Started container ${container.name}`, fieldPath);
  } catch (error) {
    if (!isAgentError(error, 'ContainerStart')) throw error;
    events.record(pod, 'Warning', 'Failed', `Error: ${error.message}`, fieldPath);
    noteEnd(run, { code: startErrorCode, reason: 'StartError', message: error.message, finishedAtMs: clock.wallMs() });
    await releaseRun(context, container.name, run);
  }
  await context.save();
  await removeOldRun(context, container.name, attempt - 2);
}

/** Its program runs now. */
export function noteStart(run: OwnRun, { id, pid, start, runtime }: StartedContainer): void {
  run.state = 'running';
  run.id = id;
  if (runtime) run.runtime = runtime;
  run.pid = pid;
  run.pidStart = start;
}

/** `isReleased`: nothing of it is left on the machine. */
export function noteEnd(run: OwnRun, exit: RunExit, { isReleased = false } = {}): void {
  run.state = 'exited';
  run.exit = exit;
  if (isReleased) run.released = true;
}

/** The one of an image's names that the pod uses, in full. */
function referenceShown({ references }: Image, wanted: string): string {
  const forms = [wanted, `${wanted}:latest`];
  return references.find((full) => forms.some((form) => full === form || full.endsWith(`/${form}`))) ?? wanted;
}

/** Releases what an ended or failed run holds on the machine, once. Its bundle and log stay. Idempotent. */
export async function releaseRun(
  context: { parts: ReleaseParts; paths: PodPaths },
  container: string,
  run: OwnRun,
): Promise<void> {
  const { runtime, images, executor } = context.parts;
  if (run.released) return;
  if (run.state === 'creating') await runtime.abandon(context.paths.uid, run.id);
  else await runtimeOperation('remove_container', () => runtime.delete(run.id, context.paths.uid));
  await images.removeRoot(run.id);
  await unmountBelow(context.paths.subPathsOf(container, run.attempt), executor);
  // An interrupted run is created again under the same id.
  if (run.state === 'exited') run.released = true;
}

/** Logs are kept for the current and the previous run. */
async function removeOldRun({ paths }: LaunchContext, container: string, attempt: number): Promise<void> {
  if (attempt < 0) return;
  await removeScratch(paths.bundle(container, attempt));
  for (const suffix of ['', '.1']) await rm(paths.log(container, attempt) + suffix, { force: true });
}

async function describe(
  context: LaunchContext,
  container: Container,
  attempt: number,
  image: Image,
  id: string,
): Promise<OciSpec> {
  const { parts, pod, record, paths, objects, values } = context;
  const { options, events } = parts;
  const security = container.securityContext ?? {};
  const podSecurity = pod.spec?.securityContext ?? {};
  const mapping = mappingOf(pod, record, paths);
  const rootfs = await parts.images.mountRoot(id, image, mapping ? { mapping } : {});
  const compose = composeOptionsOf(pod, container.name);
  const edits = [...(await editsOf(context, container)), ...(await deviceEdits(pod, compose))];
  const netDevices = edits.flatMap(({ netDevices = [] }) => netDevices);
  await parts.network.lend(pod, paths.netns, netDevices);
  const environment = containerEnvironment({
    pod,
    container,
    imageEnv: image.config.env,
    hostname: kernelHostnameOf(pod, options.nodeName),
    sources: objects,
    values,
    file: await context.volumes.envFiles(pod, container),
    links: parts.serviceLinks(pod.metadata.namespace ?? '', pod.spec?.enableServiceLinks !== false),
  });
  const variables = editedVariables(environment.variables, edits);
  if (environment.skipped.length) {
    const message = `Keys [${environment.skipped.join(', ')}] were skipped since they are considered invalid environment variable names.`;
    events.record(pod, 'Warning', 'InvalidEnvironmentVariableNames', message);
  }
  const request = {
    imageUser: compose.user ?? image.config.user,
    groupNames: compose.groups ?? [],
    image: container.image ?? '',
    container: container.name,
    podLabel: podLabel(pod),
    runAsUser: security.runAsUser ?? podSecurity.runAsUser,
    runAsGroup: security.runAsGroup ?? podSecurity.runAsGroup,
    runAsNonRoot: security.runAsNonRoot ?? podSecurity.runAsNonRoot,
    supplementalGroups: podSecurity.supplementalGroups ?? [],
    strictGroups: podSecurity.supplementalGroupsPolicy === 'Strict',
    fsGroup: podSecurity.fsGroup,
  };
  const files = rootfs === undefined ? undefined : await userFilesIn(rootfs);
  if (!files && compose.user?.includes(':'))
    throw new AgentError('ContainerConfig', `a CRI runtime cannot look up the group of ${compose.user}; use its numeric ID`);
  const user = files ? resolveUser({ ...request, ...files }) : userByNumbers(request);
  const args = containerCommand(container, image.config, variables);
  const bundle = paths.bundle(container.name, attempt);
  await removeScratch(bundle);
  await mkdir(bundle, { recursive: true, mode: 0o700 });
  const terminationLog = join(bundle, 'termination-log');
  await writeFile(terminationLog, '');
  // The container's user may be anyone and must be able to write here, whatever the umask.
  await chmod(terminationLog, 0o666);
  if (mapping) await chown(terminationLog, mapping.firstId, mapping.firstId);
  const seeding: AnonymousVolumesContext = {
    pod,
    image,
    rootfs,
    firstId: mapping?.firstId ?? 0,
    directoryOf: (volume) => context.volumes.filesOf(pod, volume),
    executor: parts.executor,
    warn: (reason, message) => events.record(pod, 'Warning', reason, message, fieldPathOf(pod, container.name)),
    signal: context.signal,
  };
  const mounting = await withAnonymousVolumes(seeding, container);
  await populateNamedVolumes(seeding, container);
  await chownFiles(pod, compose, (volume) => context.volumes.folderOf(volume));
  const own = await context.volumes.containerMounts(pod, mounting, variables, paths.subPathsOf(container.name, attempt));
  const taken = new Set(own.map(({ destination }) => destination));
  const terminationPath = container.terminationMessagePath ?? defaultTerminationPath;
  const mounts = [
    ...(options.lxcfs ? await lxcfsMounts(options.lxcfs, taken) : []),
    ...podMounts(pod, paths, taken, security.readOnlyRootFilesystem === true),
    ...own,
    ...(terminationPath ? [bindMount(terminationLog, terminationPath, { readOnly: false })] : []),
  ];
  const qos = pod.status?.qosClass ?? qosClassOf(pod.spec!);
  const { add = [], drop = [] } = security.capabilities ?? {};
  const privileged = security.privileged === true;
  const capabilities = new Set(containerCapabilities({ privileged, add, drop }, parts.bounding));
  const wanted = security.seccompProfile ?? podSecurity.seccompProfile;
  const seccomp = privileged ? undefined : await parts.seccomp.filter(wanted, capabilities);
  const defaultAppArmorProfile = await parts.appArmor.defaultProfile();
  const described = buildSpec({
    pod,
    container,
    rootfs: rootfs ?? '',
    args,
    env: files ? withHome(variables, user.uid, await usersSeen(files.passwd, mounts)) : variables,
    cwd: container.workingDir || image.config.workingDir,
    user,
    namespaces: { ...namespacesOf(pod, paths), ...targetNamespace(context, container) },
    ...(mapping ? { firstUserId: mapping.firstId } : {}),
    mounts,
    limits: limitsOf(context, container),
    cgroupsPath: `${context.cgroupParent}/${id}`,
    cgroupVersion: parts.cgroups.version,
    hugePages: parts.hugePages,
    oomScoreAdj: oomScoreAdjust(qos, pod.spec!, container, parts.machineMemoryBytes),
    bounding: parts.bounding,
    hostDevices: privileged ? await parts.hostDevices() : [],
    volumeDevices: await context.volumes.containerDevices(pod, container),
    ...(defaultAppArmorProfile ? { defaultAppArmorProfile } : {}),
    selinux: kernelSecurity.selinux,
    ...(seccomp ? { seccomp } : {}),
  });
  const spec = await withRawVariables(applyEdits(described, edits), bundle);
  return mapping ? { ...spec, mounts: await withLockedFlags(spec.mounts) } : spec;
}

function limitsOf({ parts, pod, record }: LaunchContext, container: Container): CgroupLimits {
  const limits = containerCgroupLimits(container, pod.spec!);
  const processors = parts.cpuManager.processorsOf(pod.metadata.uid!, container.name);
  if (processors === undefined) return limits;
  return { ...(record.ownProcessors?.[container.name] ? unthrottled(limits) : limits), processors };
}

async function editsOf({ parts, pod, signal }: LaunchContext, container: Container): Promise<ContainerEdits[]> {
  const edits = (await Promise.all(parts.editSources.map((source) => source(pod, container, signal)))).flat();
  return [...edits, ...(await parts.runtime.cdiEdits(cdiDevicesOf(edits)))];
}

async function userFilesIn(rootfs: string): Promise<UserFiles> {
  const [passwd = '', group = ''] = await Promise.all(['/etc/passwd', '/etc/group'].map((path) => readInRoot(rootfs, path)));
  return { passwd, group };
}

/** Another runtime than the built-in one gets text: what is none in a variable is replaced. */
async function withRawVariables(spec: OciSpec, bundle: string): Promise<OciSpec> {
  if (!hasRawText(spec)) return spec;
  const { env, args } = spec.process;
  const asText = (text: string) => text.toWellFormed();
  if (!spec.root.path) return { ...spec, process: { ...spec.process, env: env.map(asText), args: args.map(asText) } };
  const file = join(bundle, 'start');
  await writeFile(file, startProgram(process.arch));
  await chmod(file, 0o755);
  return withStarter(spec, file);
}

/** The kernel does not allow other changes to a mount in a pod with its own user ids. */
async function withLockedFlags(mounts: OciMount[]): Promise<OciMount[]> {
  const table = await readFile('/proc/self/mountinfo', 'utf8');
  return Promise.all(
    mounts.map(async (mount) => {
      if (mount.type !== 'bind') return mount;
      const flags = lockedFlagsAt(table, await realpath(mount.source));
      return { ...mount, options: [...new Set([...mount.options, ...flags])] };
    }),
  );
}

/** A debug container can see the processes of another container; in a shared process namespace it sees all anyway. */
function targetNamespace({ pod, record, parts }: LaunchContext, { name }: Container): { pid?: string } {
  const target = ephemeralOf(pod.spec).find((container) => container.name === name)?.targetContainerName;
  if (!target || pod.spec?.shareProcessNamespace || pod.spec?.hostPID) return {};
  const run = record.containers[target]?.current;
  if (run?.state === 'running') return { pid: `/proc/${run.pid}/ns/pid` };
  const message = `unable to find target container "${target}": it is not running`;
  throw new ContainerWaiting('CreateContainerError', message, parts.clock.wallMs() + targetRetryMs);
}
