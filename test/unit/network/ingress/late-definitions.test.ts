/** Kinds that a node's proxy can list only later. */
import * as assert from 'uvu/assert';
import { Objects } from '../../../../src/agent/pod-facts/objects.ts';
import type { Executor } from '../../../../src/host/executor.ts';
import { FailingLoops } from '../../../../src/lib/async/loop-health.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../../src/lib/random.ts';
import { Informer } from '../../../../src/machinery/client/informer.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { forbidden } from '../../../../src/machinery/values/status.ts';
import { IngressServer } from '../../../../src/network/ingress/ingress-server.ts';
import { kongClusterPlugins, kongPlugins } from '../../../../src/routing/kong/types.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { testClient } from '../../api/test-client.ts';
import { withDir } from '../../cluster/backup/recovery/cluster-files.ts';

const { group, resource: plural, kind } = kongPlugins;
const version = { name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } };
const definition = {
  metadata: { name: `${plural}.${group}` },
  spec: { group, scope: 'Namespaced' as const, names: { plural, kind }, versions: [version] },
};

const forbidding = (kind: r.Resource) => new Map([[kind.resource, forbidden(kind, '', 'no')]]);

/** Runs a proxy without routes for some minutes, so that its backoff is long. */
async function idleProxy(dataDir: string, failures: Map<string, Error>, signal: AbortSignal) {
  const [clock, client] = [new ManualClock(), await testClient()];
  const loops = new FailingLoops(clock);
  const listed: string[] = [];
  let hasRouted = false;
  client.intercept = ({ verb, resource }) => {
    if (verb === 'list') listed.push(resource);
    if (failures.has(resource)) throw failures.get(resource);
  };

  const common = { client, clock, random: seededRandom(1), logger: loops.attach(silentLogger) };
  const services = new Informer({ ...common, resource: r.services });
  const slices = new Informer({ ...common, resource: r.endpointSlices });
  const server = new IngressServer({
    ...{ ...common, services, slices, objects: new Objects(common), executor: {} as Executor, dataDir, socket: `${dataDir}/s` },
    clusterRanges: () => [],
    ...{ topology: () => ({ nodeName: 'one', zone: undefined }), labels: () => ({}) },
    setDatagrams() {
      hasRouted = true;
    },
    warn: () => undefined,
    ports: { claim: async () => ({ usable: [], taken: [] }), report: async () => undefined },
  });
  const ended = Promise.all([services, slices, server].map((one) => one.start(signal)));
  await clock.advance(5.5 * 60_000);
  listed.length = 0;
  return { clock, client, loops, listed, ended, hasRouted: () => hasRouted };
}

test('a proxy lists a kind as soon as its CRD is installed', () =>
  withDir(async (dir) => {
    const stop = new AbortController();
    const { clock, client, listed, ended } = await idleProxy(dir, new Map(), stop.signal);

    await client.create(r.customResourceDefinitions, definition);
    await clock.advance(100);
    stop.abort(new Error('over'));
    await ended;
    assert.ok(listed.includes(plural));
  }));

test('a new agent applies no route while it cannot list a kind that may guard it, and reports that', () =>
  withDir(async (dir) => {
    const stop = new AbortController();
    const failures = new Map([[kongClusterPlugins.resource, new Error('connection reset')]]);
    const { clock, loops, hasRouted, ended } = await idleProxy(dir, failures, stop.signal);
    const meanwhile = [hasRouted(), loops.list().length];

    failures.clear();
    await clock.advance(5 * 60_000);
    stop.abort(new Error('over'));
    await ended;
    assert.equal(meanwhile, [false, 1]);
    assert.ok(hasRouted());
  }));

test('a kind that an earlier control plane forbids nodes to read does not hold up the routes', () =>
  withDir(async (dir) => {
    const stop = new AbortController();
    const { hasRouted, ended } = await idleProxy(dir, forbidding(kongClusterPlugins), stop.signal);

    stop.abort(new Error('over'));
    await ended;
    assert.ok(hasRouted());
  }));

test.run();
