/** PodCertificateRequests and trust bundles: who may request, who may sign, and that the certificate matches the request. */
import 'reflect-metadata';
import { webcrypto } from 'node:crypto';
import * as x509 from '@peculiar/x509';
import * as assert from 'uvu/assert';
import type { User } from '../../../../../src/api/requests/user.ts';
import type { PodCertificateRequest } from '../../../../../src/machinery/kinds/kind-types.ts';
import type { KubeObject } from '../../../../../src/machinery/kinds/types.ts';
import * as r from '../../../../../src/machinery/resources/resources.ts';
import { suite } from '../../../../support/uvu.ts';
import { ca } from '../../kinds/examples.ts';
import { failureOf, testRegistry } from '../../widgets.ts';

const test = suite('pod certificates');
const within = { namespace: 'default' };
const signerName = 'example.com/pods';
const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
const hourMs = 3_600_000;
const agent = (node: string): User => ({ name: `system:node:${node}`, groups: ['system:nodes', 'system:authenticated'] });

const newKeys = () => webcrypto.subtle.generateKey(algorithm, false, ['sign', 'verify']) as Promise<webcrypto.CryptoKeyPair>;

/** A pod on node `one` that mounts a certificate, and a request for it. */
async function world() {
  const made = await testRegistry();
  const sources = [{ podCertificate: { signerName, keyType: 'ED25519', credentialBundlePath: 'bundle.pem' } }];
  const pod = await made.client.create(
    r.pods,
    {
      metadata: { name: 'web' },
      spec: { nodeName: 'one', containers: [{ name: 'web', image: 'web:1' }], volumes: [{ name: 'id', projected: { sources } }] },
    } as never,
    within,
  );
  const keys = await newKeys();
  const request = await x509.Pkcs10CertificateRequestGenerator.create({ keys: keys as never, signingAlgorithm: algorithm });
  const send = (user: User, fields: Partial<PodCertificateRequest['spec']> = {}) => {
    const spec = {
      signerName,
      podName: 'web',
      podUID: pod.metadata.uid ?? '',
      serviceAccountName: 'default',
      serviceAccountUID: '1',
      nodeName: 'one',
      nodeUID: '2',
      stubPKCS10Request: Buffer.from(request.rawData).toString('base64'),
      ...fields,
    };
    return made.clientOf(user).create(r.podCertificateRequests, { metadata: { name: 'web' }, spec } as never, within);
  };
  const issue = async (key: webcrypto.CryptoKey) => {
    const notBefore = new Date(Math.floor(made.clock.wallMs() / 1000) * 1000);
    const notAfter = new Date(notBefore.getTime() + 4 * hourMs);
    const certificate = await x509.X509CertificateGenerator.create({
      subject: 'CN=web',
      issuer: 'CN=people',
      publicKey: key as never,
      signingKey: keys.privateKey as never,
      signingAlgorithm: algorithm,
      notBefore,
      notAfter,
    });
    const time = (date: Date) => date.toISOString().replace('.000', '');
    const now = time(notBefore);
    return {
      certificateChain: certificate.toString('pem'),
      notBefore: now,
      notAfter: time(notAfter),
      beginRefreshAt: time(new Date(notBefore.getTime() + 2 * hourMs)),
      conditions: [{ type: 'Issued', status: 'True', reason: 'Signed', message: '', lastTransitionTime: now }],
    };
  };
  const answer = (status: object) =>
    made.client.patch(r.podCertificateRequests, 'web', 'merge', { status }, { ...within, subresource: 'status' });
  return { ...made, keys, request: send, issue, answer };
}

test('a node requests certificates only for its own pods, and only those they mount', async () => {
  const { request } = await world();
  const refused = async (user: User, fields?: object) => (await failureOf(request(user, fields))).message;
  assert.match(await refused(agent('two')), /node "two" can only request certificates for pods on itself/);
  assert.match(await refused(agent('one'), { podUID: 'other' }), /node "one" does not run pod "web" with this uid/);
  assert.match(
    await refused(agent('one'), { signerName: 'example.com/other' }),
    /mounts no certificate of signer "example.com\/other"/,
  );
  assert.match(await refused(agent('one'), { stubPKCS10Request: 'eA==' }), /must be a valid PKCS#10 CSR/);
  assert.is((await request(agent('one'))).spec.maxExpirationSeconds, 86_400);
});

test('the certificate is for the key of the request, and stays', async () => {
  const { request, issue, answer, keys } = await world();
  await request(agent('one'));
  const other = await issue((await newKeys()).publicKey);
  assert.match((await failureOf(answer(other))).message, /leaf certificate was not issued to the requested public key/);
  const own = await issue(keys.publicKey);
  const early = { ...own, beginRefreshAt: own.notBefore };
  assert.match((await failureOf(answer(early))).message, /must be at least 10 minutes after status\.notBefore/);
  assert.match((await failureOf(answer({ certificateChain: 'x' }))).message, /status is immutable unless transitioning/);
  await answer(own);
  assert.match((await failureOf(answer({ certificateChain: null }))).message, /immutable after PodCertificateRequest is issued/);
});

test('only who may attest for a signer writes its trust bundle', async () => {
  const { client, clientOf } = await testRegistry();
  const bundles: r.Resource<KubeObject> = {
    group: 'certificates.k8s.io',
    version: 'v1',
    kind: 'ClusterTrustBundle',
    resource: 'clustertrustbundles',
    namespaced: false,
  };
  const bob: User = { name: 'bob', groups: ['system:authenticated'] };
  const may = async (name: string, resources: string[], verbs: string[]) => {
    await client.create(r.clusterRoles, {
      metadata: { name },
      rules: [{ apiGroups: ['certificates.k8s.io'], resources, verbs }],
    });
    const roleRef = { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name };
    const subjects = [{ kind: 'User', name: 'bob', apiGroup: 'rbac.authorization.k8s.io' }];
    await client.create(r.clusterRoleBindings, { metadata: { name }, roleRef, subjects });
  };
  await may('writer', ['clustertrustbundles'], ['create']);
  const write = (name: string, signer?: string) =>
    clientOf(bob).create(bundles, { metadata: { name }, spec: { signerName: signer, trustBundle: ca } } as never);
  await write('people');
  const own = () => write('example.com:pods:one', signerName);
  assert.match((await failureOf(own())).message, /user not permitted to attest for signerName "example.com\/pods"/);
  await may('speaker', ['signers'], ['attest']);
  await own();
});

test.run();
