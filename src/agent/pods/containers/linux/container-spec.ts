/** Builds the OCI bundle of a container's run. */
import { chmod, chown, mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { kernelSecurity } from '../../../../host/kernel-security.ts';
import type { Image } from '../../../../images/index.ts';
import { removeScratch } from '../../../../lib/removal.ts';
import type { Container } from '../../../../machinery/kinds/types.ts';
import { composeOptionsOf } from '../../../../machinery/pods/compose-options.ts';
import { qosClassOf } from '../../../../machinery/pods/qos.ts';
import type { CgroupLimits } from '../../../cgroups/types.ts';
import { AgentError } from '../../../errors.ts';
import { rotatedFiles } from '../../../pod-facts/linux/log-rotation.ts';
import { containerCgroupLimits, oomScoreAdjust, unthrottled } from '../../../pod-facts/needs.ts';
import { ephemeralOf } from '../../../pod-facts/pod-context.ts';
import type { PodPaths } from '../../../pod-facts/record.ts';
import { resolveUser, type UserFiles, userByNumbers } from '../../../pod-facts/user.ts';
import { mappingOf } from '../../../pod-facts/user-namespaces.ts';
import { capabilityRequest, containerCapabilities } from '../../../runtime/capabilities.ts';
import { containerCommand } from '../../../runtime/command.ts';
import { applyEdits, type ContainerEdits, cdiDevicesOf, editedVariables } from '../../../runtime/container-edits.ts';
import { containerEnvironment } from '../../../runtime/env.ts';
import { executable } from '../../../runtime/executable.ts';
import { usersSeen, withHome } from '../../../runtime/home.ts';
import { lxcfsMounts } from '../../../runtime/lxcfs.ts';
import { hasRawText, withStarter } from '../../../runtime/raw-text.ts';
import { readInRoot } from '../../../runtime/root-path.ts';
import { namespacesOf } from '../../../runtime/sandboxes.ts';
import { bindMount, buildSpec, type OciSpec, wantsDefaultAppArmor } from '../../../runtime/spec.ts';
import { kernelHostnameOf, podMounts } from '../../pod-files.ts';
import { fieldPathOf, type LaunchContext, podLabel } from '../container-launch.ts';
import { ContainerWaiting } from '../container-waiting.ts';
import { chownFiles, deviceEdits } from './compose-options.ts';
import { type AnonymousVolumesContext, populateNamedVolumes, withAnonymousVolumes } from './compose-volumes.ts';
import { declaredVolumeMounts } from './declared-volumes.ts';
import { mountsKeepingFlags, withSourceFlags } from './mount-flags.ts';
import { propagationWarnings } from './mount-propagation.ts';

const targetRetryMs = 1_000;
const defaultTerminationPath = '/dev/termination-log';

/** Logs are kept for the current and the previous run. */
export async function removeOldRun(paths: PodPaths, container: string, attempt: number): Promise<void> {
  if (attempt < 0) return;
  await removeScratch(paths.bundle(container, attempt));
  const log = paths.log(container, attempt);
  for (const file of [log, ...(await rotatedFiles(log))]) await rm(file, { force: true });
}

/** Mounts the root and the volumes of a run, and returns its OCI spec. */
export async function prepareSpec(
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
  await chownFiles(pod, compose, (volume) => context.volumes.dirOf(volume));
  const own = await context.volumes.containerMounts(pod, mounting, variables, paths.subPathsOf(container.name, attempt));
  for (const message of await propagationWarnings(container, own, paths.dir)) seeding.warn('MountNotShared', message);
  const taken = new Set(own.map(({ destination }) => destination));
  const terminationPath = container.terminationMessagePath ?? defaultTerminationPath;
  const mounts = [
    ...(options.lxcfs ? await lxcfsMounts(options.lxcfs, taken) : []),
    ...podMounts(pod, paths, taken, security.readOnlyRootFilesystem === true),
    ...own,
    ...(terminationPath ? [bindMount(terminationLog, terminationPath, { readOnly: false })] : []),
  ];
  const qos = pod.status?.qosClass ?? qosClassOf(pod.spec!);
  const privileged = security.privileged === true;
  const capabilities = new Set(containerCapabilities(capabilityRequest(pod, container), parts.bounding));
  const wanted = security.seccompProfile ?? podSecurity.seccompProfile;
  const seccomp = privileged ? undefined : await parts.seccomp.filter(wanted, capabilities);
  const defaultAppArmorProfile = wantsDefaultAppArmor(pod, container) ? await parts.appArmor.defaultProfile() : undefined;
  const volumesDir = parts.images.volumesDir?.(id);
  const declared = volumesDir ? await declaredVolumeMounts(seeding, volumesDir, mounts) : [];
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
    mounts: [...declared, ...mounts],
    limits: limitsOf(context, container),
    cgroupsPath: `${context.cgroupParent}/${id}`,
    cgroupVersion: parts.cgroups.version,
    hugePages: parts.hugePages,
    oomScoreAdj: oomScoreAdjust(qos, pod.spec!, container, parts.nodeMemoryBytes),
    bounding: parts.bounding,
    nodeInUserNamespace: parts.nodeInUserNamespace,
    hostDevices: privileged ? await parts.hostDevices() : [],
    volumeDevices: await context.volumes.containerDevices(pod, container),
    ...(defaultAppArmorProfile ? { defaultAppArmorProfile } : {}),
    selinux: kernelSecurity.selinux,
    ...(seccomp ? { seccomp } : {}),
  });
  const spec = await withRawVariables(applyEdits(described, edits), bundle);
  if (rootfs === undefined) return spec;

  // In a user namespace, the kernel forbids clearing the flags of any mount.
  const keeping = mapping ? spec.mounts : mountsKeepingFlags(pod, container, spec.mounts);
  return { ...spec, mounts: await withSourceFlags(spec.mounts, keeping, paths.dir) };
}

