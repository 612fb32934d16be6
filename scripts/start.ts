/**
 * `npm start`: runs examples/hello.yaml on a local cluster of three peers, and requests it like a browser. Idempotent: it reuses
 * what exists and starts what is down. Uses Kontiki's own client, so it works without kubectl.
 */
import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync } from 'node:fs';
import { request } from 'node:http';
import { text } from 'node:stream/consumers';
import { delay, systemClock } from '../src/lib/time/clock.ts';
import { labClient } from '../src/local-cluster/api.ts';
import { type OpenPort, readPorts } from '../src/local-cluster/state/ports.ts';
import { readLab } from '../src/local-cluster/state/state.ts';
import { readYaml } from '../src/machinery/bodies/yaml-text.ts';
import type { Client } from '../src/machinery/client/client.ts';
import type { KubeObject, Pod } from '../src/machinery/kinds/types.ts';
import { deployments, ingresses, nodes, pods, type Resource, services } from '../src/machinery/resources/resources.ts';
import { isReason } from '../src/machinery/values/status.ts';
import { busyboxImage, programFiles, writeImageArchive } from './image-archive.ts';

const dir = '.kontiki';
/** Generous, for busy hosts. */
const timeoutMs = 240_000;

function step(title: string): void {
  console.log(`\n== ${title}`);
}

function fail(what: string, advice: string): never {
  console.error(`\nkontiki: ${what}\n         ${advice}`);
  process.exit(1);
}

process.once('uncaughtException', (error) =>
  fail(error.message, `fix that and run npm start again, or start over with: ./kontiki dev down && npm start`),
);

function kontiki(...args: string[]): void {
  const { status } = spawnSync('./kontiki', args, { stdio: 'inherit' });
  if (status !== 0)
    fail(
      `./kontiki ${args.join(' ')} failed`,
      `see the output above and ${dir}/peer-*/log; start over with: ./kontiki dev down && npm start`,
    );
}

/** Creates missing objects and leaves existing ones unchanged. */
async function apply(client: Client, file: string): Promise<void> {
  const resources = { Deployment: deployments, Service: services, Ingress: ingresses } as Record<string, Resource>;
  for (const document of readFileSync(file, 'utf8').split(/^---$/m)) {
    const object = readYaml(document).value as KubeObject;
    const resource = resources[object.kind];
    if (!resource)
      fail(`unsupported kind ${object.kind} in ${file}`, 'this script applies only Deployments, Services and Ingresses');
    const name = `${object.kind.toLowerCase()}/${object.metadata.name}`;
    try {
      await client.create(resource, object, { namespace: 'default' });
      console.log(`${name} created`);
    } catch (error) {
      if (!isReason(error, 'AlreadyExists')) throw error;
      console.log(`${name} already exists`);
    }
  }
}

const isReady = (pod: Pod) =>
  !pod.metadata.deletionTimestamp && pod.status?.conditions?.some((one) => one.type === 'Ready' && one.status === 'True');

/** The ready pods, at the Deployment's current replica count: it may have been scaled. */
async function readyPods(client: Client): Promise<Pod[]> {
  const timeout = AbortSignal.timeout(timeoutMs);
  for (;;) {
    const { spec } = await client.get(deployments, 'hello', { namespace: 'default' });
    const wanted = spec?.replicas ?? 1;
    const { items } = await client.list(pods, { namespace: 'default', labelSelector: 'app=hello' });
    const ready = items.filter(isReady);
    if (ready.length >= wanted) return ready;
    if (timeout.aborted) {
      const states = items.map(
        (pod) => `${pod.metadata.name} ${pod.status?.phase} ${pod.status?.containerStatuses?.[0]?.state?.waiting?.message ?? ''}`,
      );
      fail(`only ${ready.length} of ${wanted} pods became ready: ${states.join('; ')}`, `see ${dir}/peer-*/log`);
    }
    await delay(systemClock, 50);
  }
}

/** Resolves when the nodes' port is open on 127.0.0.1. */
async function openPort(port: number | undefined): Promise<OpenPort> {
  const timeout = AbortSignal.timeout(timeoutMs);
  for (;;) {
    const open = readPorts(state)?.ports.find((one) => one.port === port);
    if (open) return open;
    if (timeout.aborted) fail(`port ${port} of the nodes is not forwarded to 127.0.0.1`, `see ${dir}/balancer.log`);
    await delay(systemClock, 50);
  }
}

