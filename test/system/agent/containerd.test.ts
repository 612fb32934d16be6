/** Pods run by Debian's containerd instead of the built-in runtime. */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, readlinkSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text as streamText } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { endpointFile, leaveRuntime } from '../../../src/agent/cri/leave-runtime.ts';
import { openCri } from '../../../src/agent/cri/open-cri.ts';
import { type PodRecord, podPaths } from '../../../src/agent/pod-facts/record.ts';
import { importToCluster } from '../../../src/cli/images/cluster-import.ts';
import { examineContainerRuntime } from '../../../src/doctor/container-runtime.ts';
import { createLogger } from '../../../src/lib/logging/logger.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import type { PodStatus } from '../../../src/machinery/kinds/types.ts';
import { configMaps } from '../../../src/machinery/resources/resources.ts';
import { withExplicitEof } from '../../../src/protocols/streams/explicit-eof.ts';
import { test } from '../../support/uvu.ts';
import { importingCluster } from '../images/importing-cluster.ts';
import { getText, Session, upgrade } from './support/agent-client.ts';
import { AgentLab, image, until } from './support/agent-lab.ts';
import { attachCases } from './support/attach-cases.ts';
import { busyboxArchive, dockerArchive } from './support/busybox-archive.ts';
import { Containerd } from './support/containerd.ts';

const dir = mkdtempSync(join(tmpdir(), 'kontiki-containerd-'));
let containerd: Containerd;
let lab: AgentLab;

test.before(async () => {
  containerd = await Containerd.open(join(dir, 'containerd'));
  containerd.import(busyboxArchive(mkdtempSync(join(dir, 'image-')), image));
  lab = await AgentLab.open();
  await restartAgent();
});
test.after(async () => {
  await lab.close();
  assert.equal(containerd.containers(), [], 'nothing is left of any pod');
  await containerd.close();
  rmSync(dir, { recursive: true });
});

async function restartAgent(): Promise<void> {
  await lab.stopAgent();
  const { dataDir, agentSocket } = lab.options;
  const logger = createLogger('agent', (process.env.TEST_LOG as 'debug') ?? 'error');
  const runtimeOptions = {
    endpoint: `unix://${containerd.socket}`,
    dataDir,
    agentSocket,
    apiSocket: join(dir, 'images-api.sock'),
  };
  const cri = await openCri({ ...runtimeOptions, executor: lab.executor, clock: systemClock, logger });
  lab.parts = { cri, images: cri.images };
  await lab.startAgent();
}

test('it is examined before the first pod', async () => {
  const findings = await examineContainerRuntime(`unix://${containerd.socket}`);
  assert.equal(
    findings.map(({ state }) => state),
    ['good'],
    JSON.stringify(findings),
  );
  assert.match(findings[0]!.message, /^containerd \S+ is ready; RuntimeClass handlers: runc$/);
});

const shell = (script: string) => ({ name: 'main', image, command: ['sh', '-c', script] });
const recordOf = (uid: string) => JSON.parse(readFileSync(podPaths(lab.dataDir, uid).state, 'utf8')) as PodRecord;
const logOf = async (pod: string) => (await getText(lab.options.agentSocket, `/logs/default/${pod}/main`)).text;

test('a pod runs, shows its log, takes commands, and goes', async () => {
  await lab.createPod('web', { containers: [shell('httpd -p 127.0.0.1:8080; echo hello; exec sleep 1000')] });
  const pod = await lab.running('web');
  assert.match(pod.status?.podIP ?? '', /^10\.99\.0\./);
  assert.match(pod.status?.containerStatuses?.[0]?.containerID ?? '', /^containerd:\/\/[0-9a-f]{64}$/);
  await until('the log', async () => (await logOf('web')) === 'hello\n');
  const id = pod.status!.containerStatuses![0]!.containerID!.split('://')[1];
  const target = readlinkSync(`${lab.dataDir}/logs/containers/web_default_main-${id}.log`);
  assert.match(readFileSync(target.replace('/var/log', `${lab.dataDir}/logs`), 'utf8'), / stdout F hello\n$/);
  assert.is(await lab.shell('web', 'echo out; echo err >&2; hostname'), 'out\nweb\nerr\n');
  const forwarded = withExplicitEof((await upgrade(lab.options.agentSocket, '/portforward/default/web?port=8080')).socket);
  assert.match(await streamText(forwarded.end('GET /missing HTTP/1.0\r\n\r\n')), '404 Not Found');
  await lab.deletePod('web', 1);
  await until('nothing is left', () => containerd.containers().length === 0);
});

test('a pod runs an image that was imported through the API', async () => {
  const cluster = await importingCluster();
  try {
    const archive = join(dir, 'shipped.tar');
    writeImageArchive(archive, busyboxImage('shipped:1'));
    const api = await cluster.userOf('default', 'edit');
    const { reference } = await importToCluster(api, { sources: [{ archive }], namespace: 'default' });
    await cluster.listenForAgent(join(dir, 'images-api.sock'));
    await cluster.addPod('default', reference);

    await lab.createPod('shipped', { containers: [{ ...shell('exec sleep 1000'), image: reference }] });
    await lab.running('shipped');
    assert.ok((await lab.parts.images?.find(reference))?.digests.includes(reference));
    await lab.deletePod('shipped', 1);
  } finally {
    await cluster.close();
  }
});

