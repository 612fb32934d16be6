/** Each node's agent and DNS get the minimal view of Services, EndpointSlices and Ingresses that yields the same routes and names. */
import { once } from 'node:events';
import https from 'node:https';
import * as fc from 'fast-check';
import * as assert from 'uvu/assert';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { systemRandom } from '../../../../src/lib/random.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import { createHttpClient, type HttpClient } from '../../../../src/machinery/client/http-client.ts';
import { Informer } from '../../../../src/machinery/client/informer.ts';
import type { EndpointSlice, Service } from '../../../../src/machinery/kinds/types.ts';
import { compressedEventsType } from '../../../../src/machinery/network/compressed-events.ts';
import { headlessLabel, managedByLabel, serviceNameLabel, sliceManager } from '../../../../src/machinery/network/slice-labels.ts';
import { endpointSlices, ingresses, type Resource, services } from '../../../../src/machinery/resources/resources.ts';
import { Zone } from '../../../../src/network/dns/zone.ts';
import { frontendsOf, healthCheckOf } from '../../../../src/network/services/frontends.ts';
import { suite } from '../../../support/uvu.ts';
import { type ListeningApi, listeningApi } from '../listening.ts';

const test = suite<{ it: ListeningApi; client: HttpClient; stop: AbortController }>('views of routes');
test.before.each(async (context) => {
  const it = await listeningApi();
  const client = createHttpClient({ url: `https://127.0.0.1:${it.port}`, ca: it.issuer.ca, ...it.admin });
  Object.assign(context, { it, client, stop: new AbortController() });
});
test.after.each(async ({ it, client, stop }) => {
  stop.abort(new Error('over'));
  client.close();
  await it.close();
});

const inDefault = { namespace: 'default' };
const ours = { [managedByLabel]: sliceManager };
const sliceOf = (name: string, labels: object, endpoints: object[]) =>
  ({
    metadata: { name, ...inDefault, labels: { [serviceNameLabel]: 'web', ...labels } },
    addressType: 'IPv4',
    ports: [{ name: 'http', port: 8080 }],
    endpoints,
  }) as unknown as EndpointSlice;

const maybe = <T>(values: fc.Arbitrary<T>) => fc.option(values, { nil: undefined, freq: 2 });
const endpoint = fc.record({
  addresses: fc.integer({ min: 1, max: 9 }).map((host) => [`10.42.0.${host}`]),
  conditions: fc.record({ ready: maybe(fc.boolean()), serving: maybe(fc.boolean()), terminating: maybe(fc.boolean()) }),
  hostname: maybe(fc.constantFrom('db-0', 'db-1')),
  nodeName: maybe(fc.constantFrom('here', 'there')),
  hints: maybe(fc.constantFrom({ forZones: [{ name: 'a' }] }, { forZones: [{ name: 'b' }] })),
});
/** Whether the Service is headless, and its slice's labels. User-written slices may omit the headless label. */
const headlessCases = fc.constantFrom<[boolean, object]>(
  [false, ours],
  [true, { ...ours, [headlessLabel]: '' }],
  [true, {}],
  [false, {}],
);

const spec = { ports: [{ name: 'http', port: 80 }], externalTrafficPolicy: 'Local', healthCheckNodePort: 30_000 };
const serviceAt = (clusterIP: string) =>
  ({ metadata: { name: 'web', ...inDefault }, spec: { ...spec, clusterIP, externalIPs: ['10.0.0.1'] } }) as Service;

function routesBy(slice: EndpointSlice) {
  const [service, topology] = [serviceAt('10.43.0.7'), { nodeName: 'here', zone: 'a' }];
  return [frontendsOf(service, [slice], topology), healthCheckOf(service, [slice], topology)];
}

function answersBy(slice: EndpointSlice, isHeadless: boolean) {
  const zone = new Zone('cluster.local');
  zone.set(serviceAt(isHeadless ? 'None' : '10.43.0.7'), [slice]);
  const names = ['', 'db-0.', '10-42-0-1.', '_http._tcp.'].map((first) => `${first}web.default.svc.cluster.local`);
  return [...names, '2.0.42.10.in-addr.arpa'].flatMap((name) => ['A', 'SRV', 'PTR'].map((type) => zone.resolve(name, type)));
}

