/** The commands sent to haproxy when pods come and go. */

import { spawn } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { Objects } from '../../../../src/agent/pod-facts/objects.ts';
import type { Executor } from '../../../../src/host/executor.ts';
import { FailingLoops } from '../../../../src/lib/async/loop-health.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../../src/lib/random.ts';
import { type Clock, systemClock } from '../../../../src/lib/time/clock.ts';
import { Informer } from '../../../../src/machinery/client/informer.ts';
import { serviceKeyOf } from '../../../../src/machinery/network/slice-labels.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import type { BuiltIn } from '../../../../src/machinery/settings/built-ins.ts';
import { defaultCertificate } from '../../../../src/network/ingress/default-certificate.ts';
import { Haproxy } from '../../../../src/network/ingress/haproxy.ts';
import { haproxyState } from '../../../../src/network/ingress/haproxy-config.ts';
import { clusterRanges } from '../../../../src/network/ingress/haproxy-external.ts';
import { IngressServer } from '../../../../src/network/ingress/ingress-server.ts';
import { sliceIndex } from '../../../../src/network/services/service-proxy.ts';
import { gatewayClasses, gateways, httpRoutes } from '../../../../src/routing/gateway/resources.ts';
import { acmeAnnotation, directoryAnnotation, thumbprintAnnotation } from '../../../../src/routing/ingress/acme.ts';
import { nodesAnnotation } from '../../../../src/routing/ingress/classes.ts';
import { routingOf } from '../../../../src/routing/ingress/routing.ts';
import { ManualClock, settle } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { testClient } from '../../api/test-client.ts';
import { gateway, route, to, view } from '../../routing/gateway/gateway-view.ts';

/** A fake haproxy: an idle process, and a socket that accepts and records commands. */
async function standIn(dir: string) {
  const commands: string[] = [];
  const child = spawn('sleep', ['60'], { stdio: 'ignore' });
  const server = createServer({ allowHalfOpen: true }, (socket) =>
    socket.once('data', (data) => {
      const command = String(data).trim();
      commands.push(command);
      const info = command === 'show info' ? readFileSync(join(dir, 'ingress', 'haproxy.cfg')) : '';
      socket.end(command.startsWith('add server') ? 'New server registered.' : info);
    }),
  );
  server.listen(join(dir, 's'));
  await once(server, 'listening');
  const run = async (command: string, args: readonly string[]) => {
    const isRefused = command === 'haproxy' && readFileSync(args.at(-1)!, 'utf8').includes('refused');
    return { exitCode: isRefused ? 1 : 0, stdout: '', stderr: isRefused ? '[ALERT] no' : '' };
  };
  const executor = { run, check: async () => '', detach: async () => ({ pid: child.pid!, line: 'ready' }) };
  const close = () => {
    server.close();
    child.kill();
  };
  return { commands, executor: executor as unknown as Executor, close };
}

test('the certificate for hosts without their own is kept for years, and replaced before it ends', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-default-'));
  const { startMs } = new ManualClock();
  const after = (days: number) => defaultCertificate(join(dir, 'default.pem'), new ManualClock(startMs + days * 86_400_000));
  const first = await after(0);
  assert.is(await after(3_000), first);
  const second = await after(3_400);
  assert.is.not(second, first);
  assert.is(await after(3_700), second);
  rmSync(dir, { recursive: true });
});

