/** Offboarding: the credentials that a user has made are listed, and end on every node. */
import { KeyObject, webcrypto } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import https from 'node:https';
import { json } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import { cookiePrefix } from '../../../../../src/api/access/page-request.ts';
import { kinds } from '../../../../../src/api/kinds/index.ts';
import { issuedText } from '../../../../../src/cli/access/issued-text.ts';
import { accessHandlers } from '../../../../../src/cluster/pki/calls.ts';
import { issuerPart } from '../../../../../src/cluster/pki/part.ts';
import { ownPathsOf } from '../../../../../src/daemon/control/own-paths.ts';
import { linuxHost } from '../../../../../src/host/linux/index.ts';
import { systemClock } from '../../../../../src/lib/time/clock.ts';
import { certificateLibrary } from '../../../../../src/machinery/access/certificate-library.ts';
import { isMadeBy } from '../../../../../src/machinery/access/user-access.ts';
import { readYaml } from '../../../../../src/machinery/bodies/yaml-text.ts';
import * as r from '../../../../../src/machinery/resources/resources.ts';
import { createCa, issueCertificate } from '../../../../../src/records/pki.ts';
import { startProvider } from '../../../../support/open-id-provider.ts';
import { until } from '../../../../support/until.ts';
import { suite } from '../../../../support/uvu.ts';
import { bootstrappedCluster } from '../../../api/bootstrapped-cluster.ts';
import { definingApi } from '../../../api/crd-support.ts';
import { listeningApi } from '../../../api/listening.ts';

type Credential = { cert?: string; key?: string; headers?: Record<string, string> };

const { signal } = new AbortController();
const host = linuxHost();
const ca = await createCa(host, 'ca');
const server = 'https://127.0.0.1:6443';
const namespace = 'default';
const secretsPath = `/api/v1/namespaces/${namespace}/secrets`;
const bearer = (token: string): Credential => ({ headers: { authorization: `Bearer ${token}` } });
const decoded = (data = '') => Buffer.from(data, 'base64').toString();
const encoded = (text: string) => Buffer.from(text).toString('base64');

function credentialIn(kubeconfig: string): Credential {
  const { user } = (readYaml(kubeconfig).value as { users: { user: Record<string, string> }[] }).users[0]!;
  return { cert: decoded(user['client-certificate-data']), key: decoded(user['client-key-data']) };
}

/** Two nodes on one store. Credentials are made on the first, and used on the second. */
async function cluster() {
  const store = await bootstrappedCluster(systemClock.wallMs());
  const provider = await startProvider();
  const claims = { clientId: 'kubernetes', usernameClaim: 'sub', groupsPrefix: '', requiredClaims: {} };
  const openId = { issuerUrl: provider.issuerUrl, ca: () => provider.ca, ...claims };
  let part!: ReturnType<typeof issuerPart>;
  const people = () => part.people;
  const own = ownPathsOf({ store, people, server: () => server, routes: () => accessHandlers(people, () => server) } as never);
  const first = await definingApi({ store, kinds, own, openId }, ({ api }) => {
    const opened = { ca, encryption: { store } };
    part = issuerPart({ config: { nodeName: 'one' }, api, opened, host, clock: systemClock } as never);
    return { certificates: part.certificates };
  });
  const second = await listeningApi({ store, kinds, openId });
  const subject = { commonName: 'one', organizations: [], usage: 'server' as const, names: ['127.0.0.1'], days: 1 };
  const tls = { ca: ca.cert, ...(await issueCertificate(ca, subject, host)) };
  const ports = await Promise.all([first, second].map(({ api }) => api.listen({ host: '127.0.0.1', port: 0, tls })));

  const open = ({ headers, ...identity }: Credential, path: string, body?: object, method = body ? 'POST' : 'GET') =>
    new Promise<IncomingMessage>((resolve, reject) => {
      const target = { host: '127.0.0.1', port: ports[body ? 0 : 1], path, method, ca: ca.cert, agent: false };
      const request = https.request(
        { ...target, ...identity, headers: { 'content-type': 'application/json', ...headers } },
        resolve,
      );
      request.once('error', reject).end(body && JSON.stringify(body));
    });
  async function post<T>(credential: Credential, path: string, body: object): Promise<T> {
    const response = await open(credential, path, body);
    const result = await json(response);
    assert.ok(response.statusCode! < 300, JSON.stringify(result));
    return result as T;
  }

  const client = first.api.client();
  const bind = (name: string, role: string, subject: object) => {
    const roleRef = { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: role };
    return client.create(r.roleBindings, { metadata: { name }, roleRef, subjects: [subject as never] }, { namespace });
  };
  for (const name of ['deployer', 'other']) {
    await client.create(r.serviceAccounts, { metadata: { name } }, { namespace });
    await bind(name, 'edit', { kind: 'ServiceAccount', name, namespace });
  }

  return {
    ...{ store, client, provider, open, post, bind, people: people() },
    user: async (name: string, role = 'edit') =>
      credentialIn(await people().add({ name, role, server, ...(role === 'edit' && { namespace }) }, signal)),
    async token(credential: Credential, account = 'deployer', spec = {}) {
      const path = `/api/v1/namespaces/${namespace}/serviceaccounts/${account}/token`;
      const body = { spec: { expirationSeconds: 315_360_000, ...spec } };
      return (await post<{ status: { token: string } }>(credential, path, body)).status.token;
    },
    codes: (...all: Credential[]) => Promise.all(all.map(async (one) => (await open(one, secretsPath)).resume().statusCode)),
    /** `ended` resolves when the server ends it. */
    async watch(credential: Credential) {
      const response = await open(credential, `${secretsPath}?watch=true`);
      assert.is(response.statusCode, 200);
      response.on('error', () => undefined).resume();
      return { response, ended: new Promise((resolve) => response.once('close', resolve)) };
    },
    madeBy: (name: string) =>
      people()
        .issued.list()
        .items.filter((one) => isMadeBy(one, name))
        .map(({ type, subjects }) => `${type} ${subjects}`.trim()),
    async close() {
      await Promise.all([first.close(), second.close()]);
      provider.close();
    },
  };
}