test('routes and names are those of the whole slice, after a list and after each change', async ({ client, stop }) => {
  let slice = await client.create(endpointSlices, sliceOf('web', ours, []), inDefault);
  let mark = await client.create(endpointSlices, sliceOf('mark', {}, []), inDefault);
  const problems: unknown[] = [];
  const logger = { ...silentLogger, warn: (facts: unknown) => problems.push(facts) } as typeof silentLogger;
  const common = { client, resource: endpointSlices, clock: systemClock, random: systemRandom, logger };
  const [agent, dns] = [new Informer({ ...common, networkOnly: true }), new Informer({ ...common, namesOnly: true })];
  let onChange = () => {};
  for (const informer of [agent, dns]) {
    informer.onChange(() => onChange());
    void informer.start(stop.signal);
    await informer.synced();
  }
  const steps = await fc.sample(fc.tuple(headlessCases, fc.array(endpoint, { maxLength: 3 }), fc.nat(3)), {
    seed: 1,
    numRuns: 60,
  });
  for (const [step, [[isHeadless, labels], added, gone]] of steps.entries()) {
    const wanted = sliceOf('web', labels, [...(slice.endpoints ?? []).toSpliced(gone, 2), ...added]);
    slice = await client.update(endpointSlices, wanted);
    // A marker: both views always get this event, after the other one.
    mark = await client.update(endpointSlices, { ...mark, ports: [{ port: step + 1 }] });
    await new Promise<void>((resolve) => {
      onChange = () => [agent, dns].every((one) => one.get('default', 'mark')?.ports?.[0]?.port === step + 1) && resolve();
      onChange();
    });
    const listed = async (view: object) =>
      (await client.list(endpointSlices, { ...inDefault, ...view, fieldSelector: 'metadata.name=web' })).items[0]!;
    for (const seen of [agent.get('default', 'web')!, await listed({ networkOnly: true })]) {
      assert.equal(routesBy(seen), routesBy(slice));
      assert.is(seen.metadata.resourceVersion, slice.metadata.resourceVersion);
    }
    for (const seen of [dns.get('default', 'web')!, await listed({ namesOnly: true })]) {
      assert.equal(answersBy(seen, isHeadless), answersBy(slice, isHeadless));
    }
  }
  assert.equal(problems, []);
});

test('when one of a hundred pods leaves, the agent hears of that one, and DNS of nothing', async ({ client, stop }) => {
  const pod = (host: number, ready = true) => ({
    addresses: [`10.42.0.${host}`],
    conditions: { ready, serving: true, terminating: !ready },
    targetRef: { kind: 'Pod', name: `web-${host}`, uid: `uid-${host}`, ...inDefault },
  });
  const pods = Array.from({ length: 100 }, (_, host) => pod(host + 1));
  const { metadata } = await client.create(endpointSlices, sliceOf('web', ours, pods), inDefault);
  await client.update(endpointSlices, sliceOf('web', ours, pods.with(40, pod(41, false))));
  await client.delete(endpointSlices, 'web', inDefault);
  const first = async (view: object) => {
    const options = { ...view, resourceVersion: metadata.resourceVersion as string, signal: stop.signal };
    for await (const event of client.watch(endpointSlices, options)) return event;
    throw new Error('the watch has ended');
  };
  const leaving = { ...pod(41, false), targetRef: { uid: 'uid-41' } };
  assert.equal(((await first({ networkOnly: true })).object as EndpointSlice).endpoints, [[0, 40], leaving, [41, 100]]);
  assert.is((await first({ namesOnly: true })).type, 'DELETED');
});

