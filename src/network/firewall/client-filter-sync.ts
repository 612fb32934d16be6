/** Keeps the pod network's client filter in line with the host's firewall. */

import type { Executor } from '../../host/executor.ts';
import { LoopHealth } from '../../lib/async/loop-health.ts';
import { RepeatingTask } from '../../lib/async/repeating-task.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { backoffMs } from '../../lib/time/backoff.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { IpTool } from '../pod/kernel/ip-tool.ts';
import type { PodNetwork } from '../pod/types.ts';
import { clientFilterOf } from './client-policy.ts';
import { readHostChains, runBy } from './read-host-chains.ts';

/** The delay after a failure doubles from the first value to the second, which is also the interval without changes. */
const retryMsMin = 500;
const intervalMs = 300_000;

export interface ClientFilterSyncOptions {
  network: Pick<PodNetwork, 'setClientFilters'>;
  executor: Executor;
  nodeIp: string;
  externalIp?: string | undefined;
  /** `agent.servicesBypassFirewall` */
  isBypassed?: boolean | undefined;
  clock: Clock;
  logger: Logger;
}

export class ClientFilterSync {
  readonly #options: ClientFilterSyncOptions;
  readonly #task: RepeatingTask;
  readonly #firstRun = Promise.withResolvers<void>();
  #applied = '';
  #failures = 0;

  constructor(options: ClientFilterSyncOptions) {
    this.#options = options;
    this.#task = new RepeatingTask({
      health: new LoopHealth('the client filter', options.logger),
      clock: options.clock,
      intervalMs: () => (this.#failures === 0 ? intervalMs : backoffMs(this.#failures - 1, retryMsMin, intervalMs)),
      run: () => this.sync().finally(this.#firstRun.resolve),
      onError: (error) => {
        // A firewall that is reloading may fail one attempt.
        if (++this.#failures !== 2) return;
        options.logger.warn({ error, code: 'HostFirewallFailed' }, 'failed to apply the host firewall to Services; retrying');
      },
    });
  }

  /** Resolves after the first attempt, which must precede the first Service rules. The pod network must have started. */
  async start(signal: AbortSignal): Promise<void> {
    if (signal.aborted) return;

    signal.addEventListener('abort', () => void this.#task.stop().finally(this.#firstRun.resolve), { once: true });
    this.#task.start();
    await this.#firstRun.promise;
  }

  /** To be called when a firewall or an address of the host has changed. */
  refresh(): void {
    this.#task.now();
  }

  /** One attempt. After a failure the previous filter stays. */
  async sync(): Promise<void> {
    const { network, executor, nodeIp, externalIp, isBypassed } = this.#options;
    if (!network.setClientFilters) return;

    const chains = isBypassed ? [] : await readHostChains(runBy(executor));
    if (!chains) {
      this.#failures++;
      return;
    }

    const links = chains.length > 0 ? await new IpTool(executor).links() : [];
    const facts = { chains, links, nodeIp, externalIp };
    const filters = { IPv4: clientFilterOf(facts, 'IPv4'), IPv6: clientFilterOf(facts, 'IPv6') };
    const text = JSON.stringify(filters);
    if (text !== this.#applied) {
      this.#applied = '';
      await network.setClientFilters(filters);
    }
    this.#applied = text;
    this.#failures = 0;
  }
}
