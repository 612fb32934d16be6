/** Containers are unaffected by agent restarts and API server outages. */

import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { type PodRecord, podPaths } from '../../../src/agent/pod-facts/record.ts';
import { terminationMessage } from '../../../src/agent/pods/containers/linux/termination-message.ts';
import { RunObserver } from '../../../src/agent/pods/status/observe.ts';
import { ContainerRuntime } from '../../../src/agent/runtime/container-runtime.ts';
import { isAlive, processStart } from '../../../src/host/linux/processes/process-identity.ts';
import { configMaps, pods } from '../../../src/machinery/resources/resources.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';
import { getText } from './support/agent-client.ts';
import { AgentLab, image, mountsOf, until } from './support/agent-lab.ts';
import { processes } from './support/host-contents.ts';

let lab: AgentLab;
test.before(async () => {
  lab = await AgentLab.open();
});
test.after(() => lab.close());

const shell = (script: string) => ({ name: 'main', image, command: ['sh', '-c', script] });
const recordOf = (uid: string) => JSON.parse(readFileSync(join(lab.dataDir, 'pods', uid, 'state.json'), 'utf8')) as PodRecord;
const pidOf = (uid: string) => recordOf(uid).containers.main!.current!.pid!;
const monitorOf = (uid: string) =>
  processes(lab.dataDir).find(
    ({ command }) => command[0] === 'conmon' && command.includes(recordOf(uid).containers.main!.current!.id),
  )!.pid;

/** Blocks list requests for this resource until the returned function is called. */
function holdList(held: string): () => void {
  const response = Promise.withResolvers<void>();
  lab.nodeClient.intercept = async ({ verb, resource }) => {
    if (verb === 'list' && resource === held) await response.promise;
  };
  return response.resolve;
}

test('a running container is adopted, never started again', async () => {
  await lab.createPod('steady', { containers: [shell('echo up; exec sleep 1000')] });
  const { metadata } = await lab.running('steady');
  const pid = pidOf(metadata.uid!);
  await lab.stopAgent();
  process.kill(pid, 0);
  await lab.startAgent();
  const pod = await lab.running('steady');
  assert.is(pidOf(metadata.uid!), pid);
  assert.is(pod.status?.containerStatuses?.[0]?.restartCount, 0);
  await until('its log', async () => (await getText(lab.options.agentSocket, '/logs/default/steady/main')).text === 'up\n');
});

test('a container that ended while no agent was there is seen with its exit code and restarted', async () => {
  await lab.createPod('ended', { containers: [shell('trap "exit 5" USR1; sleep 1000 & wait')] });
  const { metadata } = await lab.running('ended');
  await lab.stopAgent();
  const pid = pidOf(metadata.uid!);
  await until('the container has ended', () => {
    try {
      // Repeated, because the kernel drops the signal while the shell has not set its trap yet.
      process.kill(pid, 'SIGUSR1');
      return false;
    } catch {
      return true;
    }
  });
  await lab.startAgent();
  const pod = await lab.podUntil(
    'ended',
    'was restarted',
    ({ containerStatuses }) => containerStatuses?.[0]?.restartCount === 1 && containerStatuses[0].ready,
  );
  assert.is(pod.status?.containerStatuses?.[0]?.lastState?.terminated?.exitCode, 5);
});

test('the end of a container whose monitor was killed is an unknown exit', async () => {
  await lab.createPod('unwatched', { restartPolicy: 'Never', containers: [shell('exec sleep 1000')] });
  const { metadata } = await lab.running('unwatched');
  process.kill(monitorOf(metadata.uid!), 'SIGKILL');
  process.kill(pidOf(metadata.uid!), 'SIGKILL');
  const pod = await lab.podUntil('unwatched', 'failed', ({ phase }) => phase === 'Failed');
  assert.is(pod.status?.containerStatuses?.[0]?.state?.terminated?.reason, 'ContainerStatusUnknown');
});

