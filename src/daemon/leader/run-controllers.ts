/** Runs the controller manager under a watchdog, and serves its calls. */

import { kinds } from '../../api/kinds/index.ts';
import type { Api } from '../../api/types.ts';
import type { HealthTable } from '../../cluster/membership/health-table.ts';
import type { DecisionJournal } from '../../cluster/state/decision-journal.ts';
import type { CertificateSigner, ControllerOptions } from '../../controllers/index.ts';
import type { QuarantinedKey } from '../../controllers/key-quarantine.ts';
import type { LogLevel } from '../../lib/logging/logger.ts';
import { NodeError } from '../../lib/node-error.ts';
import { silenceMsMax, Watchdog, type WatchedPart } from '../../lib/process/watchdog.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { Credentials } from '../../machinery/access/credentials.ts';
import type { Work } from '../../machinery/client/loop-progress.ts';
import type { KindDefinition } from '../../machinery/resources/kind.ts';
import type { Resource } from '../../machinery/resources/resources.ts';
import type { BuiltIn } from '../../machinery/settings/built-ins.ts';
import type { SchedulerSettings } from '../../scheduler/index.ts';
import type { ControllerManagerOptions, ControllerProgress, ControllerRunner, LeaderCalls } from './controller-protocol.ts';
import { driverCalls } from './driver-calls.ts';

/** It works until the thread ends. */
export interface RunningControllers {
  /** The thread's progress, and each controller's. */
  progress(): WatchedPart[];
  failures(): ControllerProgress['failures'];
  schedulerMetrics(signal: AbortSignal): Promise<string>;
  /** Resolves when the queued Events are written. */
  flushEvents(signal: AbortSignal): Promise<unknown>;
}

export interface RunControllersOptions {
  api: Api;
  health: HealthTable;
  podCidr: string;
  scheduler: SchedulerSettings;
  /** See ControllerOptions. */
  balancerAddresses?: readonly string[];
  /** See ControllerOptions. */
  trashRetention?: string;
  backsUpAllVolumes?: boolean;
  /** See ControllerOptions. */
  isFencingEnabled?: boolean;
  disabled?: readonly BuiltIn[];
  keys: { readonly credentials: Credentials; onChange(listener: () => void): () => void };
  certificates: CertificateSigner;
  /** Records the controllers' decisions. */
  journal?: Pick<DecisionJournal, 'add'>;
  apiAddresses: ControllerOptions['apiAddresses'];
  /** See ControllerOptions. */
  isMember?: LeaderCalls['isMember'];
  keepTag: LeaderCalls['keepTag'];
  /** The controllers start after this. Their thread loads meanwhile. */
  prepared: Promise<void>;
  /** The keys that the controllers must skip. Read when they start. */
  setAside: () => readonly QuarantinedKey[];
  onStarted?: (controllers: RunningControllers) => void;
  nodeName: string;
  logLevel: LogLevel;
  clock: Clock;
  controllerRunner: ControllerRunner;
}

/** Controllers only wait for API requests, each of which ends within a minute. */
const reconcileTimeoutMs = 5 * 60_000;

/** The storage version of a kind. */
function resourceOf({ group, kind, plural, namespaced, versions }: KindDefinition): Resource {
  return { group, version: versions[0].name, resource: plural, kind, namespaced };
}

/** Every resource that can be listed, once. */
export function listed(all: readonly KindDefinition[]): Resource[] {
  return all
    .filter(({ verbs }) => !verbs || verbs.includes('watch'))
    .filter(({ storedForm }) => !storedForm || storedForm.storedAs === storedForm.servedAs)
    .map(resourceOf);
}

/**
 * Resolves when the signal was aborted and the thread has ended. Rejects when the thread ends by itself, and with NodeError
 * 'LoopsStandStill' when it or one of its controllers hangs.
 */
