/** Runs what only the leader runs, for one term at a time: the controllers, the bootstrap objects, and the parts' leader tasks. */

import { isDeepStrictEqual } from 'node:util';
import type { StateBudget } from '../../api/writes/state-budget.ts';
import { quarantinedKeys } from '../../cluster/problems/index.ts';
import { ensureSettings } from '../../cluster/settings/index.ts';
import type { SettingsWatcher } from '../../cluster/settings/node.ts';
import type { Encryption } from '../../cluster/state/encryption.ts';
import type { StateReplica } from '../../cluster/state/state-replica.ts';
import type { ConsensusStatus } from '../../consensus/types.ts';
import { timeoutSignal } from '../../lib/time/clock.ts';
import { eventFlushMsMax } from '../../machinery/client/events.ts';
import { disabledBuiltIns } from '../../machinery/settings/built-ins.ts';
import { nodeNameKey, type SettingsRecord } from '../../records/cluster-records.ts';
import { servingApi } from '../../records/links.ts';
import { membersIn } from '../../records/recorded-members.ts';
import type { RoleContext } from '../role.ts';
import { ControllerStalls } from './controller-stalls.ts';
import { eventExpiry } from './event-expiry.ts';
import { eventTrimming } from './event-trimming.ts';
import { repeatUntilDone } from './repeat-until-done.ts';
import { type RunControllersOptions, type RunningControllers, runControllers } from './run-controllers.ts';
import { sizeQuotaStatus } from './size-quota-status.ts';
import { tagResolver } from './tag-resolver.ts';

interface Needs
  extends RoleContext,
    Pick<RunControllersOptions, 'api' | 'health' | 'keys' | 'certificates' | 'journal' | 'controllerRunner'> {
  state: StateReplica;
  encryption: Encryption;
  settings: SettingsRecord;
  shared: SettingsWatcher;
  stateUsage: StateBudget['stateUsage'];
}

export function leadershipPart(node: Needs) {
  // A task that was added later would miss the current term.
  Object.freeze(node.leaderTasks);
  const leadership = new Leadership(node);
  node.defer(() => leadership.stop());
  node.defer(node.state.onRole((status) => leadership.update(status)));
  return {
    controllerProgress: () => leadership.controllers?.progress() ?? [],
    controllerFailures: () => leadership.controllers?.failures() ?? [],
    schedulerMetrics: (signal: AbortSignal) => leadership.controllers?.schedulerMetrics(signal),
    flushControllerEvents: () => leadership.flushEvents(),
  };
}

class Leadership {
  readonly #node: Needs;
  /** Kept across terms, because this node may be reelected soon. */
  readonly #stalls: ControllerStalls;
  #term: { number: number; abort: AbortController; ended: Promise<void> } | undefined;
  controllers: RunningControllers | undefined;

