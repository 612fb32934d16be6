/**
 * PID 1 of a pod's shared process namespace. It keeps the namespace open and leaves no zombies: with SIGCHLD ignored, the kernel
 * reaps its children. It is a tiny static executable (assembly/pause.*.s), alone in its root, so containers find nothing of the host behind
 * `/proc/1/root`.
 */

import { chmod, chown, mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Executor } from '../../host/executor.ts';
import { type ProcessIdentity, processStart, signalProcess } from '../../host/linux/processes/process-identity.ts';
import { errorMessage } from '../../lib/errors.ts';
import { oomScores, setOomScore } from '../../lib/process/oom-score.ts';
import { removeScratch } from '../../lib/removal.ts';
import { AgentError } from '../errors.ts';
import type { ContainerRuntime } from './container-runtime.ts';
import { executable } from './executable.ts';
import { lineOf } from './installed-runtimes.ts';
import { idMappings } from './spec.ts';

export interface PauseOptions {
  runtime: ContainerRuntime;
  /** Default: the configured runtime. */
  handler?: string | undefined;
  executor: Executor;
  podUid: string;
  id: string;
  /** The bundle directory, created here. */
  bundle: string;
  /** The program's root, created here; contains only the program and mounts. */
  rootfs: string;
  cgroupsPath: string;
  /** The file to which the new namespace is bound. */
  namespaceFile: string;
  /** The files of the pod's other namespaces. */
  namespaces: { net?: string; ipc?: string; uts?: string; user?: string };
  /** The host id that maps to 0 in the pod's user namespace, if it has one. */
  firstUserId?: number;
}

/** The id is not root's, and unlikely to be used in an image. */
const nobody = 65_535;

/** Starts the process and binds its namespace to the file. AgentError 'Sandbox'; then nothing is left running. */
export async function startPause(options: PauseOptions): Promise<ProcessIdentity> {
  const { runtime, handler, executor, podUid, id, bundle, rootfs, namespaceFile } = options;
  await mkdir(rootfs, { recursive: true, mode: 0o755 });
  // crun requires these directories.
  for (const name of ['dev', 'proc']) await mkdir(join(rootfs, name), { recursive: true });
  // The runtime creates files in it as the namespace's root user.
  if (options.firstUserId !== undefined) {
    for (const name of ['.', 'dev']) await chown(join(rootfs, name), options.firstUserId, options.firstUserId);
  }
  await mkdir(bundle, { recursive: true, mode: 0o700 });
  const program = join(rootfs, 'pause');
  await writeFile(program, executable('pause'));
  await chmod(program, 0o555);
  const pidFile = join(bundle, 'pidfile');
  const errors = join(bundle, 'stderr');
  // A long-running process must not hold the executor's pipes.
  const quiet = 'exec "$@" < /dev/null > /dev/null 2> "$0"';
  const { args } = lineOf(runtime.installed.home(handler), ['run', '--detach', '--bundle', bundle, '--pid-file', pidFile, id]);
  const { command, env, rootPath } = await runtime.installed.forRoot(handler, rootfs, options.firstUserId !== undefined);
  await writeFile(join(bundle, 'config.json'), JSON.stringify(describePause(options, rootPath)), { mode: 0o600 });
  const ended = await executor.run('sh', ['-c', quiet, errors, command, ...args], { env });
  try {
    if (ended.exitCode !== 0) throw new Error((await readFile(errors, 'utf8')).trim());
    const pid = Number(await readFile(pidFile, 'utf8'));
    const start = await processStart(pid);
    if (start === undefined) throw new Error('it exited immediately');
    setOomScore(pid, oomScores.pause);
    await writeFile(namespaceFile, '');
    await executor.check('mount', ['--bind', `/proc/${pid}/ns/pid`, namespaceFile]);
    return { pid, start };
  } catch (error) {
    await runtime.abandon(podUid, id);
    throw new AgentError('Sandbox', `failed to start the pod's pause process: ${errorMessage(error)}`, { id }, error);
  }
}

/**
 * Ends the process and thereby all others in its namespace. With `known` it is killed directly, since the runtime is slow at that.
 * Idempotent.
 */
export async function stopPause(
  { runtime, podUid, id, bundle, rootfs }: Pick<PauseOptions, 'runtime' | 'podUid' | 'id' | 'bundle' | 'rootfs'>,
  known: ProcessIdentity | undefined,
): Promise<void> {
  if (known) await signalProcess(known, 'SIGKILL');
  await runtime.abandon(podUid, id);
  await removeScratch(bundle);
  await removeScratch(rootfs);
}

function describePause({ cgroupsPath, namespaces, firstUserId }: PauseOptions, rootPath: string): object {
  const joined = { network: namespaces.net, ipc: namespaces.ipc, uts: namespaces.uts, user: namespaces.user };
  return {
    ociVersion: '1.0.2',
    process: {
      terminal: false,
      user: { uid: nobody, gid: nobody },
      args: ['/pause'],
      env: [],
      cwd: '/',
      capabilities: { bounding: [], effective: [], permitted: [], inheritable: [] },
      noNewPrivileges: true,
    },
    root: { path: rootPath, readonly: true },
    mounts: [
      { destination: '/proc', type: 'proc', source: 'proc', options: ['nosuid', 'noexec', 'nodev'] },
      // crun creates its device files there, and fails otherwise.
      { destination: '/dev', type: 'tmpfs', source: 'tmpfs', options: ['nosuid', 'noexec', 'mode=755', 'size=64k'] },
    ],
    linux: {
      namespaces: [
        { type: 'mount' },
        { type: 'pid' },
        ...Object.entries(joined).flatMap(([type, path]) => (path ? [{ type, path }] : [])),
      ],
      ...(firstUserId === undefined ? {} : idMappings(firstUserId)),
      cgroupsPath,
      resources: { devices: [{ allow: false, access: 'rwm' }], cpu: { shares: 2 } },
      maskedPaths: ['/proc/kcore', '/proc/keys'],
      readonlyPaths: ['/proc/sys'],
    },
  };
}
