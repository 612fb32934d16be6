/** A cluster without IPv4: two IPv6-only nodes and an external client. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { stringify } from 'yaml';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { startedAgent } from '../../../src/cli/client/agent-start.ts';
import { requestJson } from '../../../src/cli/client/control-client.ts';
import { importImage } from '../../../src/cli/images/image-commands.ts';
import { pathsOf } from '../../../src/config/config.ts';
import { execute } from '../../support/lab.ts';
import { untilWith } from '../../support/until.ts';
import { suite } from '../../support/uvu.ts';
import { type TestNode, TestNodes } from './test-hosts.ts';

const test = suite('IPv6 alone');
const image = 'busybox:1';
/** Emulated hosts are slow. */
const timeoutMs = 300_000;
const nodes = new TestNodes();
const inNodes = (name: string) => join(nodes.dir, name);
const addressOf = ({ name }: TestNode) => `fd99::${name.slice(1)}`;
const configOf = ({ name }: TestNode) => inNodes(`${name}.yaml`);
const dataDirOf = ({ name }: TestNode) => inNodes(`${name}-data`);
const daemons: ChildProcess[] = [];
const members: TestNode[] = [];
let outsider: TestNode;
interface TestPod {
  name: string;
  app: string;
  ips: string[];
}
let pods: TestPod[] = [];

/** Returns the output. Throws if the command fails. */
async function on({ netnsFile }: TestNode, ...command: string[]): Promise<string> {
  const { code, stdout, stderr } = await execute('nsenter', [`--net=${netnsFile}`, ...command], { timeoutMs });
  if (code !== 0) throw new Error(`${command.join(' ')}: ${stderr}${stdout}`);
  return stdout;
}
/** Calls the daemon as `kontiki` does, without spawning a process. */
const daemonOf = <T>(node: TestNode, method: string, path: string, body?: object) =>
  requestJson<T>(pathsOf(dataDirOf(node)).controlSocket, `${method} ${path}`, body);
const kubectl = (...words: string[]) => on(members[0]!, 'kubectl', '--kubeconfig', inNodes('kubeconfig'), ...words);

async function eventually<T>(attempt: () => Promise<T>): Promise<T> {
  const until = untilWith({ timeoutMs, intervalMs: 200, ignoresErrors: true });
  const { result } = await until(String(attempt), async () => ({ result: await attempt() }));
  return result;
}

async function start(node: TestNode, ...more: string[]): Promise<void> {
  const full = { 'nodefs.available': '0%', 'nodefs.inodesFree': '0%', 'imagefs.available': '0%', 'imagefs.inodesFree': '0%' };
  const config = {
    ...{ nodeName: node.name, nodeIp: addressOf(node), dataDir: dataDirOf(node) },
    cluster: { podCidr: 'fd42::/56', serviceCidr: 'fd43::/112' },
    agent: { cgroupRoot: `kontiki-ipv6-${process.pid}-${node.name}`, eviction: { hard: full } },
  };
  writeFileSync(configOf(node), stringify(config));
  members.push(node);
  const log = openSync(inNodes(`${node.name}.log`), 'w');
  const up = [`--net=${node.netnsFile}`, './kontiki', 'up', '--config', configOf(node), ...more];
  daemons.push(spawn('nsenter', up, { stdio: ['ignore', log, log] }));
  closeSync(log);
  await eventually(() => daemonOf(node, 'GET', '/status'));
  await importImage([await startedAgent(pathsOf(dataDirOf(node)))], inNodes('image.tar'));
}

const container = { image, resources: { requests: { cpu: '100m' } } };
const web = {
  ...{ ...container, name: 'web', ports: [{ containerPort: 80, hostPort: 8080 }] },
  command: ['sh', '-c', 'mkdir /www; echo $NODE > /www/index.html; exec httpd -f -p 80 -h /www'],
  env: [{ name: 'NODE', valueFrom: { fieldRef: { fieldPath: 'spec.nodeName' } } }],
  readinessProbe: { tcpSocket: { port: 80 }, periodSeconds: 1 },
};
const client = { ...container, name: 'client', command: ['sleep', '3600'] };
const everywhere = (name: string, one: object) => ({
  ...{ apiVersion: 'apps/v1', kind: 'DaemonSet', metadata: { name } },
  spec: {
    selector: { matchLabels: { app: name } },
    template: { metadata: { labels: { app: name } }, spec: { terminationGracePeriodSeconds: 1, containers: [one] } },
  },
});
const objects = [
  ...[everywhere('web', web), everywhere('friend', client), everywhere('stranger', client)],
  {
    ...{ apiVersion: 'v1', kind: 'Service', metadata: { name: 'web' } },
    spec: { type: 'NodePort', selector: { app: 'web' }, ports: [{ port: 80, nodePort: 30_080 }] },
  },
];
const onlyFriends = {
  ...{ apiVersion: 'networking.k8s.io/v1', kind: 'NetworkPolicy', metadata: { name: 'web' } },
  spec: {
    podSelector: { matchLabels: { app: 'web' } },
    ingress: [{ from: [{ podSelector: { matchLabels: { app: 'friend' } } }] }],
  },
};

