/** The proxy's connections obey NetworkPolicies, and follow their changes. Another host has the addresses of the pods and the Service. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { Objects } from '../../../src/agent/pod-facts/objects.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { Informer } from '../../../src/machinery/client/informer.ts';
import { serviceKeyOf } from '../../../src/machinery/network/slice-labels.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { IngressServer } from '../../../src/network/ingress/ingress-server.ts';
import { PolicyWatches } from '../../../src/network/policies/policy-watches.ts';
import { sliceIndex } from '../../../src/network/services/service-proxy.ts';
import { until } from '../../support/until.ts';
import { test } from '../../support/uvu.ts';
import { testClient } from '../../unit/api/test-client.ts';
import * as c from '../../unit/network/ingress/call-cases.ts';
import { Program } from './programs.ts';
import { TestNodes } from './test-hosts.ts';

/** An address of the node that it does not report. */
const hiddenIp = '10.99.0.9';
const resolved = { outside: c.ips.outside, sso: c.ips.service, hidden: hiddenIp };

/** Web servers, a name server, and a client. */
const program = `
const http = require('node:http');
const names = require('node:dgram').createSocket('udp4').on('message', (query, { address, port }) => {
  const ip = ${JSON.stringify(resolved)}[query.toString('latin1', 13, 13 + query[12])];
  const head = [query[0], query[1], 0x81, 0x80, 0, 1, 0, 1, 0, 0, 0, 0];
  const record = [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, ...ip.split('.').map(Number)];
  names.send(Buffer.from([...head, ...query.subarray(12, query.indexOf(0, 12) + 5), ...record]), port, address);
});
const listening = Promise.all([
  new Promise((done) => names.bind(53, done)),
  ...process.argv.slice(1).map((port) => new Promise((done) => http.createServer((_, response) => response.end()).listen(port, done))),
]);
const answer = async (host) => {
  await listening;
  return new Promise((resolve) => http
    .get({ host: '${c.ips.node}', headers: { host }, agent: false }, (response) => resolve(response.resume().statusCode))
    .on('error', () => resolve(0)));
};`;

const toBank = {
  service: { authUrl: 'http://ledger.bank.svc/' },
  address: { authUrl: `http://${c.ips.ledger}:8080/` },
  name: { authUrl: 'http://sso.test/' },
  'node-port': { authUrl: `http://hidden.test:${c.nodePort}/` },
  slice: { service: 'stolen' },
};
const toOutside = { 'outside-auth': { authUrl: 'http://outside.test:8080/' }, 'external-name': { service: 'nas' } };
const routes = { own: { authUrl: 'http://web/' }, ...toBank, ...toOutside };

let nodes: TestNodes;
let programs: Program[];
let client: Awaited<ReturnType<typeof testClient>>;
let server: IngressServer;
let ended: Promise<unknown>;
const stopping = new AbortController();

const put = (...all: c.Stored[]) => Promise.all(all.map(([resource, object]) => client.put(resource, object)));

async function expectClosed(...groups: object[]): Promise<void> {
  const expected = Object.keys(routes).map((name) => `${name} ${groups.some((one) => name in one) ? 'closed' : 'open'}`);
  const stateOf = (status: number) => (status === 200 ? 'open' : [502, 503].includes(status) ? 'closed' : status);
  let found: string[] = [];
  const matches = async () => {
    found = await Promise.all(
      Object.keys(routes).map(async (name) => `${name} ${stateOf(await programs[0]!.request(`${name}.test`))}`),
    );
    return found.join() === expected.join();
  };
  await until(matches).finally(() => assert.equal(found, expected));
}

test.before(async () => {
  nodes = new TestNodes();
  const [node, host] = await nodes.make(2);
  for (const ip of [c.ips.web, c.ips.ledger, c.ips.service]) host!.run('ip', 'address', 'add', ip, 'dev', 'eth0');
  node!.run('ip', 'address', 'add', hiddenIp, 'dev', 'eth0');
  programs = [new Program(host!.netnsFile, program, '80', '8080'), new Program(node!.netnsFile, program, String(c.nodePort))];
  const resolvConf = join(nodes.dir, 'resolv.conf');
  writeFileSync(resolvConf, `nameserver ${c.ips.outside}\n`);

  client = await testClient();
  await put(...c.cluster, ...Object.entries(routes).map(([name, route]) => c.ingressOf(name, route)));

  const { signal } = stopping;
  const common = { client, clock: systemClock, random: seededRandom(1), logger: silentLogger };
  const services = new Informer({ ...common, resource: r.services, networkOnly: true });
  const slices = new Informer({ ...common, resource: r.endpointSlices, networkOnly: true });
  const members = new Informer({ ...common, resource: r.nodes, networkOnly: true });
  slices.addIndex(sliceIndex, (slice) => [serviceKeyOf(slice)]);
  const watches = new PolicyWatches({ ...common, nodeName: 'm1', signal });
  server = new IngressServer({
    ...{ ...common, services, slices, objects: new Objects(common), executor: node!.executor, resolvConf },
    ...{ dataDir: join(nodes.dir, 'data-1'), socket: join(nodes.dir, 's'), traffic: { balancers: [], accessLog: false } },
    ...{ topology: () => ({ nodeName: 'm1', zone: undefined }), labels: () => ({}), clusterRanges: () => [] },
    ...{ setDatagrams: () => undefined, warn: () => undefined },
    ports: { claim: async (usable) => ({ usable: [...usable], taken: [] }), report: async () => undefined },
    policies: { watches, nodes: members, podCidrs: [], signal },
  });
  ended = Promise.all([watches.follow(), ...[services, slices, members, server].map((one) => one.start(signal))]);
});

test.after(async () => {
  stopping.abort(new Error('end of test'));
  await Promise.all([ended, ...programs.map((one) => one.end())]);
  await server.drain(1_000);
  nodes.unmount('data-1/ingress');
  await nodes.remove();
});

test("the target's ingress policies close and open the routes, as they and their labels change", async () => {
  await expectClosed();
  await put(c.policyOf('bank/none', { podSelector: { matchLabels: { app: 'ledger' } } }));
  await expectClosed(toBank);

  await put(c.podOf('bank/ledger', c.ips.ledger, { app: 'other' }));
  await expectClosed();
  await put(c.policyOf('bank/teams', { ingress: [{ from: [{ namespaceSelector: { matchLabels: { team: 'yes' } } }] }] }));
  await expectClosed(toBank);
  await put(c.namespaceOf('shop', { team: 'yes' }));
  await expectClosed();
});

test("the caller's egress policies close all but its own pods", async () => {
  await put(c.closedShop);
  await expectClosed(toBank, toOutside);
  await put(c.policyOf('shop/out', { egress: [{ to: [{ ipBlock: { cidr: `${c.ips.outside}/32` } }] }] }));
  await expectClosed(toBank);
  await put(c.policyOf('shop/out', { egress: [{ to: [c.peerNamed('bank')] }] }));
  // The map does not have the hidden address, so it counts as an outside one too.
  await expectClosed(toOutside, { 'node-port': true });

  await client.delete(r.networkPolicies, 'out', { namespace: 'shop' });
  await client.delete(r.networkPolicies, 'none', { namespace: 'shop' });
  await expectClosed();
});

test.run();