test("an image's VOLUMEs are known, as kontiki compose needs them", async () => {
  const directory = mkdtempSync(join(dir, 'image-'));
  mkdirSync(join(directory, 'root'));
  containerd.import(dockerArchive(directory, 'registry.test/db:1', { Volumes: { '/db': {} } }));
  const volumesOf = (name: string) => until(name, async () => (await lab.parts.images?.find(name))?.config.volumes);
  assert.equal(await volumesOf('registry.test/db:1'), ['/db']);
  assert.equal(await volumesOf(image), []);
});

test('commands get input and its end, and a terminal', async () => {
  await lab.createPod('io', { containers: [{ ...shell('read line; echo "got $line"; exec sleep 1000'), stdin: true }] });
  await lab.running('io');
  const open = (path: string) => Session.open(lab.options.agentSocket, path);
  const copy = await open('/exec/default/io/main?command=cat&stdin=true&stdout=true');
  copy.input('one\n');
  copy.input('x'.repeat(300_000));
  copy.closeInput();
  const { kind, status } = await copy.ended;
  assert.equal([kind, status], ['Status', 'Success']);
  assert.is(copy.stdout.length, 300_004);
  const size = ['sh', '-c', 'trap "stty size; exit 3" WINCH; echo ready; while :; do sleep 0.05; done'];
  const query = size.map((part) => `command=${encodeURIComponent(part)}`).join('&');
  const terminal = await open(`/exec/default/io/main?${query}&stdin=true&stdout=true&tty=true`);
  await until('the trap', () => terminal.stdout.includes('ready'));
  terminal.resize(120, 40);
  assert.equal((await terminal.ended).details?.causes, [{ reason: 'ExitCode', message: '3' }]);
  assert.match(terminal.stdout, /40 120/);
  const attached = await open('/attach/default/io/main?stdin=true&stdout=true');
  attached.input('this\n');
  await until('the answer', () => attached.stdout === 'got this\n');
  attached.hangUp();
  await until('the log', async () => (await logOf('io')) === 'got this\n');
});

for (const [title, run] of Object.entries(attachCases)) test(title, () => run(lab));