test.before(async () => {
  try {
    const [one, two, other] = (await nodes.make(3)) as [TestNode, TestNode, TestNode];
    outsider = other;
    for (const node of [one, two, other]) {
      node.run('ip', '-4', 'address', 'flush', 'dev', 'eth0');
      node.run('ip', 'address', 'add', `${addressOf(node)}/64`, 'dev', 'eth0', 'nodad');
    }
    writeImageArchive(inNodes('image.tar'), busyboxImage(image));
    await start(one);
    const { token } = await daemonOf<{ token: string }>(one, 'POST', '/tokens', { ttlMs: timeoutMs });
    await start(two, '--join', `[${addressOf(one)}]:7420`, '--token', token);
    const { kubeconfig } = await daemonOf<{ kubeconfig: string }>(one, 'POST', '/kubeconfig', {});
    writeFileSync(inNodes('kubeconfig'), kubeconfig, { mode: 0o600 });
    // DaemonSets count as ready without a node that has not registered yet.
    await eventually(() => kubectl('wait', '--for=condition=Ready', 'node/m1', 'node/m2', '--timeout=280s'));
    await apply(...objects);
    const isReady = `--for=jsonpath={.status.numberAvailable}=${members.length}`;
    await kubectl('wait', isReady, ...['web', 'friend', 'stranger'].map((name) => `daemonset/${name}`), '--timeout=280s');
    pods = await podsOfAll();
  } catch (error) {
    // The test runner is silent about a hook that fails.
    console.error(...members.map(({ name }) => readFileSync(inNodes(`${name}.log`), 'utf8').slice(-3_000)), error);
    throw error;
  }
});

test.after(end);

async function end(): Promise<void> {
  for (const daemon of daemons) daemon.kill();
  await Promise.all(daemons.map((daemon) => daemon.exitCode ?? daemon.signalCode ?? once(daemon, 'exit')));
  for (const node of members) await on(node, './kontiki', 'reset', '--yes', '--config', configOf(node));
  await nodes.remove();
}

async function apply(...items: object[]): Promise<void> {
  writeFileSync(inNodes('objects.json'), JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
  await kubectl('apply', '-f', inNodes('objects.json'));
}

async function podsOfAll(): Promise<TestPod[]> {
  const { items } = JSON.parse(await kubectl('get', 'pods', '-o', 'json')) as {
    items: { metadata: { name: string; labels: { app: string } }; status: { podIPs: { ip: string }[] } }[];
  };
  return items.map(({ metadata, status }) => ({
    ...{ name: metadata.name, app: metadata.labels.app },
    ips: status.podIPs.map(({ ip }) => ip),
  }));
}
const podsOf = (app: string) => pods.filter((pod) => pod.app === app);

const fetching = (urls: readonly string[]) => ['wget', '-q', '-O', '-', ...urls];
const lines = (text: string) => text.trim().split('\n');
/** The responses to one client, in order. */
const fromPod = async (name: string, ...urls: string[]) => lines(await kubectl('exec', name, '--', ...fetching(urls)));
const fromOutside = async (...urls: string[]) => lines(await on(outsider, 'busybox', ...fetching(urls)));

/** Enough requests that one of two pods is missed less than once in a million runs. */
const times = 25;
const often = (url: string) => Array.from({ length: times }, () => url);
const distinct = (responses: readonly string[]) => [...new Set(responses)].sort();
const all = ['m1', 'm2'];

test('pods on both nodes reach each other by IP address and by Service name', async () => {
  const addresses = podsOf('web').map(({ ips }) => ips.join());
  assert.equal([addresses.length, podsOf('friend').length], [2, 2]);
  const names = ['http://web/', 'http://web.default.svc.cluster.local/'].map(often);
  for (const { name } of podsOf('friend')) {
    const responses = await fromPod(name, ...addresses.map((ip) => `http://[${ip}]/`), ...names.flat());
    for (const some of [responses.splice(0, 2), responses.splice(0, times), responses]) assert.equal(distinct(some), all);
  }
});

test('external clients reach the node ports and host ports of each node', async () => {
  for (const node of members) {
    const url = `http://[${addressOf(node)}]`;
    const [atHostPort, ...atNodePort] = await fromOutside(`${url}:8080/`, ...often(`${url}:30080/`));
    assert.is(atHostPort, node.name);
    assert.equal(distinct(atNodePort), all);
  }
});

test('a network policy lets only those in whom it names', async () => {
  await apply(onlyFriends);
  assert.is(podsOf('stranger').length, 2);
  for (const { name } of podsOf('stranger')) {
    const isRefused = () => fromPod(name, 'http://web/').then(() => Promise.reject(new Error('it was let in')), String);
    assert.match(await eventually(isRefused), /refused/);
  }
  for (const { name } of podsOf('friend')) assert.equal(distinct(await fromPod(name, ...often('http://web/'))), all);
});

test.run();
