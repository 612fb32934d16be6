/** Revoking a certificate closes what was opened with it, and nothing else. */
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import http2 from 'node:http2';
import { Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import { CertificateGuard } from '../../../../../src/api/access/certificates/guard.ts';
import { certificateKey, put } from '../../../../../src/api/access/certificates/records.ts';
import { CertificateRegistry } from '../../../../../src/api/access/certificates/registry.ts';
import type { User } from '../../../../../src/api/requests/user.ts';
import { silentLogger } from '../../../../../src/lib/logging/logger.ts';
import { systemClock } from '../../../../../src/lib/time/clock.ts';
import { fingerprintOf, userIn } from '../../../../../src/machinery/access/credentials.ts';
import { createCa, issueCertificate } from '../../../../../src/records/pki.ts';
import { hostWith } from '../../../../support/host.ts';
import { test } from '../../../../support/uvu.ts';
import type { Identity } from '../../certificates.ts';
import { listeningApi } from '../../listening.ts';
import { MemoryCluster } from '../../memory-cluster.ts';

const path = '/api/v1/namespaces/default/configmaps';
const idOf = ({ cert }: Identity) => fingerprintOf(userIn(new X509Certificate(cert).toLegacyObject()) ?? {}) ?? '';

test('a revoked certificate gets 401, and its watches, connections and page sessions end', async () => {
  const it = await listeningApi();
  const ann = await it.issuer.issue('CN=ann, O=system:masters');
  const session = http2.connect(`https://127.0.0.1:${it.port}`, { ca: it.issuer.ca, ...ann });
  try {
    const [annsAgent, bobsAgent] = [it.as(ann), it.as(await it.issuer.issue('CN=bob, O=system:masters'))];
    const { code } = (await it.request('/ui/codes', { method: 'POST' }, annsAgent)).json();
    const page = { 'kontiki-page': '1', 'content-type': 'application/json' };
    const signedIn = await it.request('/ui/session', { method: 'POST', headers: page, body: JSON.stringify({ code }) });
    const cookie = String(signedIn.headers['set-cookie']).split(';')[0] ?? '';
    const asPage = () => it.request(path, { headers: { ...page, cookie } }, it.agents.nobody);
    assert.is((await asPage()).code, 200);

    const watches = [await it.open(`${path}?watch=true`, {}, annsAgent), await it.open(`${path}?watch=true`, {}, bobsAgent)];
    const stream = session.request({ ':path': `${path}?watch=true` });
    stream.on('error', () => undefined);
    await once(stream, 'response');
    assert.is(it.api.certificates.find(idOf(ann))?.purpose, 'seen');

    const ended = [
      once(session, 'close'),
      text(watches[0] as never).then(
        () => 'whole',
        () => 'broken',
      ),
    ];
    await it.api.certificates.revoke([idOf(ann)]);
    assert.is((await Promise.all(ended))[1], 'broken');
    const refused = await it.request(path, {}, annsAgent);
    assert.equal([refused.code, refused.json().message], [401, 'the certificate of ann was revoked']);
    assert.is((await asPage()).code, 401);
    const spec = { user: 'ann', groups: ['system:masters'], resourceAttributes: { verb: 'get', resource: 'nodes' } };
    const review = async (extra: object) => {
      const body = JSON.stringify({ spec: { ...spec, extra } });
      const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body };
      return (await it.request('/apis/authorization.k8s.io/v1/subjectaccessreviews', request)).json<{ status: object }>().status;
    };
    const credential = { 'authentication.kubernetes.io/credential-id': [`X509SHA256=${idOf(ann)}`] };
    const reason = 'the certificate of this user was revoked';
    assert.equal(await review(credential), { allowed: false, denied: true, reason }, 'other servers hear of it');
    assert.equal(await review({}), { allowed: true });
    assert.is((await it.request(path, {}, bobsAgent)).code, 200);
    assert.not(watches[1]?.destroyed);
    watches[1]?.destroy();
  } finally {
    session.destroy();
    await it.close();
  }
});

test('a new certificate works at once, also where its record has not arrived and its name was revoked', async () => {
  const [clock, store] = [systemClock, await MemoryCluster.open()];
  const ca = await createCa(hostWith(clock), 'ca');
  const registry = new CertificateRegistry({ store, clock });
  const guard = new CertificateGuard({ registry, logger: silentLogger });
  await registry.revokeName('ann');
  const request = { commonName: 'ann', organizations: [], usage: 'client' as const, days: 0.5 };
  const made = async () => {
    const { cert } = await issueCertificate(ca, request, hostWith(clock));
    const user = userIn(new X509Certificate(cert).toLegacyObject());
    assert.ok(user);
    return { cert, user };
  };
  const [issued, unknown] = [await made(), await made()];
  // Issued by another node.
  const elsewhere = new CertificateRegistry({ store: await store.copy(), clock });
  await elsewhere.add(issued.cert, { purpose: 'access', nodeName: 'two', caCert: ca.cert });
  const record = elsewhere.find(fingerprintOf(issued.user) ?? '');
  assert.ok(record);
  const { id, ...value } = record;
  store.writeElsewhere({ conditions: [], operations: [put(certificateKey(id), value)] });
  const admit = ({ user }: { user: User }) => {
    const socket = new Socket();
    return guard.admit(user, socket, socket, AbortSignal.timeout(240_000)).then(({ name }) => name, String);
  };
  assert.is(await admit(issued), 'ann');
  assert.match(await admit(unknown), 'was revoked');
});

test.run();