test('probes, hooks, users, limits and files are as a pod wants them', async () => {
  const main = {
    ...shell(
      'id; cd /sys/fs/cgroup; cat memory.max memory/memory.limit_in_bytes 2>/dev/null; cat /config/key; echo $FROM_IMAGE $OWN; exec sleep 1000',
    ),
    env: [{ name: 'OWN', value: 'yes' }],
    resources: { limits: { memory: '64Mi' } },
    securityContext: { runAsUser: 101, allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
    readinessProbe: { exec: { command: ['test', '-e', '/scratch/ready'] }, periodSeconds: 1 },
    lifecycle: { postStart: { exec: { command: ['touch', '/scratch/ready'] } } },
    volumeMounts: [
      { name: 'work', mountPath: '/scratch' },
      { name: 'config', mountPath: '/config' },
    ],
  };
  await lab.create(configMaps, { metadata: { name: 'c', namespace: 'default' }, data: { key: 'value' } });
  await lab.createPod('full', {
    containers: [main],
    securityContext: { fsGroup: 7, supplementalGroups: [8] },
    volumes: [
      { name: 'work', emptyDir: {} },
      { name: 'config', configMap: { name: 'c' } },
    ],
  });
  await lab.running('full');
  const log = await until('the log', async () => {
    const text = await logOf('full');
    return text.split('\n').length > 3 ? text : undefined;
  });
  assert.is(log, 'uid=101(web) gid=102(web) groups=7,8,102(web),103(log)\n67108864\nvalueyes yes\n');
  // Its probe would otherwise spawn a process every second until the last test ends.
  await lab.deletePod('full');
});

test('an agent that starts later adopts pods, and containerd may restart meanwhile', async () => {
  await lab.createPod('stays', { containers: [shell('cat /proc/sys/kernel/random/uuid; exec sleep 1000')] });
  const before = await lab.running('stays');
  const log = await until('its log', () => logOf('stays'));
  await lab.stopAgent();
  await containerd.stop('SIGKILL');
  await restartAgent();
  await lab.nodeUntil('is not ready', ({ message = '' }) => message.includes(`${containerd.socket} is unreachable`));
  await containerd.start();
  await lab.nodeUntil('is ready', ({ status }) => status === 'True');
  const after = await lab.running('stays');
  assert.equal(after.status?.containerStatuses, before.status?.containerStatuses);
  assert.is(await lab.shell('stays', 'echo still here'), 'still here\n');
  assert.is(await logOf('stays'), log);
});

test('exit codes are reported, and containers restart', async () => {
  await lab.createPod('fails', { hostNetwork: true, restartPolicy: 'Never', containers: [shell('exit 7')] });
  const failed = await lab.podUntil('fails', 'has failed', ({ phase }) => phase === 'Failed');
  assert.is(failed.status?.containerStatuses?.[0]?.state?.terminated?.exitCode, 7);
  const greedy = { ...shell('head -c 99m /dev/zero | tail -c 98m'), resources: { limits: { memory: '16Mi' } } };
  await lab.createPod('greedy', { restartPolicy: 'Never', containers: [greedy] });
  const killed = await lab.podUntil('greedy', 'has ended', ({ phase }) => phase === 'Failed');
  assert.is(killed.status?.containerStatuses?.[0]?.state?.terminated?.reason, 'OOMKilled');
  await lab.createPod('again', { containers: [shell('exec sleep 1000')] });
  const { metadata } = await lab.running('again');
  const pid = recordOf(metadata.uid!).containers.main!.current!.pid!;
  process.kill(pid, 'SIGKILL');
  await lab.podUntil('again', 'has restarted', ({ containerStatuses: [main] = [] }) => main?.restartCount === 1 && main.ready);
});

test('an end can restart all containers in their sandbox', async () => {
  const restartPolicyRules = [{ action: 'RestartAllContainers', exitCodes: { operator: 'In', values: [88] } }];
  const main = {
    ...shell('test -e /w/once && exec sleep 1000; touch /w/once; exit 88'),
    restartPolicy: 'Never',
    restartPolicyRules,
  };
  const volumeMounts = [{ name: 'w', mountPath: '/w' }];
  const containers = [
    { ...main, volumeMounts },
    { ...shell('exec sleep 1000'), name: 'other' },
  ];
  await lab.createPod('anew', { restartPolicy: 'Never', containers, volumes: [{ name: 'w', emptyDir: {} }] });
  const isAnew = ({ containerStatuses = [] }: PodStatus) =>
    containerStatuses.length > 0 && containerStatuses.every(({ restartCount, ready }) => restartCount === 1 && ready);
  await lab.podUntil('anew', 'has started anew', isAnew);
});

test('a container that cannot start reports the reason', async () => {
  await lab.createPod('odd', { containers: [{ name: 'main', image, command: ['/missing'] }] });
  const pod = await lab.podUntil('odd', 'waits', ({ containerStatuses: [main] = [] }) => main?.lastState?.terminated);
  assert.match(pod.status?.containerStatuses?.[0]?.lastState?.terminated?.message ?? '', /\/missing.*no such file/);
  await lab.createPod('own-users', { hostUsers: false, containers: [shell('exit')] });
  const refused = await lab.podUntil('own-users', 'is refused', ({ phase }) => phase === 'Failed');
  assert.match(refused.status?.message ?? '', /spec.hostUsers=false is not supported by this node's container runtime/);
});

test('containers share a PID namespace if the pod requests it, and get the stop signal', async () => {
  const reportDir = mkdtempSync(join(dir, 'report-'));
  const main = {
    ...shell('trap "echo bye > /report/last; exit" TERM; echo set; while :; do sleep 0.1; done'),
    volumeMounts: [{ name: 'report', mountPath: '/report' }],
  };
  const volumes = [{ name: 'report', hostPath: { path: reportDir } }];
  const other = { ...shell('exec sleep 1234'), name: 'other' };
  await lab.createPod('shared', { shareProcessNamespace: true, containers: [main, other], volumes });
  await lab.trapped('shared');
  assert.match(await lab.shell('shared', 'cat /proc/[0-9]*/cmdline'), /pause.*sleep.1234/s);
  await lab.deletePod('shared', 30);
  await until('the last word', () => readFileSync(join(reportDir, 'last'), 'utf8') === 'bye\n');
});

test('a node that leaves the cluster removes its own pods from containerd, and nothing else', async () => {
  await lab.createPod('ours', { containers: [shell('exec sleep 1000')] });
  await lab.running('ours');
  // runc's container names are shared by all containerd instances.
  const foreign = `foreign-${process.pid}`;
  containerd.ctr('run', '--detach', image, foreign, 'sleep', '1000');
  await lab.stopAgent();
  writeFileSync(endpointFile(lab.dataDir), `unix://${containerd.socket}`);
  await leaveRuntime(lab.dataDir);
  assert.equal(containerd.containers(), [foreign]);
  assert.match(containerd.ctr('tasks', 'list'), new RegExp(`^${foreign} +\\d+ +RUNNING`, 'm'));
  assert.equal(readdirSync(join(containerd.dir, 'cni', 'net.d')), []);
  containerd.ctr('tasks', 'kill', '--signal', 'SIGKILL', foreign);
  await until('it has ended', () => containerd.ctr('tasks', 'list').includes('STOPPED'));
  containerd.ctr('containers', 'rm', foreign);
});

test.run();
