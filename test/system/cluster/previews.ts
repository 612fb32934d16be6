/** The recipe of docs/user/certificates.md: previews in their own namespaces, under one wildcard certificate. */
import { writeFileSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { callDaemon } from '../../../src/cli/client/control-client.ts';
import { pathsOf } from '../../../src/config/config.ts';
import type { Lab } from '../../support/lab.ts';
import { testCa } from '../../unit/api/certificates.ts';
import type { AddTest } from './lanes.ts';

const domain = 'preview.example.com';
const previews = ['pr-12', 'pr-13'];

const wildcard = {
  ...{ apiVersion: 'networking.k8s.io/v1', kind: 'Ingress', metadata: { name: 'wildcard', namespace: 'previews' } },
  spec: { tls: [{ hosts: [`*.${domain}`], secretName: 'wildcard' }], rules: [{}] },
};

export function addPreviewTests(test: AddTest, lab: Lab): void {
  /** kubectl prints admission warnings on its standard error. */
  async function quietly(args: string[], input?: object): Promise<void> {
    const { code, stderr } = await lab.kubectl(args, input ? { input: JSON.stringify(input) } : {});
    assert.equal([code, stderr], [0, '']);
  }

  test('previews are served with the wildcard certificate of another namespace, and cause no warning', async () => {
    const ca = await testCa();
    const { cert, key } = await ca.issue('CN=previews', [`*.${domain}`]);
    const file = (name: string) => `${lab.dir}/previews.${name}`;
    for (const [name, text] of Object.entries({ cert: `${cert}\n${ca.ca}`, key, ca: ca.ca })) writeFileSync(file(name), text);
    await quietly(['create', 'namespace', 'previews']);
    await quietly(['-n', 'previews', 'create', 'secret', 'tls', 'wildcard', `--cert=${file('cert')}`, `--key=${file('key')}`]);
    await quietly(['create', '-f', '-'], wildcard);

    for (const name of previews) {
      const serve = `mkdir /w; echo ${name} > /w/index.html; trap exit TERM; httpd -f -p 80 -h /w & wait`;
      await quietly(['create', 'namespace', name]);
      await quietly(['-n', name, 'create', 'deployment', 'web', '--image=busybox:1', '--', 'sh', '-c', serve]);
      await quietly(['-n', name, 'expose', 'deployment', 'web', '--port=80']);
      await quietly(['-n', name, 'create', 'ingress', 'web', `--rule=${name}.${domain}/*=web:80,tls`]);
    }

    const address = await lab.ok(['get', 'node', 'peer-2', '-o', 'jsonpath={.status.addresses[0].address}']);
    for (const name of previews) {
      const host = `${name}.${domain}`;
      const resolved = [80, 443].flatMap((port) => ['--resolve', `${host}:${port}:${address}`]);
      const words = ['-sSL', '--noproxy', '*', '--cacert', file('ca'), ...resolved, '-w', '%{url_effective}'];
      await lab.eventually(`${host} by HTTPS`, async () => {
        assert.is(await lab.on('1', 'curl', ...words, `http://${host}/`), `${name}\nhttps://${host}/`);
        return true;
      });
    }

    // Once this newer mistake is reported, the others have been checked too.
    await lab.ok(['-n', 'previews', 'create', 'ingress', 'mistake', '--rule=mistake.example.com/*=missing:80,tls=missing']);
    const { controlSocket } = pathsOf(lab.state.peers[0]!.dataDir);
    const isOurs = (namespace = '') => ['previews', ...previews].includes(namespace);
    const problems = await lab.eventually('the problem of the mistake', async () => {
      const found = await callDaemon(controlSocket, 'GET /problems');
      const names = found.items.flatMap(({ object }) => (isOurs(object?.namespace) ? object?.name : []));
      return names.includes('mistake') ? names : undefined;
    });
    assert.equal(problems, ['mistake']);
    const warned = await lab.eventually('the Event of the mistake', async () => {
      const { items } = JSON.parse(await lab.ok(['get', 'events', '-A', '--field-selector=type=Warning', '-o', 'json']));
      const objects = (items as { involvedObject: { namespace?: string; name: string } }[]).map((one) => one.involvedObject);
      const names = objects.flatMap(({ namespace, name }) => (isOurs(namespace) ? name : []));
      return names.includes('mistake') ? [...new Set(names)] : undefined;
    });
    assert.equal(warned, ['mistake']);

    for (const [namespace, name] of [['previews', 'wildcard'], ...previews.map((one) => [one, 'web'])] as [string, string][]) {
      const explanation = await callDaemon(controlSocket, 'POST /why', { of: `ingress/${name}`, namespace });
      assert.equal([explanation.label, explanation.fixes], ['served', []]);
    }
    await lab.ok(['delete', 'namespace', 'previews', ...previews]);
  });
}
