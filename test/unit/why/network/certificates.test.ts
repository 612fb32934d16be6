/** What `why ingress` says about a certificate that is ordered, or lacks its intermediate. */
import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { orderName } from '../../../../src/routing/ingress/acme-orders.ts';
import type { WhyResponse } from '../../../../src/why/index.ts';
import { test } from '../../../support/uvu.ts';
import { testCa } from '../../api/certificates.ts';
import { failedOrder, inShop } from '../../cluster/problems/cases.ts';
import { ago, problemCluster, type Stored } from '../../cluster/problems/cluster.ts';

const ingress = (annotations = {}) =>
  inShop(
    r.ingresses,
    {
      spec: { ingressClassName: 'own', tls: [{ hosts: ['shop.test'], secretName: 'web' }] },
      status: { loadBalancer: { ingress: [{ ip: '192.0.2.1' }] } },
    },
    { annotations },
  );
const ordering = ingress({ 'kubernetes.io/tls-acme': 'true' });
const ownClass = (annotations = {}): Stored => [
  r.ingressClasses,
  { metadata: { name: 'own', annotations }, spec: { controller: 'kontiki.io/ingress' } },
];
const acmeClass = ownClass({ 'kontiki.io/acme-directory': 'https://ca.test/dir' });
const codesOf = ({ causes = [] }: WhyResponse) => causes.map(({ code }) => code);

test('a wildcard without DNS-01 is never ordered', async () => {
  const spec = { ingressClassName: 'own', tls: [{ hosts: ['*.shop.test'], secretName: 'web' }] };
  await using cluster = await problemCluster([acmeClass, [ordering[0], { ...ordering[1], spec }]]);
  assert.equal(codesOf(await cluster.why<WhyResponse>('administrator', 'ingress/web')), ['certificate-unusable']);
});

test('a host that asks for TLS without a Secret gets a note, unless a wildcard of another namespace covers it', async () => {
  const [resource, served] = ingress();
  const withTls = (tls: object, namespace = 'shop'): Stored => [
    resource,
    { ...served, metadata: { name: 'web', namespace }, spec: { ingressClassName: 'own', tls: [tls] } },
  ];
  const wildcard = withTls({ hosts: ['*.preview.test'], secretName: 'wildcard' }, 'kube-system');

  await using cluster = await problemCluster([ownClass(), wildcard]);
  for (const [host, count] of [
    ['pr-1.preview.test', 0],
    ['api.pr-1.preview.test', 1],
    ['pr-1.previews.test', 1],
  ] as const) {
    await cluster.put(...withTls({ hosts: [host] }));
    const { notes = [] } = await cluster.why<WhyResponse>('administrator', 'ingress/web');
    assert.is(notes.filter((note) => note.includes(host)).length, count, host);
  }
});

test('an order that waits, runs or has failed is the cause, and no fix is to create the Secret', async () => {
  const order = btoa(JSON.stringify({ directory: 'https://ca.test/customer-7' }));
  const running: Stored = [r.secrets, { metadata: { name: orderName('shop/web'), namespace: 'kube-system' }, data: { order } }];
  const http = { pause: { fromMs: 1, forMs: Number.MAX_SAFE_INTEGER / 2 } };
  const busy = btoa(JSON.stringify({ directory: 'https://ca.test/', http, failure: { count: 1, lastMs: 1, reason: 'BUSY' } }));
  const delayed: Stored = [r.secrets, { ...running[1], data: { order: busy } }];
  const involvedObject = { kind: 'Ingress', name: 'web' };
  const waiting = inShop(r.events, { involvedObject, reason: 'CertificateOrderWaiting', message: 'FULL', lastTimestamp: ago(1) });

  await using cluster = await problemCluster([ordering]);
  for (const [object, code, shown] of [
    [acmeClass, 'certificate-order-pending', /web/],
    [waiting, 'certificate-order-pending', /FULL/],
    [running, 'certificate-order-pending', /ca\.test/],
    [delayed, 'certificate-order-failed', /\d+ d.*BUSY/],
    [failedOrder, 'certificate-order-failed', /ca\.test.*REFUSED/],
  ] as const) {
    await cluster.put(...object);
    for (const viewer of ['administrator', 'owner'] as const) {
      const response = await cluster.why<WhyResponse>(viewer, 'ingress/web');
      assert.equal(codesOf(response), [code]);
      assert.match(response.text, shown);
      assert.not.match(response.text, /create secret|customer-7/);
    }
  }
});

