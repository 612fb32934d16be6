/**
 * A test node: data directory, cgroup tree, executor, image store and a real agent, with the in-memory API and a loopback-only
 * pod network. `close` fails if anything leaks.
 */

import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Agent, createAgent } from '../../../../src/agent/agent.ts';
import type { AgentOptions } from '../../../../src/agent/agent-options.ts';
import { readHostInfo } from '../../../../src/agent/capacity/host-info.ts';
import type { Cgroups } from '../../../../src/agent/cgroups/cgroups.ts';
import { createCgroups } from '../../../../src/agent/cgroups/cgroups.ts';
import type { AgentDependencies } from '../../../../src/agent/composition/context.ts';
import { migrateNodeFiles } from '../../../../src/agent/migration.ts';
import type { Executor } from '../../../../src/host/executor.ts';
import { createExecutor } from '../../../../src/host/linux/executor/executor.ts';
import { changeNetwork } from '../../../../src/host/linux/executor/system-calls.ts';
import { succeedExecutor } from '../../../../src/host/linux/processes/orphans.ts';
import type { DiskUsage } from '../../../../src/images/garbage.ts';
import { createImageStore, type OwnImageStore } from '../../../../src/images/image-store.ts';
import { createLogger, type Logger } from '../../../../src/lib/logging/logger.ts';
import { systemRandom } from '../../../../src/lib/random.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import type { NewObject } from '../../../../src/machinery/client/client.ts';
import type { KubeObject, NodeCondition, Pod, PodSpec, PodStatus } from '../../../../src/machinery/kinds/types.ts';
import { nodes, pods, type Resource } from '../../../../src/machinery/resources/resources.ts';
import { ifFound } from '../../../../src/machinery/values/status.ts';
import { withNetDevices } from '../../../../src/network/cni/net-devices.ts';
import type { PodNetwork } from '../../../../src/network/pod/types.ts';
import { untilWith } from '../../../support/until.ts';
import type { TestClient } from '../../../unit/api/test-client.ts';
import { getText, Session } from './agent-client.ts';
import { busyboxArchive } from './busybox-archive.ts';
import { type LabApi, type NodeClient, openLabApi } from './lab-api.ts';
import { labOptions } from './lab-options.ts';

export const image = 'docker.io/library/kontiki-test:1';

/** The first node's unpacked image. Unpacking takes half a second, so later nodes start from a copy. */
let firstImages: string | undefined;

async function importFirst(images: OwnImageStore, dataDir: string): Promise<string> {
  const scratch = mkdtempSync(join(tmpdir(), 'kontiki-image-'));
  process.once('exit', () => rmSync(scratch, { recursive: true }));
  await images.importArchive(busyboxArchive(scratch, image), AbortSignal.timeout(untilMs));
  const copy = join(scratch, 'images');
  execFileSync('cp', ['-a', join(dataDir, 'images'), copy]);
  return copy;
}

/**
 * RTM_NEWLINK of rtnetlink(7), with NLM_F_REQUEST and NLM_F_ACK, that sets IFF_UP on device 1. Faster than spawning `ip` in each
 * pod.
 */
const loopbackUp = new Uint8Array(new Uint32Array([32, 16 | (5 << 16), 0, 0, 0, 1, 1, 1]).buffer);

export interface RecordedEvent {
  pod: string;
  type: string;
  reason: string;
  message: string;
}

export class AgentLab {
  /** An administrator's client. No controller or scheduler runs. */
  readonly api: TestClient;
  /** The agent's client, with a node's permissions. Inject faults here. */
  readonly nodeClient: NodeClient;
  readonly events: RecordedEvent[] = [];
  readonly dataDir: string;
  readonly options: AgentOptions;
  /** Overrides for the agent's dependencies; set before it starts. */
  parts: Partial<AgentDependencies> = {};
  readonly executor: Executor & { readonly pid: number | undefined };
  readonly cgroups: Cgroups;
  readonly images: OwnImageStore;
  readonly #logger: Logger;
  readonly #closeApi: () => Promise<void>;
  readonly #attached = new Map<string, string>();
  #agent: Agent | undefined;
  #disk: (() => Promise<DiskUsage>) | undefined;