test('pods come and go also while haproxy refuses a new configuration', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-haproxy-'));
  const { commands, executor, close } = await standIn(dir);
  const options = { dataDir: dir, socket: join(dir, 's'), executor, clock: systemClock, logger: silentLogger };
  const haproxy = new Haproxy({ ...options, defaultCertificate: async () => '' });
  const stateOf = (ip: string, ...names: string[]) => {
    const ingresses = names.map((name) => {
      const backend = { service: { name, port: { number: 80 } } };
      const rules = [{ host: `${name}.test`, http: { paths: [{ path: '/', pathType: 'Prefix', backend }] } }];
      return {
        metadata: { name, namespace: 'default', annotations: { 'nginx.ingress.kubernetes.io/proxy-body-size': '1m' } },
        spec: { rules },
      };
    });
    const routing = routingOf(ingresses as never[], () => undefined);
    return haproxyState(routing, () => [{ ip, port: 80 }], haproxy.settings);
  };
  try {
    assert.is(await haproxy.apply(stateOf('10.42.0.5', 'web')), 0);
    const why = await haproxy.apply(stateOf('10.42.0.5', 'web', 'refused')).catch((error) => error.message);
    assert.match(String(why), 'haproxy rejected its configuration: [ALERT] no');
    await haproxy.apply(stateOf('10.42.0.6', 'web', 'refused')).catch(() => undefined);
    assert.ok(
      commands.some((command) => /^add server default_web_80\S*\/10.42.0.6:80/.test(command)),
      commands.join('\n'),
    );
  } finally {
    close();
    rmSync(dir, { recursive: true });
  }
});

const inDefault = { namespace: 'default' };

/** The routes with which a new agent starts haproxy, for a Gateway and an Ingress that requests a certificate. */
async function firstRoutes(disabled: BuiltIn[] = []): Promise<string> {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-agent-'));
  const { executor, close } = await standIn(dir);
  const common = { clock: systemClock, random: seededRandom(1), logger: silentLogger };
  const client = await testClient();
  const account = { [directoryAnnotation]: 'https://acme.test', [thumbprintAnnotation]: 'a'.repeat(43) };
  await client.put(r.ingressClasses, {
    metadata: { name: 'kontiki', annotations: { 'ingressclass.kubernetes.io/is-default-class': 'true', ...account } },
    spec: { controller: 'kontiki.io/ingress' },
  });
  const backend = { service: { name: 'web', port: { number: 80 } } };
  await client.create(
    r.ingresses,
    {
      metadata: { name: 'web', annotations: { [acmeAnnotation]: 'true' } },
      spec: { defaultBackend: backend, tls: [{ hosts: ['web.test'], secretName: 'web' }] },
    },
    inDefault,
  );
  await client.put(gatewayClasses, view([]).classes[0]!);
  await client.create(gateways, gateway('gw', [{ port: 8_080 }]), inDefault);
  await client.create(httpRoutes, route('shop', 'gw', [to('shop')], { hostnames: ['shop.test'] }), inDefault);
  // The Gateway kinds are listed sequentially, so the last arrives long after the Ingresses.
  client.intercept = ({ resource }) => (/gateway|route/.test(resource) ? settle() : undefined);
  const services = new Informer({ ...common, client, resource: r.services });
  const slices = new Informer({ ...common, client, resource: r.endpointSlices });
  slices.addIndex('service', () => []);
  const stopping = new AbortController();
  let ended: Promise<unknown> = Promise.resolve();
  const configured = new Promise<string>((resolve) => {
    const detach: Executor['detach'] = (...args) => {
      resolve(readFileSync(join(dir, 'ingress', 'prefix.map'), 'utf8'));
      return executor.detach(...args);
    };
    const server = new IngressServer({
      ...{ ...common, client, services, slices, objects: new Objects({ ...common, client }) },
      clusterRanges: () => [],
      ...{ topology: () => ({ nodeName: 'm1', zone: undefined }), labels: () => ({}) },
      ...{ setDatagrams: () => undefined, warn: () => undefined, disabled },
      ports: { claim: async (usable) => ({ usable: [...usable], taken: [] }), report: async () => undefined },
      ...{ dataDir: dir, socket: join(dir, 's'), executor: { ...executor, detach } },
    });
    ended = Promise.all([services, slices, server].map((one) => one.start(stopping.signal)));
  });
  try {
    return await configured;
  } finally {
    stopping.abort(new Error('end of test'));
    await ended;
    close();
    rmSync(dir, { recursive: true });
  }
}

