/**
 * A cluster under moderate load with a degraded network or disk. No acknowledged write may be lost. The rest is only reported:
 * leader changes, nodes declared dead, terminated pods and alerts. Writes are checked every few minutes, since the check slows
 * down as they accumulate.
 */

import { seededRandom } from '../../../src/lib/random.ts';
import { delay, systemClock } from '../../../src/lib/time/clock.ts';
import { statusOf } from '../../../src/local-cluster/peers.ts';
import { deployments, pods } from '../../../src/machinery/resources/resources.ts';
import { isReason } from '../../../src/machinery/values/status.ts';
import type { AlertRecord } from '../../../src/rpc/messages/alerts.ts';
import { create } from '../../support/api-objects.ts';
import { Lab } from '../../support/lab.ts';
import { readLog } from '../../support/log-lines.ts';
import { realTimeOrder, registersAreLinearizable } from '../../system/chaos/checks.ts';
import { Caller, namespaceOf, runClient } from '../../system/chaos/clients.ts';
import { statesDiffer } from '../../system/chaos/cluster-checks.ts';
import { begin, type ConditionName } from '../../system/chaos/conditions.ts';
import { type Call, Recorder } from '../../system/chaos/history.ts';
import { ApiClient, identityOf } from '../../system/chaos/http.ts';
import { Ordinals } from '../../system/chaos/ordinals.ts';

export interface BadRunOptions {
  conditions: readonly ConditionName[];
  /** The duration of each condition. */
  minutes: number;
  seed: number;
  /** The mean pause between a client's calls. */
  pauseMs: number | undefined;
  say: (line: string) => void;
}

const peersCount = 3;
const groups = 2;
const replicas = 6;
const timeoutMs = 180_000;
/** The pause between two conditions, so that one is not blamed for the other's effects. */
const restMs = 15_000;
const sliceMs = 5 * 60_000;
const stallPollMs = 100;
/** A stall of this length triggers elections. */
const stallMs = 400;
/** More than one leader change in this time is excessive. */
const leaderMs = 60_000;

/** Returns the problems found. */
export async function runBadNetworks(options: BadRunOptions): Promise<string[]> {
  const lab = new Lab();
  try {
    await lab.kontiki('dev', 'up', '--no-ports', '--nodes', String(peersCount));
    return await work(lab, options);
  } finally {
    await lab.vanish();
  }
}

async function work(lab: Lab, { conditions, minutes, seed, pauseMs, say }: BadRunOptions): Promise<string[]> {
  const ordinals = new Ordinals(lab);
  await ordinals.start(timeoutMs, true);
  await startPods(lab);
  const load = new Load(lab, seed, pauseMs);
  const stalls = new Stalls();
  const problems: string[] = [];
  try {
    for (const name of conditions) {
      const victim = await lab.leader();
      const end = await begin(lab, name, victim);
      const startedMs = Date.now();
      const endMs = startedMs + minutes * 60_000;
      let leaders = 0;
      say(`${name}, aimed at peer-${victim}, for ${minutes} minutes from ${new Date(startedMs).toISOString()}`);
      while (Date.now() < endMs) {
        const fromMs = Date.now();
        const before = { life: await lifeOf(lab), ordinals: ordinals.lives };
        const calls = await load.run(Math.min(sliceMs, endMs - fromMs));
        const changes = linesOf(lab, fromMs, Date.now());
        const life = await lifeOf(lab);
        const ended = [...before.life].filter(([pod, restarts]) => life.get(pod) !== restarts).map(([pod]) => pod);
        leaders += changes.leaders.length;
        say(`  after ${Math.round((Date.now() - startedMs) / 60_000)} minutes: ${callsText(calls)}`);
        say(`    leaders: ${changes.leaders.join(', ') || 'no change'}`);
        say(
          `    called dead: ${changes.dead.join(', ') || 'nobody'}; lost their lease: ${changes.fenced.join(', ') || 'nobody'}`,
        );
        say(
          `    pods that ended: ${ended.join(', ') || 'none'}; ordinals that started anew: ${ordinals.lives - before.ordinals}`,
        );
        say(`    alerts: ${(await alertsOf(lab)).join('; ') || 'none'}`);
        say(`    this whole computer stood still: ${stalls.take().join(', ') || 'never'}`);
        const wrong = historyProblems(calls);
        for (const problem of wrong) say(`    ${problem}`);
        problems.push(...wrong);
      }
      await end();
      await delay(systemClock, restMs);
      if (leaders > Math.ceil((Date.now() - startedMs) / leaderMs)) problems.push(`${name}: the leader changed too often`);
    }
  } finally {
    load.close();
    stalls.stop();
  }
  problems.push(...ordinals.problems, ...(await statesDiffer(lab, timeoutMs)));
  return problems;
}

function historyProblems(calls: readonly Call[]): string[] {
  const ofGroups = [...new Set(calls.map(({ group }) => group))].map((group) => calls.filter((call) => call.group === group));
  return [...realTimeOrder(calls), ...ofGroups.flatMap(registersAreLinearizable)];
}

/** Periods in which this mostly idle process got no CPU. Failures then are due to neither the cluster nor its network. */
class Stalls {
  readonly #timer: NodeJS.Timeout;
  #found: string[] = [];
  #polledMs = performance.now();

  constructor() {
    this.#timer = setInterval(() => this.#check(), stallPollMs);
  }

