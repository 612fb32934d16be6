/** What runs only while this peer leads: the control loops, the bootstrap objects, and the membership keeper. */

import { isDeepStrictEqual } from 'node:util';
import { MembershipTask } from '../../cluster/membership/voting/membership-task.ts';
import { RotationTask } from '../../cluster/pki/rotation/rotation-task.ts';
import type { Encryption } from '../../cluster/state/encryption.ts';
import type { ConsensusStatus } from '../../consensus/types.ts';
import type { ClusterKeyFile } from '../../data-dir/cluster-key-file.ts';
import { daemonClock } from '../../lib/aligned-clock.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import type { WatchedPart } from '../../lib/watchdog.ts';
import type { PeerThread } from '../../peer/peer-thread-handle.ts';
import { nodeNameKey } from '../../records/cluster-records.ts';
import { servingApi } from '../../records/links.ts';
import { membersIn } from '../../records/recorded-members.ts';
import type { ClusterStore } from '../../store/types.ts';
import { LoopStalls, setAsideKeys } from '../watchdog/loop-stalls.ts';
import { type RunControlLoopsOptions, runControlLoops } from './control-loops-handle.ts';
import { oldEvents } from './old-events.ts';
import { repeatUntilDone } from './repeat-until-done.ts';
import { tagKeeper } from './tag-keeper.ts';

export interface LeaderPart {
  start(): void;
  stop(): Promise<void>;
}

/** Options that are set anew in each term. */
type TermOptions = Pick<RunControlLoopsOptions, 'apiAddresses' | 'isMachine' | 'keepTag' | 'prepared'>;
/** Options that may change at any time. */
type LoopSettings = Required<Pick<RunControlLoopsOptions, 'scheduler' | 'balancerAddresses' | 'trashRetention'>>;

export interface LeadershipOptions
  extends Omit<RunControlLoopsOptions, keyof TermOptions | keyof LoopSettings | 'setAside' | 'onStarted'> {
  loopSettings: () => LoopSettings;
  /** Calls `listener` when they may have changed. Returns the function that stops it. */
  onSettings: (listener: () => void) => () => void;
  /** Keeps the object ClusterSettings there until the signal aborts. */
  keepSettings: (signal: AbortSignal) => Promise<void>;
  /** Further parts that run while this peer leads, made anew for each term. */
  parts: () => readonly LeaderPart[];
  store: ClusterStore;
  encryption: Encryption;
  clusterKeys: ClusterKeyFile;
  ownId: string;
  peer: PeerThread;
  /** Hands leadership to another voter, if there is one. */
  handOver: () => Promise<void>;
  clock: Clock;
  logger: Logger;
}

export class Leadership {
  readonly #options: LeadershipOptions;
  /** Kept over all terms, because this peer may lead again soon. */
  readonly #stalls: LoopStalls;
  #parts: () => WatchedPart[] = () => [];
  #term: { number: number; abort: AbortController; ended: Promise<void> } | undefined;

  constructor(options: LeadershipOptions) {
    this.#options = options;
    const { store, api, handOver, clock, logger } = options;
    this.#stalls = new LoopStalls({ store, client: api.client(), handOver, clock, logger });
  }

  /** Starts everything when this peer becomes the leader, and stops it when it no longer is. */
  update(status: ConsensusStatus): void {
    const leads = status.role === 'leader';
    if (this.#term && (!leads || this.#term.number !== status.term)) {
      this.#term.abort.abort(new Error('leadership lost'));
      this.#term = undefined;
    }
    if (leads && !this.#term) {
      const abort = new AbortController();
      this.#term = { number: status.term, abort, ended: this.#lead(status.term, abort.signal) };
    }
  }

  /** The control loops' progress, while they run here. */
  parts(): WatchedPart[] {
    return this.#parts();
  }

  async stop(): Promise<void> {
    const term = this.#term;
    this.#term = undefined;
    term?.abort.abort(new Error('stopped'));
    await term?.ended;
  }

  async #lead(term: number, signal: AbortSignal): Promise<void> {
    const { api, store, encryption, clusterKeys, ownId, peer, health, clock, logger } = this.#options;
    const aligned = daemonClock(process.pid);
    const keeper = new MembershipTask({ store: encryption.store, peer, nodeHealth: health, clock: aligned, logger });
    const rotation = new RotationTask({
      encryption,
      store,
      keys: clusterKeys,
      api,
      nodeHealth: health,
      ownId,
      clock: aligned,
      logger,
    });
    const tasks = [keeper, rotation, oldEvents({ store, clock: aligned, logger }), ...this.#options.parts()];
    const repeat = (what: string, run: () => Promise<void>) => repeatUntilDone(what, { run, signal, clock, logger });
    logger.info({ code: 'LeaderElected', term }, 'became the leader');
    for (const task of tasks) task.start();
    try {
      const { promise: prepared, resolve: begin } = Promise.withResolvers<void>();
      const bootstrap = repeat('bootstrap', async () => {
        // The first decisions must see everything that the former leader acknowledged.
        await store.barrier(signal);
        // The loops start even when an object is refused, because they may have to run the webhook that is missing. The refused
        // object is retried.
        await api.bootstrap(signal).finally(begin);
      }).finally(begin);
      const apiAddresses = () =>
        servingApi(membersIn(store)).map(({ nodeName, apiAddress, apiPort }) => {
          const state = health.apiState(nodeName);
          return { ip: apiAddress, port: apiPort, ...(state ? { state } : {}) };
        });
      const isMachine = (nodeName: string) => store.get(nodeNameKey(nodeName)) !== undefined;
      const keepTag = tagKeeper(this.#options);
      await Promise.all([
        bootstrap,
        repeat('controllers', () => this.#runControlLoops({ apiAddresses, isMachine, keepTag, prepared }, signal)),
        prepared.then(() => repeat('settings', () => this.#options.keepSettings(signal))),
        prepared.then(() => repeat('encryption', () => encryption.keepRewriting(signal))),
        prepared.then(() => repeat('aggregator', () => api.runAggregator(signal))),
      ]);
    } finally {
      await Promise.all(tasks.map((task) => task.stop()));
      logger.info({ term }, 'no longer the leader');
    }
  }

  /** They begin anew with other settings, as they do with a new leader: a change is rare, and no loop has to follow it. */
  async #runControlLoops(given: TermOptions, signal: AbortSignal): Promise<void> {
    const { loopSettings, onSettings, logger } = this.#options;
    while (!signal.aborted) {
      const settings = loopSettings();
      const change = new AbortController();
      const stopFollowing = onSettings(() => {
        if (!isDeepStrictEqual(settings, loopSettings())) change.abort(new Error('the settings changed'));
      });
      try {
        await this.#runWith(settings, given, AbortSignal.any([signal, change.signal]));
      } finally {
        stopFollowing();
      }
      if (!signal.aborted) logger.info({}, 'restarting the controllers with new settings');
    }
  }

  async #runWith(settings: LoopSettings, given: TermOptions, signal: AbortSignal): Promise<void> {
    try {
      const setAside = () => setAsideKeys(this.#options.store, this.#options.clock);
      const onStarted = (parts: () => WatchedPart[]) => {
        this.#parts = parts;
      };
      const clock = daemonClock(process.pid);
      await runControlLoops({ ...this.#options, ...settings, ...given, clock, setAside, onStarted }, signal);
    } catch (error) {
      await this.#stalls.take(error);
      throw error;
    } finally {
      this.#parts = () => [];
    }
  }
}
