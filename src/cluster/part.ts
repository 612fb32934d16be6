/** The shape that all cluster features share: a feature exports parts, and a part runs reconcilers. */

import { LoopHealth } from '../lib/async/loop-health.ts';
import { RepeatingTask } from '../lib/async/repeating-task.ts';
import type { Logger } from '../lib/logging/logger.ts';
import type { Clock } from '../lib/time/clock.ts';
import { watchRecords } from '../records/watch-records.ts';
import type { StoreReader } from '../store/types.ts';
import type { DaemonContext } from './context.ts';

export interface Task {
  start(): void;
  stop(): Promise<void>;
}

export interface PartContext extends DaemonContext, Lifecycle {
  /** Aborts when the daemon begins to stop. */
  signal: AbortSignal;
  /** Registers a cleanup. Cleanups run in reverse order, when the daemon stops or a later part fails to start. */
  defer(cleanup: () => unknown): void;
  /** Starts the task, and defers its stop. */
  run<T extends Task>(task: T): T;
  /** `create` is called for each term in which this node is the leader. Only for parts that start before the leadership part. */
  whileLeading(create: () => readonly Task[]): void;
}

/** How a part stops the daemon. */
export interface Lifecycle {
  /** Something failed that only a restart can fix. */
  onFatal(message: string): void;
  /** Another version of the binary is installed: the process should restart. */
  onReplaced(): void;
  /** The cluster has removed this node. Stops all parts and containers. */
  leaveCluster(): Promise<void>;
}

/**
 * One line of src/daemon/roles.ts. It gets what earlier parts have provided, and returns what it provides to later ones.
 * The `handlers` that parts provide are merged: they serve the node's RPCs.
 */
export type Part<Needs = unknown, Provides = void> = (node: PartContext & Needs) => Provides | Promise<Provides>;

/** Registers a listener, and returns the function that removes it. */
export type Source = (listener: () => void) => () => void;

/** Fires when a record under one of these key prefixes changes, and when the whole store is restored from a snapshot. */
export function records(store: StoreReader, ...prefixes: string[]): Source {
  return (listener) => watchRecords(store, prefixes, listener);
}

export interface ReconcilerOptions {
  /** See LoopHealth. */
  name: string;
  clock: Clock;
  logger: Logger;
  /** The resync period, which is also the delay before a retry. */
  intervalMs: number | (() => number);
  watch?: readonly Source[];
  reconcile: (signal: AbortSignal) => Promise<void> | void;
  /** The warning to log when `reconcile` throws, or a function that logs the error. */
  failure: string | ((error: unknown) => void);
}

/** A level-triggered controller with a single key. It runs at start, when a source fires, and periodically. Runs never overlap. */
export class Reconciler extends RepeatingTask {
  readonly #sources: readonly Source[];
  #unwatch: (() => void)[] | undefined;

  constructor({ name, clock, logger, intervalMs, watch = [], reconcile, failure }: ReconcilerOptions) {
    const onError = typeof failure === 'string' ? (error: unknown) => logger.warn({ error }, failure) : failure;
    super({ health: new LoopHealth(name, logger), clock, intervalMs, run: reconcile, onError });
    this.#sources = watch;
  }

  override start(): void {
    this.#unwatch ??= this.#sources.map((source) => source(() => this.now()));
    super.start();
  }

  override stop(): Promise<void> {
    for (const unwatch of this.#unwatch ?? []) unwatch();
    this.#unwatch = undefined;
    return super.stop();
  }
}
