/** `kontiki setup addresses` on rented servers, against the API in memory and a simulated network. */
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { createServer } from 'node:tls';
import * as assert from 'uvu/assert';
import type { Api } from '../../../../src/cli/client/api-access.ts';
import type { AddressOptions } from '../../../../src/cli/setup/address-plan.ts';
import type { AddressIo } from '../../../../src/cli/setup/address-verification.ts';
import { setUpAddresses } from '../../../../src/cli/setup/addresses.ts';
import { readSettings } from '../../../../src/cli/setup/changes.ts';
import { commandFailed } from '../../../../src/cli/terminal/errors.ts';
import { issueServerCertificate } from '../../../../src/daemon/certificates.ts';
import { errorCode } from '../../../../src/lib/errors.ts';
import { probeCertificate } from '../../../../src/lib/net/server-certificate.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import { failsOver, observeApi } from '../../../../src/machinery/network/address-reach.ts';
import { addressAnnotation } from '../../../../src/machinery/network/address-requests.ts';
import { externalAddressesAnnotation, externalAddressesOf } from '../../../../src/machinery/network/external-addresses.ts';
import { servedPortsAnnotation } from '../../../../src/machinery/network/host-ports.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { failure } from '../../../../src/machinery/values/status.ts';
import { createCa } from '../../../../src/records/pki.ts';
import { hostWith } from '../../../support/host.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { bareTestClient } from '../../api/test-client.ts';
import { printedBy } from '../printed.ts';

const host = hostWith(systemClock);
const ca = await createCa(host, 'ca');
const [a, b, floating, balancer, webBalancer, stranger, dead] = [1, 2, 200, 7, 8, 9, 10].map((n) => `203.0.113.${n}`) as string[];

/** The nodes that take turns to answer on the API port. */
const behind: Record<string, string[]> = { [a!]: ['a'], [b!]: ['b'], [floating!]: ['a'], [balancer!]: ['a', 'a', 'a', 'b'] };
const records: Record<string, string[]> = {
  'all.test': [a!, b!],
  'one.test': [floating!],
  'web.test': [webBalancer!],
  'stale.test': [a!, b!, dead!],
  'other.test': [a!, stranger!],
  'local.test': ['127.0.1.1'],
};

const certificates = new Map<string, Promise<X509Certificate>>();
const certificateFor = (names: string[]) =>
  certificates.getOrInsertComputed(
    names.join(),
    async () => new X509Certificate((await issueServerCertificate(ca, names, host)).cert),
  );

async function cluster({ renews = true } = {}) {
  const client = await bareTestClient({});
  await client.create(r.clusterSettings, { metadata: { name: 'cluster' }, spec: {} });
  await client.create(r.ingressClasses, { metadata: { name: 'kontiki' }, spec: { controller: 'kontiki.io/ingress' } });
  for (const [name, address] of Object.entries({ a, b })) {
    const metadata = { name, annotations: { [servedPortsAnnotation]: '80,443' } };
    await client.create(r.nodes, { metadata, status: { addresses: [{ type: 'InternalIP', address: address! }] } });
  }

  const request = async () => [{ name: 'a', role: 'leader', apiPort: 6443 }];
  const api = { client, request, server: { ca: ca.cert } } as unknown as Api;
  const stored = async () => JSON.parse((await readSettings(api)).metadata.annotations?.[externalAddressesAnnotation] ?? 'null');

  const clock = new ManualClock();
  let turn = 0;
  const io: AddressIo = {
    clock,
    interruptible: (work) => work(new AbortController().signal),
    resolve: async (name) => records[name] ?? Promise.reject(new Error('no such name')),
    probe: async (ip) => (ip === dead ? undefined : 'open'),
    async certificateAt(ip) {
      const nodes = behind[ip];
      if (!nodes) return ip === stranger ? 'foreign' : undefined;
      return certificateFor([nodes[turn++ % nodes.length]!, ...((renews && (await stored())?.api) || [])]);
    },
  };

  /** Resolves with `done` or an error code. */
  async function run(options: AddressOptions): Promise<unknown> {
    let result: unknown;
    void printedBy(() => setUpAddresses(api, options, io))
      .then(() => 'done', errorCode)
      .then((one) => {
        result = one;
      });
    await clock.until(() => result !== undefined, 'the command ends', 120_000);
    return result;
  }
  return { api, client, io, run, stored };
}

