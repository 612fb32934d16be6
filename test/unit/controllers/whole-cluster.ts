/**
 * The real API with all controllers in one process, on a manual clock. As on a leader, controllers reach it through a
 * ThreadClient over a channel. Nodes are only names; their agents just start and stop pods.
 */
import { createApi } from '../../../src/api/index.ts';
import { kinds } from '../../../src/api/kinds/index.ts';
import type { Api } from '../../../src/api/types.ts';
import { startControllers } from '../../../src/controllers/index.ts';
import { listed } from '../../../src/daemon/leader/run-controllers.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import type { Clock } from '../../../src/lib/time/clock.ts';
import type { Client } from '../../../src/machinery/client/client.ts';
import { Informer } from '../../../src/machinery/client/informer.ts';
import { SharedInformerCaches } from '../../../src/machinery/client/shared-informer-caches.ts';
import type { Deployment, Namespace, Pod } from '../../../src/machinery/kinds/types.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { isReason, serviceUnavailable } from '../../../src/machinery/values/status.ts';
import { type SchedulerSettings, startScheduler } from '../../../src/scheduler/index.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { bootstrappedCluster } from '../api/bootstrapped-cluster.ts';
import { ca } from '../api/kinds/examples.ts';
import { loopsClient } from '../api/loops-client.ts';
import type { MemoryCluster } from '../api/memory-cluster.ts';
import { FakeHealth, nodeNamed } from './cluster.ts';

export interface WholeCluster {
  clock: ManualClock;
  store: MemoryCluster;
  /** A client that acts as an administrator. */
  client: Client;
  health: FakeHealth;
  /** Informer caches for assertions. */
  pods: Informer<Pod>;
  deployments: Informer<Deployment>;
  namespaces: Informer<Namespace>;
  /** Warnings that the controllers have logged. */
  warnings: unknown[];
  /** Timers that the controllers have set. */
  loopTimers(): number;
  api: Api;
  /** All currently served resources, including custom ones. */
  resources(): r.Resource[];
  addNode(name: string): Promise<void>;
  /** Nodes reject no pods from now on. */
  takeAllPods(): void;
  /** Replaces what the agents do with a pod that has just been bound. */
  startPodsWith(start: (pod: Pod) => void): void;
  /** Restarts the controllers from the stored state. `between` runs while there is no leader. */
  changeLeader(between?: () => Promise<unknown>): Promise<void>;
}

/** After this many event loop rounds without a message or a write, nothing is in flight. */
const quietRounds = 12;

/** Runs all controllers beside `run`, in a three-node cluster. */
export async function withWholeCluster(
  run: (world: WholeCluster) => Promise<void>,
  seed = 9,
  settings?: SchedulerSettings,
): Promise<void> {
  const withNodes = async (world: WholeCluster) => {
    for (const name of ['one', 'two', 'three']) await world.addNode(name);
    await run(world);
  };
  await runOver(await settledCluster(startMs), withNodes, { startMs, seed, settings });
}

/** Returns a function that runs on a fresh copy of this cluster, as it is now. */
export async function copiesOf({
  store,
  clock,
  health,
}: WholeCluster): Promise<(run: (world: WholeCluster) => Promise<void>) => Promise<void>> {
  const [saved, startMs, views] = [await store.copy(), clock.wallMs(), health.list()];
  return async (run) => {
    const withHealth = (world: WholeCluster) => {
      for (const view of views) world.health.put(view);
      return run(world);
    };
    // With the same seed, new objects would get the IDs of existing ones.
    await runOver(await saved.copy(), withHealth, { startMs, seed: 0xc0_91e5, settings: undefined });
  };
}

const startMs = Date.UTC(2030, 0, 1);
const minuteMs = 60_000;

const settled = new Map<number, Promise<MemoryCluster>>();

/** A cluster whose controllers have run for a minute at this time. Establishing the first CRDs takes half of a test's time. */
export async function settledCluster(atMs: number): Promise<MemoryCluster> {
  const known = settled.get(atMs) ?? settle(atMs);
  settled.set(atMs, known);
  return (await known).copy();
}

