/** Granting and revoking users' kubeconfigs and roles, through the CLI and the dashboard. */
import https from 'node:https';
import * as assert from 'uvu/assert';
import { KubeconfigIssuer } from '../../../../../src/cluster/pki/users/issuer.ts';
import { UserAdministration } from '../../../../../src/cluster/pki/users/users.ts';
import type { NodeConfig } from '../../../../../src/config/config.ts';
import { type OwnPathsContext, ownPathsOf } from '../../../../../src/daemon/control/own-paths.ts';
import { linuxHost } from '../../../../../src/host/linux/index.ts';
import { systemClock } from '../../../../../src/lib/time/clock.ts';
import { readYaml } from '../../../../../src/machinery/bodies/yaml-text.ts';
import { createCa, issueCertificate } from '../../../../../src/records/pki.ts';
import type { ClusterStore } from '../../../../../src/store/types.ts';
import { test } from '../../../../support/uvu.ts';
import { bootstrappedCluster } from '../../../api/bootstrapped-cluster.ts';
import { listeningApi } from '../../../api/listening.ts';

interface Kubeconfig {
  clusters: { cluster: { server: string; 'certificate-authority-data': string } }[];
  contexts: { context: { namespace?: string; user: string } }[];
  users: { user: { 'client-certificate-data': string; 'client-key-data': string } }[];
}

const { signal } = new AbortController();
const ca = await createCa(linuxHost(), 'ca');
const config = { nodeIp: '127.0.0.1', api: { port: 6443 } } as NodeConfig;

async function setUp() {
  const store = await bootstrappedCluster(Date.now());
  const context = {
    config,
    store: store as ClusterStore,
    people: () => userAdmin,
    server: () => 'https://127.0.0.1:6443',
  } as OwnPathsContext;
  const it = await listeningApi({ store, own: ownPathsOf(context) });
  const issuer = new KubeconfigIssuer({ ca, registry: it.api.certificates, nodeName: 'one', host: linuxHost() });
  const userAdmin = new UserAdministration({ api: it.api, store, issuer, clock: systemClock });
  const server = { commonName: 'one', organizations: [], usage: 'server' as const, names: ['127.0.0.1'], days: 1 };
  const tls = { ca: ca.cert, ...(await issueCertificate(ca, server, linuxHost())) };
  const port = await it.api.listen({ host: '127.0.0.1', port: 0, tls });
  /** The status codes of requests made with a kubeconfig. */
  const codes = (kubeconfig: string, ...paths: string[]) => {
    const { clusters, users } = readYaml(kubeconfig).value as Kubeconfig;
    const text = (data = '') => Buffer.from(data, 'base64').toString();
    const ca = text(clusters[0]?.cluster['certificate-authority-data']);
    const [cert, key] = [text(users[0]?.user['client-certificate-data']), text(users[0]?.user['client-key-data'])];
    const sendRequest = (path: string) =>
      new Promise<number | undefined>((resolve, reject) => {
        const options = { host: '127.0.0.1', port, path, ca, cert, key, agent: false };
        https.get(options, (response) => resolve(response.resume().statusCode)).once('error', reject);
      });
    return Promise.all(paths.map(sendRequest));
  };
  return { ...it, people: userAdmin, codes };
}

const problemOf = (work: Promise<unknown>) => work.then(() => '', String);
const inDefault = '/api/v1/namespaces/default/configmaps';
const inSystem = '/api/v1/namespaces/kube-system/configmaps';

test('the history names who has granted and revoked a role', async () => {
  const { store, request, close } = await setUp();
  const authors: unknown[] = [];
  const write = store.write.bind(store);
  store.write = (transaction, signal) => {
    if (transaction.operations.some(({ key }) => key.includes('/access:dan:'))) authors.push(transaction.by?.user);
    return write(transaction, signal);
  };
  try {
    for (const [path, body] of Object.entries({ add: { name: 'dan', role: 'view' }, revoke: { who: 'dan' } }))
      await request(`/kontiki/access/${path}`, { method: 'POST', body: JSON.stringify(body) });
    assert.equal(authors, ['admin', 'admin']);
  } finally {
    await close();
  }
});