const test = suite<{ it: Awaited<ReturnType<typeof cluster>> }>('issued credentials');
test.before(async (context) => {
  context.it = await cluster();
});
test.after(({ it }) => it.close());

test("the tokens of a user with one namespace are listed, and end without the account's other tokens", async ({ it }) => {
  const [ann, bob] = [await it.user('ann'), await it.user('bob')];
  await it.client.create(r.secrets, { metadata: { name: 'anchor' } }, { namespace });
  const plain = await it.token(ann);
  const bound = await it.token(ann, 'deployer', { boundObjectRef: { apiVersion: 'v1', kind: 'Secret', name: 'anchor' } });
  const impersonating = await it.token({ ...ann, headers: { 'impersonate-user': 'system:serviceaccount:default:other' } });
  const chained = await it.token(bearer(await it.token(bearer(plain), 'other')));
  const annsTokens = [plain, bound, impersonating, chained].map(bearer);
  const bobsToken = bearer(await it.token(bob));
  const deployer = 'token default/deployer';
  assert.equal(it.madeBy('ann').sort(), [deployer, deployer, deployer, deployer, 'token default/other']);
  assert.match(issuedText('Made', it.people.issued.list(), Date.now()), /^ann +ServiceAccount token +default\/deployer +3 /m);
  for (const call of ['GET /access/issued', 'POST /access/revoke'])
    assert.is((await it.open(bob, '/kontiki/control', { call, body: { who: 'ann' } })).resume().statusCode, 403);

  assert.equal(await it.people.revoke('ann', signal), { certificates: 1, bindings: 1, issued: { revoked: 0, left: 5 } });
  assert.equal(await it.codes(...annsTokens), [200, 200, 200, 200]);
  const review = async () => (await it.client.create(r.tokenReviews, { metadata: {}, spec: { token: plain } })).status;
  const { username: user, groups, extra } = (await review())!.user!;
  const [annsWatch, bobsWatch] = [await it.watch(bearer(chained)), await it.watch(bobsToken)];

  assert.equal((await it.people.revoke('ann', signal, true)).issued, { revoked: 5, left: 0 });
  await annsWatch.ended;
  assert.equal(await it.codes(...annsTokens, bobsToken), [401, 401, 401, 401, 200]);
  assert.not((await review())?.authenticated);
  const spec = { user, groups, extra, resourceAttributes: { verb: 'list', resource: 'secrets', namespace } };
  const { status } = await it.client.create(r.subjectAccessReviews, { metadata: {}, spec });
  assert.equal([status?.allowed, status?.denied], [false, true], 'for servers that have cached the TokenReview');
  assert.not(bobsWatch.response.closed);
  bobsWatch.response.destroy();
});

