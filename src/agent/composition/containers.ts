/** Composes the container runtime: the built-in one, or the one at `agent.runtimeEndpoint`. */

import { join } from 'node:path';
import { ContainerCheck } from '../node-status/container-check.ts';
import type { ExitWatch } from '../pods/containers/linux/exit-watch.ts';
import { ContainerRuntime } from '../runtime/container-runtime.ts';
import { NamespaceSandboxes } from '../runtime/sandboxes.ts';
import { checkMemoryController, tryContainer } from '../runtime/trial-container.ts';
import type { PodRuntime, Sandboxes } from '../runtime/types.ts';
import { serveAttach } from '../server/attach.ts';
import { CriSessions } from '../server/cri-sessions.ts';
import { serveExec } from '../server/exec.ts';
import type { Sessions } from '../server/sessions.ts';
import { runtimeVersion } from '../version.ts';
import type { AgentContext } from './context.ts';

export interface ContainerParts {
  runtime: PodRuntime;
  sandboxes: Sandboxes;
  sessions: Sessions;
  /** The runtime version for the Node status. */
  version: () => string;
  /** The error that keeps pods from starting; undefined when they can start. */
  problem: () => unknown;
  /** Reports container exits to `exits`. `onLost`: exits are noticed late from now on. `onChange`: `problem` changed. */
  watchExits(exits: ExitWatch, onLost: (error: unknown) => void, onChange: () => void): void;
  stop(): Promise<void>;
}

export function runtimePart(context: AgentContext, containers = linuxContainers(context)): { containers: ContainerParts } {
  context.onStart(() => containers.runtime.prepare());
  context.defer(() => containers.stop());
  return { containers };
}

export function containerCheckOf({
  options,
  cgroups,
  cri,
  clock,
}: Pick<AgentContext, 'options' | 'cgroups' | 'cri' | 'clock'>): ContainerCheck {
  const trial = {
    runtime: options.runtime,
    scratchDir: join(options.dataDir, 'trial'),
    cgroup: join(options.cgroupRoot, 'trial'),
  };
  return new ContainerCheck({
    // A CRI runtime reports its own readiness.
    tryContainer: cri ? checkMemoryController : () => tryContainer(trial),
    hasRunningPods: () => cgroups.hasPodProcesses(),
    clock,
  });
}

function linuxContainers({ options, executor, cgroups, cri }: AgentContext): ContainerParts {
  if (cri) {
    const { runtime, sandboxes, client, watch } = cri;
    return {
      runtime,
      sandboxes,
      sessions: new CriSessions(client),
      version: () => `${watch.name}://${watch.version}`,
      problem: () => watch.problem,
      watchExits: (exits, _onLost, onChange) => watch.follow((id) => exits.report(id), onChange),
      stop: () => watch.stop(),
    };
  }
  const runtime = new ContainerRuntime({ ...options, executor, cgroups });
  return {
    runtime,
    sandboxes: new NamespaceSandboxes(executor, runtime),
    sessions: {
      exec: (...session) => serveExec({ runtime }, ...session),
      attach: serveAttach,
    },
    version: () => runtimeVersion,
    problem: () => undefined,
    watchExits: (exits, onLost) => exits.start(runtime.exitDir, onLost),
    stop: async () => {},
  };
}
