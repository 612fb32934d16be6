/**
 * A local cluster as seen from the shell that started it, whatever the user has done to it. Applications are then tested on the
 * same cluster.
 */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { text } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { LabNetwork } from '../../../src/local-cluster/network.ts';
import { type OpenPort, readPorts } from '../../../src/local-cluster/state/ports.ts';
import { isAlive, type LabState, readLab } from '../../../src/local-cluster/state/state.ts';
import { addPrometheusTest } from '../../long/applications/prometheus.ts';
import { addQuickApplications } from '../../long/applications/quick.ts';
import { execute, Lab } from '../../support/lab.ts';
import { suite } from '../../support/uvu.ts';

const test = suite('a local cluster from outside');
const lab = new Lab();

const objects = `
apiVersion: v1
kind: Pod
metadata: {name: web, labels: {app: web}}
spec:
  nodeName: peer-2
  containers:
    - {name: web, image: 'busybox:1', command: [sh, -c, 'mkdir /tmp/w; echo hello > /tmp/w/index.html; exec httpd -f -p 8080 -h /tmp/w']}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {type: LoadBalancer, externalTrafficPolicy: Local, selector: {app: web}, ports: [{port: 18080, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: web}
spec:
  rules:
    - host: web.localhost
      http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 18080}}}}]}
`;

test.before(async () => {
  await lab.kontiki('dev', 'up');
  const file = `${lab.dir}/image.tar`;
  writeImageArchive(file, busyboxImage('busybox:1'));
  await lab.dev('image', 'import', file);
  await lab.ok(['create', '-f', '-'], { input: objects });
});

test.after(() => lab.vanish());

const openPorts = () => readPorts(lab.state)?.ports ?? [];

/** Finds a local port by its role in the cluster. */
const localPort = (wanted: (port: OpenPort) => boolean) =>
  lab.eventually('an open port', async () => openPorts().find(wanted)?.localPort);

function get(port: number, host = '127.0.0.1'): Promise<string> {
  return new Promise((resolve, reject) => {
    const options = { host: '127.0.0.1', port, headers: { host: `${host}:${port}` }, timeout: 10_000 };
    const call = request(options, (response) => text(response).then(resolve, reject));
    call.on('timeout', () => call.destroy(new Error('no answer')));
    call.on('error', reject).end();
  });
}

const responses = (port: number, host?: string) =>
  lab.eventually(`hello at ${port}`, async () => ((await get(port, host)) === 'hello\n' ? true : undefined));

const isIngress = ({ port }: OpenPort) => port === 80;
const isBalanced = ({ port }: OpenPort) => port === 18_080;
const isNodePort = ({ port }: OpenPort) => port >= 30_000;

/** Checks that three nodes are ready, and that the application responds on its previous port. */
async function isWhole(port: number): Promise<void> {
  assert.equal(
    (await lab.status()).map(({ alive }) => alive),
    [true, true, true],
  );
  assert.is(await localPort(isIngress), port);
  await responses(port, 'web.localhost');
}

test('node ports, balanced ports and Ingresses answer on 127.0.0.1 alone, at each attempt', async () => {
  for (const [wanted, host] of [[isIngress, 'web.localhost'], [isBalanced], [isNodePort]] as const) {
    const port = await localPort(wanted);
    await responses(port, host);
    // Two of the nodes drop traffic for a Service whose pod they do not run.
    for (let count = 0; count < 6; count++) assert.is(await get(port, host), 'hello\n');
    const { stdout } = spawnSync('ss', ['-Hltn', `sport = :${port}`], { encoding: 'utf8' });
    assert.match(stdout, `127.0.0.1:${port}`);
    assert.not.match(stdout, /0\.0\.0\.0:\d+ .*0\.0\.0\.0:\*.*\n.*0\.0\.0\.0:\d+ |\*:\d+ .*\*:\*/);
  }
  assert.equal(JSON.parse(await lab.kontiki('dev', 'ports', '-o', 'json')), openPorts());
});

test("the kernel rejects traffic to the cluster's other addresses", () => {
  for (const address of ['10.77.0.1', '10.77.64.2', '10.77.128.1']) {
    assert.is.not(spawnSync('ip', ['route', 'get', address]).status, 0, address);
  }
});