test('an order is hidden from those who may not read its Secret', async () => {
  const roleRef = { apiGroup: r.rbacGroup, kind: 'Role', name: 'web' };
  const rules = [{ apiGroups: ['', 'networking.k8s.io'], resources: ['ingresses', 'services'], verbs: ['get', 'list'] }];
  const binding = inShop(r.roleBindings, { roleRef, subjects: [{ kind: 'User', name: 'stranger' }] });

  await using cluster = await problemCluster([ordering, acmeClass, failedOrder, inShop(r.roles, { rules }), binding]);
  assert.not.match((await cluster.why<WhyResponse>('stranger', 'ingress/web')).text, /REFUSED|ca\.test/);
});

test('without an order, the fix is a CA for the class, or a Secret', async () => {
  await using cluster = await problemCluster([ordering, ownClass()]);
  assert.match((await cluster.why<WhyResponse>('administrator', 'ingress/web')).fixes.join(), 'kontiki.io/acme-directory');

  await cluster.put(...ingress());
  assert.match((await cluster.why<WhyResponse>('administrator', 'ingress/web')).fixes.join(), 'into the Secret web');
});

test("the answer has each certificate's hosts and expiry, for those who may read its Secret", async () => {
  const roleRef = { apiGroup: r.rbacGroup, kind: 'Role', name: 'web' };
  const rules = [{ apiGroups: ['networking.k8s.io'], resources: ['ingresses'], verbs: ['get'] }];
  const binding = inShop(r.roleBindings, { roleRef, subjects: [{ kind: 'User', name: 'stranger' }] });
  await using cluster = await problemCluster([ingress(), ownClass(), inShop(r.roles, { rules }), binding]);
  const seenBy = async (viewer: 'owner' | 'stranger') => (await cluster.why<WhyResponse>(viewer, 'ingress/web')).certificates;
  assert.is((await seenBy('owner'))?.[0]?.state, 'unusable');

  const { cert, key } = await (await testCa()).issue('CN=shop.test', ['shop.test']);
  await cluster.put(...inShop(r.secrets, { data: { 'tls.crt': btoa(cert), 'tls.key': btoa(key) } }));
  const { issuer, validToDate } = new X509Certificate(cert);
  assert.equal(await seenBy('owner'), [
    { secret: 'web', state: 'read', hosts: ['shop.test'], issuer, expiresMs: validToDate.getTime() },
  ]);
  assert.equal(await seenBy('stranger'), [{ secret: 'web', state: 'forbidden' }]);
});

/** As a public CA issues it, with the extension of Certificate Transparency. */
function loggedCertificate(): { cert: string; key: string } {
  const cwd = mkdtempSync(join(tmpdir(), 'kontiki-chain-'));
  const create = (more: string) =>
    execFileSync('openssl', `req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 ${more}`.split(' '), {
      cwd,
      stdio: 'pipe',
    });
  create('-subj /CN=R1 -keyout ca.key -out ca.crt');
  create('-subj /CN=shop.test -CA ca.crt -CAkey ca.key -keyout key -out cert -addext 1.3.6.1.4.1.11129.2.4.2=DER:04020000');

  const [cert = '', key = ''] = ['cert', 'key'].map((name) => readFileSync(join(cwd, name), 'utf8'));
  rmSync(cwd, { recursive: true });
  return { cert, key };
}

test('a missing intermediate is a cause if the issuer is known to be one, and otherwise a note', async () => {
  const root = await testCa();
  const intermediate = await testCa(root);
  const [direct, leaf] = await Promise.all([root, intermediate].map((ca) => ca.issue('CN=shop.test', ['shop.test'])));
  await using cluster = await problemCluster([ingress(), ownClass()]);

  async function verdict({ cert, key } = leaf!, chain = '', ca = '') {
    const data = { 'tls.crt': btoa(`${cert}\n${chain}`), 'tls.key': btoa(key), 'ca.crt': btoa(ca) };
    await cluster.put(...inShop(r.secrets, { data }));
    const response = await cluster.why<WhyResponse>('administrator', 'ingress/web');
    if (codesOf(response).includes('certificate-chain')) return 'cause';
    return response.notes?.length ? 'note' : 'complete';
  }

  assert.is(await verdict(leaf, intermediate.ca), 'complete');
  assert.is(await verdict(direct, '', root.ca), 'complete');
  assert.is(await verdict(leaf), 'note');
  assert.is(await verdict(leaf, root.ca), 'note');
  assert.is(await verdict(leaf, '', intermediate.ca), 'cause');
  assert.is(await verdict(loggedCertificate()), 'cause');
});

test.run();
