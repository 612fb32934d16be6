/**
 * The thread of the control loops: controllers and scheduler for one term of leadership. It has its own heap, so the loops' work
 * and garbage collection never stall the thread that serves the API. The loops see the cluster only through the Client.
 */
import { parentPort, workerData } from 'node:worker_threads';
import { ThreadClient } from '../../api/clients/thread-client.ts';
import type { StreamEvents } from '../../api/clients/thread-protocol.ts';
import { HealthTable } from '../../cluster/membership/health-table.ts';
import { type ControllerOptions, startControllers } from '../../controllers/index.ts';
import { SetAside, type SetAsideKey } from '../../controllers/set-aside.ts';
import { assert } from '../../lib/assert.ts';
import { systemClock as clock } from '../../lib/clock.ts';
import { createLogger } from '../../lib/logger.ts';
import { systemRandom as random } from '../../lib/random.ts';
import { ThreadRpc } from '../../lib/thread-rpc.ts';
import { describeWork } from '../../lib/thread-stack.ts';
import { decisionRecorder } from '../../machinery/client/decision-recorder.ts';
import { currentWork, LoopProgress } from '../../machinery/client/loop-progress.ts';
import { SharedCopies } from '../../machinery/client/shared-copies.ts';
import type { NodeHealthView } from '../../machinery/node-health.ts';
import type { Pod } from '../../machinery/types.ts';
import { loopName as schedulerLoop, startScheduler } from '../../scheduler/index.ts';
import type { ControllerManagerOptions, LeaderCalls } from '../leader/controller-protocol.ts';
import { repeatUntilDone } from '../leader/repeat-until-done.ts';

assert(parentPort, 'controllers must run in a worker thread');
const given = workerData as ControllerManagerOptions;
const logger = createLogger('node', given.logLevel).child({ node: given.nodeName });
// The main thread's table already accounts for machines that are away.
const nodeHealth = new HealthTable(() => undefined);
nodeHealth.update(given.health);
let { namespacedResources, credentials } = given;
const credentialsChange = new Set<() => void>();
const progress = new LoopProgress(clock);
describeWork(currentWork);

const handlers = {
  begin,
  progress: () => progress.report(),
  streamEvents: (batch: StreamEvents) => client.streamEvents(batch),
  health: (views: NodeHealthView[]) => nodeHealth.update(views),
  namespacedResources: (resources: typeof namespacedResources) => {
    namespacedResources = resources;
  },
  credentials: (next: typeof credentials) => {
    credentials = next;
    for (const listener of credentialsChange) listener();
  },
};
const rpc = new ThreadRpc(parentPort, handlers as Record<string, (argument: never) => unknown>, ['streamEvents']);
const ask = <Method extends keyof LeaderCalls>(method: Method, argument: Parameters<LeaderCalls[Method]>[0]) =>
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
    credentialsChange.add(listener);
    return () => void credentialsChange.delete(listener);
  },
  balancerAddresses: given.balancerAddresses,
  trashRetention: given.trashRetention,
  apiAddresses: () => ask('apiAddresses', null),
  isMachine: (nodeName) => ask('isMachine', nodeName),
  policyWarnings: (policy) => ask('policyWarnings', policy),
  extensionMetrics: (asked) => ask('extensionMetrics', asked),
  callDriver: (call) => ask('callDriver', call),
  driverVolumesOn: (nodeName) => ask('driverVolumesOn', nodeName),
  movedTags: (pod) => ask('movedTags', pod),
  keepTag: (image) => ask('keepTag', image),
  certificates: {
    reservedNames: given.reservedNames,
    read: (pem) => ask('readRequest', pem),
    sign: (pem, wanted) => ask('signRequest', { pem, wanted }),
  },
};

function begin(passedOver: readonly SetAsideKey[]): void {
  const setAside = new SetAside(passedOver, client, clock);
  const { signal } = new AbortController();
  const record = decisionRecorder({ clock, send: (lines) => rpc.notify('decisions', lines) });
  const common = { client, clock, random, progress, record, copies: new SharedCopies() };
  const controllers = {
    ...common,
    nodeHealth,
    clusterCidr: given.podCidr,
    options,
    setAside,
    logger: logger.child({ part: 'controllers' }),
  };
  const scheduler = {
    ...common,
    settings: given.scheduler,
    isSetAside: (key: string, pod: Pod) => setAside.holds(schedulerLoop, key, pod),
    logger: logger.child({ part: 'scheduler' }),
  };
  void repeatUntilDone('controllers', { run: () => startControllers(controllers, signal), signal, clock, logger });
  void repeatUntilDone('scheduler', { run: () => startScheduler(scheduler, signal), signal, clock, logger });
}
