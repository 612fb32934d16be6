/** The commands of `kontiki setup`, against the API in memory. */
import * as assert from 'uvu/assert';
import { parseAllDocuments } from 'yaml';
import type { Api } from '../../../../src/cli/client/api-access.ts';
import type { AddressOptions } from '../../../../src/cli/setup/address-plan.ts';
import type { AddressIo } from '../../../../src/cli/setup/address-verification.ts';
import { setUpAddresses } from '../../../../src/cli/setup/addresses.ts';
import { setUpHeartbeat, setUpReceiver } from '../../../../src/cli/setup/alerts.ts';
import { setUpBackups } from '../../../../src/cli/setup/backups.ts';
import { readSettings } from '../../../../src/cli/setup/changes.ts';
import type { Message } from '../../../../src/cluster/alerts/messages.ts';
import { sendTest } from '../../../../src/cluster/alerts/test-notification.ts';
import { type CheckedNetwork, unusableAddress } from '../../../../src/cluster/vip/check.ts';
import { errorCode } from '../../../../src/lib/errors.ts';
import { addressAnnotation } from '../../../../src/machinery/network/address-requests.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import type { AlertTest } from '../../../../src/rpc/messages/alerts.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { bareTestClient } from '../../api/test-client.ts';
import { printedBy } from '../printed.ts';

/** A node in two subnets, one of which has a printer. */
const lan = {
  nodeName: 'a',
  members: [{ nodeName: 'a', apiAddress: '10.0.0.1' }],
  network: { addresses: () => ['10.0.0.1', '10.0.2.1'], subnets: () => [{ range: '10.0.0.0/24' }, { range: '10.0.2.0/24' }] },
  assigner: {
    linkTo: async (ip: string) => (/^10\.0\.[02]\./.test(ip) ? {} : undefined),
    ownersOf: async (ips: string[]) => new Map(ips.filter((ip) => ip === '10.0.0.77').map((ip) => [ip, '02:00:00:00:00:4d'])),
  },
} as unknown as CheckedNetwork;

const uninterrupted: AddressIo['interruptible'] = (work) => work(new AbortController().signal);

const noAnswers = { resolve: async () => [], certificateAt: async () => undefined };

async function cluster(spec: object = {}) {
  const client = await bareTestClient({});
  await client.create(r.clusterSettings, { metadata: { name: 'cluster' }, spec });
  await client.create(r.ingressClasses, { metadata: { name: 'kontiki' }, spec: { controller: 'kontiki.io/ingress' } });

  const clock = new ManualClock();
  const sent: Message[] = [];
  const post = async (message: Message) => {
    if (message.url.includes('gone')) throw new Error(`404 for ${message.url}`);
    sent.push(message);
  };
  const request = async (_method: string, _path: string, { call, body }: { call?: string; body?: AlertTest } = {}) => {
    if (call === 'GET /members') return [{ role: 'leader', apiPort: 6443, version: '1.2.0' }];
    if (call === 'POST /addresses/check') return { unusable: await unusableAddress((body as { ips: string[] }).ips, lan) };
    if (body) await sendTest(body, { post, readSecret: async () => '' }, clock, new AbortController().signal);
    return {};
  };

  const api = { client, request, server: { ca: 'CA' } } as unknown as Api;
  return { api, client, clock, sent, spec: async () => (await readSettings(api)).spec };
}

const answering =
  (...answers: string[]) =>
  async () =>
    answers.shift();
const failureOf = (work: Promise<unknown>) =>
  work.then(
    () => Promise.reject(new Error('it succeeded')),
    (error: Error) => error,
  );

test('a receiver is stored after its test, once, and beside the others', async () => {
  const other = { type: 'slack', url: 'https://a.example/x' };
  const { api, sent, spec } = await cluster({ alerts: { receivers: [other] } });

  for (const token of ['first', 'second']) await setUpReceiver(api, answering('https://b.example/y', token), 'webhook', {});
  assert.equal((await spec())?.alerts?.receivers, [other, { type: 'webhook', url: 'https://b.example/y', token: 'second' }]);
  assert.equal(
    sent.map(({ body }) => JSON.parse(body).status),
    ['firing', 'resolved', 'firing', 'resolved'],
  );
});

test('a URL that fails its test is neither stored nor shown', async () => {
  const { api, spec } = await cluster();

  for (const url of ['https://a.example/gone/hush', 'hush']) {
    assert.not.match((await failureOf(setUpReceiver(api, answering(url), 'slack', {}))).message, 'hush');
    assert.not.match((await failureOf(setUpHeartbeat(api, answering(url), {}))).message, 'hush');
  }
  assert.equal(await spec(), {});
});

test('a dry run prints objects without secrets, and neither changes nor sends anything', async () => {
  const before = { alerts: { receivers: [{ type: 'slack', url: 'https://a.example/hush' }] } };
  const { api, sent, spec } = await cluster(before);
  const dryRun = true;

  const texts = [
    await printedBy(() => setUpBackups(api, answering('id', 'hush'), 's3://b/c', { dryRun })),
    await printedBy(() => setUpReceiver(api, answering('hush', '-1'), 'telegram', { dryRun })),
    await printedBy(() => setUpHeartbeat(api, answering('https://me:hush@a.example/hush?hush'), { dryRun })),
    await printedBy(() => setUpAddresses(api, { ingress: '10.0.0.200', pool: '10.0.0.200/30', dryRun })),
  ];
  const objects = texts.flatMap((text) => parseAllDocuments(text).map((document) => document.toJS()));

  assert.not.match(texts.join(), 'hush');
  assert.equal(objects[0].spec.backup, { to: 's3://b/c', allVolumes: true, s3: { accessKeyId: 'id', secretAccessKey: '…' } });
  assert.equal(
    objects.slice(-2).map(({ kind }) => kind),
    ['IngressClass', 'ClusterSettings'],
  );
  assert.equal([await spec(), sent], [before, []]);
});