test('when a node is lost, agents learn only that its address is gone, and only where they use it', async ({ client, stop }) => {
  const ingress = Array.from({ length: 200 }, (_, host) => ({ ip: `10.0.0.${host + 1}` }));
  /** The first event of each view after the loss. Then deletes the object. */
  const firstEvents = async (resource: Resource, spec: object, ...views: object[]) => {
    await client.create(resource, { metadata: { name: 'web' }, ...{ spec } }, inDefault);
    const setAddresses = (addresses: object[]) =>
      client.patch(
        resource,
        'web',
        'merge',
        { status: { loadBalancer: { ingress: addresses } } },
        { ...inDefault, subresource: 'status' },
      );
    const resourceVersion = (await setAddresses(ingress)).metadata.resourceVersion as string;
    await setAddresses(ingress.toSpliced(7, 1));
    await client.delete(resource, 'web', inDefault);
    const firstOf = async (view: object) => {
      for await (const { type, object } of client.watch(resource, { ...view, resourceVersion, signal: stop.signal })) {
        return type === 'MODIFIED' ? (object as Service).status?.loadBalancer?.ingress : type;
      }
    };
    return Promise.all(views.map(firstOf));
  };
  const rest = JSON.parse('[[0, 7], [8, 200]]');
  const [agent, dns] = [{ networkOnly: true }, { namesOnly: true }];
  assert.equal(await firstEvents(services, { type: 'LoadBalancer', ports: [{ port: 80 }] }, agent, dns), [rest, 'DELETED']);
  assert.equal(await firstEvents(ingresses, { rules: [{ host: 'shop.example' }] }, agent), ['DELETED']);
  assert.equal(await firstEvents(ingresses, { rules: [{ host: 'shop.example' }, { host: 'music.local' }] }, agent), [rest]);
});

test('events are compressed only for a client that accepts that, and are the same for both', async ({ it, client, stop }) => {
  const { metadata } = await client.create(endpointSlices, sliceOf('web', ours, []), inDefault);
  await client.update(endpointSlices, sliceOf('web', ours, [{ addresses: ['10.42.3.7'], nodeName: 'here' }]));
  const path = `/apis/discovery.k8s.io/v1/endpointslices?watch=true&view=routes&resourceVersion=${metadata.resourceVersion}`;
  const firstChunk = async (accept: string) => {
    const request = https.get({ host: '127.0.0.1', port: it.port, path, ca: it.issuer.ca, ...it.admin, headers: { accept } });
    const [response] = await once(request, 'response');
    const [chunk] = await once(response, 'data');
    request.destroy();
    return { type: response.headers['content-type'], chunk };
  };
  const [plain, compressed] = [await firstChunk('application/json'), await firstChunk(compressedEventsType)];
  assert.equal([plain.type, compressed.type], ['application/json', compressedEventsType]);
  assert.ok(compressed.chunk.length < 0.4 * plain.chunk.length, `${compressed.chunk.length} of ${plain.chunk.length} bytes`);
  const options = { networkOnly: true, resourceVersion: metadata.resourceVersion!, signal: stop.signal };
  const { value } = await client.watch(endpointSlices, options)[Symbol.asyncIterator]().next();
  assert.equal(value, JSON.parse(plain.chunk));
});

test('DNS relists when its cache is from an earlier release, which sends whole slices', async ({ client, stop }) => {
  const pod = (host: number, ready = true) => ({ addresses: [`10.42.0.${host}`], conditions: { ready } });
  await client.create(endpointSlices, sliceOf('web', {}, [pod(1, false), pod(2)]), inDefault);
  let lists = 0;
  const upgraded = {
    list: (resource, options) => client.list(resource, lists++ === 0 ? {} : options),
    watch: (resource, options) => client.watch(resource, options),
  } as HttpClient;
  const common = { resource: endpointSlices, clock: systemClock, random: systemRandom, logger: silentLogger };
  const dns = new Informer({ ...common, client: upgraded, namesOnly: true });
  void dns.start(stop.signal);
  await dns.synced();
  const changed = new Promise<EndpointSlice>((resolve) => dns.onChange(({ object }) => resolve(object)));
  await client.update(endpointSlices, sliceOf('web', {}, [pod(1, false), pod(2), pod(3)]));
  assert.equal((await changed).endpoints, [{ addresses: ['10.42.0.2'] }, { addresses: ['10.42.0.3'] }]);
});

test.run();
