/** Kontiki's API, controllers and scheduler in this process. Each story has its own, so that it can change the leader. */
import { createApi } from '../../../src/api/index.ts';
import { kinds } from '../../../src/api/kinds/index.ts';
import type { Api } from '../../../src/api/types.ts';
import { type ControllerOptions, startControllers } from '../../../src/controllers/index.ts';
import { listed } from '../../../src/daemon/leader/run-controllers.ts';
import { type Logger, silentLogger } from '../../../src/lib/logging/logger.ts';
import { systemRandom } from '../../../src/lib/random.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { SharedInformerCaches } from '../../../src/machinery/client/shared-informer-caches.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { serviceUnavailable } from '../../../src/machinery/values/status.ts';
import { startScheduler } from '../../../src/scheduler/index.ts';
import { ControllerRules } from '../../support/controller-rules.ts';
import { loopsClient } from '../../unit/api/loops-client.ts';
import { FakeHealth } from '../../unit/controllers/cluster.ts';
import { settledCluster } from '../../unit/controllers/whole-cluster.ts';
import type { Json } from '../differential/servers.ts';
import { metricsOf } from './metrics.ts';
import { resources, Stage, watch } from './stage.ts';

export interface Kontiki {
  stage: Stage;
  rules: ControllerRules;
  /** Ends the leader's term, also in the middle of its work, and starts the next one from the stored state. */
  changeLeader(between?: () => Promise<void>): Promise<void>;
}

const createdMs = Date.now();
const common = { clock: systemClock, random: systemRandom, logger: silentLogger };

export async function withKontiki<T>(id: string, run: (kontiki: Kontiki) => Promise<T>): Promise<T> {
  const health = new FakeHealth();
  const api = createApi({
    ...common,
    store: await settledCluster(createdMs),
    kinds,
    agents: { connect: () => Promise.reject(serviceUnavailable('no agents here')) },
    nodeHealth: health,
    serviceCidr: '10.43.0.0/16',
    nodePortRange: { from: 30_000, to: 32_767 },
  });
  const abort = new AbortController();
  await api.bootstrap(abort.signal);

  const stage = new Stage(api.client(), id);
  const rules = new ControllerRules(stage.deletedPods);
  const saw = (object: Json, isDeleted: boolean) => {
    const { name, namespace, labels } = object.metadata;
    if ((namespace ?? labels?.story) !== id) return;
    if (object.kind === 'Node' && !health.get(name)) health.set(name, 'alive');
    if (object.kind !== 'Event') stage.saw(object, isDeleted);
    rules.saw(object, isDeleted);
  };
  await watch(api.client(), [...resources, r.events], saw, abort.signal);

  let resign = await lead(api, health, stage);
  const changeLeader = async (between?: () => Promise<void>) => {
    await resign();
    await between?.();
    resign = await lead(api, health, stage);
  };
  try {
    await stage.open();
    return await run({ stage, rules, changeLeader });
  } finally {
    await resign();
    abort.abort(new Error('end of story'));
    await api.close();
  }
}

/** Resolves when controllers and scheduler have started, with a function that stops them. */
async function lead(api: Api, nodeHealth: FakeHealth, stage: Stage): Promise<() => Promise<void>> {
  const term = new AbortController();
  const { client, ports, close } = loopsClient(api, term.signal);
  for (const port of ports) port.on('message', () => stage.activity++);

  const options: ControllerOptions = {
    apiAddresses: () => [{ ip: '192.0.2.1', port: 6443 }],
    namespacedResources: listed(api.kinds()).filter(({ namespaced }) => namespaced),
    ownableResources: listed(kinds),
    disabled: ['metrics-api'],
    extensionMetrics: ({ group }) => metricsOf(stage, group),
  };
  const started = Promise.withResolvers<void>();
  const logger: Logger = { ...silentLogger, info: (fields) => 'controllers' in fields && started.resolve() };
  const shared = { ...common, client, caches: new SharedInformerCaches() };
  const ended = Promise.all([
    startControllers({ ...shared, logger, nodeHealth, clusterCidr: '10.42.0.0/16', options }, term.signal),
    startScheduler(shared, term.signal),
  ]);
  await Promise.race([started.promise, ended]);

  return async () => {
    term.abort(new Error('the term is over'));
    await ended;
    close();
  };
}
