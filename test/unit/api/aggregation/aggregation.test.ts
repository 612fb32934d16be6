/** Aggregated API groups: availability, the identity passed to extension servers, and discovery. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import http2 from 'node:http2';
import https from 'node:https';
import type { TLSSocket } from 'node:tls';
import * as assert from 'uvu/assert';
import { ApiServices, type RemoteService } from '../../../../src/api/aggregation/api-services.ts';
import { AvailabilityDebouncer, availabilityOf } from '../../../../src/api/aggregation/availability.ts';
import { apiServices, localServices } from '../../../../src/api/aggregation/local-services.ts';
import { RemoteDiscovery } from '../../../../src/api/aggregation/remote-discovery.ts';
import { Upstreams } from '../../../../src/api/upstream/upstream.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { systemRandom } from '../../../../src/lib/random.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import { clusterSettings, configMaps, endpointSlices, services } from '../../../../src/machinery/resources/resources.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { until } from '../../../support/until.ts';
import { suite } from '../../../support/uvu.ts';
import { testCa } from '../certificates.ts';
import { type FakeAgents, fakeAgents } from '../fake-agent.ts';
import { type ListeningApi, listeningApi } from '../listening.ts';
import { httpsServer, inBase64 } from '../webhook-servers.ts';
import { failureOf } from '../widgets.ts';

const test = suite('aggregation');
const namespace = 'default';
const name = 'v1.metrics.example.com';
const root = '/apis/metrics.example.com/v1';
const resource = {
  name: 'meters',
  singularName: 'meter',
  namespaced: true,
  kind: 'Meter',
  verbs: ['get', 'list', 'watch', 'delete'],
  shortNames: ['mt'],
};
const status = { name: 'meters/status', singularName: '', namespaced: true, kind: 'Meter', verbs: ['get'] };

const meterKind = { group: 'metrics.example.com', version: 'v1', kind: 'Meter' };
/** A document as servers built with the Kubernetes libraries publish it. */
const openApi = {
  openapi: '3.0.0',
  paths: {
    [`${root}/meters`]: {
      get: {
        parameters: [{ name: 'limit', in: 'query', schema: { type: 'integer' } }],
        responses: {
          '200': {
            description: 'OK',
            content: { 'application/json': { schema: { $ref: '#/components/schemas/com.example.Meter' } } },
          },
        },
      },
    },
  },
  components: {
    schemas: {
      'com.example.Meter': {
        type: 'object',
        properties: { metadata: { allOf: [{ $ref: '#/components/schemas/io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta' }] } },
        'x-kubernetes-group-version-kind': [meterKind],
      },
      'io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta': { type: 'object', description: 'of the other server' },
      'io.k8s.apimachinery.pkg.apis.meta.v1.DeleteOptions': {
        type: 'object',
        'x-kubernetes-group-version-kind': [{ ...meterKind, kind: 'DeleteOptions' }],
      },
    },
  },
};

let agents: FakeAgents;
let world: ListeningApi;
let extension: Awaited<ReturnType<typeof httpsServer>>;
let renewFrontProxy: () => Promise<void>;
let requests: { url: string; client: string | undefined; serial: string | undefined; headers: IncomingMessage['headers'] }[] = [];
let watcher: ServerResponse | undefined;
let stop = new AbortController();
let running = Promise.resolve();

/** Checks availability while it runs. Not always on, because a loaded host may time out a check. */
function runAggregator(): void {
  const { signal } = stop;
  running = world.api.runAggregator(signal).catch((error: unknown) => {
    if (!signal.aborted) throw error;
  });
}

async function stopAggregator(): Promise<void> {
  stop.abort();
  await running;
  stop = new AbortController();
}

function serve(request: IncomingMessage, response: ServerResponse): void {
  const { url = '', headers } = request;
  const socket = request.socket as TLSSocket;
  const certificate = socket.authorized ? socket.getPeerCertificate() : undefined;
  const client = certificate?.subject?.CN as string | undefined;
  requests.push({ url, client, serial: certificate?.serialNumber, headers });
  const send = (body: object) => response.setHeader('content-type', 'application/json').end(JSON.stringify(body));
  if (url === root) send({ kind: 'APIResourceList', groupVersion: 'metrics.example.com/v1', resources: [resource, status] });
  else if (url === '/openapi/v3') {
    const path = 'apis/metrics.example.com/v1';
    send({ paths: { [path]: { serverRelativeURL: `/openapi/v3/${path}?hash=1` } } });
  } else if (url.startsWith('/openapi/v3/')) send(openApi);
  else if (url.endsWith('/moved')) response.writeHead(302, { location: 'https://elsewhere.test/take' }).end();
  else if (url.includes('watch=true')) {
    watcher = response;
    response.write('{"type":"ADDED"}\n');
  } else {
    response.setHeader('set-cookie', '__Host-kontiki-abc=mine; Path=/; Secure');
    send({ kind: 'MeterList', url });
  }
}

