/**
 * Pod namespaces of the built-in runtime. They need no process: each is bound to a file in the pod's directory, and containers
 * join it by path. Only a shared process namespace has one (pause.ts).
 */
import { mkdir, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { Executor } from '../../host/executor.ts';
import { makeNamespaces, mountFileSystem } from '../../host/linux/executor/system-calls.ts';
import { mountsBelow, unmountBelow } from '../../host/linux/file-systems/mounts.ts';
import { makeUserNamespace } from '../../host/linux/file-systems/user-namespaces.ts';
import { isAlive } from '../../host/linux/processes/process-identity.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { AgentError } from '../errors.ts';
import { containerId, type PodPaths, type PodRecord, pauseName, type RecordOf } from '../pod-facts/record.ts';
import { hasUserNamespace, mappingOf } from '../pod-facts/user-namespaces.ts';
import type { ContainerRuntime } from './container-runtime.ts';
import { startPause, stopPause } from './pause.ts';
import type { Sandboxes, SandboxRequest } from './types.ts';

const shmBytes = 64 * 1024 * 1024;

export interface Namespaces {
  net?: string;
  ipc?: string;
  uts?: string;
  pid?: string;
  user?: string;
}

/** The files of the pod's own namespaces. */
export function namespacesOf(pod: Pod, paths: PodPaths): Namespaces {
  const spec = pod.spec!;
  return {
    ...(spec.hostNetwork ? {} : { net: paths.netns, uts: paths.utsns }),
    ...(spec.hostIPC ? {} : { ipc: paths.ipcns }),
    ...(spec.shareProcessNamespace ? { pid: paths.pidns } : {}),
    ...(hasUserNamespace(pod) ? { user: paths.userns } : {}),
  };
}

export class NamespaceSandboxes implements Sandboxes {
  readonly #executor: Executor;
  readonly #runtime: ContainerRuntime;

  constructor(executor: Executor, runtime: ContainerRuntime) {
    this.#executor = executor;
    this.#runtime = runtime;
  }

  async isIntact(pod: Pod, paths: PodPaths, { pause }: PodRecord): Promise<boolean> {
    if (!isComplete(pod, paths, new Set(await mountsBelow(paths.dir)))) return false;
    return !pod.spec?.shareProcessNamespace || (!!pause && (await isAlive(pause)));
  }

  async ensure(request: SandboxRequest): Promise<void> {
    await this.#ensureNamespaces(request);
    if (request.pod.spec?.shareProcessNamespace) await this.#startPause(request);
  }

  async remove(pod: Pod, paths: PodPaths, { pause }: PodRecord): Promise<void> {
    if (pod.spec?.shareProcessNamespace) await stopPause(this.#pauseOf(paths), pause);
  }

  async #ensureNamespaces({ pod, paths, record, hostname }: SandboxRequest): Promise<void> {
    const executor = this.#executor;
    const mapping = mappingOf(pod, record, paths);
    const dirs = [dirname(paths.netns), paths.shm];
    const mounted = new Set(await mountsBelow(...dirs));
    if (isComplete(pod, paths, mounted)) return;
    // The shared process namespace needs a process in it, so it is created after the others.
    const { pid: _pid, user: _user, ...namespaces } = namespacesOf(pod, paths);
    const ownName = namespaces.uts ? hostname : undefined;
    try {
      if (mounted.size > 0) for (const dir of dirs) await unmountBelow(dir, executor, { isPrivate: true });
      await mkdir(dirname(paths.netns), { recursive: true, mode: 0o700 });
      await mkdir(paths.shm, { recursive: true, mode: 0o700 });
      const owner = mapping ? [`uid=${mapping.firstId}`, `gid=${mapping.firstId}`] : [];
      const files = mapping ? { user: mapping.namespace, ...namespaces } : namespaces;
      for (const file of Object.values(files)) await writeFile(file, '');
      if (mapping) {
        const { namespace: user, firstId } = mapping;
        await makeUserNamespace(executor, { files: { user, ...namespaces }, firstId, hostname: ownName });
      } else await makeNamespaces(executor, namespaces, ownName);
      if (pod.spec?.hostIPC) return;
      const options = ['mode=1777', `size=${shmBytes}`, 'nosuid', 'nodev', 'noexec', ...owner];
      await mountFileSystem(executor, { type: 'tmpfs', source: 'shm', target: paths.shm, options });
    } catch (error) {
      throw new AgentError('Sandbox', errorMessage(error), {}, error);
    }
  }

  async #startPause({ pod, paths, cgroupParent, ...request }: SandboxRequest): Promise<void> {
    const executor = this.#executor;
    const record: RecordOf<'runtime/sandboxes.ts'> = request.record;
    const mapping = mappingOf(pod, record, paths);
    const { pid: namespaceFile, ...namespaces } = namespacesOf(pod, paths);
    const pausePaths = this.#pauseOf(paths);
    await stopPause(pausePaths, record.pause);
    await unmountBelow(namespaceFile!, executor);
    record.pause = await startPause({
      ...pausePaths,
      handler: record.runtimeHandler,
      executor,
      cgroupsPath: `${cgroupParent}/${pausePaths.id}`,
      namespaceFile: namespaceFile!,
      namespaces,
      ...(mapping ? { firstUserId: mapping.firstId } : {}),
    });
  }

  #pauseOf({ uid, pause, pauseRoot }: PodPaths) {
    return { runtime: this.#runtime, podUid: uid, id: containerId(uid, pauseName, 0), bundle: pause, rootfs: pauseRoot };
  }
}

function isComplete(pod: Pod, paths: PodPaths, mounted: ReadonlySet<string>): boolean {
  const files = [...Object.values(namespacesOf(pod, paths)), ...(pod.spec?.hostIPC ? [] : [paths.shm])];
  return files.every((file) => mounted.has(file));
}