  private constructor(
    dataDir: string,
    options: AgentOptions,
    executor: AgentLab['executor'],
    cgroups: Cgroups,
    images: OwnImageStore,
    logger: Logger,
    api: LabApi,
  ) {
    this.api = api.admin;
    this.nodeClient = api.node;
    this.#closeApi = api.close;
    this.dataDir = dataDir;
    this.options = options;
    this.executor = executor;
    this.cgroups = cgroups;
    this.images = images;
    this.#logger = logger;
  }

  static async open(change: Partial<AgentOptions> = {}, disk?: () => Promise<DiskUsage>): Promise<AgentLab> {
    const dataDir = mkdtempSync(join(tmpdir(), 'kontiki-agent-'));
    const options = { ...labOptions(dataDir), ...change };
    const logger = createLogger('agent', (process.env.TEST_LOG as 'debug') ?? 'error');
    const cgroups = await createCgroups({ root: options.cgroupRoot });
    const executor = await createExecutor({ logger, prepare: (pid) => succeedExecutor(cgroups, pid) });
    const others = firstImages;
    if (others) execFileSync('cp', ['-a', others, join(dataDir, 'images')]);
    const images = await createImageStore({ dataDir, executor, insecureRegistries: [], logger, clock: systemClock });
    const api = await openLabApi(options.nodeName, logger);
    const lab = new AgentLab(dataDir, options, executor, cgroups, images, logger, api);
    lab.#disk = disk;
    if (!others) firstImages = await importFirst(images, dataDir);
    await lab.startAgent();
    await lab.api.patch(nodes, options.nodeName, 'merge', { spec: { podCIDR: '10.99.0.0/24' } });
    return lab;
  }

