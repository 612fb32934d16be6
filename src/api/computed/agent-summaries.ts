/**
 * Caches the agents' stats summaries by node. Each autoscaler requests a few pods every 15 s, but an agent returns all its pods,
 * so requests within a few seconds share one response.
 */
import type { Clock } from '../../lib/time/clock.ts';
import type { Upstreams } from '../upstream/upstream.ts';

/** An agent whose response is slower or larger is missing from `kubectl top`. */
const requestTimeoutMs = 5_000;
const responseBytesMax = 4 * 1024 * 1024;
/** The agent itself caches a sample for this long. */
export const cacheTtlMs = 3_000;
/** A slow response is cached for this multiple of its duration, so that one hung agent does not stall all autoscalers. */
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
interface SummaryResponse extends Omit<Summary, 'pods'> {
  pods: { podRef: { name: string; namespace: string }; containers: ContainerUsed[] }[];
}

export class AgentSummaries {
  readonly #upstreams: Pick<Upstreams, 'request'>;
  readonly #clock: Clock;
  readonly #recent = new Map<string, Promise<Summary | undefined>>();

  constructor(upstreams: Pick<Upstreams, 'request'>, clock: Clock) {
    this.#upstreams = upstreams;
    this.#clock = clock;
  }

  /** Unreachable nodes are omitted; their conditions report that. */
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
    const summary = this.#request(nodeName).finally(() => {
      const forMs = Math.max(cacheTtlMs, slowFactor * (this.#clock.monotonicMs() - beganMs));
      this.#clock.setTimer(forMs, () => this.#recent.delete(nodeName)).unref?.();
    });
    this.#recent.set(nodeName, summary);
    return summary;
  }

  async #request(nodeName: string): Promise<Summary | undefined> {
    const server = { key: `usage:${nodeName}`, destination: () => ({ type: 'agent' as const, nodeName }) };
    const request = {
      method: 'GET',
      path: '/stats/summary?only_cpu_and_memory=true',
      headers: { host: 'agent' },
      bytesMax: responseBytesMax,
      signal: AbortSignal.timeout(requestTimeoutMs),
    };
    const response = await this.#upstreams.request(server, request).catch(() => undefined);
    if (response?.code !== 200) return undefined;
    const { node, pods, windowMs } = JSON.parse(response.body.toString('utf8')) as SummaryResponse;
    return {
      node,
      windowMs,
      pods: new Map(pods.map(({ podRef, containers }) => [`${podRef.namespace}/${podRef.name}`, containers])),
    };
  }
}
