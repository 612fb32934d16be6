/**
 * Polls the runtime at `agent.runtimeEndpoint` for health, features and container exits. It may start after the agent and restart
 * at any time; its containers keep running.
 */

import { RepeatingTask } from '../../lib/async/repeating-task.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { about } from '../../machinery/diagnosis/findings.ts';
import { AgentError } from '../errors.ts';
import { containerStates } from './calls.ts';
import { type CriClient, infoOf } from './client.ts';

export interface RuntimeWatchOptions {
  client: CriClient;
  /** Makes the runtime call the agent for pod networking. Called whenever the runtime comes back. */
  connectNetwork: (info: Record<string, string>) => Promise<void>;
  clock: Clock;
  logger: Logger;
}

const pollIntervalMs = 1_000;
/** After this timeout the runtime counts as unreachable. */
const responseMs = 10_000;

export class RuntimeWatch {
  readonly #options: RuntimeWatchOptions;
  readonly #task: RepeatingTask;
  #ended = new Set<string>();
  #onEnd: (id: string) => void = () => {};
  #onChange: () => void = () => {};
  #known = false;
  /** The runtime's name, for example `containerd`. */
  name = 'cri';
  version = '';
  handlers: readonly string[] = [];
  /** The names of images that the runtime itself needs. */
  ownImages: readonly string[] = [];
  /** The error that keeps pods from starting; undefined when they can start. */
  problem: unknown;

  constructor(options: RuntimeWatchOptions) {
    this.#options = options;
    const { clock } = options;
    const onError = (error: unknown) => this.#setProblem(error);
    this.#task = new RepeatingTask({ health: undefined, clock, intervalMs: pollIntervalMs, run: () => this.#poll(), onError });
  }

  /** `onEnd` gets the id of each container that ends; `onChange` is called when `problem` changes. */
  follow(onEnd: (id: string) => void, onChange: () => void): void {
    this.#onEnd = onEnd;
    this.#onChange = onChange;
  }

  /** Resolves after the first poll, whatever its result. */
  async start(): Promise<void> {
    await this.#poll().catch((error: unknown) => this.#setProblem(error));
    this.#task.start();
  }

  stop(): Promise<void> {
    return this.#task.stop();
  }

  /** Records a container exit that the caller already knows of. */
  ended(id: string): void {
    this.#onEnd(id);
  }

  async #poll(): Promise<void> {
    if (!this.#known) await this.#connect();
    const { containers = [] } = await this.#options.client.call('ListContainers', {}, { timeoutMs: responseMs });
    const ended = containers.flatMap(({ id = '', state }) => (state === containerStates.exited ? [id] : []));
    for (const id of ended) if (!this.#ended.has(id)) this.#onEnd(id);
    this.#ended = new Set(ended);
    this.#setProblem(undefined);
  }

  async #connect(): Promise<void> {
    const { client, connectNetwork } = this.#options;
    const { runtimeName, runtimeVersion = '' } = await client.call('Version', {}, { timeoutMs: responseMs });
    const { status, info = {}, runtimeHandlers = [] } = await client.call('Status', { verbose: true }, { timeoutMs: responseMs });
    const config = infoOf(info, 'config') as RuntimeConfiguration;
    this.name = runtimeName ?? this.name;
    this.version = runtimeVersion;
    const named = runtimeHandlers.flatMap(({ name }) => (name ? [name] : []));
    this.handlers = named.length > 0 ? named : Object.keys(config.containerd?.runtimes ?? {});
    this.ownImages = config.sandboxImage ? [config.sandboxImage] : [];
    const unready = status?.conditions?.find((one) => one.type === 'RuntimeReady' && !one.status);
    if (unready) {
      const { endpoint } = client;
      const why = unready.message ?? unready.reason ?? '';
      const finding = about({ type: 'runtime-away', endpoint });
      throw new AgentError('RuntimeAway', `the container runtime at ${endpoint} is not ready: ${why}`, finding);
    }
    await connectNetwork(info);
    this.#known = true;
  }

  #setProblem(problem: unknown): void {
    if (problem !== undefined) this.#known = false;
    const [why, before] = [problem, this.problem].map((one) => (one === undefined ? undefined : errorMessage(one)));
    this.problem = problem;
    if (why === before) return;
    const { logger, client } = this.#options;
    if (why === undefined) logger.info({ endpoint: client.endpoint }, 'the container runtime is ready');
    else logger.warn({}, why);
    this.#onChange();
  }
}

/** The relevant part of the configuration that containerd reports. */
interface RuntimeConfiguration {
  sandboxImage?: string;
  containerd?: { runtimes?: Record<string, unknown> };
}
