/** The pod lifecycle on a real host: namespaces, runc, conmon. */

import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { lastRotatedFile, rotateLog } from '../../../src/agent/pod-facts/linux/log-rotation.ts';
import { readRecord } from '../../../src/agent/pod-facts/linux/record-files.ts';
import { podPaths } from '../../../src/agent/pod-facts/record.ts';
import type { Pod, PodStatus } from '../../../src/machinery/kinds/types.ts';
import { nodes, pods } from '../../../src/machinery/resources/resources.ts';
import { test } from '../../support/uvu.ts';
import { getText, Session } from './support/agent-client.ts';
import { AgentLab, image, mountsOf, until } from './support/agent-lab.ts';
import { processes } from './support/host-contents.ts';

let lab: AgentLab;
test.before(async () => {
  lab = await AgentLab.open();
});
test.after(() => lab.close());

const shell = (script: string) => ({ name: 'main', image, command: ['sh', '-c', script] });
const gone = (name: string) =>
  until(`${name} is gone`, async () =>
    lab.api.get(pods, name, { namespace: 'default' }).then(
      () => false,
      () => true,
    ),
  );
const reasonsOf = (pod: string) => lab.events.filter((event) => event.pod === pod).map(({ reason }) => reason);

test('a pod runs, shows its log, takes commands, and goes', async () => {
  await lab.createPod('web', { containers: [shell('echo hello; echo oops >&2; exec sleep 1000')] });
  const pod = await lab.running('web');
  assert.match(pod.status?.podIP ?? '', /^10\.99\.0\./);
  const conditions = Object.fromEntries((pod.status?.conditions ?? []).map(({ type, status }) => [type, status]));
  assert.equal(conditions, {
    PodScheduled: 'True',
    PodReadyToStartContainers: 'True',
    Initialized: 'True',
    Ready: 'True',
    ContainersReady: 'True',
  });
  const log = await until('the log', async () => {
    const found = await getText(lab.options.agentSocket, '/logs/default/web/main');
    return found.text.split('\n').length === 3 ? found : undefined;
  });
  assert.equal(log.text, 'hello\noops\n');
  const command = ['sh', '-c', 'echo out; echo err >&2; hostname; exit 7']
    .map((part) => `command=${encodeURIComponent(part)}`)
    .join('&');
  const session = await Session.open(lab.options.agentSocket, `/exec/default/web/main?${command}&stdout=true&stderr=true`);
  const status = await session.ended;
  assert.is(session.stdout, 'out\nweb\n');
  assert.is(session.stderr, 'err\n');
  assert.equal(status.details?.causes, [{ reason: 'ExitCode', message: '7' }]);
  await lab.deletePod('web', 1);
  await gone('web');
  assert.equal(reasonsOf('web'), ['Pulled', 'Created', 'Started', 'Killing']);
});