test('an exit code is awaited as long as its monitor lives', async () => {
  await lab.createPod('slow', { restartPolicy: 'Never', containers: [shell('exec sleep 1000')] });
  const { metadata, spec } = await lab.running('slow');
  await lab.stopAgent();
  const run = recordOf(metadata.uid!).containers.main!.current!;
  const monitor = monitorOf(metadata.uid!);
  const clock = new ManualClock();
  const { executor, cgroups, options } = lab;
  const runtime = new ContainerRuntime({ executor, cgroups, ...options });
  const observer = new RunObserver({ runtime, clock, isAlive, terminationMessage }, podPaths(lab.dataDir, metadata.uid!));
  const observe = () => observer.observe(spec!.containers[0]!, run);
  process.kill(monitor, 'SIGSTOP');
  try {
    process.kill(run.pid!, 'SIGKILL');
    await until('its process is gone', async () => (await observe()).pending);
    await clock.advance(30_000);
    assert.equal(await observe(), { pending: true });
  } finally {
    process.kill(monitor, 'SIGCONT');
  }
  const exit = await until('its exit code', async () => (await observe()).exit);
  assert.equal([exit.code, exit.reason], [137, 'Error']);
  await lab.startAgent();
  await lab.podUntil('slow', 'failed', ({ phase }) => phase === 'Failed');
});

test('after a node reboot a pod starts over, with its init containers', async () => {
  const volumeMounts = ['memory', 'image'].map((name) => ({ name, mountPath: `/${name}` }));
  await lab.createPod('rebooted', {
    volumes: [
      { name: 'memory', emptyDir: { medium: 'Memory' } },
      { name: 'image', image: { reference: image } },
    ],
    initContainers: [{ ...shell('echo made > /memory/file'), name: 'first', volumeMounts }],
    containers: [{ ...shell('exec sleep 1000'), volumeMounts }],
  });
  const { metadata } = await lab.running('rebooted');
  await lab.stopAgent();
  for (const pid of [monitorOf(metadata.uid!), pidOf(metadata.uid!)]) process.kill(pid, 'SIGKILL');
  const run = recordOf(metadata.uid!).containers.main!.current!;
  const lost = mountsOf(lab.dataDir).map((line) => line.split(' ')[4]!);
  const own = lost.filter((point) => point.includes(metadata.uid!) || point.includes(run.id));
  execFileSync('umount', ['--lazy', ...own.reverse()]);
  await lab.startAgent();
  const pod = await lab.podUntil(
    'rebooted',
    'runs again',
    ({ containerStatuses: [main] = [] }) => main?.restartCount && main.ready,
  );
  assert.is(pod.status?.initContainerStatuses?.[0]?.restartCount, 1);
  assert.is(await lab.shell('rebooted', 'cat /memory/file; ls /image/etc'), 'made\ngroup\npasswd\n');
  assert.is(lab.events.filter((event) => event.pod === 'rebooted' && event.reason === 'SandboxChanged').length, 1);
});

test('a pod deleted while the agent was down is torn down, but only once the API confirms it', async () => {
  await lab.createPod('deleted', { containers: [shell('exec sleep 1000')] });
  const { metadata } = await lab.running('deleted');
  const pid = pidOf(metadata.uid!);
  await lab.stopAgent();
  await lab.deletePod('deleted');
  lab.nodeClient.disconnect();
  const starting = lab.startAgent();
  // The agent serves before it has synced with the API.
  await until('the agent answers', async () => (await getText(lab.options.agentSocket, '/healthz')).code === 200);
  process.kill(pid, 0);
  lab.nodeClient.reconnect();
  await starting;
  await until('the container is gone', () => {
    try {
      process.kill(pid, 0);
      return false;
    } catch {
      return true;
    }
  });
});

test('pods keep running during an API outage, and report their status afterwards', async () => {
  await lab.createPod('alone', { containers: [shell('exec sleep 1000')] });
  const { metadata } = await lab.running('alone');
  lab.nodeClient.disconnect();
  const before = pidOf(metadata.uid!);
  process.kill(before, 'SIGKILL');
  await until(
    'it was restarted',
    () => recordOf(metadata.uid!).containers.main?.current?.attempt === 1 && pidOf(metadata.uid!) !== before,
  );
  lab.nodeClient.reconnect();
  await lab.podUntil('alone', 'shows the restart', ({ containerStatuses }) => containerStatuses?.[0]?.restartCount === 1);
});

