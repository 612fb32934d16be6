/** Pod certificates: when they are requested, renewed, kept and denied. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { volumeFiles } from '../../../../src/agent/volumes/payload.ts';
import { PodCertificates } from '../../../../src/agent/volumes/pod-certificates.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import type { Client } from '../../../../src/machinery/client/client.ts';
import type { PodCertificateRequest } from '../../../../src/machinery/kinds/kind-types.ts';
import type { Pod, Volume } from '../../../../src/machinery/kinds/types.ts';
import { serviceUnavailable } from '../../../../src/machinery/values/status.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';

const dir = mkdtempSync(join(tmpdir(), 'kontiki-certificates-'));
test.after(() => rmSync(dir, { recursive: true }));

const signal = new AbortController().signal;
const source = { signerName: 'example.com/pods', keyType: 'ECDSAP256', credentialBundlePath: 'all.pem', keyPath: 'key.pem' };
const volume: Volume = { name: 'own', projected: { sources: [{ podCertificate: source }] } };
const pod: Pod = {
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name: 'p', namespace: 'default', uid: 'u' },
  spec: { containers: [], serviceAccountName: 'robot', volumes: [volume] },
};
const chain = '-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n';

/** Key generation takes real time, not simulated time. */
const requests = async (requests: readonly unknown[], count: number) => {
  while (requests.length < count) await new Promise((resolve) => setImmediate(resolve));
};

type Status = NonNullable<PodCertificateRequest['status']>;

function setUp(volumesDir = dir) {
  const clock = new ManualClock();
  const asked: PodCertificateRequest['spec'][] = [];
  const state = { away: false, answer: undefined as Status | undefined, gone: false };
  let notify = () => {};
  const client = {
    get: async () => ({ metadata: { name: 'robot', uid: 'account' } }),
    create: async (_: unknown, { spec }: PodCertificateRequest) => {
      if (state.away) throw serviceUnavailable('the API is away');
      asked.push(spec);
      return { metadata: { name: `req-${asked.length}` } };
    },
  } as unknown as Client;
  const objects = {
    holdOne: (_resource: unknown, _namespace: string, _name: string, onChange: () => void) => {
      notify = onChange;
      const get = () => (state.gone ? undefined : ({ status: state.answer ?? {} } as never));
      return { get, isSynced: () => true, synced: async () => {}, release: () => {} };
    },
  };
  const node = () => ({ metadata: { name: 'n', uid: 'node-uid' } });
  const certificates = new PodCertificates({
    client,
    clock,
    logger: silentLogger,
    objects,
    node,
    volumesDir,
    onResponse: () => {},
  });
  const answer = (status: Status) => {
    state.answer = status;
    notify();
  };
  const issue = () => {
    const beginRefreshAt = new Date(clock.wallMs() + 3_600_000).toISOString();
    answer({ conditions: [{ type: 'Issued', status: 'True' }], certificateChain: `junk ${chain}`, beginRefreshAt } as never);
  };
  return { clock, asked, state, certificates, answer, issue };
}

test('a pod waits for its first certificate, keeps it until the next one is there, and asks when the signer wants', async () => {
  const { clock, asked, state, certificates, issue } = setUp();
  const first = certificates.ensure(pod, signal);
  await requests(asked, 1);
  issue();
  await first;
  const { stubPKCS10Request, ...spec } = asked[0]!;
  assert.ok(stubPKCS10Request);
  assert.equal(spec, {
    signerName: 'example.com/pods',
    podName: 'p',
    podUID: 'u',
    serviceAccountName: 'robot',
    serviceAccountUID: 'account',
    nodeName: 'n',
    nodeUID: 'node-uid',
  } as never);
  const { key, chain: shown } = certificates.get('own', 0)!;
  assert.match(key, /^-----BEGIN PRIVATE KEY-----\n/);
  assert.is(shown, chain);
  assert.is(certificates.dueAtMs(pod), clock.wallMs() + 3_600_000);
  state.answer = undefined;
  await clock.advance(3_600_000);
  await certificates.ensure(pod, signal);
  assert.equal([asked.length, certificates.get('own', 0)!.key], [2, key]);
  assert.is(certificates.dueAtMs(pod), Number.POSITIVE_INFINITY);
  issue();
  assert.is(certificates.dueAtMs(pod), 0);
  await certificates.ensure(pod, signal);
  assert.is.not(certificates.get('own', 0)!.key, key);
});