async function settle(atMs: number): Promise<MemoryCluster> {
  const store = await bootstrappedCluster(atMs - minuteMs);
  // A seed that no test uses, or new objects would get the IDs of existing ones.
  await runOver(store, ({ clock }) => clock.advance(minuteMs), {
    startMs: atMs - minuteMs,
    seed: 0xbe_61_00,
    settings: undefined,
  });
  return store;
}

async function runOver(
  store: MemoryCluster,
  run: (world: WholeCluster) => Promise<void>,
  { startMs, seed, settings }: { startMs: number; seed: number; settings: SchedulerSettings | undefined },
): Promise<void> {
  let steps = 0;
  const settled = async () => {
    // Timers due together fire back to back, as in Node.js: hundreds of watches send their bookmarks at once.
    const rounds = clock.isDue ? 1 : quietRounds;
    for (let quiet = 0, before = steps; quiet < rounds; quiet = steps === before ? quiet + 1 : 0) {
      before = steps;
      await new Promise<void>((resolve) => setImmediate(resolve));
    }
  };
  const clock: ManualClock = new ManualClock(startMs, settled);
  const random = seededRandom(seed);
  const health = new FakeHealth();
  const warnings: unknown[] = [];
  const warn = (fields: unknown) => void warnings.push(fields);
  const logger = { ...silentLogger, warn, error: warn, child: () => logger };
  store.beforeWrite = () => void steps++;
  const api = createApi({
    store,
    kinds,
    agents: { connect: () => Promise.reject(serviceUnavailable('no agents here')) },
    nodeHealth: health,
    clock,
    random,
    logger: silentLogger,
    serviceCidr: '10.43.0.0/16',
    nodePortRange: { from: 30_000, to: 32_767 },
  });
  const abort = new AbortController();
  const { signal } = abort;
  await api.bootstrap(signal);

  const resources = () => listed(api.kinds());
  const options = {
    apiAddresses: () => [{ ip: '10.0.0.1', port: 6443 }],
    get namespacedResources() {
      return resources().filter(({ namespaced }) => namespaced);
    },
    ownableResources: listed(kinds),
    policyWarnings: api.policyWarnings,
    credentials: { rootCertificate: ca },
  };
  const client = api.client();
  let loopTimers = 0;
  const loopClock: Clock = {
    wallMs: () => clock.wallMs(),
    monotonicMs: () => clock.monotonicMs(),
    setTimer: (delayMs, callback) => {
      loopTimers++;
      return clock.setTimer(delayMs, callback);
    },
  };
  /** Starts a term, and returns a function that ends it. */
  const startTerm = () => {
    const term = new AbortController();
    const loops = loopsClient(api, term.signal);
    for (const port of loops.ports) port.on('message', () => void steps++);
    const common = { client: loops.client, clock: loopClock, random, logger, caches: new SharedInformerCaches() };
    const ended = Promise.all([
      startControllers({ ...common, nodeHealth: health, clusterCidr: '10.42.0.0/16', options }, term.signal),
      startScheduler({ ...common, ...(settings ? { settings } : {}) }, term.signal),
      api.runAggregator(term.signal).catch((error) => {
        if (!term.signal.aborted) throw error;
      }),
    ]);
    return async () => {
      term.abort(new Error('the term is over'));
      await ended;
      loops.close();
    };
  };
  const copies = { client, clock, random, logger };
  const pods = new Informer({ ...copies, resource: r.pods });
  const deployments = new Informer({ ...copies, resource: r.deployments });
  const namespaces = new Informer({ ...copies, resource: r.namespaces });
  const agents = new Agents(client, clock, warnings);
  pods.onChange(({ type, object }) => type !== 'deleted' && agents.see(object));
  const ended = [pods, deployments, namespaces].map((informer) => informer.start(signal));
  let resign = startTerm();
  const changeLeader = async (between?: () => Promise<unknown>) => {
    await resign();
    await between?.();
    resign = startTerm();
  };
  const takeAllPods = () => {
    agents.refuses = false;
  };
  const addNode = async (name: string) => {
    health.set(name, 'alive');
    const { metadata, spec, status } = nodeNamed(name);
    await client.create(r.nodes, { metadata, spec });
    await client.patch(r.nodes, name, 'merge', { status }, { subresource: 'status' });
  };
  try {
    await run({
      ...{ clock, store, client, health, pods, deployments, namespaces, warnings },
      api,
      ...{ resources, takeAllPods, addNode, changeLeader },
      loopTimers: () => loopTimers,
      startPodsWith: (start) => (agents.start = start),
    });
  } finally {
    await resign();
    abort.abort(new Error('end of test'));
    await Promise.all(ended);
    await api.close();
  }
}

