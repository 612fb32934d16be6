/** Service accounts and users on a real cluster: what is mounted in a pod, what a user may do, and when access ends. */
import { readFileSync, writeFileSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { secrets } from '../../../src/machinery/resources/resources.ts';
import { podsReady, when } from '../../support/api-objects.ts';
import { execute, type Lab } from '../../support/lab.ts';
import { ApiClient, ConnectionLost, identityIn, identityOf } from '../chaos/http.ts';
import type { AddTest } from './lanes.ts';
import { runPod } from './pods.ts';

const timeoutMs = 240_000;
const dir = '/var/run/secrets/kubernetes.io/serviceaccount';

export function addAccessTests(test: AddTest, lab: Lab): void {
  /** kubectl with a token and nothing else. */
  async function runAs(token: string, args: string[], peer = 1) {
    const file = `${lab.dir}/access-ca.crt`;
    writeFileSync(file, identityOf(lab.state).ca);
    return lab.kubectl(['--kubeconfig=/dev/null', `--certificate-authority=${file}`, `--token=${token}`, ...args], { peer });
  }

  test("a pod has its account's token, certificate and namespace; the token is good on every peer and dies with the pod", async () => {
    await lab.ok(['create', 'serviceaccount', 'robot']);
    await lab.ok(['create', 'rolebinding', 'robots', '--clusterrole=view', '--serviceaccount=default:robot']);
    await runPod(lab, 'teller', { command: 'sleep 1000', spec: { serviceAccountName: 'robot' } });
    await podsReady(lab, 'teller');
    const script = `cd ${dir} && cat namespace && echo && cat token && echo && cat ca.crt`;
    const [namespace, token = '', ...ca] = (await lab.ok(['exec', 'teller', '--', 'sh', '-c', script])).split('\n');
    assert.is(namespace, 'default');
    assert.is(ca[0], '-----BEGIN CERTIFICATE-----');
    for (const peer of [1, 2, 3]) {
      const seen = await runAs(token, ['get', 'pod', 'teller', '-o', 'name'], peer);
      assert.is(seen.stdout, 'pod/teller\n', seen.stderr);
    }
    const refused = await runAs(token, ['delete', 'pod', 'teller']);
    assert.match(refused.stderr, /User "system:serviceaccount:default:robot" cannot delete resource "pods"/);
    await lab.ok(['delete', 'pod', 'teller']);
    assert.match((await runAs(token, ['get', 'pods'])).stderr, /Unauthorized/);
    const missing = await lab.kubectl(['run', 'nobody', '--image=busybox:1', '--overrides={"spec":{"serviceAccountName":"x"}}']);
    assert.match(missing.stderr, /error looking up service account default\/x: serviceaccount "x" not found/);
  });

  test('a user who loses their certificate is rejected on every node, and their open connections are closed', async () => {
    const { peers } = lab.state;
    const access = async (...words: string[]) => {
      const { code, stdout, stderr } = await execute('./kontiki', ['access', ...words, '--config', peers[0]?.configFile ?? '']);
      assert.is(code, 0, stderr);
      return stdout;
    };
    await runPod(lab, 'visited', { command: 'sleep 1000' });
    const file = `${lab.dir}/guest.kubeconfig`;
    await access('add', 'guest', '--role', 'cluster-admin', '--cluster', '-o', file);
    const clients = peers.map(({ localPort }) => new ApiClient(localPort, identityIn(readFileSync(file, 'utf8'))));
    const path = '/api/v1/namespaces/default/configmaps';
    const request = () => Promise.all(clients.map(async (client) => (await client.call('GET', path, undefined, timeoutMs)).code));
    try {
      assert.equal(await request(), [200, 200, 200]);
      const end = new AbortController();
      const watches = await Promise.all(clients.map((client) => client.lines(`${path}?watch=true`, end.signal)));
      const ended = watches.map(async ({ lines }) => {
        try {
          for await (const _ of lines);
        } catch (error) {
          assert.instance(error, ConnectionLost);
        }
      });
      await podsReady(lab, 'visited');
      const shell = lab.kubectl([`--kubeconfig=${file}`, 'exec', '-i', 'visited', '--', 'sleep', '1000']);
      const address = await lab.ok(['get', 'node', 'peer-2', '-o', 'jsonpath={.status.addresses[0].address}']);
      const trust = [`${lab.dir}/guest.crt`, `${lab.dir}/guest.key`] as const;
      const { cert, key } = identityIn(readFileSync(file, 'utf8'));
      writeFileSync(trust[0], cert);
      writeFileSync(trust[1], key);
      const kubelet = () => {
        const words = ['-sk', '--cert', trust[0], '--key', trust[1], '-o', '/dev/null', '-w', '%{http_code}'];
        return lab.on('1', 'curl', ...words, `https://${address}:10250/pods`);
      };
      assert.is(await kubelet(), '200');
      assert.match(await access('list'), /^guest +good .* cluster-admin$/m);
      const token = (await lab.ok([`--kubeconfig=${file}`, 'create', 'token', 'robot', '--duration=87600h'])).trim();
      const others = (await lab.ok(['create', 'token', 'robot'])).trim();
      const joining = await execute('./kontiki', ['token', 'create', '--kubeconfig', file]);
      assert.is(joining.code, 0, joining.stderr);
      const watching = runAs(token, ['get', 'pods', '--watch'], 3);
      const accepted = (one: string) =>
        Promise.all([1, 2, 3].map(async (peer) => (await runAs(one, ['get', 'pods'], peer)).code === 0));
      assert.match(await access('list'), /^guest +ServiceAccount token +default\/robot +1 /m);

      assert.match(await access('revoke', 'guest', '--yes'), 'certificates revoked: 1; role bindings removed: 1');
      await Promise.all(ended);
      assert.equal(await request(), [401, 401, 401]);
      assert.is.not((await shell).code, 0);
      assert.is(await kubelet(), '403');
      assert.match((await lab.kubectl([`--kubeconfig=${file}`, 'get', 'pods'])).stderr, 'the certificate of guest was revoked');

      assert.equal(await accepted(token), [true, true, true]);
      assert.match(await access('revoke', 'guest', '--issued', '--yes'), 'issued credentials revoked: 2');
      assert.not.match(await access('list', '--issued'), /^guest /m);
      await watching;
      assert.equal([...(await accepted(token)), ...(await accepted(others))], [false, false, false, true, true, true]);
    } finally {
      for (const client of clients) client.close();
    }
    await lab.ok(['delete', 'pod', 'visited', '--wait=false']);
  });

  test('a secret of type service-account-token is filled, and goes with its account', async () => {
    const metadata = { name: 'robot-token', annotations: { 'kubernetes.io/service-account.name': 'robot' } };
    const secret = { apiVersion: 'v1', kind: 'Secret', metadata, type: 'kubernetes.io/service-account-token' };
    await lab.ok(['create', '-f', '-'], { input: JSON.stringify(secret) });
    const filled = await when(lab, secrets, 'robot-token', (found) => Boolean(found?.data?.token));
    const token = Buffer.from(filled?.data?.token ?? '', 'base64').toString();
    assert.match((await runAs(token, ['auth', 'whoami'])).stdout, /system:serviceaccount:default:robot/);
    await lab.ok(['delete', 'serviceaccount', 'robot']);
    await when(lab, secrets, 'robot-token', (found) => !found);
    await lab.ok(['delete', 'rolebinding', 'robots']);
  });
}