test('without a reply the pod reports what it waits for, and a request that vanished is recreated', async () => {
  const { clock, asked, state, certificates } = setUp();
  const why = certificates.ensure(pod, signal).catch((error: Error) => error.message);
  await requests(asked, 1);
  await clock.advance(5_000);
  assert.is(await why, 'credential bundle is not issued yet');
  state.gone = true;
  assert.is(certificates.dueAtMs(pod), 0);
  const next = certificates.ensure(pod, signal).catch(() => {});
  await requests(asked, 2);
  state.gone = false;
  await clock.advance(5_000);
  await next;
});

test('a refusal is final for a pod without a certificate', async () => {
  const { asked, certificates, answer } = setUp();
  const why = certificates.ensure(pod, signal).catch((error: Error) => error.message);
  await requests(asked, 1);
  answer({ conditions: [{ type: 'Denied', status: 'True', reason: 'UnsupportedKeyType', message: 'RSA only' }] } as never);
  const refusal = 'PodCertificateRequest was permanently denied: reason="UnsupportedKeyType" message="RSA only"';
  assert.is(await why, refusal);
  assert.is(await certificates.ensure(pod, signal).catch((error: Error) => error.message), refusal);
  assert.is(asked.length, 1);
});

test('the next agent finds the certificate in its file, even while the API is unreachable', async () => {
  const volumesDir = join(dir, 'earlier');
  mkdirSync(join(volumesDir, 'own'), { recursive: true });
  const key = '-----BEGIN PRIVATE KEY-----\nKKKK\n-----END PRIVATE KEY-----\n';
  writeFileSync(join(volumesDir, 'own', 'all.pem'), key + chain);
  const { clock, state, certificates } = setUp(volumesDir);
  state.away = true;
  await certificates.ensure(pod, signal);
  assert.equal(certificates.get('own', 0), { key, chain });
  assert.is(certificates.dueAtMs(pod), clock.wallMs() + 10_000);
  const sources = {
    configMap: () => undefined,
    secret: () => undefined,
    token: () => undefined,
    trustBundles: () => [],
    certificate: (name: string, index: number) => certificates.get(name, index),
  };
  const files = volumeFiles(volume, pod, sources, {} as never)!;
  assert.equal(
    [...files].map(([path, { data }]) => [path, data.toString()]),
    [
      ['all.pem', key + chain],
      ['key.pem', key],
    ],
  );
});

test('a trust bundle is what the bundles of its signer contain that the labels select', () => {
  const bundle = (name: string, tier: string, trustBundle: string) => ({
    metadata: { name, labels: { tier } },
    spec: { trustBundle },
  });
  const other = chain.replace('AAAA', 'BBBB');
  const all = [bundle('a', 'x', chain + other), bundle('b', 'x', chain), bundle('c', 'y', chain.replace('AAAA', 'CCCC'))];
  const textOf = (more: object) => {
    const trusted: Volume = {
      name: 't',
      projected: { sources: [{ clusterTrustBundle: { signerName: 's/t', path: 'ca', ...more } }] },
    };
    const trustBundles = () => all as never[];
    const sources = { configMap: () => undefined, secret: () => undefined, token: () => undefined, certificate: () => undefined };
    return volumeFiles(trusted, pod, { ...sources, trustBundles }, {} as never)!
      .get('ca')!
      .data.toString();
  };
  assert.is(textOf({ labelSelector: { matchLabels: { tier: 'x' } } }), chain + other);
  assert.throws(() => textOf({}), /with signer "s\/t" matching the labelSelector not found/);
  assert.is(textOf({ optional: true }), '');
});

test.run();
