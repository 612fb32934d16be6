/** The dedicated addresses of IngressClasses and Gateways on three nodes, as a client in their network sees them. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { pathsOf } from '../../../src/config/paths.ts';
import { bridgeAddress, LabNetwork, podCidr, serviceCidr } from '../../../src/local-cluster/network.ts';
import { isAlive } from '../../../src/local-cluster/state/state.ts';
import { nodesServing } from '../../../src/machinery/network/served-addresses.ts';
import { nodes } from '../../../src/machinery/resources/resources.ts';
import { execute, Lab } from '../../support/lab.ts';
import { test } from '../../support/uvu.ts';
import { ips, objects, pool } from './objects.ts';
import { requestsDuring, type Site } from './requests.ts';

const lab = new Lab();
const peers = ['1', '2', '3'];
const nodeIp = '10.77.0.1';
const publicHosts = [ips.public, `[${ips.public6}]`];

const peerOf = (peer: string) => lab.state.peers[Number(peer) - 1]!;
const inLan = () => `--net=${new LabNetwork(lab.state.id).bridgeFile}`;
const onClient = (...command: string[]) => execute('nsenter', [inLan(), ...command]);
const curl = ['curl', '--noproxy', '*', '-gskm', '3'];
const statusOf = async (url: string, host = 'public.test') =>
  (await onClient(...curl, '-o', '/dev/null', '-w', '%{http_code}', '-H', `Host: ${host}`, url)).stdout;
const until = (what: string, holds: () => Promise<boolean>) =>
  lab.eventually(what, async () => (await holds()) || undefined, 60_000);
const responses = () => until('an answer', async () => (await statusOf(`http://${ips.public}/`)) === '200');
const holds = async (peer: string) => (await lab.on(peer, 'ip', 'neighbour', 'show', 'proxy')).includes(ips.public);

async function holder(): Promise<string> {
  return lab.eventually('a holder', async () => peers[(await Promise.all(peers.map(holds))).indexOf(true)]);
}

async function allServe(): Promise<void> {
  await until('three serving nodes', async () => {
    const { items } = await lab.request((client) => client.list(nodes));
    return Object.values(ips).every((ip) => nodesServing(ip, items).length === 3);
  });
  await lab.prints('3', ['get', 'deployment', 'web', '-o', 'jsonpath={.status.readyReplicas}']);
}

async function restartDaemons(): Promise<void> {
  for (const peer of peers) {
    await lab.dev('stop', peer);
    await lab.startPeer(peer);
  }
}

const publicSite = (): Site => ({ network: inLan(), host: 'public.test', urls: publicHosts.map((host) => `http://${host}/`) });

async function assertNoFailure(action: () => Promise<void>): Promise<void> {
  const requests = await requestsDuring(publicSite(), action);
  console.log(`${requests.length} requests`);
  assert.equal(requests.filter(({ outcome }) => outcome !== '200').slice(0, 10), []);
}

test.before(async () => {
  await lab.up();
  const archive = join(lab.dir, 'image.tar');
  writeImageArchive(archive, busyboxImage('busybox:1'));
  await lab.dev('image', 'import', archive);
});
test.after(() => lab.down());

test('classes and Gateways get their addresses, and report them', async () => {
  await onClient('ip', 'address', 'add', 'fd77::fe/64', 'dev', 'br0', 'nodad');
  for (const peer of peers) await lab.on(peer, 'ip', 'address', 'add', `fd77::${peer}/64`, 'dev', 'eth0', 'nodad');
  for (const { configFile } of lab.state.peers) {
    const config = readFileSync(configFile, 'utf8');
    writeFileSync(configFile, config.replace(podCidr, '$&,fd42::/56').replace(serviceCidr, '$&,fd43::/112'));
  }
  await restartDaemons();
  await lab.prints(/fd43/, ['get', 'service', 'kube-dns', '-n', 'kube-system', '-o', 'jsonpath={.spec.clusterIPs}']);

  const [key, cert] = [join(lab.dir, 'tls.key'), join(lab.dir, 'tls.crt')];
  await execute('openssl', ['req', '-x509', '-nodes', '-subj', '/CN=internal.test', '-keyout', key, '-out', cert]);
  await lab.ok(['create', 'secret', 'tls', 'internal', '--key', key, '--cert', cert]);
  await lab.ok([
    'patch',
    'clustersettings',
    'cluster',
    '--type=merge',
    '-p',
    JSON.stringify({ spec: { loadBalancer: { addresses: pool } } }),
  ]);
  await lab.ok(['apply', '-f', '-'], { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items: objects }) });

  await allServe();
  await responses();
  await lab.prints(ips.internal, ['get', 'ingress', 'internal', '-o', 'jsonpath={.status.loadBalancer.ingress[*].ip}']);
  await lab.prints(ips.gateway, ['get', 'gateway', 'edge', '-o', 'jsonpath={.status.addresses[*].value}']);
  await lab.ok(['wait', 'gateway/edge', '--for=condition=Programmed']);
  const why = await execute('./kontiki', ['why', 'ingress/unassigned'], { env: lab.asAdministrator });
  assert.match(why.stdout, '10.77.0.99');
});

test('each address serves only its own routes, certificates and ports', async () => {
  const sites = { public: publicHosts, internal: [ips.internal], gateway: [ips.gateway], kontiki: [nodeIp], unassigned: [''] };
  for (const ip of [...publicHosts, ips.internal, ips.gateway, nodeIp]) {
    for (const [site, own] of Object.entries(sites))
      assert.match(await statusOf(`http://${ip}/`, `${site}.test`), own.includes(ip) ? /200|308/ : /404/, `${site} at ${ip}`);

    const { stderr } = await onClient(...curl, '-v', '--resolve', `internal.test:443:${ip}`, 'https://internal.test/');
    assert.is(/subject: CN=internal.test/.test(stderr), ip === ips.internal, `the certificate at ${ip}`);
    assert.is((await statusOf(`http://${ip}:9000/`)) === '200', ip === ips.gateway, `the TCPRoute at ${ip}`);
  }
  assert.is(await statusOf(`https://${ips.public}:6443/`), '000', "the host's own ports");
  assert.is(await statusOf(`http://${ips.public}:8080/`), '200', 'a Service that shares the address');
});

test('clients keep their addresses; nodes and pods are clients too', async () => {
  const request = (host: string) => [...curl, '-f', '-H', 'Host: public.test', `http://${host}/cgi-bin/client`];
  const seen = await Promise.all(publicHosts.map(async (host) => (await onClient(...request(host))).stdout.trim()));
  assert.equal(seen, [bridgeAddress, 'fd77::fe']);
  for (const peer of peers) for (const host of publicHosts) await lab.on(peer, ...request(host));

  for (const { metadata, status } of JSON.parse(await lab.ok(['get', 'pods', '-l', 'app=web', '-o', 'json'])).items) {
    const wget = ['wget', '-qO-', '--header', 'Host: public.test', `http://${ips.public}/cgi-bin/client`];
    assert.is((await lab.ok(['exec', metadata.name, '--', ...wget])).trim(), status.podIP);
  }
});

test('no request fails while each daemon restarts', () =>
  assertNoFailure(async () => {
    // For the new daemons, SIGTERM means that the host shuts down.
    process.env.KONTIKI_CONTAINER = '1';
    await restartDaemons();
    await allServe();
  }));

test('no request fails while each node shuts down and returns', () =>
  assertNoFailure(async () => {
    for (const peer of peers) {
      process.kill(Number(readFileSync(peerOf(peer).pidFile, 'utf8')), 'SIGTERM');
      await until('the end of the daemon', async () => !isAlive(peerOf(peer)));
      await lab.startPeer(peer);
      await allServe();
    }
  }));

test('an address leaves a node whose haproxy hangs', async () => {
  const peer = await holder();
  const { pid } = JSON.parse(readFileSync(join(pathsOf(peerOf(peer).dataDir).agent, 'ingress.json'), 'utf8'));
  const workers = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g) ?? [];
  for (const worker of workers) process.kill(Number(worker), 'SIGSTOP');
  await responses();
  assert.not(await holds(peer));

  for (const worker of workers) process.kill(Number(worker), 'SIGCONT');
  await until('the return of the address', () => holds(peer));
});

test('the address answers after a power cut, and after a second one that ends the quorum', async () => {
  for (let cuts = 0; cuts < 2; cuts++) {
    const peer = await holder();
    let cutMs = 0;
    const requests = await requestsDuring(publicSite(), async () => {
      await onClient('ip', 'link', 'set', `p${peer}`, 'down');
      cutMs = Date.now();
      await lab.dev('kill', peer);
      await responses();
    });
    peers.splice(peers.indexOf(peer), 1);

    const first = requests.find(({ url, beganMs, outcome }) => url.includes(ips.public) && beganMs > cutMs && outcome === '200');
    assert.ok(first);
    console.log(`first answer ${first.endedMs - cutMs} ms after the power cut`);
  }
});

test.run();