test('a name for all nodes serves the API and the sites, and former names stay in the certificate', async () => {
  const { run, stored } = await cluster();
  assert.is(await run({ api: 'All.test.', ingress: 'all.test' }), 'done');
  assert.equal(await stored(), { api: ['all.test'], ingress: 'all.test' });

  assert.is(await run({ api: balancer, ingress: balancer }), 'done');
  assert.equal(await stored(), { api: [balancer, 'all.test'], ingress: balancer });
});

test('a routed address is served beside the nodes, and its node is recorded', async () => {
  const { client, run, stored } = await cluster();
  for (const ingress of ['all.test', floating]) assert.is(await run({ ingress }), 'done');
  assert.equal(await stored(), { ingress: 'all.test', routed: { [floating!]: 'a' } });
  assert.is((await client.get(r.ingressClasses, 'kontiki')).metadata.annotations?.[addressAnnotation], undefined);

  const named = await cluster();
  assert.is(await named.run({ ingress: 'one.test' }), 'done');
  assert.equal(await named.stored(), { ingress: 'one.test', routed: { [floating!]: 'a' } });
});

test('a load balancer of only the web ports must be declared, and must answer', async () => {
  const { run, stored } = await cluster();
  assert.is(await run({ ingress: 'web.test' }), 'CommandFailed');
  assert.is(await run({ ingress: dead, loadBalancer: true }), 'CommandFailed');
  assert.is(await run({ ingress: 'web.test', loadBalancer: true }), 'done');
  assert.equal(await stored(), { ingress: 'web.test', isBalanced: true });
});

test('a name that does not lead to the cluster alone changes nothing', async () => {
  const { client, run, stored } = await cluster();
  for (const flag of ['api', 'ingress']) {
    for (const name of ['missing.test', 'stale.test', 'other.test', 'local.test'])
      assert.is(await run({ [flag]: name }), 'CommandFailed', `--${flag} ${name}`);
    for (const text of ['https://all.test', 'all.test:6443', '10.0.0.256', '*.test', ''])
      assert.is(await run({ [flag]: text }), 'Usage', `--${flag} ${text}`);
  }
  assert.is(await run({ api: 'all.test', dryRun: true }), 'done');

  await client.patch(r.ingressClasses, 'kontiki', 'merge', { metadata: { annotations: { [addressAnnotation]: 'auto' } } });
  assert.is(await run({ ingress: 'all.test' }), 'Usage');
  assert.is(await stored(), null);
});

test('a name is undone if the certificates do not get it', async () => {
  const { run, stored } = await cluster({ renews: false });
  assert.equal([await run({ api: 'all.test' }), await stored()], ['CommandFailed', null]);
});

test('an address of one node fails over only if it is the virtual IP', async () => {
  const { io } = await cluster();
  const observed = (vip?: string) => observeApi('one.test', { nodes: [], apiPort: 6443, ca: ca.cert, vip }, io);
  assert.equal([failsOver(await observed()), failsOver(await observed(floating))], [false, true]);
});

test('an edited annotation puts nothing invalid into a certificate', () => {
  const namesIn = (text: string) =>
    externalAddressesOf({ metadata: { name: 'cluster', annotations: { [externalAddressesAnnotation]: text } } }).api;
  assert.equal(['{', 'null', '{"api": "a"}', '{"api": ["a\\nb", "c.test"]}'].map(namesIn), [
    undefined,
    undefined,
    undefined,
    ['c.test'],
  ]);
});

test("a handshake tells the cluster's certificate from another CA's", async () => {
  const server = createServer(await issueServerCertificate(ca, ['node-1'], host)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  try {
    assert.match(((await probeCertificate('127.0.0.1', port, ca.cert)) as X509Certificate).subject, 'CN=node-1');
    assert.is(await probeCertificate('127.0.0.1', port, (await createCa(host, 'ca')).cert), 'foreign');
  } finally {
    await once(server.close(), 'close');
  }
});

test('a virtual IP needs no more permissions than in 1.2.0', async () => {
  const { api, client, run } = await cluster();
  const forbidden = failure(403, 'Forbidden', 'forbidden');

  client.list = () => Promise.reject(forbidden);
  assert.is(await run({ api: '203.0.113.100' }), 'done');
  assert.is((await readSettings(api)).spec?.api?.sharedAddress, '203.0.113.100');

  api.request = () => Promise.reject(commandFailed('forbidden', forbidden));
  assert.is(await run({ api: '203.0.113.101', dryRun: true }), 'done');
  assert.is(await run({ api: 'all.test', dryRun: true }), 'CommandFailed');
});

test.run();
