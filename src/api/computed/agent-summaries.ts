/**
 * What the agents have measured, by node. Each autoscaler asks for a few pods every 15 s, and an agent answers with all of its own. So those who
 * ask within a few seconds share one answer.
 */
import type { Clock } from '../../lib/clock.ts';
import type { Upstreams } from '../upstream/upstream.ts';

/** An agent that takes longer, or answers with more, is missing in `kubectl top`. */
const askMs = 5_000;
const answerBytesMax = 4 * 1024 * 1024;
/** An agent itself answers with the same sample for this long. */
export const keptMs = 3_000;
/** A slow answer is kept so many times as long as it took. Otherwise one agent that hangs would hold up all autoscalers most of the time. */
export const slowFactor = 3;

export interface Used {
  cpu?: { time: string; usageNanoCores?: number };
  memory?: { workingSetBytes: number };
}

type ContainerUsed = Used & { name: string };

export interface Summary {
  node: Used;
  /** The pods, by `NAMESPACE/NAME`. */
  pods: ReadonlyMap<string, readonly ContainerUsed[]>;
  /** The period over which CPU usage was measured. */
  windowMs: number;
}

/** The fields of an agent's `/stats/summary` that are read here. */
interface Answer extends Omit<Summary, 'pods'> {
  pods: { podRef: { name: string; namespace: string }; containers: ContainerUsed[] }[];
}

export class AgentSummaries {
  readonly #upstreams: Pick<Upstreams, 'ask'>;
  readonly #clock: Clock;
  readonly #recent = new Map<string, Promise<Summary | undefined>>();

  constructor(upstreams: Pick<Upstreams, 'ask'>, clock: Clock) {
    this.#upstreams = upstreams;
    this.#clock = clock;
  }

  /** Nodes that do not answer are left out: their conditions show that. */
  async of(nodeNames: readonly string[]): Promise<Map<string, Summary>> {
    const summaries = new Map<string, Summary>();
    const add = async (nodeName: string) => {
      const summary = await (this.#recent.get(nodeName) ?? this.#renew(nodeName));
      if (summary) summaries.set(nodeName, summary);
    };
    await Promise.all([...new Set(nodeNames)].map(add));
    return summaries;
  }

  #renew(nodeName: string): Promise<Summary | undefined> {
    const beganMs = this.#clock.monotonicMs();
    const summary = this.#ask(nodeName).finally(() => {
      const forMs = Math.max(keptMs, slowFactor * (this.#clock.monotonicMs() - beganMs));
      this.#clock.setTimer(forMs, () => this.#recent.delete(nodeName)).unref?.();
    });
    this.#recent.set(nodeName, summary);
    return summary;
  }

  async #ask(nodeName: string): Promise<Summary | undefined> {
    const server = { key: `usage:${nodeName}`, place: () => ({ type: 'agent' as const, nodeName }) };
    const asked = {
      method: 'GET',
      path: '/stats/summary?only_cpu_and_memory=true',
      headers: { host: 'agent' },
      body: Buffer.alloc(0),
      bytesMax: answerBytesMax,
      signal: AbortSignal.timeout(askMs),
    };
    const answer = await this.#upstreams.ask(server, asked).catch(() => undefined);
    if (answer?.code !== 200) return undefined;
    const { node, pods, windowMs } = JSON.parse(answer.body.toString('utf8')) as Answer;
    return {
      node,
      windowMs,
      pods: new Map(pods.map(({ podRef, containers }) => [`${podRef.namespace}/${podRef.name}`, containers])),
    };
  }
}
