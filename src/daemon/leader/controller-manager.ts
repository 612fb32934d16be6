/** The controllers and the scheduler, for one term. They reach the cluster only through a message port to the API. */

import type { MessagePort } from 'node:worker_threads';
import { ThreadClient } from '../../api/clients/thread-client.ts';
import type { StreamEvents } from '../../api/clients/thread-protocol.ts';
import { HealthTable } from '../../cluster/membership/health-table.ts';
import { type ControllerOptions, startControllers } from '../../controllers/index.ts';
import { KeyQuarantine, type QuarantinedKey } from '../../controllers/key-quarantine.ts';
import { FailingLoops } from '../../lib/async/loop-health.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { ThreadRpc } from '../../lib/process/thread-rpc.ts';
import type { WorkTrail } from '../../lib/process/work-trail.ts';
import type { Random } from '../../lib/random.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { decisionRecorder } from '../../machinery/client/decision-recorder.ts';
import { LoopProgress } from '../../machinery/client/loop-progress.ts';
import { SharedInformerCaches } from '../../machinery/client/shared-informer-caches.ts';
import { lastingFailures } from '../../machinery/diagnosis/failing-loops.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import type { NodeHealthView } from '../../machinery/nodes/node-health.ts';
import { loopName as schedulerLoop, startScheduler } from '../../scheduler/index.ts';
import { SchedulerMetrics } from '../../scheduler/metrics.ts';
import type { ControllerManagerOptions, ControllerProgress, LeaderCalls } from './controller-protocol.ts';
import { repeatUntilDone } from './repeat-until-done.ts';

interface ThreadParts {
  clock: Clock;
  random: Random;
  logger: Logger;
  signal: AbortSignal;
  trail?: WorkTrail | undefined;
}

/** It loads, and then waits for the notice `begin`. */
export function startControllerManager(
  port: MessagePort,
  given: ControllerManagerOptions,
  { clock, random, logger: output, signal, trail }: ThreadParts,
): void {
  const failingLoops = new FailingLoops(clock);
  const logger = failingLoops.attach(output);
  // The main thread's table already accounts for announced restarts.
  const nodeHealth = new HealthTable(() => undefined);
  nodeHealth.update(given.health);
  let { namespacedResources, credentials } = given;
  const credentialsListeners = new Set<() => void>();
  const progress = new LoopProgress(clock, trail);
  const metrics = new SchedulerMetrics();
  const eventFlushers = new Map<string, () => Promise<void>>();

  const handlers = {
    begin,
    progress: (): ControllerProgress => ({ reports: progress.report(), failures: lastingFailures(failingLoops) }),
    metrics: () => metrics.text(),
    flushEvents: () => Promise.all(eventFlushers.values().map((flush) => flush())),
    streamEvents: (batch: StreamEvents) => client.streamEvents(batch),
    health: (views: NodeHealthView[]) => nodeHealth.update(views),
    namespacedResources: (resources: typeof namespacedResources) => {
      namespacedResources = resources;
    },
    credentials: (next: typeof credentials) => {
      credentials = next;
      for (const listener of credentialsListeners) listener();
    },
  };
  const rpc = new ThreadRpc(port, handlers as Record<string, (argument: never) => unknown>, ['streamEvents']);
  const send = <Method extends keyof LeaderCalls>(method: Method, argument: Parameters<LeaderCalls[Method]>[0]) =>
    rpc.call<Awaited<ReturnType<LeaderCalls[Method]>>>(method, argument);
  const client = new ThreadClient(rpc);

  const options: ControllerOptions = {
    get namespacedResources() {
      return namespacedResources;
    },
    ownableResources: given.ownableResources,
    get credentials() {
      return credentials;
    },
    onCredentials: (listener) => {
      credentialsListeners.add(listener);
      return () => void credentialsListeners.delete(listener);
    },
    balancerAddresses: given.balancerAddresses,
    trashRetention: given.trashRetention,
    backsUpAllVolumes: given.backsUpAllVolumes,
    disabled: given.disabled,
    isFencingEnabled: given.isFencingEnabled,
    apiAddresses: () => send('apiAddresses', null),
    isMember: (nodeName) => send('isMember', nodeName),
    policyWarnings: (policy) => send('policyWarnings', policy),
    extensionMetrics: (request) => send('extensionMetrics', request),
    extensionServers: {
      deletableResources: () => send('extensionResources', null),
      send: (request) => send('sendToExtension', request),
    },
    callDriver: (call) => send('callDriver', call),
    driverVolumesOn: (nodeName) => send('driverVolumesOn', nodeName),
    movedTags: (pod) => send('movedTags', pod),
    keepImages: (list) => send('keepImages', list),
    keepTag: (image) => send('keepTag', image),
    certificates: {
      reservedNames: given.reservedNames,
      read: (pem) => send('readRequest', pem),
      sign: (pem, wanted) => send('signRequest', { pem, wanted }),
    },
  };

  function begin(quarantined: readonly QuarantinedKey[]): void {
    const quarantine = new KeyQuarantine(quarantined, client, clock);
    const record = decisionRecorder({ clock, send: (lines) => rpc.notify('decisions', lines) });
    const common = { client, clock, random, progress, record, caches: new SharedInformerCaches() };
    const controllers = {
      ...common,
      nodeHealth,
      clusterCidr: given.podCidr,
      options,
      setAside: quarantine,
      onEventFlusher: (flush: () => Promise<void>) => eventFlushers.set('controllers', flush),
      logger: logger.child({ part: 'controllers' }),
    };
    const scheduler = {
      ...common,
      metrics,
      settings: given.scheduler,
      onEventFlusher: (flush: () => Promise<void>) => eventFlushers.set('scheduler', flush),
      isSetAside: (key: string, pod: Pod) => quarantine.holds(schedulerLoop, key, pod),
      logger: logger.child({ part: 'scheduler' }),
    };
    void repeatUntilDone('controllers', { run: () => startControllers(controllers, signal), signal, clock, logger });
    void repeatUntilDone('scheduler', { run: () => startScheduler(scheduler, signal), signal, clock, logger });
  }
}