test.before(async () => {
  agents = await fakeAgents();
  const ca = await testCa();
  const frontProxy = { ca: ca.ca, ...(await ca.issue('CN=front-proxy-client')) };
  renewFrontProxy = async () => void Object.assign(frontProxy, await ca.issue('CN=front-proxy-client'));
  world = await listeningApi({ agents: agents.connector, frontProxy });
  extension = await httpsServer(serve, { issuer: ca, names: ['ext.default.svc'] });
  extension.server.on('upgrade', ({ url = '', headers }, socket) => {
    requests.push({ url, client: undefined, serial: undefined, headers });
    if (url.endsWith('/moved')) {
      return void socket.end('HTTP/1.1 302 Found\r\nLocation: https://elsewhere.test/take\r\nContent-Length: 0\r\n\r\n');
    }
    socket.write('HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n');
    socket.pipe(socket);
  });
  agents.ports.set('node-2 default/ext-0:6443', extension.port);
  runAggregator();
});

test.after(async () => {
  await stopAggregator();
  await world.close();
  agents.close();
  extension.close();
});

const client = () => world.api.client();

/** Waits until the APIService's condition has this reason. */
async function available(reason: string, of = name): Promise<{ status: string; message?: string }> {
  for await (const { object } of client().watch(apiServices, { resourceVersion: '0', signal: AbortSignal.timeout(240_000) })) {
    const { metadata, status: is } = object as unknown as {
      metadata: { name?: string };
      status?: { conditions?: { reason?: string }[] };
    };
    const condition = is?.conditions?.find((candidate) => candidate.reason === reason);
    if (metadata.name === of && condition) return condition as { status: string; message?: string };
  }
  throw new Error('the watch ended');
}

test('the groups of this server are listed as local and always available', async () => {
  const signal = AbortSignal.timeout(240_000);
  for await (const { object } of client().watch(apiServices, { resourceVersion: '0', signal })) {
    if ((object as { metadata: { name?: string } }).metadata.name === 'v1.apps') break;
  }
  const table = await world.request('/apis/apiregistration.k8s.io/v1/apiservices/v1.apps', {
    headers: { accept: 'application/json;as=Table;v=v1;g=meta.k8s.io' },
  });
  assert.equal((table.json() as { rows: { cells: unknown[] }[] }).rows[0]?.cells.slice(0, 3), ['v1.apps', 'Local', 'True']);
  assert.equal(
    localServices({ group: '', versions: ['v1'] }, false).map(({ metadata, spec }) => [metadata.name, spec.groupPriorityMinimum]),
    [['v1.', 18_000]],
  );
});

test('an APIService becomes available step by step, and reports what is missing', async () => {
  const spec = {
    group: 'metrics.example.com',
    version: 'v1',
    groupPriorityMinimum: 17_850,
    versionPriority: 10,
    service: { namespace, name: 'ext', port: 443 },
    caBundle: extension.caBundle,
  };
  await client().create(apiServices, { metadata: { name }, spec });
  assert.is((await available('ServiceNotFound')).message, 'service/ext in "default" is not present');
  assert.is((await world.request(`${root}/meters`)).code, 503);
  const port = { name: 'https', port: 443, targetPort: 6443 };
  await client().create(services, { metadata: { name: 'ext' }, spec: { ports: [port] } }, { namespace });
  assert.is((await available('EndpointsNotFound')).message, 'cannot find endpoints for service/ext in "default"');
  const targetRef = { kind: 'Pod', name: 'ext-0', namespace };
  const metadata = { name: 'ext-1', labels: { 'kubernetes.io/service-name': 'ext' } };
  const slice = { addressType: 'IPv4', ports: [{ name: 'https', port: 6443 }] };
  const endpoints = [{ addresses: ['10.42.0.9'], nodeName: 'node-2', targetRef }];
  await client().create(endpointSlices, { metadata, ...slice, endpoints }, { namespace });
  assert.equal(await available('Passed').then(({ status: is, message }) => [is, message]), ['True', 'all checks passed']);
  await stopAggregator();
});