  constructor(node: Needs) {
    this.#node = node;
    const { state, api, clock, logger } = node;
    this.#stalls = new ControllerStalls({
      store: state.cluster,
      client: api.client(),
      handOver: () => state.handOver(),
      clock,
      logger,
    });
  }

  /** Starts everything when this node becomes the leader, and stops it when it no longer is. */
  update(status: ConsensusStatus): void {
    const isLeader = status.role === 'leader';
    if (this.#term && (!isLeader || this.#term.number !== status.term)) {
      this.#term.abort.abort(new Error('leadership lost'));
      this.#term = undefined;
    }
    if (isLeader && !this.#term) {
      const abort = new AbortController();
      this.#term = { number: status.term, abort, ended: this.#runAsLeader(status.term, abort.signal) };
    }
  }

  /** Call it before giving up leadership: the end of the term drops the controllers' writes. Never rejects. */
  async flushEvents(): Promise<void> {
    const { clock, logger } = this.#node;
    await this.controllers
      ?.flushEvents(timeoutSignal(clock, eventFlushMsMax))
      .catch((error: unknown) => logger.info({ error }, 'not waiting for the last events of the controllers'));
  }

  async stop(): Promise<void> {
    const term = this.#term;
    this.#term = undefined;
    term?.abort.abort(new Error('stopped'));
    await term?.ended;
  }

  async #runAsLeader(term: number, signal: AbortSignal): Promise<void> {
    const { config, api, state, encryption, shared, leaderTasks, stateUsage, host, clock, logger } = this.#node;
    const store = state.cluster;
    const sizing = { store: encryption.store, sizes: api.sizes, clock: host.alignedClock, logger };
    const tasks = [
      ...leaderTasks.flatMap((create) => create()),
      eventExpiry({ store, clock: host.alignedClock, logger }),
      eventTrimming({ ...sizing, stateUsage }),
      sizeQuotaStatus({ ...sizing, client: api.client() }),
    ];
    const repeat = (what: string, run: () => Promise<void>) => repeatUntilDone(what, { run, signal, clock, logger });
    logger.info({ code: 'LeaderElected', term }, 'became the leader');
    for (const task of tasks) task.start();
    try {
      const { promise: prepared, resolve: begin } = Promise.withResolvers<void>();
      const bootstrap = repeat('bootstrap', async () => {
        // The first decisions must see everything that the former leader acknowledged.
        await store.barrier(signal);
        // The controllers start even when an object is refused, because they may have to run a missing webhook.
        // The object is retried.
        await api.bootstrap(signal).finally(begin);
      }).finally(begin);
      const settingsOptions = { client: api.client(), nodeName: config.nodeName, file: config, clock, logger };
      await Promise.all([
        bootstrap,
        repeat('controllers', () => this.#runControllers(prepared, signal)),
        prepared.then(() => repeat('settings', () => ensureSettings(settingsOptions, shared, signal))),
        prepared.then(() => repeat('encryption', () => encryption.keepRewriting(signal))),
        prepared.then(() => repeat('aggregator', () => api.runAggregator(signal))),
        prepared.then(() => repeat('images', () => api.replicateImages(signal))),
      ]);
    } finally {
      await Promise.all(tasks.map((task) => task.stop()));
      logger.info({ term }, 'no longer the leader');
    }
  }

  /** New settings restart the controllers, as a new leader does. That is rare, and no controller has to watch them. */
  async #runControllers(prepared: Promise<void>, signal: AbortSignal): Promise<void> {
    const { shared, logger } = this.#node;
    const current = () => ({
      scheduler: shared.now.scheduler,
      balancerAddresses: shared.now.loadBalancer.addresses,
      trashRetention: shared.now.volumes.trashRetention,
      // The leader's own file may override the section, and must not turn off the backups of other nodes.
      backsUpAllVolumes: shared.backup?.allVolumes ?? shared.now.backup.allVolumes,
      disabled: disabledBuiltIns(shared.now.builtIns),
      isFencingEnabled: shared.now.fencing.enabled,
    });
    while (!signal.aborted) {
      const settings = current();
      const change = new AbortController();
      const onChange = () => {
        if (!isDeepStrictEqual(settings, current())) change.abort(new Error('the settings changed'));
      };
      const watches = [shared.onChange(onChange)];
      try {
        await runControllers({ ...this.#controllerOptions(), ...settings, prepared }, AbortSignal.any([signal, change.signal]));
      } catch (error) {
        await this.#stalls.take(error);
        throw error;
      } finally {
        this.controllers = undefined;
        for (const unwatch of watches) unwatch();
      }
      if (!signal.aborted) logger.info({}, 'restarting the controllers with new settings');
    }
  }

  #controllerOptions(): Omit<RunControllersOptions, 'scheduler' | 'prepared'> {
    const { config, api, health, state, settings, host, clock, logger } = this.#node;
    const { nodeName } = config;
    const store = state.cluster;
    return {
      ...this.#node,
      podCidr: settings.podCidr,
      nodeName,
      logLevel: config.log.level,
      clock: host.alignedClock,
      apiAddresses: () =>
        servingApi(membersIn(store)).map(({ nodeName, apiAddress, apiPort }) => {
          const state = health.apiState(nodeName);
          return { ip: apiAddress, port: apiPort, ...(state ? { state } : {}) };
        }),
      isMember: (name) => store.get(nodeNameKey(name)) !== undefined,
      keepTag: tagResolver({ store, api, nodeName, logger }),
      setAside: () => quarantinedKeys(store, clock),
      onStarted: (controllers) => {
        this.controllers = controllers;
      },
    };
  }
}