test('a new backup target needs a choice about the recovery key', async () => {
  const { api, spec } = await cluster();
  assert.is(errorCode(await failureOf(setUpBackups(api, answering(), '/mnt/nas', {}))), 'Usage');
  assert.equal(await spec(), {});
});

test('addresses stay only if all of them answer', async () => {
  const before = { api: { sharedAddress: '10.0.0.99' }, loadBalancer: { addresses: ['10.0.0.50'] } };
  const { api, client, clock, spec } = await cluster(before);
  const run = async (options: AddressOptions, answer: 'open' | undefined) => {
    let result: unknown;
    void setUpAddresses(api, options, { ...noAnswers, clock, probe: async () => answer, interruptible: uninterrupted })
      .then(() => 'done', errorCode)
      .then((one) => {
        result = one;
      });
    await clock.until(() => result !== undefined, 'the command ends', 120_000);
    return result;
  };

  assert.is(await run({ ingress: '10.0.0.200' }, 'open'), 'Usage');
  assert.is(await run({ api: '10.0.0.100' }, undefined), 'CommandFailed');
  // No load balancer assigns the address here.
  assert.is(await run({ api: '10.0.0.100', ingress: '10.0.0.200', pool: '10.0.0.200' }, 'open'), 'CommandFailed');
  assert.equal(await spec(), before);
  assert.is((await client.get(r.ingressClasses, 'kontiki')).metadata.annotations?.[addressAnnotation], undefined);

  assert.is(await run({ api: '10.0.0.100' }, 'open'), 'done');
  assert.is((await spec())?.api?.sharedAddress, '10.0.0.100');
});

test('an Ingress address or a pool that cannot work is refused, also in a dry run', async () => {
  const before = { loadBalancer: { addresses: ['10.0.0.50-10.0.0.51'] } };
  const { api, client, clock, spec } = await cluster(before);
  await client.create(r.nodes, {
    metadata: { name: 'b' },
    status: { addresses: [{ type: 'InternalIP', address: '10.0.0.20' }] },
  });
  await client.put(r.services, {
    metadata: { name: 'web', namespace: 'default' },
    spec: { type: 'LoadBalancer', ports: [{ port: 80 }] },
    status: { loadBalancer: { ingress: [{ ip: '10.0.0.50' }] } },
  });
  const io = {
    ...noAnswers,
    clock,
    probe: async () => undefined,
    interruptible: () => Promise.reject(new Error('it began the change')),
  };

  const cases: [ingress: string, pool: string | undefined, named: string][] = [
    ['10.0.1.200', '10.0.1.200-10.0.1.210', '10.0.0.0/24'],
    ['10.0.0.51', '10.0.1.200-10.0.1.210', '10.0.0.0/24'],
    ['10.0.0.1', '10.0.0.1', '10.0.0.1'],
    ['10.0.0.15', '10.0.0.15-10.0.0.25', '10.0.0.20'],
    ['10.0.0.70', '10.0.0.70-10.0.0.80', '02:00:00:00:00:4d'],
    ['10.0.0.240', '10.0.0.240/28', '10.0.0.255'],
    ['10.0.0.50', undefined, 'default/web'],
  ];
  for (const [ingress, pool, named] of cases) {
    for (const dryRun of [true, undefined] as const) {
      const error = await failureOf(setUpAddresses(api, { ingress, pool, dryRun }, io));
      assert.is(errorCode(error), 'Usage', error.message);
      assert.match(error.message, named);
    }
  }
  assert.equal(await spec(), before);

  await printedBy(() => setUpAddresses(api, { ingress: '10.0.2.200', pool: '10.0.2.200-10.0.2.210', dryRun: true }, io));
});

test('an interruption of the wait undoes the addresses', async () => {
  const { api, client, clock, spec } = await cluster({
    api: { sharedAddress: '10.0.0.99' },
    loadBalancer: { addresses: ['10.0.0.50'] },
  });
  const before = await spec();
  const interrupted = new AbortController();
  const io: AddressIo = {
    ...noAnswers,
    clock,
    probe: () => new Promise(() => interrupted.abort()),
    interruptible: (work) => work(interrupted.signal),
  };

  await failureOf(setUpAddresses(api, { api: '10.0.0.100', ingress: '10.0.0.200', pool: '10.0.0.200' }, io));
  assert.equal([interrupted.signal.aborted, await spec()], [true, before]);
  assert.is((await client.get(r.ingressClasses, 'kontiki')).metadata.annotations?.[addressAnnotation], undefined);
});

test('a URL without a scheme is a usage error, also in a dry run', async () => {
  const { api } = await cluster();
  for (const options of [{}, { dryRun: true as const }]) {
    assert.is(errorCode(await failureOf(setUpReceiver(api, answering('10.0.0.254:9093/x'), 'webhook', options))), 'Usage');
    assert.is(errorCode(await failureOf(setUpHeartbeat(api, answering('monitor:9093/x'), options))), 'Usage');
  }
});

test('the question for the access key differs when there is one to keep', async () => {
  const questions = new Set<string>();
  for (const spec of [{}, { backup: { to: 's3://b/c', s3: { accessKeyId: 'id', secretAccessKey: 'hush' } } }]) {
    const { api } = await cluster(spec);
    await printedBy(() => setUpBackups(api, async (what) => void questions.add(what), 's3://b/c', { dryRun: true }));
  }
  assert.is(questions.size, 2);
});

test.run();