test('a token Secret ends at once although it has a finalizer, and so does what was made with it', async ({ it }) => {
  const cat = await it.user('cat');
  const create = (name: string, finalizers: string[] = []) => {
    const metadata = { name, finalizers, annotations: { 'kubernetes.io/service-account.name': 'deployer' } };
    return it.post(cat, secretsPath, { metadata, type: 'kubernetes.io/service-account-token' });
  };
  await create('held', ['example.com/hold']);
  await create('dropped');
  const token = decoded(await until(async () => (await it.client.get(r.secrets, 'held', { namespace })).data?.token));
  const chained = await it.token(bearer(token), 'other');
  const records = () => it.store.list('/kontiki/issued/records/').records.length;
  const before = records();
  await it.client.delete(r.secrets, 'dropped', { namespace });
  assert.is(records(), before - 1);
  assert.equal(it.madeBy('cat'), ['token-secret default/deployer', 'token default/other']);

  const { ended } = await it.watch(bearer(token));
  await it.people.revoke('cat', signal, true);
  await ended;
  assert.equal(await it.codes(bearer(token), bearer(chained)), [401, 401]);
  assert.ok((await it.client.get(r.secrets, 'held', { namespace })).metadata.deletionTimestamp);
  assert.equal(it.madeBy('cat'), []);
});

test('an OIDC user has no certificate, but loses their dashboard sessions and tokens', async ({ it }) => {
  const name = `${it.provider.issuerUrl}#ann`;
  await it.bind('oidc', 'edit', { kind: 'User', name });
  const page = { 'kontiki-page': '1' };
  const signIn = await it.open({ headers: page }, '/ui/session', { token: it.provider.token() });
  const cookie = signIn.resume().headers['set-cookie']?.[0]?.split(';')[0] ?? '';
  assert.match(cookie, cookiePrefix);
  const session = { headers: { ...page, cookie } };
  const token = bearer(await it.token(session));
  const { ended } = await it.watch(session);

  const { keptBindings, ...counts } = await it.people.revoke(name, signal, true);
  assert.equal([counts, keptBindings?.length], [{ certificates: 0, bindings: 0, issued: { revoked: 1, left: 0 } }, 1]);
  await ended;
  assert.equal(await it.codes(session, token), [401, 401]);
});

