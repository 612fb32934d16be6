/**
 * The volumes of a pod. `setUp` is idempotent: it keeps what exists and updates files that come from objects. Everything is below
 * the pod's directory and is removed through mounts.ts.
 */

import { mkdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { isExecutorUnavailable } from '../../host/errors.ts';
import { isUnresponsive } from '../../host/linux/file-systems/file-calls.ts';
import { mountsBelow, unmountBelow } from '../../host/linux/file-systems/mounts.ts';
import { userFiles } from '../../host/linux/file-systems/user-files.ts';
import { type IdMapping, mountMapped } from '../../host/linux/file-systems/user-namespaces.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Container, Pod, Volume } from '../../machinery/kinds/types.ts';
import { observeDuration } from '../../machinery/metrics/agent-metrics.ts';
import { StorageError } from '../../storage/index.ts';
import { AgentError } from '../errors.ts';
import { withLogMounts } from '../layout/log-mounts.ts';
import { pluginOf } from '../pod-facts/plugin-name.ts';
import { containersOf } from '../pod-facts/pod-context.ts';
import type { PodPaths } from '../pod-facts/record.ts';
import { expandKnownVariables } from '../runtime/expand.ts';
import { deviceNumbers } from '../runtime/host-devices.ts';
import { bindMount, type OciMount, type VolumeDevice } from '../runtime/spec.ts';
import { hostAccessOf, refuseInRehearsal } from './host-access.ts';
import { bindSubPath, checkSubPath, readInVolume } from './sub-path.ts';
import { type VolumeTypesOptions, volumeTypes } from './types/index.ts';
import { unavailableVolumes } from './unavailable-volumes.ts';
import type { VolumeContext, VolumeType } from './volume-type.ts';
import { mayHang } from './volume-type.ts';

export interface PodVolumesOptions extends VolumeTypesOptions {
  paths: PodPaths;
  /** The ID mapping of a pod in a user namespace. */
  mapping: () => IdMapping | undefined;
}

export class PodVolumes {
  readonly #options: PodVolumesOptions;
  readonly #typeOf: (volume: Volume) => VolumeType | undefined;

  constructor(options: PodVolumesOptions) {
    this.#options = options;
    this.#typeOf = volumeTypes(options);
  }

  /** StorageError 'Volume' with the reason for the first volume that cannot be set up. */
  async setUp(pod: Pod, signal: AbortSignal): Promise<void> {
    refuseInRehearsal(hostAccessOf(pod));
    const { volumes, mapped } = this.#options.paths;
    const mounted = new Set(await mountsBelow(volumes, mapped));
    const contexts = (pod.spec?.volumes ?? []).map((volume) => this.#contextOf(volume, pod, mounted));
    const unavailable = await unavailableVolumes(contexts, ({ volume }) => this.#typeOf(volume));
    if (unavailable) throw new StorageError('Volume', unavailable);
    for (const volumeContext of contexts) {
      const { name } = volumeContext.volume;
      const beganMs = performance.now();
      const report = (status: string) => {
        const labels = { operation_name: 'volume_mount', volume_plugin: pluginOf(volumeContext.volume), status };
        observeDuration('storage', labels, (performance.now() - beganMs) / 1_000);
      };
      try {
        await this.#typeOf(volumeContext.volume)!.setUp(volumeContext, signal);
        await this.#map(volumeContext, mounted);
        report('success');
      } catch (error) {
        if (isExecutorUnavailable(error) || signal.aborted) throw error;
        report('fail-unknown');
        const why = errorMessage(error);
        const step = isDevice(pod, name) ? 'MapVolume.SetUpDevice' : 'MountVolume.SetUp';
        throw new StorageError('Volume', `${step} failed for volume "${name}" : ${why}`, { volume: name }, error);
      }
    }
  }

  /** Updates the files of configMap, secret and downwardAPI volumes. */
  async refresh(pod: Pod): Promise<void> {
    for (const volume of pod.spec?.volumes ?? []) await this.#typeOf(volume)?.refresh?.(this.#contextOf(volume, pod));
  }

  /** Republishes the CSI volumes whose drivers require it. Rejects like `setUp`. */
  async republish(pod: Pod, signal: AbortSignal): Promise<void> {
    for (const volume of pod.spec?.volumes ?? []) await this.#typeOf(volume)?.republish?.(this.#contextOf(volume, pod), signal);
  }

  /** The mounts for one run of a container. Sub-paths are bound below `subPaths`. AgentError 'ContainerConfig' when one is unsafe. */
  async containerMounts(pod: Pod, container: Container, env: ReadonlyMap<string, string>, subPaths: string): Promise<OciMount[]> {
    const mounts: OciMount[] = [];
    const logMounts = new Map<OciMount, OciMount[]>();
    // Removes the remains of an interrupted attempt.
    if (container.volumeMounts?.some(({ subPath, subPathExpr }) => subPath || subPathExpr)) {
      await unmountBelow(subPaths, this.#options.executor);
    }
    for (const [index, mount] of (container.volumeMounts ?? []).entries()) {
      const volume = pod.spec?.volumes?.find(({ name }) => name === mount.name);
      const type = volume && this.#typeOf(volume);
      if (!type) throw new AgentError('ContainerConfig', `volume "${mount.name}" of container "${container.name}" not found`);
      const volumeContext = this.#contextOf(volume, pod);
      const files = await this.#files(volumeContext);
      // The runtime would block on it, and then fail without naming it.
      if (mayHang(volume)) await userFiles.probe(files);
      let source = this.#options.mapping() && !type.isImage ? this.#mapped(volume) : files;
      const subPath = mount.subPathExpr ? expandKnownVariables(mount.subPathExpr, env) : mount.subPath;
      if (subPath) {
        checkSubPath(subPath);
        const target = join(subPaths, String(index));
        const origin = type.isImage ? undefined : files;
        await bindSubPath({ volume: source, subPath, target, origin }).catch((error) => {
          if (isUnresponsive(error)) throw error;
          const message = `failed to prepare subPath for volumeMount "${mount.name}" of container "${container.name}"`;
          throw new AgentError('ContainerConfig', message, {}, error);
        });
        source = target;
      }
      mounts.push(
        bindMount(source, mount.mountPath, {
          readOnly: mount.readOnly === true || (type.isReadOnly?.(volume) ?? false),
          propagation: mount.mountPropagation as 'None' | undefined,
          recursiveReadOnly: mount.recursiveReadOnly === 'Enabled' || mount.recursiveReadOnly === 'IfPossible',
          noExec: type.isImage === true,
        }),
      );
      if (volume.hostPath && !this.#options.mapping())
        logMounts.set(mounts.at(-1)!, this.#options.logMounts.within(join(files, subPath ?? ''), mounts.at(-1)!));
    }

    // A mount inside another must come after it.
    const depth = ({ destination }: OciMount) => destination.split('/').filter(Boolean).length;
    return withLogMounts(mounts, logMounts).sort((a, b) => depth(a) - depth(b));
  }

  /** The env files that a container's variables reference, by volume and path. */
  async envFiles(pod: Pod, { env = [] }: Container): Promise<(volume: string, path: string) => string | undefined> {
    const files = new Map<string, string | undefined>();
    for (const { valueFrom } of env) {
      const { volumeName = '', path = '' } = valueFrom?.fileKeyRef ?? {};
      if (!volumeName || files.has(join(volumeName, path))) continue;
      const volume = pod.spec?.volumes?.find(({ name }) => name === volumeName);
      if (!volume?.emptyDir)
        throw new AgentError('ContainerConfig', `volume "${volumeName}" is not an emptyDir volume of the pod`);
      files.set(join(volumeName, path), await readInVolume(await this.#files(this.#contextOf(volume, pod)), path));
    }
    return (volume, path) => files.get(join(volume, path));
  }

  /** A container's raw block volumes. */
  containerDevices(pod: Pod, { volumeDevices = [] }: Container): Promise<VolumeDevice[]> {
    return Promise.all(
      volumeDevices.map(async ({ name, devicePath }) => {
        const volume = pod.spec?.volumes?.find((each) => each.name === name);
        const type = volume && this.#typeOf(volume);
        const node = volume && (await type?.device?.(this.#contextOf(volume, pod)));
        const found = node ? await userFiles.stat(node) : undefined;
        if (!volume || !found?.isBlockDevice()) throw new AgentError('ContainerConfig', `volume "${name}" is not a block device`);
        return { path: devicePath, ...deviceNumbers(found.rdev), readOnly: type?.isReadOnly?.(volume) ?? false };
      }),
    );
  }

  /** Where the files of a volume are on the node. */
  filesOf(pod: Pod, name: string): Promise<string> {
    return this.#files(this.#contextOf(pod.spec!.volumes!.find((volume) => volume.name === name)!, pod));
  }

  dirOf(name: string): string {
    return join(this.#options.paths.volumes, name);
  }

  #contextOf(volume: Volume, pod: Pod, mounted?: ReadonlySet<string>): VolumeContext {
    const dir = this.dirOf(volume.name);
    return { volume, pod, dir, isMounted: mounted?.has(dir) ?? true };
  }

  /** The volume's files, with the host's owner IDs. */
  async #files(volumeContext: VolumeContext): Promise<string> {
    return (await this.#typeOf(volumeContext.volume)?.source?.(volumeContext)) ?? volumeContext.dir;
  }

  #mapped({ name }: Volume): string {
    return join(this.#options.paths.mapped, name);
  }

  /** Creates an ID-mapped mount for a pod in a user namespace, so that a file of user N belongs to the pod's user N. */
  async #map(volumeContext: VolumeContext, mounted: ReadonlySet<string>): Promise<void> {
    const mapping = this.#options.mapping();
    const target = this.#mapped(volumeContext.volume);
    const type = this.#typeOf(volumeContext.volume);
    if (!mapping || type?.isImage || mounted.has(target)) return;
    if (isDevice(volumeContext.pod, volumeContext.volume.name))
      throw new StorageError('Volume', 'a pod in a user namespace (hostUsers: false) cannot use raw block volumes');
    const source = await this.#files(volumeContext);
    await mkdir(dirname(target), { recursive: true, mode: 0o700 });
    if ((await userFiles.stat(source)).isDirectory()) await mkdir(target, { recursive: true });
    else await writeFile(target, '');
    await mountMapped(this.#options.executor, mapping, [{ source, target }], { recursive: type?.hasMounts === true });
  }
}

function isDevice(pod: Pod, volume: string): boolean {
  return containersOf(pod).some(({ volumeDevices }) => volumeDevices?.some(({ name }) => name === volume));
}