test('commands print how to reach what they name, and the doctor contacts nothing outside the cluster', async () => {
  const env = { KUBECONFIG: `${lab.dir}/kubeconfig` };
  const why = await execute('./kontiki', ['why', 'ingress/web'], { env });
  assert.match(why.stderr, `127.0.0.1:${await localPort(isIngress)}`);
  assert.match((await execute('./kontiki', ['doctor'], { env })).stdout, `all nodes in ${lab.dir} are running`);
  // A busy host may respond too late.
  await lab.eventually('good ways to both others', async () => {
    const { stdout } = await execute('./kontiki', ['doctor', '-o', 'json', '--config', lab.state.peers[0]!.configFile]);
    const paths = (JSON.parse(stdout) as { about: string; state: string }[]).filter(({ about }) => about.startsWith('way'));
    if (paths.map(({ state }) => state).join() !== 'good,good') throw new Error(JSON.stringify(paths));
    return true;
  });
  assert.match(await lab.kontiki('dev', 'shell', '1', '--', 'kubectl', 'get', 'nodes'), 'peer-3');
  const volumes = ['./kontiki', 'volume', 'list', '--config', lab.state.peers[0]!.configFile];
  assert.match(await lab.kontiki('dev', 'shell', '1', '--', ...volumes), /^PVC +NODE /m);
  assert.match(await lab.kontiki('dev', 'shell', '2', '--', './kontiki', 'member', 'list'), 'peer-3');
});

test('a deleted service closes its ports, a new one opens them', async () => {
  await lab.ok(['create', 'service', 'nodeport', 'more', '--tcp=80:8080']);
  const isMore = (port: OpenPort) => port.service === 'default/more';
  const port = await localPort(isMore);
  await lab.ok(['delete', 'service', 'more']);
  await lab.eventually('a closed port', async () => (openPorts().some(isMore) ? undefined : true));
  assert.match(String(await get(port).catch((error) => error)), 'ECONNREFUSED');
});

test('with a peer killed, another paused and a third partitioned, `dev up` repairs all', async () => {
  const port = await localPort(isIngress);
  await lab.dev('kill', '1');
  await responses(port, 'web.localhost');
  await lab.dev('pause', '3');
  await lab.dev('cut', '2');
  await lab.kontiki('dev', 'up');
  await isWhole(port);
  const config = lab.state.peers[0]?.configFile ?? '';
  const { code, stderr } = await execute('./kontiki', ['access', 'revoke', 'kubernetes-admin', '--yes', '--config', config]);
  assert.is(code, 0, stderr);
  await lab.kontiki('dev', 'up');
  await isWhole(port);
});

test('`dev up` does not take a configuration for a cluster that has another one', async () => {
  const file = `${lab.dir}/other.yaml`;
  writeFileSync(file, 'agent: {podsMax: 20}');
  const { code, stderr } = await execute('./kontiki', ['dev', 'up', '--dir', lab.dir, '--config', file]);
  assert.is(code, 1);
  assert.match(
    stderr,
    /other\.yaml applies only to a new cluster, and peer-1 has a different configuration; edit .*peer-1\/config\.yaml/,
  );
});

test('after a restart of the computer `dev up` brings the cluster back with its data', async () => {
  const port = await localPort(isIngress);
  const { id, peers, balancerPid } = lab.state;
  await lab.ok(['create', 'configmap', 'kept']);
  for (const { name } of peers) await lab.dev('kill', name);
  process.kill(readPorts(lab.state)!.pid, 'SIGKILL');
  process.kill(balancerPid as number, 'SIGKILL');
  for (const { configFile } of peers) {
    const { code, stderr } = await execute('./kontiki', ['reset', '--keep-data', '--yes', '--config', configFile]);
    assert.is(code, 0, stderr);
  }
  await new LabNetwork(id).down();
  await lab.kontiki('dev', 'up');
  await lab.ok(['get', 'configmap', 'kept']);
  await isWhole(port);
});

test('whatever was interrupted, `dev up` gives a whole cluster', async () => {
  const other = new Lab();
  const up = ['dev', 'up', '--no-ports', '--nodes', '1', '--dir', other.dir];
  const interrupted = async (words: string[], when: (state: LabState) => boolean) => {
    const child = spawn('./kontiki', words, { stdio: 'ignore' });
    const ended = once(child, 'exit');
    await other.eventually('the right moment', async () =>
      child.exitCode !== null || when(readLab(other.dir)) ? true : undefined,
    );
    child.kill('SIGINT');
    await ended;
  };
  await interrupted(up, ({ peers }) => peers.some(isAlive));
  await execute('./kontiki', up);
  await other.ok(['get', 'node', 'peer-1']);
  await interrupted(['dev', 'down', '--dir', other.dir], ({ unfinished }) => unfinished === true);
  const again = await execute('./kontiki', up);
  assert.match(again.stdout, 'cleaning up after an interrupted command');
  await other.ok(['get', 'node', 'peer-1']);
  // Simulates a lost kubeconfig.
  writeFileSync(`${other.dir}/kubeconfig`, '');
  await execute('./kontiki', up);
  await other.ok(['get', 'node', 'peer-1']);
  await other.vanish();
});

addQuickApplications(test, lab);
addPrometheusTest(test, lab);

test.run();