test('a response that its client does not read is reset at the deadline', async () => {
  const options = { ca: world.issuer.ca, ...world.admin, settings: { initialWindowSize: 0 } };
  const session = http2.connect(`https://127.0.0.1:${world.port}`, options);
  const stream = session.request({ ':path': `${root}/meters?timeout=500ms` }).on('error', () => undefined);
  await until(() => stream.rstCode === http2.constants.NGHTTP2_INTERNAL_ERROR);
  session.destroy();
});

test('requests go on with the front proxy’s certificate and the caller’s name, and only when the caller may', async () => {
  requests = [];
  const alice = world.as(await world.issuer.issue('CN=alice, O=system:masters'));
  const headers = { 'x-remote-user': 'mallory', 'x-remote-group': 'system:masters', authorization: 'Bearer x' };
  const response = await world.request(`${root}/namespaces/a/meters?limit=5`, { headers }, alice);
  assert.equal(response.json(), { kind: 'MeterList', url: `${root}/namespaces/a/meters?limit=5` });
  const meters = () => requests.filter(({ url }) => url.includes('/meters'));
  const [first] = meters();
  assert.is(first?.client, 'front-proxy-client');
  assert.is(first?.headers['x-remote-user'], 'alice');
  assert.is(first?.headers['x-remote-group'], 'system:masters, system:authenticated');
  assert.is(first?.headers.authorization, undefined);
  const anonymous = await world.request(`${root}/namespaces/a/meters`, {}, world.agents.nobody);
  assert.is(anonymous.code, 403);
  assert.match(
    anonymous.json<{ message: string }>().message,
    /cannot list resource "meters" in API group "metrics\.example\.com"/,
  );
  assert.is(meters().length, 1);
});

test('an extension server gets no user credentials, and cannot set cookies or redirect', async () => {
  requests = [];
  const token = 'base64url.bearer.authorization.k8s.io.c2VjcmV0';
  const headers = { cookie: 'a=b; __Host-kontiki-abc=SESSION', 'x-forwarded-client-cert': 'Subject="CN=admin"' };
  const response = await world.request(`${root}/meters`, { headers });
  assert.equal([response.code, response.headers['set-cookie']], [200, undefined]);
  const upgrade = { ...headers, connection: 'Upgrade', upgrade: 'websocket', 'sec-websocket-protocol': `${token}, chat` };
  for (const more of [{}, upgrade]) {
    const moved = await world.request(`${root}/meters/a/moved`, { headers: { ...headers, ...more } });
    assert.equal([moved.code, moved.headers.location], [502, undefined]);
    assert.match(moved.json<{ message: string }>().message, 'attempted to redirect this request');
  }
  const seen = requests.filter(({ url }) => url.includes('/meters'));
  assert.equal(
    seen.map((one) => [one.headers.cookie, one.headers['x-forwarded-client-cert'], one.headers['sec-websocket-protocol']]),
    [
      [undefined, undefined, undefined],
      [undefined, undefined, undefined],
      [undefined, undefined, 'chat'],
    ],
  );
});

test('a renewed certificate of the front proxy is shown at once, though a connection with the former one is open', async () => {
  requests = [];
  await world.request(`${root}/meters`);
  await renewFrontProxy();
  await world.request(`${root}/meters`);
  const [before, after] = requests.filter(({ url }) => url.includes('/meters'));
  assert.is(after?.client, 'front-proxy-client');
  assert.is.not(after?.serial, before?.serial);
});

test('internal clients read it in the preferred version, and learn when a group is not served', async () => {
  const path = '/namespaces/a/meters?limit=5';
  const response = await world.api.readExtension({ group: 'metrics.example.com', path });
  assert.equal(response, { kind: 'MeterList', url: `${root}${path}` });
  assert.is(await world.api.readExtension({ group: 'other.example.com', path }), undefined);
});

test('the namespace controller learns what can be deleted, and its requests carry their body', async () => {
  const { deletableResources, send } = world.api.extensionServers;
  assert.equal(await deletableResources(), {
    resources: [{ ...meterKind, resource: 'meters', namespaced: true }],
    unavailable: [],
  });

  requests = [];
  const path = `${root}/namespaces/a/meters/gas`;
  assert.is((await send({ method: 'DELETE', path, body: {} })).code, 200);
  assert.equal(
    requests.map(({ url, headers }) => [url, headers['content-length']]),
    [[path, '2']],
  );
});