test('optional files stay until the API confirms that their ConfigMap is gone', async () => {
  await lab.create(configMaps, { metadata: { name: 'settings', namespace: 'default' }, data: { colour: 'red' } });
  await lab.createPod('reader', {
    volumes: [
      { name: 'settings', configMap: { name: 'settings', optional: true } },
      { name: 'access', projected: { sources: [{ serviceAccountToken: { path: 'token' } }] } },
    ],
    containers: [
      {
        ...shell('exec sleep 1000'),
        volumeMounts: [
          { name: 'settings', mountPath: '/settings' },
          { name: 'access', mountPath: '/access' },
        ],
      },
    ],
  });
  await lab.running('reader');
  const token = await lab.shell('reader', 'cat /access/token');
  await lab.stopAgent();
  await lab.api.delete(configMaps, 'settings', { namespace: 'default' });
  const respond = holdList('configmaps');
  await lab.startAgent();
  // A new agent renews all tokens, and with them all files.
  await until('a new token', async () => (await lab.shell('reader', 'cat /access/token')) !== token);
  assert.is(await lab.shell('reader', 'cat /settings/colour'), 'red');
  respond();
  await until('the file has gone', async () => (await lab.shell('reader', 'ls /settings')) === '');
});

test('a hostNetwork pod waits until the Services for its environment variables are known', async () => {
  await lab.stopAgent();
  const respond = holdList('services');
  await lab.startAgent();
  await lab.createPod('hosted', { hostNetwork: true, containers: [shell('exec sleep 1000')] });
  await lab.podUntil('hosted', 'was taken up', ({ startTime }) => startTime);
  respond();
  await lab.running('hosted');
  assert.is(await lab.shell('hosted', 'echo $KUBERNETES_SERVICE_HOST'), '10.43.0.1\n');
});

test('a start that an agent did not live to finish is made again, and is no restart', async () => {
  await lab.createPod('begun', { containers: [shell('exec sleep 1000')] });
  const { metadata } = await lab.running('begun');
  await lab.stopAgent();
  const record = recordOf(metadata.uid!);
  const run = record.containers.main!.current!;
  const before = run.pid!;
  // As if the container's process were still blocked on exec.fifo.
  const dir = lab.options.runtime === 'crun' ? 'runtime-crun' : 'runtime';
  execFileSync('mkfifo', [join(lab.dataDir, dir, run.id, 'exec.fifo')]);
  Object.assign(run, { state: 'creating', pid: undefined, pidStart: undefined });
  writeFileSync(join(lab.dataDir, 'pods', metadata.uid!, 'state.json'), JSON.stringify(record));
  await lab.startAgent();
  await until('it runs again', () => recordOf(metadata.uid!).containers.main?.current?.state === 'running');
  assert.is.not(pidOf(metadata.uid!), before);
  assert.is(await processStart(before), undefined);
  assert.is(recordOf(metadata.uid!).containers.main?.current?.attempt, 0);
});

test('a pod without a readable record starts again with its emptyDir and log; those of a deleted one are removed', async () => {
  const volumeMounts = [{ name: 'work', mountPath: '/shared' }];
  const containers = [{ ...shell('echo run; echo run >> /shared/runs; exec sleep 1000'), volumeMounts }];
  const start = async (name: string) => {
    // The lab's pod network has no sweep that would free the deleted pod's address.
    await lab.createPod(name, { hostNetwork: name !== 'torn', containers, volumes: [{ name: 'work', emptyDir: {} }] });
    return podPaths(lab.dataDir, (await lab.running(name)).metadata.uid!);
  };
  const [torn, deleted] = [await start('torn'), await start('torn-deleted')];
  const runs = () =>
    [join(torn.volumes, 'work/runs'), torn.log('main', 0)].map((file) =>
      existsSync(file) ? readFileSync(file, 'utf8').split('\n').length - 1 : 0,
    );
  await until('it has written', () => runs().every((count) => count === 1));
  const before = pidOf(torn.uid);
  await lab.stopAgent();
  // A power failure leaves a file that was not synced empty.
  for (const { state } of [torn, deleted]) writeFileSync(state, '');
  await lab.api.delete(pods, 'torn-deleted', { namespace: 'default', gracePeriodSeconds: 0 });
  await lab.startAgent();
  assert.not.ok(runs().includes(0));
  await until('it has written again', () => runs().every((count) => count === 2));
  assert.is(await processStart(before), undefined);
  await until('the deleted one is gone', () => !existsSync(deleted.dir));
});

test('a pod made anew under the same name is another pod', async () => {
  const first = await lab.createPod('twin', { containers: [shell('exec sleep 1000')] });
  await lab.running('twin');
  await lab.deletePod('twin');
  const second = await lab.createPod('twin', { containers: [shell('exec sleep 1000')] });
  assert.is.not(first.metadata.uid, second.metadata.uid);
  await lab.running('twin');
  await until('the first is gone', async () => !(await lab.cgroups.list()).includes(first.metadata.uid!));
  assert.ok(await lab.api.get(pods, 'twin', { namespace: 'default' }));
});

test.run();
