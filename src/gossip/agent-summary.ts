/** The agent's part of a heartbeat: its resources, and whether it works. */

import { RepeatingTask } from '../lib/async/repeating-task.ts';
import type { Clock } from '../lib/time/clock.ts';
import type { Heartbeat, Resources } from './types.ts';

const intervalWhileDownMs = 1_000;
/** The interval while it responds. Its silence has no effect before ten seconds. */
const readyIntervalMs = 3_000;
/** The agent responds from memory. One that takes longer counts as unresponsive until its response arrives. */
const lateMs = 1_000;

export interface Summary {
  capacity: Resources;
  allocatable: Resources;
  reserved: Resources;
  usage: Heartbeat['usage'];
}

const nothing: Resources = { cpuMilli: 0, memoryBytes: 0, ephemeralStorageBytes: 0, pods: 0 };
const unknown: Summary = {
  capacity: nothing,
  allocatable: nothing,
  reserved: nothing,
  usage: { cpuMilli: 0, memoryBytes: 0, load1: 0 },
};

export interface AgentSummaryOptions {
  /** Returns undefined when the agent does not respond. Unset if there is no agent, as on a witness. */
  request?: ((signal: AbortSignal) => Promise<Summary | undefined>) | undefined;
  clock: Clock;
  onError: (error: unknown) => void;
}

export class AgentSummary {
  readonly #options: AgentSummaryOptions;
  readonly #polling: RepeatingTask | undefined;
  #last = unknown;
  #isReady = false;

  constructor(options: AgentSummaryOptions) {
    const { request, clock, onError } = options;
    this.#options = options;
    // Separate from the heartbeats, so that an agent that hangs does not delay them.
    const intervalMs = () => (this.#isReady ? readyIntervalMs : intervalWhileDownMs);
    this.#polling =
      request &&
      new RepeatingTask({ health: undefined, clock, intervalMs, run: (signal) => this.#poll(request(signal)), onError });
  }

  get last(): Summary {
    return this.#last;
  }

  /** Whether the agent responds. */
  get isReady(): boolean {
    return this.#isReady;
  }

  start(): void {
    this.#polling?.start();
  }

  async stop(): Promise<void> {
    await this.#polling?.stop();
  }

  /** A starved agent is late with every response. If those did not count, its pods would be replaced. */
  async #poll(response: Promise<Summary | undefined>): Promise<void> {
    const late = this.#options.clock.setTimer(lateMs, () => this.#update(undefined));
    try {
      this.#update(await response);
    } finally {
      late.cancel();
    }
  }

  #update(summary: Summary | undefined): void {
    if (summary) this.#last = summary;
    this.#isReady = summary !== undefined;
  }
}