  /** The stalls since the last call. */
  take(): string[] {
    return this.#found.splice(0);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #check(): void {
    const nowMs = performance.now();
    const lateMs = Math.round(nowMs - this.#polledMs - stallPollMs);
    this.#polledMs = nowMs;
    if (lateMs > stallMs) this.#found.push(`${lateMs} ms until ${new Date().toISOString().slice(11, 19)}`);
  }
}

async function startPods(lab: Lab): Promise<void> {
  const labels = { app: 'web' };
  const containers = [{ name: 'web', image: 'ordinals:1', command: ['sh', '-c', 'exec sleep 1000000'] }];
  const spec = {
    replicas,
    selector: { matchLabels: labels },
    template: { metadata: { labels }, spec: { containers, terminationGracePeriodSeconds: 0 } },
  };
  const deployment = { apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name: 'web' }, spec };
  await create(lab, deployment);
  const areReady = async () => {
    const { status } = await lab.request((client) => client.get(deployments, 'web', { namespace: 'default' }));
    return status?.readyReplicas === replicas ? true : undefined;
  };
  await lab.eventually(`${replicas} pods that are ready`, areReady, timeoutMs);
}

/** Clients that read and write through every node. */
class Load {
  readonly #lab: Lab;
  readonly #random;
  readonly #pauseMs: number | undefined;
  readonly #apis: ApiClient[];
  #groups = 0;

  constructor(lab: Lab, seed: number, pauseMs: number | undefined) {
    this.#lab = lab;
    this.#random = seededRandom(seed);
    this.#pauseMs = pauseMs;
    const identity = identityOf(lab.state);
    this.#apis = lab.state.peers.map(({ localPort }) => new ApiClient(localPort, identity));
  }

  /** Runs on fresh keys for `forMs` and returns the calls. */
  async run(forMs: number): Promise<Call[]> {
    const recorder = new Recorder();
    const stop = new AbortController();
    const clients: Promise<void>[] = [];
    for (let count = 0; count < groups; count++) {
      const group = this.#groups++;
      await this.#makeNamespace(namespaceOf(group));
      for (const [at, api] of this.#apis.entries()) {
        const caller = new Caller(recorder, api, { group, peer: at + 1 });
        const random = seededRandom(this.#random.int(2 ** 32));
        clients.push(runClient({ caller, random, stop: stop.signal, ...(this.#pauseMs && { thinkMs: this.#pauseMs }) }));
      }
    }
    await delay(systemClock, forMs);
    stop.abort();
    await Promise.all(clients);
    return recorder.calls;
  }

  close(): void {
    for (const api of this.#apis) api.close();
  }

  /** On a degraded network an unacknowledged create may have succeeded. */
  async #makeNamespace(name: string): Promise<void> {
    const isThere = async () => {
      const namespace = { apiVersion: 'v1', kind: 'Namespace', metadata: { name } };
      await create(this.#lab, namespace).catch((error: unknown) => {
        if (!isReason(error, 'AlreadyExists')) throw error;
      });
      return true;
    };
    await this.#lab.eventually(`the namespace ${name}`, isThere, timeoutMs);
  }
}

/** The restart count of each pod's containers. */
async function lifeOf(lab: Lab): Promise<Map<string, number>> {
  const list = async () => (await lab.request((client) => client.list(pods, { namespace: 'default' }))).items;
  const items = await lab.eventually('a list of the pods', list, timeoutMs);
  return new Map(
    items.map(({ metadata, status }) => {
      const restarts = (status?.containerStatuses ?? []).reduce((sum, { restartCount }) => sum + restartCount, 0);
      return [`${metadata.name} (${metadata.uid?.slice(0, 4)})`, restarts];
    }),
  );
}

/** The daemons' log entries about leaders, dead nodes and leases in a time range. */
function linesOf(lab: Lab, fromMs: number, toMs: number): { leaders: string[]; dead: string[]; fenced: string[] } {
  const [leaders, fenced]: [string[], string[]] = [[], []];
  /** Declared deaths, by reporting node. */
  const deaths = new Map<string, number>();
  for (const { name, logFile } of lab.state.peers) {
    for (const { time = 0, code, to, peer, term } of readLog(logFile)) {
      const atMs = new Date(time).getTime();
      if (atMs < fromMs || atMs > toMs) continue;
      const at = `${Math.round((atMs - fromMs) / 1000)} s`;
      if (code === 'LeaderElected') leaders.push(`${name} of term ${term} after ${at}`);
      if (code === 'LivenessChanged' && to === 'dead') {
        const what = `…${String(peer).slice(-4)} by ${name}`;
        deaths.set(what, (deaths.get(what) ?? 0) + 1);
      }
      if (code === 'NodeLeaseLost') fenced.push(`${name} after ${at}`);
    }
  }
  const dead = [...deaths].map(([what, count]) => `${what} ${count} times`);
  return { leaders, dead, fenced };
}

/** Firing and pending alerts. */
async function alertsOf(lab: Lab): Promise<string[]> {
  const request = async () => (await statusOf(lab.state.peers[0]!, 10_000)) as { alerts?: AlertRecord } | undefined;
  const { alerts } = await lab.eventually('the status of a node', request, timeoutMs);
  const waiting = (alerts?.waiting ?? []).map(({ id }) => `${id} (soon)`);
  return [...(alerts?.alerts ?? []).filter(({ endedMs }) => !endedMs).map(({ cause }) => cause), ...waiting];
}

function callsText(calls: readonly Call[]): string {
  const writes = calls.filter(({ kind }) => kind !== 'get' && kind !== 'list');
  const done = writes.filter(({ outcome }) => outcome === 'done');
  const took = done.map(({ calledMs, answeredMs }) => answeredMs - calledMs).sort((a, b) => a - b);
  const at = (share: number) => took[Math.floor(took.length * share)] ?? 0;
  const unknown = writes.filter(({ outcome }) => outcome === 'unknown').length;
  return `${done.length} writes, of which half took up to ${at(0.5)} ms and 99 % up to ${at(0.99)} ms; ${unknown} without an answer`;
}