test('a container that ends is restarted at once, then backs off', async () => {
  await lab.createPod('crash', { containers: [shell('cat /proc/sys/kernel/random/uuid; exit 3')] });
  const pod = await lab.podUntil(
    'crash',
    'waits for its third run',
    ({ containerStatuses }) => containerStatuses?.[0]?.state?.waiting?.reason === 'CrashLoopBackOff',
  );
  const status = pod.status?.containerStatuses?.[0];
  assert.is(status?.restartCount, 1);
  assert.match(status?.state?.waiting?.message ?? '', /^back-off 10s restarting failed container=main pod=crash_default\(/);
  assert.is(status?.lastState?.terminated?.exitCode, 3);
  assert.is(status?.lastState?.terminated?.reason, 'Error');
  assert.is(pod.status?.phase, 'Running');
  const log = async (query: string) => (await getText(lab.options.agentSocket, `/logs/default/crash/main${query}`)).text;
  assert.match(await log(''), /^[0-9a-f-]{36}\n$/);
  assert.is(await log('?previous=true'), await log(''), 'what has just ended is the previous run already');
  const backOffs = lab.events.filter((event) => event.pod === 'crash' && event.reason === 'BackOff');
  const { type, message } = backOffs[0]!;
  assert.is(backOffs.length, 1, 'said once for each back-off');
  assert.is(type, 'Warning');
  assert.is(message, `Back-off restarting failed container main in pod crash_default(${pod.metadata.uid})`);
});

test('without restarts the phase is the outcome, and nothing but the log is kept', async () => {
  await lab.createPod('good', { restartPolicy: 'Never', containers: [shell('echo done')] });
  await lab.createPod('bad', {
    restartPolicy: 'Never',
    containers: [shell('echo -n "last words" > /dev/termination-log; exit 9')],
  });
  const good = await lab.podUntil('good', 'succeeded', ({ phase }) => phase === 'Succeeded');
  assert.is(good.status?.containerStatuses?.[0]?.state?.terminated?.reason, 'Completed');
  const bad = await lab.podUntil('bad', 'failed', ({ phase }) => phase === 'Failed');
  assert.is(bad.status?.containerStatuses?.[0]?.state?.terminated?.exitCode, 9);
  assert.is(bad.status?.containerStatuses?.[0]?.state?.terminated?.message, 'last words');
  assert.is((await getText(lab.options.agentSocket, '/logs/default/good/main')).text, 'done\n');
  assert.not.ok((await lab.cgroups.list()).includes(good.metadata.uid!));
  const { dir } = podPaths(lab.dataDir, good.metadata.uid!);
  await until('the directory is what it will be', () => readdirSync(dir).length === 4);
  assert.equal(readdirSync(dir).sort(), ['_run', 'main', 'namespace.uid', 'state.json']);
  assert.equal(mountsOf(dir), []);
});

test('a program that is not there is a start error', async () => {
  await lab.createPod('nope', { restartPolicy: 'Never', containers: [{ name: 'main', image, command: ['/no/such/program'] }] });
  const pod = await lab.podUntil('nope', 'failed', ({ phase }) => phase === 'Failed');
  const terminated = pod.status?.containerStatuses?.[0]?.state?.terminated;
  assert.is(terminated?.exitCode, 128);
  assert.is(terminated?.reason, 'StartError');
  assert.match(terminated?.message ?? '', /no such file or directory/i);
  await lab.createPod('nope-again', { containers: [{ name: 'main', image, command: ['/no/such/program'] }] });
  const waits = (reason: string) => (status: PodStatus) => status.containerStatuses?.[0]?.state?.waiting?.reason === reason;
  await lab.podUntil('nope-again', 'backs off', waits('CrashLoopBackOff'));
  const reportedPods = lab.nodeClient.statusWrites.filter(({ metadata }) => metadata.name === 'nope-again') as Pod[];
  assert.ok(
    reportedPods.some(({ status }) => waits('RunContainerError')(status!)),
    'the failure has a name before the back-off has',
  );
});

test('init containers run one after the other before the rest', async () => {
  const volumeMounts = [{ name: 'shared', mountPath: '/shared' }];
  const init = (name: string, script: string) => ({ name, image, command: ['sh', '-c', script], volumeMounts });
  await lab.createPod('ordered', {
    volumes: [{ name: 'shared', emptyDir: {} }],
    initContainers: [init('first', 'echo 1 > /shared/order'), init('second', 'echo 2 >> /shared/order')],
    containers: [{ ...shell('cat /shared/order; exec sleep 1000'), volumeMounts }],
  });
  const pod = await lab.running('ordered');
  assert.equal(
    pod.status?.initContainerStatuses?.map(({ state, ready }) => [state?.terminated?.reason, ready]),
    [
      ['Completed', true],
      ['Completed', true],
    ],
  );
  await until('the order', async () => (await getText(lab.options.agentSocket, '/logs/default/ordered/main')).text === '1\n2\n');
});

test('a stop is polite within the grace period, and SIGKILL after it', async () => {
  await lab.createPod('polite', { containers: [shell('trap "exit 0" TERM; echo set; while true; do sleep 0.05; done')] });
  await lab.createPod('deaf', { containers: [shell('trap "" TERM; echo set; while true; do sleep 0.05; done')] });
  await Promise.all([lab.trapped('polite'), lab.trapped('deaf')]);
  await lab.deletePod('polite', 60);
  await lab.deletePod('deaf', 1);
  await Promise.all([gone('polite'), gone('deaf')]);
  const last = (name: string) =>
    lab.nodeClient.statusWrites.findLast(({ metadata }) => metadata.name === name) as {
      status?: { containerStatuses?: { state?: { terminated?: { exitCode: number } } }[] };
    };
  assert.is(last('polite').status?.containerStatuses?.[0]?.state?.terminated?.exitCode, 0);
  assert.is(last('deaf').status?.containerStatuses?.[0]?.state?.terminated?.exitCode, 137);
});

test('a second delete may shorten the grace period', async () => {
  await lab.createPod('hurry', { containers: [shell('trap "" TERM; echo set; while true; do sleep 0.05; done')] });
  await lab.trapped('hurry');
  await lab.deletePod('hurry', 600);
  await until('the kill has begun', () => reasonsOf('hurry').includes('Killing'));
  await lab.deletePod('hurry', 1);
  await gone('hurry');
});

test('a pod that does not fit the node is rejected permanently', async () => {
  await lab.createPod('large', { containers: [{ ...shell('sleep 1'), resources: { requests: { cpu: '64' } } }] });
  await lab.createPod('elsewhere', { nodeSelector: { zone: 'b' }, containers: [shell('sleep 1')] });
  const large = await lab.podUntil('large', 'failed', ({ phase }) => phase === 'Failed');
  assert.is(large.status?.reason, 'OutOfcpu');
  assert.match(large.status?.message ?? '', /Node didn't have enough resource: cpu, requested: 64000, used: \d+, capacity: 4000/);
  const elsewhere = await lab.podUntil('elsewhere', 'failed', ({ phase }) => phase === 'Failed');
  assert.is(elsewhere.status?.reason, 'NodeAffinity');
  const why = "Predicate NodeAffinity failed: node(s) didn't match Pod's node affinity/selector";
  assert.is(elsewhere.status?.message, `Pod was rejected: ${why}`);
  assert.equal(
    lab.events.filter(({ pod }) => pod === 'elsewhere').map(({ message }) => message),
    [why],
  );
});

test('pods can use the extended resources that an administrator declares for the node, and no more', async () => {
  const dongle = 'example.com/dongle';
  const node = lab.options.nodeName;
  const say = (amount: string | null) =>
    lab.api.patch(nodes, node, 'merge', { status: { capacity: { [dongle]: amount } } }, { subresource: 'status' });
  const allocatable = async () => (await lab.api.get(nodes, node)).status?.allocatable?.[dongle];
  await say('2');
  await until('it can be had', async () => (await allocatable()) === '2');
  const resources = { requests: { [dongle]: '2' }, limits: { [dongle]: '2' } };
  const take = (name: string) => lab.createPod(`${name}-dongle`, { containers: [{ ...shell('exec sleep 1000'), resources }] });
  await take('first');
  await lab.running('first-dongle');
  await take('second');
  const refused = await lab.podUntil('second-dongle', 'failed', ({ phase }) => phase === 'Failed');
  const why = `Node didn't have enough resource: ${dongle}, requested: 2, used: 2, capacity: 2`;
  assert.equal([refused.status?.reason, refused.status?.message], [`OutOf${dongle}`, `Pod was rejected: ${why}`]);
  // The scheduler reassigns a pod's resources as soon as it is force-deleted.
  await lab.deletePod('first-dongle');
  await take('third');
  await lab.running('third-dongle');
  await say(null);
  await until('it is gone', async () => (await allocatable()) === undefined);
});

test('a memory hog is killed and reported', async () => {
  const script = 'x=aaaaaaaaaaaaaaaa; while true; do x=$x$x; done';
  await lab.createPod('hog', {
    restartPolicy: 'Never',
    containers: [{ ...shell(script), resources: { limits: { memory: '16Mi' } } }],
  });
  const pod = await lab.podUntil('hog', 'failed', ({ phase }) => phase === 'Failed');
  const terminated = pod.status?.containerStatuses?.[0]?.state?.terminated;
  assert.is(terminated?.reason, 'OOMKilled');
  assert.is(terminated?.exitCode, 137);
});

test("only the container that is killed for the pod's memory limit is reported as such", async () => {
  const resources = { requests: { cpu: '100m', memory: '10Mi' }, limits: { cpu: '1', memory: '30Mi' } };
  // Spawns nothing: while the victim's memory is being freed, the kernel kills any other process that allocates.
  const quiet = { ...shell('echo set; read line'), stdin: true, resources };
  const hog = { ...shell('read line; exec dd if=/dev/zero of=/dev/null bs=100M count=1'), name: 'hog', stdin: true, resources };
  // The pod's limit is reached first, since it counts both containers.
  const shared = { limits: resources.limits };
  await lab.createPod('shared', { restartPolicy: 'Never', resources: shared, containers: [quiet, hog] });
  const { metadata } = await lab.trapped('shared');
  const session = await Session.open(lab.options.agentSocket, '/attach/default/shared/hog?stdin=true');
  session.input('go\n');
  const reasonOf = (status: PodStatus, name: string) =>
    status.containerStatuses?.find((container) => container.name === name)?.state?.terminated?.reason;
  await lab.podUntil('shared', 'one was killed', (status) => reasonOf(status, 'hog'));
  session.hangUp();
  const record = await readRecord(podPaths(lab.dataDir, metadata.uid!).state);
  process.kill(record!.containers.main!.current!.pid!, 'SIGKILL');
  const { status } = await lab.podUntil('shared', 'both have ended', ({ phase }) => phase === 'Failed');
  assert.equal([reasonOf(status!, 'hog'), reasonOf(status!, 'main')], ['OOMKilled', 'Error']);
});

test('an image that is not here and may not be pulled is waited for', async () => {
  await lab.createPod('imageless', { containers: [{ name: 'main', image: 'kontiki-missing:1', imagePullPolicy: 'Never' }] });
  const pod = await lab.podUntil(
    'imageless',
    'waits',
    ({ containerStatuses }) => containerStatuses?.[0]?.state?.waiting?.reason === 'ErrImageNeverPull',
  );
  assert.is(pod.status?.phase, 'Pending');
  assert.is(
    pod.status?.containerStatuses?.[0]?.state?.waiting?.message,
    'Container image "kontiki-missing:1" is not present with pull policy of Never',
  );
});

test('a failing liveness probe restarts the container, a readiness probe only holds it back', async () => {
  const probe = (command: string) => ({ exec: { command: ['sh', '-c', command] }, periodSeconds: 1, failureThreshold: 1 });
  await lab.createPod('probed', {
    containers: [{ ...shell('rm -f /tmp/ok; touch /tmp/up; exec sleep 1000'), readinessProbe: probe('test -f /tmp/ok') }],
  });
  const waiting = await lab.podUntil('probed', 'runs unready', ({ containerStatuses }) => containerStatuses?.[0]?.state?.running);
  assert.is(waiting.status?.containerStatuses?.[0]?.ready, false);
  const touch = await Session.open(lab.options.agentSocket, '/exec/default/probed/main?command=touch&command=/tmp/ok');
  await touch.ended;
  await lab.running('probed');
  await lab.createPod('sick', {
    terminationGracePeriodSeconds: 1,
    containers: [{ ...shell('exec sleep 1000'), livenessProbe: probe('sleep 9') }],
  });
  const slow = { ...probe('sleep 10001; true'), timeoutSeconds: 1 };
  await lab.createPod('slow', { containers: [{ ...shell('exec sleep 1000'), readinessProbe: slow }] });
  await lab.podUntil('sick', 'was restarted', ({ containerStatuses }) => containerStatuses?.[0]?.restartCount === 1);
  const unhealthy = lab.events.find(({ pod, reason }) => pod === 'sick' && reason === 'Unhealthy');
  assert.is(unhealthy?.message, 'Liveness probe failed: command timed out: "sh -c sleep 9" timed out after 1s');
  const killing = lab.events.find(({ pod, reason }) => pod === 'sick' && reason === 'Killing');
  assert.is(killing?.message, 'Container main failed liveness probe, will be restarted');
  await until(
    'several tries are over',
    () => lab.events.filter(({ pod, reason }) => pod === 'slow' && reason === 'Unhealthy')[2],
  );
  const left = () => lab.shell('slow', 'cat /proc/[0-9]*/cmdline | grep -o "1000[1]" | wc -l');
  await until('only the present try has processes', async () => Number(await left()) <= 2);
  // Their probes would otherwise spawn processes until the last test ends.
  for (const name of ['probed', 'sick', 'slow']) await lab.deletePod(name);
});

test('an image that cannot be pulled backs off', async () => {
  await lab.createPod('unpullable', {
    containers: [{ name: 'main', image: '127.0.0.1:1/nothing:1', imagePullPolicy: 'IfNotPresent' }],
  });
  const reasonOf = (reason: string) =>
    lab.podUntil('unpullable', reason, ({ containerStatuses }) => containerStatuses?.[0]?.state?.waiting?.reason === reason);
  await reasonOf('ErrImagePull');
  const pod = await reasonOf('ImagePullBackOff');
  assert.match(
    pod.status?.containerStatuses?.[0]?.state?.waiting?.message ?? '',
    /^Back-off pulling image "127\.0\.0\.1:1\/nothing:1"/,
  );
  assert.ok(['Pulling', 'Failed', 'BackOff'].every((reason) => reasonsOf('unpullable').includes(reason)));
});

test('an invalid image name is reported as such', async () => {
  await lab.createPod('misnamed', { containers: [{ name: 'main', image: 'Web', imagePullPolicy: 'IfNotPresent' }] });
  const pod = await lab.podUntil(
    'misnamed',
    'waits',
    ({ containerStatuses }) => containerStatuses?.[0]?.state?.waiting?.reason === 'InvalidImageName',
  );
  assert.is(
    pod.status?.containerStatuses?.[0]?.state?.waiting?.message,
    `Failed to apply default image tag "Web": couldn't parse image name "Web": invalid reference format: repository name (library/Web) must be lowercase`,
  );
});

test('hooks run after the start and before the stop', async () => {
  const volumeMounts = [{ name: 'host', mountPath: '/host' }];
  const hook = (text: string) => ({ exec: { command: ['sh', '-c', `echo ${text} >> /host/hooks`] } });
  const host = mkdtempSync(join(tmpdir(), 'kontiki-hooks-'));
  try {
    await lab.createPod('hooked', {
      volumes: [{ name: 'host', hostPath: { path: host } }],
      containers: [
        {
          ...shell('trap "echo term >> /host/hooks; exit 0" TERM; echo set; while true; do sleep 0.05; done'),
          volumeMounts,
          lifecycle: { postStart: hook('started'), preStop: hook('stopping') },
        },
      ],
    });
    await lab.trapped('hooked');
    await until('the first hook', () => existsSync(join(host, 'hooks')));
    await lab.deletePod('hooked', 30);
    await gone('hooked');
    assert.is(readFileSync(join(host, 'hooks'), 'utf8'), 'started\nstopping\nterm\n');
  } finally {
    rmSync(host, { recursive: true });
  }
});

test("a hostNetwork pod has the host's address and name", async () => {
  await lab.createPod('hostnet', {
    restartPolicy: 'Never',
    hostNetwork: true,
    containers: [shell('hostname; ls /sys/class/net | grep -c .')],
  });
  const pod = await lab.podUntil('hostnet', 'ends', ({ phase }) => phase === 'Succeeded');
  assert.is(pod.status?.podIP, '127.0.0.1');
});

test('a changed image replaces the container, whatever the restart policy; of what ended the last is kept', async () => {
  const spec = { restartPolicy: 'Never', terminationGracePeriodSeconds: 0 };
  await lab.createPod('changed', { ...spec, containers: [shell('exec sleep 1000')] });
  const { metadata } = await lab.running('changed');
  for (const [at, name] of ['kontiki-test:1', 'library/kontiki-test:1', 'kontiki-test:1'].entries()) {
    const containers = [{ ...shell('exec sleep 1000'), image: name }];
    await lab.api.patch(pods, 'changed', 'merge', { spec: { containers } }, { namespace: 'default' });
    await lab.podUntil(
      'changed',
      'runs again',
      ({ containerStatuses }) => containerStatuses?.[0]?.restartCount === at + 1 && containerStatuses[0].ready,
    );
  }
  const { dir } = podPaths(lab.dataDir, metadata.uid!);
  const left = (directory: string) => readdirSync(join(dir, directory)).length;
  await until('the oldest run and its log have gone', () => left('_run') === 2 && left('main') === 2);
  assert.equal(readdirSync(join(dir, '_run')).sort(), ['main-2', 'main-3']);
  assert.equal(readdirSync(join(dir, 'main')).sort(), ['2.log', '3.log']);
  assert.is(mountsOf(dir).filter((line) => line.includes('overlay')).length, 0);
  const known = ['runtime', 'runtime-crun'].flatMap((dir) => readdirSync(join(lab.dataDir, dir)));
  const record = (await readRecord(podPaths(lab.dataDir, metadata.uid!).state))!.containers.main!;
  assert.ok(known.includes(record.current!.id) && !known.includes(record.last!.id), 'the runtime knows nothing of ended runs');
});

test('a pod that is active for too long fails', async () => {
  await lab.createPod('late', {
    activeDeadlineSeconds: 1,
    terminationGracePeriodSeconds: 1,
    containers: [shell('exec sleep 1000')],
  });
  const pod = await lab.podUntil('late', 'failed', ({ phase }) => phase === 'Failed');
  const why = 'Pod was active on the node longer than the specified deadline';
  assert.equal([pod.status?.reason, pod.status?.message], ['DeadlineExceeded', why]);
});

test('a log above its limit is put aside and goes on', async () => {
  await lab.createPod('chatty', {
    containers: [shell('echo before; read line; echo after; exec sleep 1000')].map((container) => ({
      ...container,
      stdin: true,
    })),
  });
  const { metadata } = await lab.running('chatty');
  const paths = podPaths(lab.dataDir, metadata.uid!);
  await until('the first line', () => statSync(paths.log('main', 0)).size > 0);
  assert.not.ok(await rotateLog(paths, 'main', 0));
  assert.ok(await rotateLog(paths, 'main', 0, 1));
  await until('a new file', () => existsSync(paths.log('main', 0)));
  const session = await Session.open(lab.options.agentSocket, '/attach/default/chatty/main?stdin=true');
  session.input('go\n');
  await until(
    'the second line',
    async () => (await getText(lab.options.agentSocket, '/logs/default/chatty/main')).text === 'after\n',
  );
  assert.match(readFileSync((await lastRotatedFile(paths.log('main', 0)))!, 'utf8'), / stdout F before\n$/);
  session.hangUp();
});

test('a log is rotated though its monitor hears of a new size of the terminal at the same time', async () => {
  const script = 'echo before; while read line; do stty size; done';
  await lab.createPod('resized', { containers: [{ ...shell(script), stdin: true, tty: true }] });
  const { metadata } = await lab.running('resized');
  const paths = podPaths(lab.dataDir, metadata.uid!);
  await until('the first line', () => statSync(paths.log('main', 0)).size > 0);
  const session = await Session.open(lab.options.agentSocket, '/attach/default/resized/main?stdin=true&stdout=true&tty=true');
  const { id } = (await readRecord(paths.state))!.containers.main!.current!;
  const monitor = processes(lab.dataDir).find(({ command }) => command[0] === 'conmon' && command.includes(id))!.pid;
  process.kill(monitor, 'SIGSTOP');
  for (const columns of [100, 101, 102]) session.resize(columns, 40);
  // Once the agent responds, it has processed the sizes.
  await getText(lab.options.agentSocket, '/logs/default/resized/main');
  assert.ok(await rotateLog(paths, 'main', 0, 1));
  process.kill(monitor, 'SIGCONT');
  await until('a new file', () => existsSync(paths.log('main', 0)));
  // conmon reads its pipes in no fixed order, so the first response may come before the last size.
  await until('the last size', async () => {
    session.input('\n');
    await new Promise((resolve) => setTimeout(resolve, 50));
    return session.stdout.includes('40 102');
  });
  session.hangUp();
});

test.run();