test('a watch is handed on event by event, and ends with its client', async () => {
  const response = await world.open(`${root}/meters?watch=true`);
  const next = () => new Promise<string>((resolve) => response.once('data', (chunk) => resolve(String(chunk))));
  assert.is(await next(), '{"type":"ADDED"}\n');
  watcher?.write('{"type":"MODIFIED"}\n');
  assert.is(await next(), '{"type":"MODIFIED"}\n');
  const { text } = await world.request('/metrics');
  const executingMetric = 'apiserver_flowcontrol_current_executing_requests{priority_level="exempt",flow_schema="exempt"}';
  assert.ok(text.includes(`${executingMetric} 1\n`), 'it holds no seat; the question does');
  const gone = new Promise((resolve) => watcher?.once('close', resolve));
  response.destroy();
  await gone;
});

test('an upgrade is handed on', async () => {
  const echoed = await new Promise<string>((resolve, reject) => {
    const request = https.request({
      host: '127.0.0.1',
      port: world.port,
      path: `${root}/namespaces/a/meters/b/stream`,
      headers: { connection: 'Upgrade', upgrade: 'echo' },
      agent: world.agents.admin,
    });
    request.on('upgrade', (_, socket) => {
      socket.write('ping');
      socket.once('data', (chunk) => {
        resolve(String(chunk));
        socket.destroy();
      });
    });
    request.on('error', reject);
    request.end();
  });
  assert.is(echoed, 'ping');
});

test('discovery and OpenAPI list it, in priority order', async () => {
  const groups = (await world.request('/apis')).json<{ groups: { name: string; preferredVersion: object }[] }>().groups;
  assert.equal(
    groups.slice(0, 2).map((group) => group.name),
    ['metrics.example.com', 'apps'],
  );
  assert.equal(groups[0]?.preferredVersion, { groupVersion: 'metrics.example.com/v1', version: 'v1' });
  assert.is((await world.request('/apis/metrics.example.com')).json<{ kind: string }>().kind, 'APIGroup');
  assert.is((await world.request(root)).json<{ kind: string }>().kind, 'APIResourceList');
  const accept = 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList';
  type Item = { metadata: { name: string }; versions: { freshness: string }[] };
  const firstItem = async () => (await world.request('/apis', { headers: { accept } })).json<{ items: Item[] }>().items[0];
  const untilMs = performance.now() + 240_000;
  let item = await firstItem();
  // A server whose discovery timed out is queried again on the next request.
  while (item?.versions[0]?.freshness !== 'Current' && performance.now() < untilMs) item = await firstItem();
  const responseKind = { group: 'metrics.example.com', version: 'v1', kind: 'Meter' };
  assert.equal(item?.versions, [
    {
      version: 'v1',
      resources: [
        {
          resource: 'meters',
          responseKind,
          scope: 'Namespaced',
          singularResource: 'meter',
          verbs: resource.verbs,
          shortNames: ['mt'],
          subresources: [{ subresource: 'status', responseKind, verbs: ['get'] }],
        },
      ],
      freshness: 'Current',
    },
  ]);
  type Index = { paths: Record<string, { serverRelativeURL: string }> };
  const pathNow = async () =>
    (await world.request('/openapi/v3')).json<Index>().paths['apis/metrics.example.com/v1']?.serverRelativeURL;
  let path = await pathNow();
  while (path === undefined && performance.now() < untilMs) path = await pathNow();
  assert.is(path, '/openapi/v3/apis/metrics.example.com/v1?hash=1');
  const document = await world.request('/openapi/v3/apis/metrics.example.com/v1?hash=1');
  assert.equal(document.json(), openApi);
});