export const rings: r.Resource = { group: 'example.com', version: 'v1', resource: 'rings', kind: 'Ring', namespaced: true };

/** Defines it as a kind whose objects may hold anything. */
export async function define({ client, clock }: WholeCluster, resource: r.Resource): Promise<void> {
  const { group, version, resource: plural, kind, namespaced } = resource;
  const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };
  const spec = {
    group,
    scope: namespaced ? 'Namespaced' : 'Cluster',
    names: { plural, singular: kind.toLowerCase(), kind, listKind: `${kind}List` },
    versions: [{ name: version, served: true, storage: true, schema }],
  };
  await client.create(r.customResourceDefinitions, { metadata: { name: `${plural}.${group}` }, spec } as never);
  await clock.advance(5_000);
}

/** Pods with this image fail as soon as they are on a node, like rejected pods. */
export const failingImage = 'failing:1';

/** All nodes' agents: pods run 100 ms after binding (Job pods complete then), and stop on request. */
class Agents {
  refuses = true;
  start: ((pod: Pod) => void) | undefined;
  readonly #client: Client;
  readonly #clock: ManualClock;
  readonly #failures: unknown[];
  #addresses = 0;

  constructor(client: Client, clock: ManualClock, failures: unknown[]) {
    this.#client = client;
    this.#clock = clock;
    this.#failures = failures;
  }

  see(pod: Pod): void {
    const { metadata, spec, status } = pod;
    if (!spec?.nodeName) return;
    const { name, namespace = '', uid = '' } = metadata;
    const preconditions = { uid };
    if (metadata.deletionTimestamp) {
      if (metadata.deletionGracePeriodSeconds === 0) return;
      this.#try(this.#client.delete(r.pods, name, { namespace, gracePeriodSeconds: 0, preconditions }));
    } else if (status?.phase === 'Pending' && this.start) this.start(pod);
    else if (status?.phase === 'Pending') {
      const failed = this.refuses && spec.containers.some(({ image }) => image === failingImage);
      const phase = failed ? 'Failed' : spec.restartPolicy === 'Always' ? 'Running' : 'Succeeded';
      this.#clock.setTimer(100, () => this.#try(this.#report({ name, namespace, uid }, phase)));
    }
  }

  #report({ name, namespace, uid }: Record<'name' | 'namespace' | 'uid', string>, phase: string): Promise<Pod> {
    const lastTransitionTime = `${new Date(this.#clock.wallMs()).toISOString().slice(0, 19)}Z`;
    const podIP = `10.42.${this.#addresses >> 8}.${this.#addresses++ & 255}`;
    const ready = phase === 'Running' ? 'True' : 'False';
    const status = { phase, podIP, conditions: [{ type: 'Ready', status: ready, lastTransitionTime }] };
    return this.#client.patch(r.pods, name, 'strategic', { metadata: { uid }, status }, { namespace, subresource: 'status' });
  }

  #try(request: Promise<unknown>): void {
    request.catch((error) => {
      if (!isReason(error, 'NotFound') && !isReason(error, 'Conflict')) this.#failures.push(error);
    });
  }
}