test('a person may do what was given until it is taken back, with the role', async () => {
  const { people, codes, close } = await setUp();
  const server = 'https://cluster.example:6443/';
  try {
    const wanted = { name: 'ann@example.org', role: 'view', namespace: 'default', forMs: 3_600_000, server };
    const kubeconfig = await people.add(wanted, signal);
    const { clusters, contexts, users } = readYaml(kubeconfig).value as Kubeconfig;
    // The only form of an EC key that Java's fabric8 client reads.
    assert.match(Buffer.from(users[0]!.user['client-key-data']!, 'base64').toString(), /^-----BEGIN EC PRIVATE KEY-----/);
    assert.equal([clusters[0]?.cluster.server, contexts[0]?.context.namespace], ['https://cluster.example:6443', 'default']);
    assert.equal(await codes(kubeconfig, inDefault, inSystem), [200, 403]);
    const second = await people.renew({ name: wanted.name, server }, signal);
    const find = async () => (await people.list()).filter(({ name }) => name === wanted.name);
    const shown = await find();
    assert.equal(
      shown.map(({ state, purpose, node, rights }) => [state, purpose, node, rights]),
      shown.map(() => ['good', 'access', 'one', [{ role: 'view', namespace: 'default' }]]),
    );
    const [long, short] = shown;
    assert.is(Math.round((long!.untilMs - short!.untilMs) / 86_400_000), 365);

    assert.equal(await people.revoke(short!.id.slice(0, 10), signal), { certificates: 1, bindings: 0 });
    assert.equal([...(await codes(kubeconfig, inDefault)), ...(await codes(second, inDefault))], [401, 200]);
    assert.equal(await people.revoke(wanted.name, signal), { certificates: 1, bindings: 1 });
    assert.equal(await codes(second, inDefault), [401]);
    assert.equal(
      (await find()).map(({ state, rights }) => [state, rights]),
      [
        ['revoked', []],
        ['revoked', []],
      ],
    );
    assert.match(await problemOf(people.renew({ name: wanted.name, server }, signal)), 'issue one with: kontiki access add');
  } finally {
    await close();
  }
});

test('what cannot be given is refused before anything is made', async () => {
  const { people, api, close } = await setUp();
  const good = { name: 'ann', role: 'view', server: 'https://a:1' };
  const cases: [object, string | RegExp][] = [
    [{ name: 'system:admin' }, 'is reserved for the system'],
    [{ name: 'kubernetes-admin' }, 'is reserved for kontiki kubeconfig'],
    [{ name: 'a b' }, 'is not a valid name'],
    [{ groups: ['system:masters'] }, 'is reserved for the system'],
    [{ role: 'edti' }, /role edti not found; available roles: .*cluster-admin, .*edit/],
    [{ role: 'edti', namespace: 'default' }, 'role edti in default not found'],
    [{ namespace: 'nowhere' }, 'namespaces "nowhere" not found'],
    [{ role: undefined }, 'a role or a group is required'],
    [{ forMs: 366 * 86_400_000 }, 'between 1 minute and 365 days'],
    [{ server: 'http://a' }, 'is not a valid API server URL'],
    [{ server: 'https://a:1\nusers: []' }, 'is not a valid API server URL'],
  ];
  try {
    const before = api.certificates.list().length;
    for (const [wrong, message] of cases) {
      assert.match(await problemOf(people.add({ ...good, ...wrong }, signal)), message as string);
    }
    assert.match(await problemOf(people.revoke('system:node:one', signal)), 'kontiki member remove');
    assert.is(api.certificates.list().length, before);
  } finally {
    await close();
  }
});

test('the page orders the same, for administrators', async () => {
  const { request, as, issuer: others, codes, close } = await setUp();
  const headers = { 'content-type': 'application/json' };
  const post = (what: string, body: object, agent?: https.Agent) =>
    request(`/kontiki/access/${what}`, { method: 'POST', headers, body: JSON.stringify(body) }, agent);
  try {
    const added = await post('add', { name: 'ann', groups: ['staff'], role: 'view' });
    assert.is(added.code, 200, added.text);
    const { kubeconfig } = added.json<{ kubeconfig: string }>();
    assert.equal(await codes(kubeconfig, inSystem), [200]);
    const listed = (await request('/kontiki/access')).json<{ name: string; groups: string[] }[]>();
    assert.equal(listed.find(({ name }) => name === 'ann')?.groups, ['staff']);
    const refused = await post('add', { name: 'bob', role: 'nothing' });
    assert.equal([refused.code, refused.json().reason], [400, 'BadRequest']);
    const viewer = as(await others.issue('CN=ann'));
    assert.equal([(await post('add', {}, viewer)).code, (await request('/kontiki/access', {}, viewer)).code], [403, 403]);
    assert.equal((await post('revoke', { who: 'ann' })).json(), { certificates: 2, bindings: 1 });
    assert.equal(await codes(kubeconfig, inSystem), [401]);
  } finally {
    await close();
  }
});

test.run();