test('a new agent serves nothing before it has synced the Gateways, whose clients would be rejected', async () => {
  assert.match(await firstRoutes(), /^8080\|shop.test\//m);
});

test('a node stops serving Gateways and ACME challenges separately when their built-in is disabled', async () => {
  const served = (routes: string) => ['shop.test', 'acme-challenge'].filter((part) => routes.includes(part));
  assert.equal(served(await firstRoutes(['gateway'])), ['acme-challenge']);
  assert.equal(served(await firstRoutes(['acme'])), ['shop.test']);
});

/** A node that serves an Ingress for the Service `web` while it has the label `edge`. */
async function withEdge(use: (node: Awaited<ReturnType<typeof edgeIn>>) => Promise<void>) {
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-agent-'));
  const node = await edgeIn(dir);
  try {
    await use(node);
  } finally {
    await node.stop();
    rmSync(dir, { recursive: true });
  }
}

async function edgeIn(dir: string) {
  const { commands, executor, close } = await standIn(dir);
  const loops = new FailingLoops(systemClock);
  const common = { clock: systemClock, random: seededRandom(1), logger: loops.attach(silentLogger) };
  const client = await testClient();
  const annotations = { 'ingressclass.kubernetes.io/is-default-class': 'true', [nodesAnnotation]: 'edge' };
  await client.put(r.ingressClasses, {
    metadata: { name: 'kontiki', annotations },
    spec: { controller: 'kontiki.io/ingress' },
  });
  const backend = { service: { name: 'web', port: { number: 80 } } };
  await client.create(r.ingresses, { metadata: { name: 'web' }, spec: { defaultBackend: backend } }, inDefault);
  const services = new Informer({ ...common, client, resource: r.services });
  const slices = new Informer({ ...common, client, resource: r.endpointSlices });
  slices.addIndex(sliceIndex, (slice) => [serviceKeyOf(slice)]);
  const labels: Record<string, string> = {};
  const syncEvents = new EventEmitter();
  let frozenMs: number | undefined;
  const clock: Clock = {
    wallMs: () => systemClock.wallMs(),
    monotonicMs: () => frozenMs ?? systemClock.monotonicMs(),
    setTimer(delayMs, callback) {
      syncEvents.emit(`timer ${delayMs}`);
      return systemClock.setTimer(delayMs, callback);
    },
  };
  /** What it has synced, in order. */
  const synced: string[] = [];
  const server = new IngressServer({
    ...{ ...common, clock, client, services, slices, objects: new Objects({ ...common, client }), executor },
    clusterRanges: () => clusterRanges([], services.list(), []),
    ...{ topology: () => ({ nodeName: 'm1', zone: undefined }), labels: () => labels, warn: () => undefined },
    ...{ dataDir: dir, socket: join(dir, 's'), setDatagrams: () => void synced.push('pods') },
    ports: {
      async claim(usable) {
        synced.push('ports');
        syncEvents.emit('ports', usable);
        return { usable: [...usable], taken: [] };
      },
      report: async () => undefined,
    },
  });
  const stopping = new AbortController();
  const nextPorts = async () => (await once(syncEvents, 'ports'))[0];
  const first = nextPorts();
  const ended = Promise.all([services, slices, server].map((one) => one.start(stopping.signal)));
  assert.equal(await first, []);
  const settled = () => settle().then(() => server.settled(systemClock, stopping.signal));
  await settled();
  return {
    ...{ client, commands, synced, nextPorts, settled, server, loops, dir },
    /** Timers still expire. */
    freezeClock(atMs: number) {
      frozenMs = atMs;
    },
    timerOf: (delayMs: number) => once(syncEvents, `timer ${delayMs}`),
    becomeEdge() {
      labels.edge = 'yes';
      server.labelsChanged();
    },
    async stop() {
      stopping.abort(new Error('end of test'));
      await ended;
      close();
    },
  };
}

test('a node starts serving a class when it gets the label that the class selects', () =>
  withEdge(async ({ becomeEdge, nextPorts }) => {
    becomeEdge();
    assert.equal(await nextPorts(), [80, 443]);
  }));

test('a draining node applies no change, and nobody waits for it', () =>
  withEdge(async ({ server, becomeEdge, synced }) => {
    await server.drain(0);
    synced.length = 0;
    becomeEdge();
    await server.settled(systemClock, AbortSignal.timeout(10_000));
    assert.equal(synced, []);
  }));

test("pod changes do not recompute a node's routes, and unrelated Services cost nothing", () =>
  withEdge(async ({ client, commands, becomeEdge, synced, nextPorts, settled }) => {
    const addService = (name: string) =>
      client.create(r.services, { metadata: { name }, spec: { ports: [{ port: 80 }] } }, inDefault);
    const addPod = (name: string, ip: string) =>
      client.create(
        r.endpointSlices,
        {
          metadata: { name, labels: { 'kubernetes.io/service-name': name } },
          ...{ addressType: 'IPv4', ports: [{ name: '', port: 8080, protocol: 'TCP' }], endpoints: [{ addresses: [ip] }] },
        },
        inDefault,
      );
    becomeEdge();
    await nextPorts();
    await addService('web');
    await settled();
    synced.length = 0;
    await addService('other');
    await addPod('other', '10.42.0.6');
    await settled();
    assert.equal(synced, []);
    await addPod('web', '10.42.0.5');
    await settled();
    assert.equal(synced, ['pods']);
    assert.match(commands.join('\n'), /add server \S+ 10\.42\.0\.5:8080/);
  }));

test('a burst of changes waits for a pause that grows with the backends, and is routed once', () =>
  withEdge(async ({ client, becomeEdge, synced, settled, freezeClock, timerOf }) => {
    const addIngress = (name: string) => {
      const paths = [{ path: `/${name}`, pathType: 'Prefix', backend: { service: { name, port: { number: 80 } } } }];
      return client.create(r.ingresses, { metadata: { name }, spec: { rules: [{ http: { paths } }] } }, inDefault);
    };
    for (let index = 0; index < 19; index++) await addIngress(`old-${index}`);
    await settled();
    const nowMs = Math.ceil(systemClock.monotonicMs());
    freezeClock(nowMs);
    becomeEdge();
    await settled();
    synced.length = 0;
    for (const name of ['a', 'b']) await Promise.all([timerOf(20), addIngress(name)]);
    assert.equal(synced, []);
    freezeClock(nowMs + 20);
    await settled();
    assert.equal(synced, ['ports', 'pods']);
  }));

test('a failed reload counts as a failing sync, also during the pause before the next', () =>
  withEdge(async ({ client, loops, dir, becomeEdge, settled, freezeClock, timerOf }) => {
    const nowMs = Math.ceil(systemClock.monotonicMs());
    freezeClock(nowMs);
    becomeEdge();
    await settled();
    const config = join(dir, 'ingress', 'haproxy.cfg');
    rmSync(config);
    mkdirSync(config);

    freezeClock(nowMs + 5_000);
    const metadata = { name: 'slow', annotations: { 'nginx.ingress.kubernetes.io/proxy-read-timeout': '7' } };
    const paths = [{ path: '/slow', pathType: 'Prefix', backend: { service: { name: 'slow', port: { number: 80 } } } }];
    await client.create(r.ingresses, { metadata, spec: { rules: [{ http: { paths } }] } }, inDefault);
    await settled();
    freezeClock(nowMs + 5_900);
    await timerOf(100);
    await settled();
    assert.equal(
      loops.list().map(({ loop }) => loop),
      ['routes'],
    );
  }));

test("a new Service's address is barred for ExternalName backends, without a reload", () =>
  withEdge(async ({ client, commands, becomeEdge, settled }) => {
    const external = { type: 'ExternalName', externalName: 'outside.test' };
    await client.create(r.services, { metadata: { name: 'web' }, spec: external }, inDefault);
    becomeEdge();
    await settled();

    await client.create(
      r.services,
      { metadata: { name: 'other' }, spec: { ports: [{ port: 80 }], externalIPs: ['192.0.2.7'] } },
      inDefault,
    );
    await settled();
    assert.match(commands.join('\n'), /add map \S+cluster\.map 192\.0\.2\.7\/32/);
  }));

test.run();
