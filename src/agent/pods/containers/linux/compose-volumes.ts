/**
 * The agent's part of Compose's volumes: it mounts anonymous ones (src/machinery/pods/anonymous-volumes.ts), and fills new ones from the image.
 * In all other pods an image's `VOLUME` ends with its container: declared-volumes.ts.
 */

import { lstat } from 'node:fs/promises';
import { join, relative } from 'node:path';
import type { Executor } from '../../../../host/executor.ts';
import { userFiles } from '../../../../host/linux/file-systems/user-files.ts';
import { namedArguments, perlProgram } from '../../../../host/linux/perl/programs.ts';
import { namedCalls } from '../../../../host/linux/perl/system-call-table.ts';
import type { Image } from '../../../../images/index.ts';
import { ignoring } from '../../../../lib/errors.ts';
import type { Container, Pod } from '../../../../machinery/kinds/types.ts';
import {
  anonymousMount,
  anonymousVolumesAnnotation,
  composeServiceLabel,
  noCopyAnnotation,
  uncoveredPaths,
  type VolumeMount,
} from '../../../../machinery/pods/anonymous-volumes.ts';
import { composeOptionsOf } from '../../../../machinery/pods/compose-options.ts';
import { AgentError } from '../../../errors.ts';
import { resolveInRoot } from '../../../runtime/root-path.ts';
import { unreadable } from '../compose-waits.ts';

export interface AnonymousVolumesContext {
  pod: Pod;
  image: Image;
  /** The container's root, before its first process. Undefined: a CRI runtime mounts it, and the agent cannot read it. */
  rootfs: string | undefined;
  /** The host's ID of the pod's user 0. */
  firstId: number;
  /** The directory of a pod volume. */
  directoryOf(volume: string): Promise<string>;
  executor: Executor;
  /** Records a Warning Event about the container. */
  warn(reason: string, message: string): void;
  signal: AbortSignal;
}

const seedProgram = perlProgram('volume-seed.pl');
/** A longer copy fails, and starts again with the next attempt to start the container. */
export const seedTimeoutMs = 30 * 60_000;

/**
 * Returns the container with a mount for each `VOLUME` that its spec lacks: the tag may point to a newer image than `compose up` saw. Fills
 * new volumes from the image. AgentError 'ContainerConfig' when that fails.
 */
export async function withAnonymousVolumes(context: AnonymousVolumesContext, container: Container): Promise<Container> {
  const { pod, image, warn } = context;
  const { labels = {}, annotations = {} } = pod.metadata;
  if (labels[composeServiceLabel] === undefined) return container;
  const isMain = labels[composeServiceLabel] === container.name;
  const holderName = isMain ? annotations[anonymousVolumesAnnotation] : composeOptionsOf(pod, container.name).anonymousVolumes;
  if (!isMain && holderName === undefined) return container;
  const volumes = pod.spec?.volumes ?? [];
  const holder = volumes.find(({ name, persistentVolumeClaim }) => name === holderName && !persistentVolumeClaim?.readOnly);
  const declared = container.volumeMounts ?? [];
  if (!image.config.volumes)
    warn('ImageVolumeNotKept', `${unreadable}; data in those paths may be lost when the container is replaced`);
  const missing = uncoveredPaths(image.config.volumes ?? [], declared, volumes, holder?.name);
  if (!holder?.persistentVolumeClaim && !holder?.emptyDir) {
    const message = `data in ${missing.join(', ')} is lost when the container is replaced; run kontiki compose up to give it a volume`;
    if (missing.length > 0) warn('ImageVolumeNotKept', message);
    return container;
  }
  const volumeMounts = [...declared, ...missing.map((path) => anonymousMount(holder.name, path))];
  const noCopy = annotations[noCopyAnnotation]?.split(',') ?? [];
  for (const { name, mountPath } of volumeMounts) {
    if (name !== holder.name) continue;
    const mount = anonymousMount(name, mountPath);
    if (!noCopy.includes(mount.subPath!)) await seed(context, mount);
  }
  return { ...container, volumeMounts };
}

/** Copies the image's files into the container's named volumes that are empty, as Docker does. AgentError 'ContainerConfig'. */
export async function populateNamedVolumes(context: AnonymousVolumesContext, { name, volumeMounts = [] }: Container) {
  const { pod } = context;
  const { populated = [] } = composeOptionsOf(pod, name);
  for (const mount of volumeMounts) {
    if (!populated.includes(mount.mountPath) || mount.subPath || mount.subPathExpr) continue;
    const { persistentVolumeClaim: claim, hostPath } = pod.spec?.volumes?.find((volume) => volume.name === mount.name) ?? {};
    // Admission has checked only read access to the others.
    if (claim ? !claim.readOnly : hostPath && !mount.readOnly) await seed(context, mount);
  }
}

/** The directories of volume-seed.pl, and the entries of a new file system. */
const [unfinished, complete] = ['.kontiki-unfinished', '.kontiki-complete'];
const ignored = [unfinished, 'lost+found'];

/** A fast path that spares most starts the script, which checks again under its lock. */
async function isInUse(volume: string): Promise<boolean> {
  const names = await userFiles.firstNames(volume, ignored.length + 1);
  if (names.every((name) => ignored.includes(name))) return false;
  // A copy that is being moved into place is not in use yet.
  return !(await userFiles.lstat(join(volume, complete)).catch(ignoring('ENOENT')));
}

/** Fills the subdirectory of an anonymous volume or, without `subPath`, a whole volume. */
async function seed(context: AnonymousVolumesContext, { name, mountPath, subPath = '' }: VolumeMount): Promise<void> {
  const { rootfs, executor, signal } = context;
  const volume = await context.directoryOf(name);
  if (subPath ? await userFiles.lstat(join(volume, subPath)).catch(ignoring('ENOENT')) : await isInUse(volume)) return;
  if (rootfs === undefined) {
    return context.warn('VolumeNotPopulated', `${mountPath} starts empty: a CRI runtime gives no access to the image's files`);
  }
  const path = await resolveInRoot(rootfs, mountPath);
  const source = (await lstat(path).catch(ignoring('ENOENT', 'ENOTDIR'))) ? `./${relative(rootfs, path)}` : '';
  const values = { volume, name: subPath, image: rootfs, source, first_id: context.firstId, ...namedCalls('fchownat', 'syncfs') };
  const args = [seedProgram, ...namedArguments(values)];
  const { exitCode, stderr } = await executor.run('perl', args, { timeoutMs: seedTimeoutMs, signal });
  if (exitCode === 0) return;
  throw new AgentError('ContainerConfig', `failed to copy the image's files to the volume at ${mountPath}: ${stderr.trim()}`);
}