function limitsOf({ parts, pod, record }: LaunchContext, container: Container): CgroupLimits {
  const limits = containerCgroupLimits(container, pod.spec!);
  const cpus = parts.cpuManager.cpusOf(pod.metadata.uid!, container.name);
  if (cpus === undefined) return limits;
  return { ...(record.ownProcessors?.[container.name] ? unthrottled(limits) : limits), cpus };
}

async function editsOf({ parts, pod, signal }: LaunchContext, container: Container): Promise<ContainerEdits[]> {
  const edits = (await Promise.all(parts.editSources.map((source) => source(pod, container, signal)))).flat();
  return [...edits, ...(await parts.runtime.cdiEdits(cdiDevicesOf(edits)))];
}

async function userFilesIn(rootfs: string): Promise<UserFiles> {
  const [passwd = '', group = ''] = await Promise.all(['/etc/passwd', '/etc/group'].map((path) => readInRoot(rootfs, path)));
  return { passwd, group };
}

/** Other runtimes than the built-in one take only text, so invalid UTF-8 in a variable is replaced. */
async function withRawVariables(spec: OciSpec, bundle: string): Promise<OciSpec> {
  if (!hasRawText(spec)) return spec;
  const { env, args } = spec.process;
  const asText = (text: string) => text.toWellFormed();
  if (!spec.root.path) return { ...spec, process: { ...spec.process, env: env.map(asText), args: args.map(asText) } };
  const file = join(bundle, 'start');
  await writeFile(file, executable('start'));
  await chmod(file, 0o755);
  return withStarter(spec, file);
}

/** A debug container can join another container's PID namespace; in a shared one it sees all processes anyway. */
function targetNamespace({ pod, record, parts }: LaunchContext, { name }: Container): { pid?: string } {
  const target = ephemeralOf(pod.spec).find((container) => container.name === name)?.targetContainerName;
  if (!target || pod.spec?.shareProcessNamespace || pod.spec?.hostPID) return {};
  const run = record.containers[target]?.current;
  if (run?.state === 'running') return { pid: `/proc/${run.pid}/ns/pid` };
  const message = `unable to find target container "${target}": it is not running`;
  throw new ContainerWaiting('CreateContainerError', message, parts.clock.wallMs() + targetRetryMs);
}