test('the document of OpenAPI v2 has our groups and those of other servers, in JSON and in protobuf', async () => {
  type Schema = { description?: string; properties?: Record<string, object>; 'x-kubernetes-group-version-kind'?: object[] };
  type V2 = { swagger: string; paths: Record<string, { get: object }>; definitions: Record<string, Schema> };
  const { swagger, paths, definitions } = (await world.request('/openapi/v2')).json<V2>();
  assert.is(swagger, '2.0');
  assert.ok(paths['/apis/apps/v1/namespaces/{namespace}/deployments/{name}/scale']);
  assert.equal(paths[`${root}/meters`]?.get, {
    produces: ['application/json'],
    parameters: [{ name: 'limit', in: 'query', type: 'integer' }],
    responses: { '200': { description: 'OK', schema: { $ref: '#/definitions/com.example.Meter' } } },
  });
  const metaName = 'io.k8s.apimachinery.pkg.apis.meta.v1';
  assert.equal(definitions['com.example.Meter']?.properties, { metadata: { $ref: `#/definitions/${metaName}.ObjectMeta` } });
  assert.is.not(definitions[`${metaName}.ObjectMeta`]?.description, 'of the other server');
  const options = JSON.stringify(definitions[`${metaName}.DeleteOptions`]?.['x-kubernetes-group-version-kind']);
  assert.match(options, '"metrics.example.com"');
  assert.match(options, '"apps"');
  const accept = 'application/com.github.proto-openapi.spec.v2@v1.0+protobuf';
  const binary = await world.request('/openapi/v2', { headers: { accept: `${accept}, */*` } });
  assert.is(binary.headers['content-type'], 'application/com.github.proto-openapi.spec.v2.v1.0+protobuf');
  assert.ok(binary.text.startsWith('\n\u00032.0'));
  for (const name of ['com.example.Meter', 'io.k8s.api.apps.v1.Deployment'])
    assert.match(binary.text, `\n${String.fromCharCode(name.length)}${name}`);
});

test('the document of OpenAPI v2 is sent again only when it has changed', async () => {
  const request = (headers: Record<string, string>) => world.request('/openapi/v2', { headers });
  const { headers } = await request({ 'accept-encoding': 'gzip' });
  const etag = String(headers.etag);
  assert.match(etag, /^"[0-9A-F]{64}"$/);
  assert.is(headers.vary, 'accept, accept-encoding');
  const same = await request({ 'if-none-match': `W/"other", ${etag}` });
  assert.equal([same.code, same.text, same.headers.etag], [304, '', etag]);
  assert.is((await request({ 'if-none-match': '"other"' })).code, 200);
  const accept = 'application/com.github.proto-openapi.spec.v2.v1.0+protobuf';
  assert.is((await request({ accept, 'if-none-match': etag })).code, 200);
  assert.is((await request({ accept: 'text/html' })).code, 406);
});

test('an OpenAPI document is kept while its server’s index is unavailable, and dropped when there is none', async () => {
  const clock = new ManualClock();
  const responses = new Map<string, object | Error>([[root, { resources: [resource] }]]);
  const request = async (_: unknown, { path }: { path: string }) => {
    const response = responses.get(path);
    if (response instanceof Error) throw response;
    return { code: response ? 200 : 404, body: Buffer.from(JSON.stringify(response ?? {})) };
  };
  const known = new ApiServices(world.store);
  const dependencies = { store: world.store, random: systemRandom, frontProxy: undefined, clock, logger: silentLogger };
  const discovery = new RemoteDiscovery(known, { ...dependencies, upstreams: { request } as unknown as Upstreams });
  const pathsAfter = async (response: object | Error | undefined) => {
    if (response) responses.set('/openapi/v3', response);
    else responses.delete('/openapi/v3');
    await discovery.refresh();
    await clock.advance(10_000);
    return discovery.openApiPaths();
  };
  const serverRelativeURL = `/openapi/v3${root}?hash=1`;
  const paths = [[root.slice(1), serverRelativeURL]];
  assert.equal(await pathsAfter({ paths: { [root.slice(1)]: { serverRelativeURL } } }), paths);
  assert.equal(await pathsAfter(new Error('context deadline exceeded')), paths);
  assert.equal(await pathsAfter(undefined), []);
  known.close();
});

test('one endpoint that does not answer makes no server unavailable', async () => {
  const targetRef = { kind: 'Pod', name: 'ext-gone', namespace };
  const [slice] = (await client().list(endpointSlices, { namespace })).items;
  const endpoints = [{ addresses: ['10.42.0.8'], nodeName: 'node-2', targetRef }, ...(slice?.endpoints ?? [])];
  await client().patch(endpointSlices, 'ext-1', 'merge', { endpoints }, { namespace });
  const [service, store] = [await client().get(apiServices, name), world.store];
  const signal = AbortSignal.timeout(240_000);
  const upstreams = new Upstreams({ agents: agents.connector, clock: systemClock, closing: signal });
  const found = await availabilityOf(service as RemoteService, {
    upstreams,
    signal,
    store,
    random: systemRandom,
    frontProxy: undefined,
  });
  assert.equal(found, { status: 'True', reason: 'Passed', message: 'all checks passed' });
  await client().patch(endpointSlices, 'ext-1', 'merge', { endpoints: slice?.endpoints }, { namespace });
});

