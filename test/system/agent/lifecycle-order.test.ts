/** Start order, termination order and the reported status, with real containers. */
import { existsSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { systemClock } from '../../../src/lib/time/clock.ts';
import type { Container } from '../../../src/machinery/kinds/types.ts';
import { pods } from '../../../src/machinery/resources/resources.ts';
import { test } from '../../support/uvu.ts';
import { AgentLab, image, until } from './support/agent-lab.ts';

let lab: AgentLab;
let host: string;
/** While set, none of the agent's grace periods elapses. */
let stoppedAtMs: number | undefined;
test.before(async () => {
  lab = await AgentLab.open();
  await lab.stopAgent();
  lab.parts = { clock: { ...systemClock, monotonicMs: () => stoppedAtMs ?? systemClock.monotonicMs() } };
  await lab.startAgent();
  host = mkdtempSync(join(tmpdir(), 'kontiki-order-'));
});
test.after(async () => {
  await lab.close();
  rmSync(host, { recursive: true });
});

const volumes = [{ name: 'host', hostPath: { path: '' } }];
const onHost = () => [{ ...volumes[0]!, hostPath: { path: host } }];
const volumeMounts = [{ name: 'host', mountPath: '/host' }];
const shell = (name: string, script: string, more: Partial<Container> = {}): Container => ({
  name,
  image,
  command: ['sh', '-c', script],
  volumeMounts,
  ...more,
});
const gone = (name: string) =>
  until(`${name} is gone`, async () =>
    lab.api.get(pods, name, { namespace: 'default' }).then(
      () => false,
      () => true,
    ),
  );
const there = (file: string) => until(`${file} is there`, () => existsSync(join(host, file)));
const touch = (file: string) => writeFileSync(join(host, file), '');
const textOf = (file: string) => readFileSync(join(host, file), 'utf8');
/** Runs until SIGTERM and records it at once, since a signal interrupts `wait`. */
const untilTerm = (name: string) => `trap "echo ${name} >> /host/order; exit 0" TERM; touch /host/${name}.up; sleep 1000 & wait`;
const exec = (...command: string[]) => ({ exec: { command } });

test('the end of the log stands in for a termination message, but only of a failure and only where asked for', async () => {
  const ending = (name: string, script: string, terminationMessagePolicy: 'File' | 'FallbackToLogsOnError') =>
    shell(name, script, { terminationMessagePolicy });
  await lab.createPod('told', {
    restartPolicy: 'Never',
    volumes: onHost(),
    containers: [
      ending('failed', 'for i in $(seq 100); do echo line $i; done; exit 1', 'FallbackToLogsOnError'),
      ending('written', 'echo log; echo -n file > /dev/termination-log; exit 1', 'FallbackToLogsOnError'),
      ending('well', 'echo log', 'FallbackToLogsOnError'),
      ending('plain', 'echo log; exit 1', 'File'),
      shell('elsewhere', 'echo -n there > /tmp/end; exit 1', { terminationMessagePath: '/tmp/end' }),
    ],
  });
  const pod = await lab.podUntil('told', 'failed', ({ phase }) => phase === 'Failed');
  const messages = Object.fromEntries(
    (pod.status?.containerStatuses ?? []).map(({ name, state }) => [name, state?.terminated?.message]),
  );
  const last80 = Array.from({ length: 80 }, (_, index) => `line ${index + 21}\n`).join('');
  assert.equal(messages, { failed: last80, written: 'file', well: undefined, plain: undefined, elsewhere: 'there' });
});

test('the tail of a long termination message is reported, and less of it the more containers there are', async () => {
  const long = (name: string) =>
    shell(name, 'yes 1234567 | head -c 5000 > /dev/termination-log; echo -n end >> /dev/termination-log');
  const messagesOf = async (name: string, containers: Container[]) => {
    await lab.createPod(name, { restartPolicy: 'Never', volumes: onHost(), containers });
    const { status } = await lab.podUntil(name, 'ended', ({ phase }) => phase === 'Succeeded');
    return status!.containerStatuses!.map(({ state }) => state!.terminated!.message!);
  };
  const [alone = ''] = await messagesOf('wordy', [long('a')]);
  assert.equal([alone.length, alone.endsWith('end')], [4096, true]);
  const many = await messagesOf('many', ['a', 'b', 'c', 'd'].map(long));
  assert.equal(many, Array(4).fill(alone.slice(0, 3072)));
});

test('variables, escapes and amounts by their divisor reach the program', async () => {
  const amount = (resource: string, divisor: string) => ({ resourceFieldRef: { resource, divisor } });
  await lab.createPod('variables', {
    restartPolicy: 'Never',
    volumes: onHost(),
    containers: [
      shell('main', 'env > /host/env; printf "%s\\n" "$0" "$1" > /host/args', {
        args: ['$(A)', '$$(A) $(NONE)'],
        env: [
          { name: 'A', value: 'a' },
          { name: 'B', value: '$(A)-$$(A)-$(LATER)-$' },
          { name: 'LATER', value: 'x' },
          { name: 'CPU', valueFrom: amount('limits.cpu', '1m') },
          { name: 'MEMORY', valueFrom: amount('limits.memory', '1Mi') },
          { name: 'ASKED', valueFrom: amount('requests.memory', '1Ki') },
        ],
        resources: { requests: { memory: '1500000' }, limits: { cpu: '250m', memory: '33Mi' } },
      }),
    ],
  });
  await lab.podUntil('variables', 'ended', ({ phase }) => phase === 'Succeeded');
  const env = textOf('env').split('\n');
  for (const line of ['A=a', 'B=a-$(A)-$(LATER)-$', 'CPU=250', 'MEMORY=33', 'ASKED=1465']) assert.ok(env.includes(line), line);
  assert.is(textOf('args'), 'a\n$(A) $(NONE)\n');
});

test('a sidecar holds the others back until its startup probe passes; sidecars hear of the end last, in reverse', async () => {
  const sidecar = (name: string, more: Partial<Container> = {}) =>
    shell(name, untilTerm(name), { restartPolicy: 'Always', ...more });
  const startupProbe = { ...exec('test', '-e', '/host/go'), periodSeconds: 1, failureThreshold: 600 };
  await lab.createPod('ordered', {
    terminationGracePeriodSeconds: 60,
    volumes: onHost(),
    initContainers: [sidecar('first', { startupProbe }), sidecar('second')],
    containers: [shell('app', untilTerm('app'))],
  });
  const held = await lab.podUntil('ordered', 'has its first', ({ initContainerStatuses: [first] = [] }) => first?.state?.running);
  assert.is(held.status?.initContainerStatuses?.[0]?.started, false);
  assert.is(held.status?.initContainerStatuses?.[1]?.state?.waiting?.reason, 'PodInitializing');
  assert.is(held.status?.containerStatuses?.[0]?.state?.waiting?.reason, 'PodInitializing');
  assert.not.ok(existsSync(join(host, 'second.up')));
  touch('go');
  await lab.running('ordered');
  for (const name of ['first', 'second', 'app']) await there(`${name}.up`);
  await lab.deletePod('ordered', 60);
  await gone('ordered');
  assert.is(textOf('order'), 'app\nsecond\nfirst\n');
});

test('preStop hooks run at once, also that of a sidecar which others still need', async () => {
  const waiting =
    'trap "until test -e /host/side.hook; do sleep 0.05; done; exit 0" TERM; touch /host/needs.up; sleep 1000 & wait';
  const lifecycle = { preStop: exec('touch', '/host/side.hook') } as Container['lifecycle'];
  await lab.createPod('needing', {
    terminationGracePeriodSeconds: 600,
    volumes: onHost(),
    initContainers: [shell('side', untilTerm('side'), { restartPolicy: 'Always', lifecycle })],
    containers: [shell('app', waiting)],
  });
  await lab.running('needing');
  for (const name of ['side', 'needs']) await there(`${name}.up`);
  await lab.deletePod('needing', 600);
  await gone('needing');
});

test('a pod past its deadline is terminated as a whole, and is Failed once none of its containers runs', async () => {
  const slowly = (name: string) =>
    shell(
      name,
      `trap "touch /host/${name}.told; until test -e /host/end; do sleep 0.05; done" TERM; touch /host/${name}.up; sleep 1000 & wait`,
    );
  const names = ['one', 'two'];
  await lab.createPod('late', { terminationGracePeriodSeconds: 600, volumes: onHost(), containers: names.map(slowly) });
  await lab.running('late');
  for (const name of names) await there(`${name}.up`);
  await lab.api.patch(pods, 'late', 'merge', { spec: { activeDeadlineSeconds: 1 } }, { namespace: 'default' });
  for (const name of names) await there(`${name}.told`);
  const { status } = await lab.api.get(pods, 'late', { namespace: 'default' });
  assert.equal([status?.phase, status?.reason], ['Running', undefined]);
  touch('end');
  const over = await lab.podUntil('late', 'failed', ({ phase }) => phase === 'Failed');
  assert.is(over.status?.reason, 'DeadlineExceeded');
});

test('a probe whose binary is missing does not count against the container', async () => {
  // An attempt that times out would count as a container failure.
  const livenessProbe = { ...exec('no-such-program'), periodSeconds: 1, timeoutSeconds: 60, failureThreshold: 1 };
  await lab.createPod('unprobed', { volumes: onHost(), containers: [shell('main', 'sleep 1000', { livenessProbe })] });
  const unhealthyEvents = () => lab.events.filter(({ pod, reason }) => pod === 'unprobed' && reason === 'Unhealthy');
  await until('it was tried twice', () => unhealthyEvents().length >= 2);
  assert.match(unhealthyEvents()[0]!.message, /^Liveness probe errored and resulted in unknown state: .*no-such-program/);
  const pod = await lab.running('unprobed');
  assert.is(pod.status?.containerStatuses?.[0]?.restartCount, 0);
  // Its probe would otherwise spawn a process every second until the last test ends.
  await lab.deletePod('unprobed');
});

test('a container counts as running when its postStart is through, and is killed when that fails', async () => {
  const hook = 'touch /host/hook.up; until test -e /host/hook.go; do sleep 0.05; done; exit $(cat /host/hook.go)';
  await lab.createPod('hooked', {
    restartPolicy: 'Never',
    terminationGracePeriodSeconds: 1,
    volumes: onHost(),
    containers: [shell('main', 'sleep 1000', { lifecycle: { postStart: exec('sh', '-c', hook) } })],
  });
  await there('hook.up');
  const { status } = await lab.api.get(pods, 'hooked', { namespace: 'default' });
  assert.not.ok(status?.containerStatuses?.[0]?.state?.running);
  assert.is(status?.phase, 'Pending');
  // Written atomically: the hook reads it as soon as it exists.
  writeFileSync(join(host, 'hook.tmp'), '3');
  renameSync(join(host, 'hook.tmp'), join(host, 'hook.go'));
  await lab.podUntil('hooked', 'failed', ({ phase }) => phase === 'Failed');
  const events = lab.events.filter(({ pod }) => pod === 'hooked').map(({ reason, message }) => `${reason}: ${message}`);
  assert.ok(events.includes('Killing: FailedPostStartHook'), events.join('\n'));
  assert.ok(events.includes('FailedPostStartHook: PostStartHook failed'), 'what the hook said may be secret');
});

test('a background process of a postStart hook survives its later output', async () => {
  const hook = '(until test -e /go; do sleep 0.05; done; echo late && touch /survived) &';
  await lab.createPod('daemon', {
    containers: [shell('main', 'exec sleep 1000', { lifecycle: { postStart: exec('sh', '-c', hook) } })],
    volumes: onHost(),
  });
  await lab.running('daemon');

  await lab.shell('daemon', 'touch /go');
  await until('the process has continued', async () => (await lab.shell('daemon', 'ls /')).includes('survived'));
});

test('a container is probed when its postStart is through, and an agent that ends meanwhile leaves it to the next', async () => {
  const postStart = 'echo begun >> /host/hooks; until test -e /host/hooks.go; do sleep 0.05; done; test ! -e /host/probed';
  const livenessProbe = { ...exec('touch', '/host/probed'), periodSeconds: 1 };
  await lab.createPod('hooked-twice', {
    volumes: onHost(),
    containers: [shell('main', 'exec sleep 1000', { livenessProbe, lifecycle: { postStart: exec('sh', '-c', postStart) } })],
  });
  await there('hooks');
  await lab.stopAgent();
  await lab.startAgent();
  await until('the hook is called again', () => textOf('hooks') === 'begun\nbegun\n');
  assert.is(await lab.shell('hooked-twice', 'echo reached'), 'reached\n');
  touch('hooks.go');
  const pod = await lab.running('hooked-twice');
  assert.is(pod.status?.containerStatuses?.[0]?.restartCount, 0);
  await there('probed');
  await lab.deletePod('hooked-twice');
});

test('preStop has the grace period, and the program hears of its end however long the hook takes', async () => {
  const preStop = (sleep: { seconds: number }) => ({ preStop: { sleep } }) as Container['lifecycle'];
  const container = (name: string, seconds: number) =>
    shell('main', untilTerm(name).replaceAll('order', `${name}.end`), { lifecycle: preStop({ seconds }) });
  await lab.createPod('short', { volumes: onHost(), containers: [container('short', 1)] });
  await lab.createPod('long', { terminationGracePeriodSeconds: 600, volumes: onHost(), containers: [container('long', 600)] });
  for (const name of ['short', 'long']) await there(`${name}.up`);
  await lab.running('short');
  await lab.running('long');
  const startMs = performance.now();
  await lab.deletePod('short', 600);
  await lab.deletePod('long', 1);
  await gone('short');
  assert.ok(performance.now() - startMs >= 1_000, 'the hook was waited for');
  await gone('long');
  assert.equal([textOf('short.end'), textOf('long.end')], ['short\n', 'long\n']);
});

test('a pod that is deleted by force has a moment all the same: for its preStop hook, then for its end', async () => {
  const create = (name: string) => {
    const preStop = exec('sh', '-c', `echo hook >> /host/${name}.end; sleep 1000`);
    const containers = [shell('main', untilTerm(name).replace('order', `${name}.end`), { lifecycle: { preStop } })];
    return lab.createPod(name, { terminationGracePeriodSeconds: 600, volumes: onHost(), containers });
  };
  for (const name of ['forced', 'hurried']) {
    await create(name);
    await there(`${name}.up`);
    await lab.running(name);
  }
  await lab.deletePod('hurried', 600);
  await there('hurried.end');
  try {
    // On a busy host the hook may take longer to start than the grace period lasts.
    stoppedAtMs = systemClock.monotonicMs();
    for (const name of ['forced', 'hurried']) await lab.deletePod(name, 0);
    await until('the hook has begun', () => textOf('forced.end'));
  } finally {
    stoppedAtMs = undefined;
  }
  for (const name of ['forced', 'hurried'])
    await until(
      `${name} heard of its end`,
      () => existsSync(join(host, `${name}.end`)) && textOf(`${name}.end`) === `hook\n${name}\n`,
    );
});

test('a pod whose predecessor was deleted by force starts when nothing of that runs any more', async () => {
  const writes = (word: string) => `trap "" TERM; while :; do echo ${word} >> /host/twin; sleep 0.05; done`;
  const create = (word: string) => lab.createPod('twin', { volumes: onHost(), containers: [shell('main', writes(word))] });
  await create('old');
  await there('twin');
  await lab.deletePod('twin', 0);
  await gone('twin');
  await create('new');
  await until('the new one has written for a while', () => textOf('twin').split('new').length > 10);
  assert.match(textOf('twin'), /^(old\n)+(new\n)+$/);
  await lab.deletePod('twin', 0);
});

test('each probe has a grace period of its own', async () => {
  await lab.createPod('deaf', {
    terminationGracePeriodSeconds: 600,
    volumes: onHost(),
    containers: [
      shell('main', 'trap "" TERM; while true; do sleep 0.05; done', {
        startupProbe: { ...exec('false'), periodSeconds: 1, failureThreshold: 1, terminationGracePeriodSeconds: 1 },
        livenessProbe: { ...exec('false'), periodSeconds: 1, terminationGracePeriodSeconds: 600 },
      }),
    ],
  });
  const pod = await lab.podUntil('deaf', 'is restarted', ({ containerStatuses: [main] = [] }) => (main?.restartCount ?? 0) > 0);
  assert.is(pod.status?.containerStatuses?.[0]?.lastState?.terminated?.exitCode, 137);
  await lab.deletePod('deaf');
  await gone('deaf');
});

test('a readiness gate keeps a pod unready until its condition is set', async () => {
  const conditionType = 'example.com/balanced';
  await lab.createPod('gated', {
    readinessGates: [{ conditionType }],
    volumes: onHost(),
    containers: [shell('main', 'exec sleep 1000')],
  });
  const condition = (type: string) => (status: { conditions?: { type: string; status: string }[] }) =>
    status.conditions?.find((one) => one.type === type)?.status;
  const waiting = await lab.podUntil(
    'gated',
    'has ready containers',
    (status) => condition('ContainersReady')(status) === 'True',
  );
  const ready = waiting.status?.conditions?.find(({ type }) => type === 'Ready');
  assert.equal(
    [ready?.status, ready?.reason, ready?.message],
    ['False', 'ReadinessGatesNotReady', `corresponding condition of pod readiness gate "${conditionType}" does not exist.`],
  );
  const conditions = [...(waiting.status?.conditions ?? []), { type: conditionType, status: 'True' }];
  await lab.api.patch(pods, 'gated', 'merge', { status: { conditions } }, { namespace: 'default', subresource: 'status' });
  await lab.podUntil('gated', 'is ready', (status) => condition('Ready')(status) === 'True');
});

test('missing huge pages are reported as the kubelet reports them', async () => {
  const resources = { limits: { memory: '64Mi', 'hugepages-2Mi': '4Mi' }, requests: { memory: '64Mi', 'hugepages-2Mi': '4Mi' } };
  await lab.createPod('pages', { volumes: onHost(), containers: [shell('main', 'sleep 1000', { resources })] });
  const refused = await lab.podUntil('pages', 'failed', ({ phase }) => phase === 'Failed');
  assert.equal(
    [refused.status?.reason, refused.status?.message],
    [
      'OutOfhugepages-2Mi',
      "Pod was rejected: Node didn't have enough resource: hugepages-2Mi, requested: 4194304, used: 0, capacity: 0",
    ],
  );
  await lab.createPod('volume', {
    volumes: [...onHost(), { name: 'pages', emptyDir: { medium: 'HugePages' } }],
    containers: [shell('main', 'sleep 1000', { volumeMounts: [{ name: 'pages', mountPath: '/pages' }] })],
  });
  await until('the reason', () =>
    lab.events.some(
      ({ pod, reason, message }) =>
        pod === 'volume' &&
        reason === 'FailedMount' &&
        message.includes('hugePages storage requested, but there is no resource request for huge pages'),
    ),
  );
});

test.run();
