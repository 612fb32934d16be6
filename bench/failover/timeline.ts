/** Notes when each step of the database's move happens, as the client's node sees it, and how much CPU was idle meanwhile. */
import { readFileSync } from 'node:fs';
import { CpuWatch } from '../../scripts/spare-cpu.ts';
import { awaitEndpointSync } from '../../src/agent/fencing/lease-watch.ts';
import { podPaths } from '../../src/agent/pod-facts/record.ts';
import { pathsOf } from '../../src/config/config.ts';
import { taints } from '../../src/controllers/node-lifecycle/plan.ts';
import { silentLogger } from '../../src/lib/logging/logger.ts';
import { systemRandom } from '../../src/lib/random.ts';
import { systemClock } from '../../src/lib/time/clock.ts';
import { peerOf } from '../../src/local-cluster/state/state.ts';
import { type Change, Informer } from '../../src/machinery/client/informer.ts';
import type { EndpointSlice, KubeObject, Pod } from '../../src/machinery/kinds/types.ts';
import { endpointSlices, nodes, persistentVolumes, pods, type Resource } from '../../src/machinery/resources/resources.ts';
import { replicaRecordOf } from '../../src/machinery/volumes/replica-record.ts';
import { isReady } from '../../test/support/api-objects.ts';
import type { Lab } from '../../test/support/lab.ts';
import type { Roles } from './database.ts';

const sampleMs = 50;
/** Lines of PostgreSQL's log. */
const loggedSteps = { 'starting PostgreSQL': 'PostgreSQL starts', 'ready to accept connections': 'PostgreSQL has recovered' };

export class Timeline {
  readonly #lab: Lab;
  readonly #roles: Roles;
  /** By `performance.now()`. */
  readonly #steps = new Map<string, number>();
  readonly #idle: { atMs: number; cpus: number }[] = [];
  readonly #watching = new AbortController();
  #old: Pod | undefined;
  #replacement: Pod | undefined;

  constructor(lab: Lab, roles: Roles) {
    this.#lab = lab;
    this.#roles = roles;
  }

  async start(): Promise<void> {
    const { signal } = this.#watching;
    const { primary, standby, volume } = this.#roles;
    const client = this.#lab.client(peerOf(this.#lab.state, this.#roles.client).number);
    const watch = <T extends KubeObject>(resource: Resource<T>, name: RegExp, listener: (change: Change<T>) => void) => {
      const informer = new Informer({ client, resource, clock: systemClock, random: systemRandom, logger: silentLogger });
      informer.onChange((change) => name.test(change.object.metadata.name) && listener(change));
      void informer.start(signal);
      return informer.synced();
    };

    await watch(pods, /^db-0$/, (change) => this.#podChanged(change));
    await watch(endpointSlices, /^db-/, ({ object }) => this.#sliceChanged(object));
    await watch(nodes, new RegExp(`^${primary}$`), ({ object }) => {
      if (object.spec?.taints?.some(({ key }) => key === taints.unreachable)) this.#reached('node declared dead');
    });
    await watch(persistentVolumes, new RegExp(`^${volume}$`), ({ object }) => {
      const record = replicaRecordOf(object);
      if (record?.writer !== primary) this.#reached('volume released');
      if (record?.writer && record.writer !== primary) this.#reached('replica promoted');
      if (record?.writer === primary && !record.current.includes(standby)) this.#reached('standby out of sync');
    });

    const cpu = new CpuWatch();
    const sampler = setInterval(() => this.#idle.push({ atMs: performance.now(), cpus: cpu.after(0)?.idle ?? 0 }), sampleMs);
    signal.addEventListener('abort', () => {
      clearInterval(sampler);
      client.close();
    });
  }

  stop(): void {
    this.#watching.abort();
  }

  /** A table of the steps between two commits. A long step with an idle CPU is a wait; one without is work, or a busy host. */
  table(fromMs: number, toMs: number): string {
    this.#readLog();
    const between = [...this.#steps].filter(([, atMs]) => fromMs <= atMs && atMs <= toMs).sort((a, b) => a[1] - b[1]);
    const rows = [...between, ['the next commit', toMs] as const].map(([step, atMs], index) => {
      const sinceMs = between[index - 1]?.[1] ?? fromMs;
      const samples = this.#idle.filter((sample) => sinceMs < sample.atMs && sample.atMs <= atMs);
      const idle = samples.length > 0 ? (samples.reduce((sum, { cpus }) => sum + cpus, 0) / samples.length).toFixed(1) : '';
      return `| ${step} | ${((atMs - fromMs) / 1_000).toFixed(2)} | ${(atMs - sinceMs).toFixed(0)} | ${idle} |`;
    });
    return ['| step | s after the last commit | took ms | idle CPUs |', '|---|---|---|---|', ...rows].join('\n');
  }

  #reached(step: string, atMs = performance.now()): void {
    if (!this.#steps.has(step)) this.#steps.set(step, atMs);
  }

  #podChanged({ type, object: pod }: Change<Pod>): void {
    this.#old ??= pod;
    const { metadata, spec, status } = pod;
    const state = status?.containerStatuses?.[0]?.state;
    if (metadata.uid === this.#old.metadata.uid) {
      if (metadata.deletionTimestamp) this.#reached('pod evicted');
      if (state?.terminated) this.#reached('container ended');
      if (type === 'deleted') this.#reached(state?.terminated ? 'pod removed' : 'node fenced, pod removed');
      return;
    }

    this.#replacement = pod;
    this.#reached('replacement created');
    if (spec?.nodeName) this.#reached('scheduled');
    if (status?.conditions?.some(({ type, status }) => type === 'PodReadyToStartContainers' && status === 'True'))
      this.#reached('volume mounted, sandbox ready');
    if (state?.running) this.#reached('container running');
    if (isReady(pod)) this.#reached('probe passed');
  }

  #sliceChanged({ metadata, endpoints }: EndpointSlice): void {
    const ready = endpoints?.find(({ conditions }) => conditions?.ready);
    if (!ready) this.#reached('endpoint withdrawn');
    if (!ready || ready.targetRef?.uid === this.#old?.metadata.uid) return;

    this.#reached('endpoint ready');
    const { leaseSocket } = pathsOf(peerOf(this.#lab.state, this.#roles.client).dataDir);
    awaitEndpointSync(leaseSocket, Number(metadata.resourceVersion), this.#watching.signal).then(
      () => this.#reached('Service rules on all nodes'),
      // The table then lacks this step.
      () => undefined,
    );
  }

  #readLog(): void {
    const { metadata, spec } = this.#replacement ?? {};
    if (!metadata?.uid || !spec?.nodeName) return;

    const file = podPaths(pathsOf(peerOf(this.#lab.state, spec.nodeName).dataDir).agent, metadata.uid).log('db', 0);
    for (const line of readFileSync(file, 'utf8').split('\n')) {
      const step = Object.entries(loggedSteps).find(([words]) => line.includes(words))?.[1];
      if (step) this.#reached(step, Date.parse(line.split(' ')[0] as string) - performance.timeOrigin);
    }
  }
}