/** What a browser gets; only the first response is slow. The name is not resolved, since not every system knows it. */
async function browse(host: string, port: number): Promise<string> {
  const timeout = AbortSignal.timeout(timeoutMs);
  for (;;) {
    try {
      return await new Promise<string>((resolve, reject) => {
        const call = request({ host: '127.0.0.1', port, headers: { host: `${host}:${port}` }, signal: timeout }, (response) => {
          if (response.statusCode === 200) text(response).then(resolve, reject);
          else reject(new Error(`status ${response.resume().statusCode}`));
        });
        call.on('error', reject).end();
      });
    } catch (error) {
      if (timeout.aborted)
        fail(`http://${host}:${port}/ is unreachable: ${error}`, './kontiki dev shell 1, then: kontiki why ingress/hello');
      await delay(systemClock, 100);
    }
  }
}

function table(rows: string[][]): void {
  const widths = rows[0]?.map((_, column) => Math.max(...rows.map((row) => (row[column] ?? '').length))) ?? [];
  for (const row of rows)
    console.log(
      row
        .map((cell, column) => cell.padEnd(widths[column] ?? 0))
        .join('   ')
        .trimEnd(),
    );
}

step('starting a local three-node cluster, or repairing the existing one');
kontiki('dev', 'up');

step('building an image from busybox-static and importing it into every node');
const archive = `${dir}/hello.tar`;
mkdirSync(dir, { recursive: true });
// Debian's static busybox cannot resolve names itself, so the C library's getent does.
const askByName = `#!/bin/sh
printf 'Content-Type: text/plain\\r\\n\\r\\n'
set -- $(getent hosts hello)
exec wget -q -O - "http://$1/"
`;
const script = `#!/bin/sh
mkdir -p /tmp/www/cgi-bin
echo "hello from $HOSTNAME on $NODE" > /tmp/www/index.html
cat /bin/ask-by-name > /tmp/www/cgi-bin/ask-by-name
busybox chmod +x /tmp/www/cgi-bin/ask-by-name
exec httpd -f -v -p 8080 -h /tmp/www
`;
writeImageArchive(
  archive,
  busyboxImage('kontiki/hello:1', {
    files: { ...programFiles('/usr/bin/getent'), 'bin/hello': { text: script }, 'bin/ask-by-name': { text: askByName } },
    cmd: ['sh', '/bin/hello'],
  }),
);
kontiki('dev', 'image', 'import', archive);
rmSync(archive);

const state = readLab(dir);
const client = labClient(state);
let address = '';
let nodePort = 0;
try {
  step('applying examples/hello.yaml: a Deployment with three replicas, a Service, and an Ingress');
  await apply(client, 'examples/hello.yaml');
  const ready = await readyPods(client);

  step('nodes');
  const { items } = await client.list(nodes);
  const nodeReady = (conditions: { type: string; status: string }[] = []) =>
    conditions.some((one) => one.type === 'Ready' && one.status === 'True') ? 'Ready' : 'NotReady';
  table([
    ['NAME', 'STATUS', 'POD CIDR', 'KERNEL'],
    ...items.map((node) => [
      node.metadata.name,
      nodeReady(node.status?.conditions),
      node.spec?.podCIDR ?? '',
      node.status?.nodeInfo?.kernelVersion ?? '',
    ]),
  ]);
  step('pods');
  table([['NAME', 'IP', 'NODE'], ...ready.map((pod) => [pod.metadata.name, pod.status?.podIP ?? '', pod.spec?.nodeName ?? ''])]);

  const pod = ready[0];
  if (!pod) fail('the Deployment hello has no pods', './kontiki dev shell 1, then: kubectl scale deployment hello --replicas=3');
  const asker = state.peers.find((peer) => peer.name !== pod.spec?.nodeName);
  step(`requesting http://hello/ from pod ${pod.metadata.name}, through cluster DNS and the Service`);
  const byName = `http://${pod.status?.podIP}:8080/cgi-bin/ask-by-name`;
  kontiki('dev', 'shell', String(asker?.number), '--', 'busybox', 'wget', '-q', '-O', '-', byName);

  const { spec } = await client.get(services, 'hello', { namespace: 'default' });
  const { localPort } = await openPort(80);
  address = `http://hello.localhost:${localPort}/`;
  step(`requesting ${address} from this host, through the Ingress`);
  process.stdout.write(await browse('hello.localhost', localPort));
  nodePort = (await openPort(spec?.ports?.[0]?.nodePort)).localPort;
} finally {
  client.close();
}

console.log(`\nOpen ${address} in a browser, or try:`);
table([
  [`  curl ${address}`, 'through the Ingress; ./kontiki dev ports lists all forwarded ports'],
  [`  curl http://127.0.0.1:${nodePort}/`, "through the Service's NodePort"],
  [`  export KUBECONFIG=$PWD/${dir}/kubeconfig`, 'for kubectl 1.27 to 1.33'],
  ['  kubectl get pods -o wide'],
  ['  ./kontiki dev kill 1', 'kill a node and watch the failover; npm start restarts it'],
  ['  ./kontiki dev down', 'delete the cluster'],
]);