test("an administrator's certificates for other names, signing requests and bootstrap tokens end, too", async ({ it }) => {
  const dan = await it.user('dan', 'cluster-admin');
  const body = { name: 'spare', role: 'edit', namespace };
  const added = await it.post<{ kubeconfig: string }>(dan, '/kontiki/control', { call: 'POST /access/add', body });
  const spare = credentialIn(added.kubeconfig);
  const sparesToken = bearer(await it.token(spare));

  const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
  const keys = (await webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify'])) as never;
  const { Pkcs10CertificateRequestGenerator } = await certificateLibrary();
  const request = await Pkcs10CertificateRequestGenerator.create(
    { name: 'CN=signed', keys, signingAlgorithm: algorithm },
    webcrypto as never,
  );
  const spec = {
    request: encoded(request.toString()),
    signerName: 'kubernetes.io/kube-apiserver-client',
    usages: ['client auth'],
  };
  const asOther = { ...dan, headers: { 'impersonate-user': 'eve', 'impersonate-group': 'system:masters' } };
  for (const name of ['approved', 'pending'])
    await it.post(asOther, '/apis/certificates.k8s.io/v1/certificatesigningrequests', { metadata: { name }, spec });
  const status = { conditions: [{ type: 'Approved', status: 'True' }] };
  await it.client.patch(r.certificateSigningRequests, 'approved', 'merge', { status }, { subresource: 'approval' });
  await until(async () => (await it.client.get(r.certificateSigningRequests, 'approved')).status?.certificate);

  const stringData = { 'token-id': 'abcdef', 'token-secret': '0123456789abcdef', 'usage-bootstrap-authentication': 'true' };
  const secret = { metadata: { name: 'bootstrap-token-abcdef' }, type: 'bootstrap.kubernetes.io/token', stringData };
  await it.post(dan, '/api/v1/namespaces/kube-system/secrets', secret);
  await it.bind('bootstrap', 'edit', { kind: 'Group', name: 'system:bootstrappers' });
  const bootstrap = bearer('abcdef.0123456789abcdef');
  const bootstrapsToken = bearer(await it.token(bootstrap, 'other'));
  assert.equal(it.madeBy('dan').sort(), [
    ...['bootstrap-token', 'certificate signed', 'certificate spare', 'certificate-request pending'],
    ...['token default/deployer', 'token default/other'],
  ]);
  assert.equal(it.madeBy('eve'), [], 'an impersonated user has made nothing');

  const watches = [await it.watch(spare), await it.watch(bootstrap)];
  assert.equal((await it.people.revoke('dan', signal, true)).issued, { revoked: 6, left: 0 });
  await Promise.all(watches.map(({ ended }) => ended));
  assert.equal(await it.codes(spare, sparesToken, bootstrap, bootstrapsToken), [401, 401, 401, 401]);
});

test('a node certificate that a user has requested is listed and revoked, and one that a node has requested is not', async ({
  it,
}) => {
  const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
  const keys = (await webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify'])) as webcrypto.CryptoKeyPair;
  const { Pkcs10CertificateRequestGenerator } = await certificateLibrary();
  const subject = { name: 'CN=system:node:one,O=system:nodes', keys: keys as never, signingAlgorithm: algorithm };
  const request = encoded((await Pkcs10CertificateRequestGenerator.create(subject, webcrypto as never)).toString());
  const spec = { request, signerName: 'kubernetes.io/kube-apiserver-client', usages: ['client auth'] };
  async function signedFor(credential: Credential, name: string): Promise<Credential> {
    await it.post(credential, '/apis/certificates.k8s.io/v1/certificatesigningrequests', { metadata: { name }, spec });
    const status = { conditions: [{ type: 'Approved', status: 'True' }] };
    await it.client.patch(r.certificateSigningRequests, name, 'merge', { status }, { subresource: 'approval' });
    const cert = await until(async () => (await it.client.get(r.certificateSigningRequests, name)).status?.certificate);
    return { cert: decoded(cert), key: String(KeyObject.from(keys.privateKey).export({ type: 'pkcs8', format: 'pem' })) };
  }
  const node = { commonName: 'system:node:one', organizations: ['system:nodes'], usage: 'client' as const, names: [], days: 1 };
  const roleRef = { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'cluster-admin' };
  const subjects = [{ kind: 'Group', name: 'system:nodes' }];
  await it.client.create(r.clusterRoleBindings, { metadata: { name: 'nodes' }, roleRef, subjects });
  const nodes = await signedFor(await issueCertificate(ca, node, host), 'by-node');
  const users = await signedFor(await it.user('gus', 'cluster-admin'), 'by-user');
  assert.equal(await it.codes(users, nodes), [200, 200]);

  assert.equal(it.madeBy('gus'), ['certificate system:node:one']);
  assert.is((await it.people.list()).filter(({ name }) => name === node.commonName).length, 1);
  await it.people.revoke('gus', signal, true);
  assert.equal(await it.codes(users, nodes), [401, 200]);
});

test('a revocation reports an unknown name, and the bindings that stay', async ({ it }) => {
  const hal = await it.user('hal', 'cluster-admin');
  await it.post(hal, '/kontiki/control', { call: 'POST /access/add', body: { name: 'ida', role: 'edit', namespace } });
  for (const name of ['hal', 'oidc:joe']) await it.bind(name, 'view', { kind: 'User', name });
  const { keptBindings = [] } = await it.people.revoke('hal', signal, true);
  assert.equal(keptBindings.map(({ user, role }) => `${user} ${role}`).sort(), ['hal view', 'ida edit']);

  const unknown = [];
  for (const name of ['hall', 'hall', 'oidc:joe', 'ida', 'ida'])
    if ((await it.people.revoke(name, signal)).isUnknown) unknown.push(name);
  assert.equal(unknown, ['hall', 'hall']);
});

test("a revocation is completed although it closes the caller's own connection", async ({ it }) => {
  await it.token(await it.user('fay'));
  const request = new AbortController();
  const watch = it.store.watch('/kontiki/certificates/', it.store.revision, { onEvents: () => request.abort(), onEnd() {} });
  assert.equal(await it.people.revoke('fay', request.signal, true), {
    certificates: 1,
    bindings: 1,
    issued: { revoked: 1, left: 0 },
  });
  assert.ok(request.signal.aborted);
  watch.cancel();
});

test('the list names the nodes of a release that keeps no records', async ({ it }) => {
  for (const [name, version] of Object.entries({ old: '1.3.0', new: '2.0.0-20270101120000.g5695aa54' }))
    await it.client.create(r.nodes, {
      metadata: { name },
      status: { nodeInfo: { kubeletVersion: `v1.34.0+kontiki${version}` } },
    } as never);
  assert.equal(it.people.issued.list().olderNodes, ['old']);
});

test.run();