  async startAgent(): Promise<void> {
    const { options, executor, cgroups, images } = this;
    await migrateNodeFiles(options.dataDir, this.#logger);
    this.#agent = await createAgent({
      options,
      client: this.nodeClient,
      events: {
        record: (about, type, reason, message) => this.events.push({ pod: about.metadata.name, type, reason, message }),
      },
      executor,
      cgroups,
      images,
      network: withNetDevices({ network: this.#network(), executor, dataDir: options.dataDir, logger: this.#logger }),
      hostInfo: await readHostInfo({ dataDir: options.dataDir, podsMax: options.podsMax, capacity: options.capacity }),
      ...(this.#disk ? { disk: this.#disk } : {}),
      // The in-memory API has no paths below /kontiki.
      isImageNamed: async () => false,
      clock: systemClock,
      random: systemRandom,
      logger: this.#logger,
      ...this.parts,
    });
    await this.#agent.start();
    await until('the node is registered', () => this.api.get(nodes, options.nodeName).then(() => true));
  }

  async stopAgent(): Promise<void> {
    await this.#agent?.stop();
    this.#agent = undefined;
  }

  tryPod(): Promise<string | undefined> {
    return this.#agent!.tryPod();
  }

  /** Terminates the pods as in a graceful node shutdown. */
  async endPods(): Promise<void> {
    await this.#agent?.endPods();
  }

  /** Creates an object in the namespace that it names. Then writes its status, as its controller would. */
  create<T extends KubeObject>(resource: Resource<T>, object: NewObject<T> & { status?: unknown }): Promise<T> {
    const options = { namespace: object.metadata.namespace };
    return object.status ? this.api.createWithStatus(resource, object, options) : this.api.create(resource, object, options);
  }

  /** Creates a pod bound to this node. */
  createPod(
    name: string,
    spec: Partial<PodSpec> & Pick<PodSpec, 'containers'>,
    metadata: Partial<Pod['metadata']> = {},
  ): Promise<Pod> {
    return this.create(pods, {
      metadata: { name, namespace: 'default', ...metadata },
      // The lab has no cluster DNS, and no controller publishes the CA certificate for the token's volume.
      spec: { nodeName: this.options.nodeName, dnsPolicy: 'Default', automountServiceAccountToken: false, ...spec },
    });
  }

  /**
   * Waits until container `main` has printed `set`. A signal before the shell has set its trap would be handled by the runtime's
   * startup code.
   */
  async trapped(name: string): Promise<Pod> {
    const pod = await this.running(name);
    await until('the trap', async () => (await getText(this.options.agentSocket, `/logs/default/${name}/main`)).text === 'set\n');
    return pod;
  }

  async podUntil(name: string, what: string, test: (status: PodStatus, pod: Pod) => unknown): Promise<Pod> {
    let last: Pod | undefined;
    try {
      return await until(`${name}: ${what}`, async () => {
        last = await this.api.get(pods, name, { namespace: 'default' });
        return test(last.status ?? {}, last) ? last : undefined;
      });
    } catch (error) {
      throw new Error(`${(error as Error).message}\n${JSON.stringify(last?.status, null, 1)}\n${JSON.stringify(this.events)}`);
    }
  }

  /** Resolves when `test` holds for the Node's Ready condition. */
  async nodeUntil(what: string, test: (ready: Partial<NodeCondition>) => boolean): Promise<void> {
    await until(`the node ${what}`, async () => {
      const { status } = await this.api.get(nodes, this.options.nodeName);
      return test(status?.conditions?.find(({ type }) => type === 'Ready') ?? {});
    });
  }

  running(name: string): Promise<Pod> {
    return this.podUntil(
      name,
      'is ready',
      ({ phase, containerStatuses }) => phase === 'Running' && containerStatuses?.every(({ ready }) => ready),
    );
  }

  /** Runs a script in a container and returns its stdout and stderr. */
  async shell(pod: string, script: string, container = 'main'): Promise<string> {
    const query = ['sh', '-c', script].map((part) => `command=${encodeURIComponent(part)}`).join('&');
    const path = `/exec/default/${pod}/${container}?${query}&stdout=true&stderr=true`;
    const session = await Session.open(this.options.agentSocket, path);
    await session.ended;
    return session.stdout + session.stderr;
  }

  async deletePod(name: string, gracePeriodSeconds = 0): Promise<void> {
    await this.api.delete(pods, name, { namespace: 'default', gracePeriodSeconds });
  }

  /** Deletes every pod, waits until the host is clean, then releases everything. */
  async close(): Promise<void> {
    for (const { metadata } of (await this.api.list(pods)).items) {
      // The agent may delete it first.
      await ifFound(this.api.delete(pods, metadata.name, { namespace: metadata.namespace, gracePeriodSeconds: 0 }));
    }
    if (!this.#agent) await this.startAgent();
    try {
      await until('nothing of any pod is left', async () => {
        const left = [
          ...mountsOf(this.dataDir),
          ...(await this.cgroups.list()),
          ...this.#attached.keys(),
          ...readdirSync(join(this.dataDir, 'pods')),
          // Container monitors live on briefly after reporting the exit.
          ...(await this.cgroups.monitors()).filter((pid) => pid !== this.executor.pid),
        ];
        return left.length === 0;
      });
    } finally {
      await this.stopAgent();
      await this.#closeApi();
      await this.executor.close();
      await this.cgroups.removeAll();
    }
    rmSync(this.dataDir, { recursive: true });
  }

  #network(): PodNetwork {
    return {
      start: async () => {},
      setPeers: async () => {},
      attach: async (podUid, netnsFile) => {
        await changeNetwork(this.executor, [loopbackUp], netnsFile);
        const ip = this.#attached.get(podUid) ?? `10.99.0.${this.#attached.size + 2}`;
        this.#attached.set(podUid, ip);
        return { ip, ips: [ip] };
      },
      detach: async (podUid) => {
        this.#attached.delete(podUid);
      },
      setServices: async () => {},
      resetConnections: async () => {},
      families: ['IPv4'],
      setDnsAddresses: async () => {},
      setDnsListeners: async () => {},
      setHostPorts: async () => {},
      setPolicies: async () => {},
      adopt: async () => {},
      repair: async () => {},
      stop: async () => {},
    };
  }
}

export function mountsOf(dir: string): string[] {
  return readFileSync('/proc/self/mountinfo', 'utf8')
    .split('\n')
    .filter((line) => line.includes(` ${dir}/`));
}

/** Far longer than anything takes on a busy host; longer still under emulation. */
const untilMs = Number(process.env.KONTIKI_TEST_UNTIL_MS ?? 240_000);

export const until = untilWith({
  timeoutMs: untilMs,
  // A probe that runs a command in a pod must leave most of a CPU free.
  intervalMs: (probeMs) => Math.min(500, Math.max(20, 2 * probeMs)),
  ignoresErrors: true,
});