export async function runControllers(options: RunControllersOptions, signal: AbortSignal): Promise<void> {
  const { api, health, podCidr, keys, certificates, apiAddresses, keepTag, prepared, setAside, clock } = options;
  const { isMember = () => true, balancerAddresses = [], scheduler, nodeName, logLevel } = options;
  const namespacedResources = () => listed(api.kinds()).filter(({ namespaced }) => namespaced);
  const managerOptions: ControllerManagerOptions = {
    podCidr,
    credentials: keys.credentials,
    scheduler,
    balancerAddresses,
    trashRetention: options.trashRetention,
    backsUpAllVolumes: options.backsUpAllVolumes,
    disabled: options.disabled,
    isFencingEnabled: options.isFencingEnabled,
    nodeName,
    logLevel,
    reservedNames: certificates.reservedNames,
    ownableResources: listed(kinds),
    namespacedResources: namespacedResources(),
    health: health.list(),
  };
  const ended = Promise.withResolvers<void>();
  const manager = options.controllerRunner(managerOptions, ended.reject);
  const calls: LeaderCalls = {
    apiAddresses,
    isMember,
    policyWarnings: api.policyWarnings,
    extensionMetrics: api.readExtension,
    extensionResources: api.extensionServers.deletableResources,
    sendToExtension: api.extensionServers.send,
    ...driverCalls(api),
    keepTag,
    decisions: (lines) => options.journal?.add(lines),
    readRequest: certificates.read,
    signRequest: ({ pem, wanted }) => certificates.sign(pem, wanted),
  };
  const rpc = api.serveThread(manager.port, { ...calls }, signal);
  const unwatch = [
    health.onUpdate((views) => rpc.notify('health', views)),
    keys.onChange(() => rpc.notify('credentials', keys.credentials)),
    api.onKinds(() => rpc.notify('namespacedResources', namespacedResources())),
  ];
  const onAbort = () => ended.resolve();
  signal.addEventListener('abort', onAbort, { once: true });
  let last: ControllerProgress = { reports: [], failures: [] };
  const watch = new Watchdog({
    clock,
    request: async () => {
      last = await rpc.call<ControllerProgress>('progress', null);
      const stuck = last.reports.find(({ ageMs }) => ageMs > reconcileTimeoutMs);
      if (stuck) ended.reject(stallError(`a reconcile has been blocked for ${Math.round(stuck.ageMs / 1000)} s`, stuck.work, []));
    },
    activity: manager.activity,
    onSilent: async () => {
      const seen = await manager.stack();
      // The thread may have responded meanwhile.
      if (seen?.debugged || watch.silentMs < silenceMsMax) return;
      const why = `the controller thread has been unresponsive for ${watch.silentMs / 1000} s`;
      ended.reject(stallError(why, seen?.note as Work | undefined, seen?.stack ?? []));
    },
  });
  watch.start();
  const parts = () => [
    { name: 'control-loops', ageMs: watch.silentMs, ageMsMax: silenceMsMax },
    ...last.reports.map(({ loop, ageMs, work }) => {
      const part = { name: `control-loops/${loop}`, ageMs: ageMs + watch.silentMs, ageMsMax: reconcileTimeoutMs };
      return work ? { ...part, at: work.key } : part;
    }),
  ];
  options.onStarted?.({
    progress: parts,
    failures: () => last.failures,
    schedulerMetrics: (timeout) => rpc.call('metrics', null, timeout),
    flushEvents: (timeout) => rpc.call('flushEvents', null, timeout),
  });
  try {
    await Promise.race([prepared, ended.promise]);
    rpc.notify('begin', setAside());
    await ended.promise;
  } finally {
    signal.removeEventListener('abort', onAbort);
    watch.stop();
    for (const stop of unwatch) stop();
    rpc.close(new Error('the controllers have stopped'));
    await manager.stop();
  }
}

function stallError(why: string, work: Work | undefined, stack: readonly string[]): NodeError {
  const where = work ? `${work.loop}, working on ${work.key}` : 'object unknown';
  return new NodeError('LoopsStandStill', `the controllers are stuck: ${why} (${where})`, { work, stack });
}
