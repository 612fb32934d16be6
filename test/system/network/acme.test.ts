/** HTTP-01 and DNS-01 with the real pebble, lego and BIND. The node's network namespace has no way out. */
import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { writeImageArchive } from '../../../scripts/image-archive.ts';
import { AcmeDns, legoImage } from '../../support/acme-dns.ts';
import { execute } from '../../support/lab.ts';
import { SoloNode } from '../../support/solo-node.ts';
import { untilWith } from '../../support/until.ts';
import { test } from '../../support/uvu.ts';

const [publicIp, internalIp] = ['10.98.0.1', '10.98.0.2'];
const token = 'token-of-the-provider';

function ingress(name: string, ingressClassName: string, ...hosts: string[]): object {
  const defaultBackend = { service: { name: 'web', port: { number: 80 } } };
  return {
    apiVersion: 'networking.k8s.io/v1',
    kind: 'Ingress',
    metadata: { name, annotations: { 'kubernetes.io/tls-acme': 'true' } },
    spec: { ingressClassName, tls: [{ hosts, secretName: name }], defaultBackend },
  };
}

const acmeClass = (name: string, stringData: object, annotations: object): object[] => [
  { apiVersion: 'v1', kind: 'Secret', metadata: { name, namespace: 'kube-system' }, stringData },
  {
    apiVersion: 'networking.k8s.io/v1',
    kind: 'IngressClass',
    metadata: { name, annotations },
    spec: { controller: 'kontiki.io/ingress' },
  },
];

function objects(acme: AcmeDns): object[] {
  const grants = 'default=example.test,**.example.test';
  // The first is a flag of lego's command `run`.
  const flags = '--preferred-chain="Any Root" --dns-timeout 10 --cert.timeout=60';
  // Nothing listens there, and lego's error quotes the URL.
  const broken = { ...acme.credentials(), HTTPREQ_ENDPOINT: `http://${publicIp}:81/${token}` };
  return [
    ...acmeClass('bind', acme.credentials(), { ...acme.annotations('bind', grants), 'kontiki.io/acme-dns-flags': flags }),
    ...acmeClass('broken', broken, { ...acme.annotations('broken', grants), 'kontiki.io/acme-dns-provider': 'httpreq' }),
    ...acmeClass('http', {}, { 'kontiki.io/acme-directory': `https://${publicIp}:14000/dir` }),
    ingress('plain', 'http', 'web.example.test'),
    ingress('wild', 'bind', 'example.test', '*.example.test', '*.alias.example.test'),
    ingress('failing', 'broken', 'failing.example.test'),
  ];
}

test('a host and a wildcard are issued once across a restart, with split DNS and a CNAME; a failure shows no credential', async () => {
  const acme = new AcmeDns();
  const node = new SoloNode('kontiki', { resolvConf: acme.resolvConf });
  const until = untilWith({ timeoutMs: 70_000, intervalMs: 1_000, ignoresErrors: true, details: () => acme.log() + node.log() });
  const file = (name: string, content: string) => {
    writeFileSync(join(node.dir, name), content);
    return join(node.dir, name);
  };

  try {
    for (const ip of [publicIp, internalIp]) execFileSync('ip', ['-n', node.namespace, 'address', 'add', ip, 'dev', 'lo']);
    await acme.start({ network: node.network, publicIp, internalIp });
    const variables = { SSL_CERT_FILE: acme.trustFile, NO_PROXY: '*', no_proxy: '*' };
    await node.start(variables);
    const archive = join(node.dir, 'lego.tar');
    writeImageArchive(archive, legoImage());
    await until('the image is imported', async () => (await node.kontiki('image', 'import', archive)).code === 0);
    await node.kubectl(
      'create',
      '-f',
      file('list.json', JSON.stringify({ apiVersion: 'v1', kind: 'List', items: objects(acme) })),
    );

    await until('lego has set a record', () => acme.log().includes('adding an RR'));
    await node.stop();
    await node.start(variables);

    const chain = await until('the Secret', () => node.kubectl('get', 'secret', 'wild', '-o', 'jsonpath={.data.tls\\.crt}'));
    const names = new X509Certificate(atob(chain)).subjectAltName?.split(', ').sort();
    assert.equal(names, ['DNS:*.alias.example.test', 'DNS:*.example.test', 'DNS:example.test']);
    await until('the Secret by HTTP-01', () => node.kubectl('get', 'secret', 'plain'));
    assert.is(acme.issuedCount(), 2);

    const root = file('root.crt', await acme.root());
    const curl = ['curl', '-s', '--noproxy', '*', '--cacert', root, '--connect-to', '::10.99.0.1:'];
    for (const site of ['https://any.example.test', 'https://web.example.test'])
      await until(`a client trusts ${site}`, async () => (await execute('nsenter', [node.network, ...curl, site])).code === 0);

    const why = await until("lego's reason", async () => {
      const { stdout } = await node.kontiki('why', 'cluster');
      return /httpreq: .*connection refused/s.test(stdout) && stdout;
    });
    const { stdout: ofIngress } = await node.kontiki('why', 'ingress/failing');
    assert.match(ofIngress, new RegExp(`${publicIp}:14000.*home.provider.test.*LEGO_DISABLE_CNAME_SUPPORT.*connection refused`));
    const visible = why + ofIngress + node.log() + (await node.kubectl('get', 'events,jobs,pods,configmaps', '-A', '-o', 'json'));
    for (const secret of [token, acme.tsigSecret, 'PRIVATE KEY']) assert.not.match(visible, secret);
    await until('no pod is left', async () => (await node.kubectl('get', 'jobs,pods', '-A', '-o', 'name')) === '');
  } finally {
    // The reset of the node needs the resolv.conf of the fixture.
    await node.close().finally(() => acme.close());
  }
});

test.run();
