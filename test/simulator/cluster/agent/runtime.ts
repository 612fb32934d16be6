/** The container runtime, sandboxes, cgroups and images of a simulated agent. Operations take time, so that faults can interrupt them. */
import { createHash } from 'node:crypto';
import type { Cgroups } from '../../../../src/agent/cgroups/cgroups.ts';
import type { ContainerParts } from '../../../../src/agent/composition/containers.ts';
import { AgentError } from '../../../../src/agent/errors.ts';
import type { PodRuntime, Sandboxes } from '../../../../src/agent/runtime/types.ts';
import { ImageError } from '../../../../src/images/errors.ts';
import { formatReference, parseReference } from '../../../../src/images/reference.ts';
import type { Image, ImageStore } from '../../../../src/images/types.ts';
import { delay } from '../../../../src/lib/time/clock.ts';
import type { SimHost, SimProcess } from '../kernel/index.ts';
import { missingImage } from './behavior.ts';
import { killedCode, startContainer } from './containers.ts';
import { isAtOrBelow, nodeOf } from './node.ts';
import { nothing, partial } from './partial.ts';

/** Takes between a half and one and a half times `meanMs`. */
export const takes = ({ host, random }: SimProcess, meanMs: number, signal?: AbortSignal): Promise<void> =>
  delay(host.clock, meanMs * (0.5 + random.float()), signal);

function fakeRuntime(agent: SimProcess): PodRuntime {
  const { running, created } = nodeOf(agent.computer);
  const identity = (id: string, pid: number) => ({ id, pid, start: '1' });
  const remove = async (id: string) => {
    running.get(id)?.exit(killedCode);
    if (created.delete(id)) await takes(agent, 10);
  };
  return partial<PodRuntime>('runtime', {
    handler: 'crun',
    handlers: ['crun'],
    refusal: () => undefined,
    prepare: nothing,
    async create(options) {
      const { id, bundle } = options;
      if (created.has(id)) throw new AgentError('ContainerStart', `container ${id} already exists`);
      created.set(id, { bundle });
      await takes(agent, 50);
      const start = async () => {
        if (!created.has(id)) throw new AgentError('ContainerStart', `container ${id} does not exist`);
        const { pid } = startContainer(agent.computer, options).process;
        await takes(agent, 20);
        return identity(id, pid);
      };
      return { id, start };
    },
    async findStarted(_, id) {
      const pid = created.get(id)?.pid;
      return pid === undefined ? undefined : identity(id, pid);
    },
    signal: async ({ id }, signal) => (signal === 'SIGKILL' ? running.get(id)?.exit(killedCode) : running.get(id)?.terminate()),
    // It takes no time: the agent counts commands in a variable that all simulated agents share.
    exec: async ({ id }) => ({ exitCode: running.get(id)?.isReady() ? 0 : 1, output: '', ran: running.has(id) }),
    update: nothing,
    rotateLog: nothing,
    delete: remove,
    abandon: (_, id) => remove(id),
    async deleteBelow(dir) {
      const ids = [...created].filter(([, { bundle }]) => isAtOrBelow(bundle, dir)).map(([id]) => id);
      for (const id of ids) await remove(id);
      return ids;
    },
    isMonitored: async (id) => running.has(id),
    readExit: async (_, id) => created.get(id)?.exit,
  });
}

function fakeSandboxes(agent: SimProcess): Sandboxes {
  const { sandboxes } = nodeOf(agent.computer);
  return {
    isIntact: async (_, { netns }) => sandboxes.has(netns),
    async ensure({ paths }) {
      sandboxes.add(paths.netns);
      await takes(agent, 20);
    },
    remove: async (_, { netns }) => void sandboxes.delete(netns),
  };
}

export function fakeContainers(agent: SimProcess): ContainerParts {
  return partial<ContainerParts>('containers', {
    runtime: fakeRuntime(agent),
    sandboxes: fakeSandboxes(agent),
    version: () => 'simulated://1',
    problem: () => undefined,
    watchExits(exits) {
      nodeOf(agent.computer).onExit = (id) => agent.post(() => exits.report(id));
    },
    stop: nothing,
  });
}

/** A pod's cgroup is named by its UID. */
export function fakeCgroups({ computer }: SimProcess): Cgroups {
  const { cgroups, running } = nodeOf(computer);
  return partial<Cgroups>('cgroups', {
    async ensurePod(uid) {
      cgroups.add(uid);
      return uid;
    },
    async removePod(uid) {
      for (const container of running.values()) if (container.podUid === uid) container.exit(killedCode);
      cgroups.delete(uid);
    },
    dirOf: (uid) => uid,
    list: async () => [...cgroups],
    assignCpus: nothing,
    podUsage: nothing,
    containerUsage: nothing,
  });
}

const pulled = new WeakMap<SimHost, Map<string, Image>>();

export function fakeImages(agent: SimProcess): ImageStore {
  const images = pulled.get(agent.computer) ?? new Map<string, Image>();
  pulled.set(agent.computer, images);
  return partial<ImageStore>('images', {
    list: async () => [...images.values()],
    find: async (reference) => images.get(reference),
    async pull(reference, _, signal) {
      await takes(agent, 1_000, signal);
      if (reference.includes(missingImage)) throw new ImageError('ImagePull', `${reference}: not found`);
      const id = `sha256:${createHash('sha256').update(reference).digest('hex')}`;
      const config = { entrypoint: [], cmd: ['app'], env: [], workingDir: '', user: '', stopSignal: '' };
      const references = [formatReference(parseReference(reference))];
      images.set(reference, { id, references, digests: [], sizeBytes: 1_000_000, config, layers: [] });
      return images.get(reference)!;
    },
    isOpenTo: () => true,
    progress: () => undefined,
    setUsers: () => undefined,
    writableLayer: (id) => id,
    volumesDir: undefined,
    roots: undefined,
    mountRoot: nothing,
    removeRoot: nothing,
    removeRootsOf: nothing,
  });
}