test('a changed failure message counts as a change only once it persists', () => {
  const timeout = { status: 'False', reason: 'FailedDiscoveryCheck', message: 'context deadline exceeded' } as const;
  const reset = { ...timeout, message: 'node two is unreachable: socket hang up' };
  const service = { status: { conditions: [{ type: 'Available', ...timeout }] } } as unknown as RemoteService;
  const debouncer = new AvailabilityDebouncer();
  const found = [timeout, reset, timeout, reset, reset, timeout, reset, reset, reset];
  assert.equal(
    found.map((each) => debouncer.hasChanged(service, each)),
    [false, false, false, false, false, false, false, false, true],
  );
  assert.ok(debouncer.hasChanged(service, { status: 'True', reason: 'Passed', message: 'all checks passed' }));
});

test('a server that is not to be trusted is not used', async () => {
  const other = await testCa();
  const caBundle = inBase64(other.ca);
  await client().patch(apiServices, name, 'merge', { spec: { caBundle } });
  runAggregator();
  const { message = '' } = await available('FailedDiscoveryCheck');
  assert.match(message, /x509: certificate signed by unknown authority$/);
  assert.is((await world.request(`${root}/meters`)).code, 503);
});

test('extension servers find whom to believe', async () => {
  const config = await client().get(configMaps, 'extension-apiserver-authentication', { namespace: 'kube-system' });
  const data = (config as { data?: Record<string, string> }).data ?? {};
  assert.is(data['requestheader-allowed-names'], '["front-proxy-client"]');
  assert.match(data['requestheader-client-ca-file'] ?? '', /^-----BEGIN CERTIFICATE-----/);
});

test('what others may not write keeps no server from being checked', async () => {
  await stopAggregator();
  const admission = { group: 'admissionregistration.k8s.io', version: 'v1', namespaced: false };
  const policies = { ...admission, kind: 'ValidatingAdmissionPolicy', resource: 'validatingadmissionpolicies' };
  const bindings = { ...admission, kind: 'ValidatingAdmissionPolicyBinding', resource: 'validatingadmissionpolicybindings' };
  const resourceRules = [{ apiGroups: [''], apiVersions: ['v1'], operations: ['*'], resources: ['configmaps'] }];
  const rules = { matchConstraints: { resourceRules }, validations: [{ expression: 'false' }] };
  await client().delete(configMaps, 'extension-apiserver-authentication', { namespace: 'kube-system' });
  await client().create(policies, { metadata: { name: 'frozen' }, spec: rules } as never);
  const bound = { policyName: 'frozen', validationActions: ['Deny'] };
  await client().create(bindings, { metadata: { name: 'frozen' }, spec: bound } as never);
  runAggregator();
  await client().patch(apiServices, name, 'merge', { spec: { caBundle: extension.caBundle } });
  assert.is((await available('Passed')).status, 'True');
});

test('an APIService that contradicts itself is refused', async () => {
  const spec = { group: 'g.example.com', version: 'v1', groupPriorityMinimum: 100, versionPriority: 10, caBundle: 'eA==' };
  const { code, message } = await failureOf(client().create(apiServices, { metadata: { name: 'v2.g.example.com' }, spec }));
  assert.is(code, 422);
  assert.match(
    message,
    /metadata\.name: Invalid value: "v2\.g\.example\.com": must be `spec\.version\+"\."\+spec\.group`: "v1\.g\.example\.com"/,
  );
  assert.match(message, /spec\.caBundle: Invalid value: "eA==": local APIServices may not have a caBundle/);
});

test('metrics-server gets the requests once the built-in metrics API is disabled', async () => {
  const path = '/apis/metrics.k8s.io/v1beta1/nodes';
  await client().create(clusterSettings, { metadata: { name: 'cluster' }, spec: { builtIns: { disable: ['metrics-server'] } } });
  assert.is((await world.request(path)).code, 503);

  const spec = { service: { namespace, name: 'ext', port: 443 }, caBundle: extension.caBundle };
  await client().patch(apiServices, 'v1beta1.metrics.k8s.io', 'merge', { spec });
  await available('Passed', 'v1beta1.metrics.k8s.io');
  await stopAggregator();
  assert.equal((await world.request(path)).json(), { kind: 'MeterList', url: path });
});

test.run();
