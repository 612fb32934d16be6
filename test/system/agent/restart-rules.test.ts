/** Which containers restart after an exit, with real containers. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { podPaths } from '../../../src/agent/pod-facts/record.ts';
import type { Container, PodStatus } from '../../../src/machinery/kinds/types.ts';
import { test } from '../../support/uvu.ts';
import { AgentLab, image, until } from './support/agent-lab.ts';

let lab: AgentLab;
let hosts: string;
/** Each test's pods have a directory of their own. */
let host: string;
test.before(async () => {
  lab = await AgentLab.open();
  hosts = mkdtempSync(join(tmpdir(), 'kontiki-restarts-'));
});
test.before.each(() => {
  host = mkdtempSync(join(hosts, 'test-'));
  writeFileSync(join(host, 'starts'), '');
});
test.after(async () => {
  await lab.close();
  rmSync(hosts, { recursive: true });
});

const shell = (name: string, script: string, more: Partial<Container> = {}): Container => ({
  name,
  image,
  command: ['sh', '-c', `echo ${name} >> /host/starts; ${script}`],
  volumeMounts: [{ name: 'host', mountPath: '/host' }],
  ...more,
});
const onHost = () => [{ name: 'host', hostPath: { path: host } }];
const rule = (action: string, ...values: number[]) => ({ action, exitCodes: { operator: 'In', values } });
const startsOf = () => readFileSync(join(host, 'starts'), 'utf8').trim().split('\n');
const restarts = ({ initContainerStatuses = [], containerStatuses = [] }: PodStatus) =>
  Object.fromEntries([...initContainerStatuses, ...containerStatuses].map(({ name, restartCount }) => [name, restartCount]));
const restartingAll = ({ conditions }: PodStatus) => conditions?.find(({ type }) => type === 'AllContainersRestarting')?.status;

test('each container obeys its own policy and rules, and the pod ends with the last of them', async () => {
  await lab.createPod('own', {
    restartPolicy: 'Never',
    volumes: onHost(),
    containers: [
      shell('once', 'exit 1', { restartPolicy: 'Never' }),
      shell('again', 'test -e /host/again && exit 0; touch /host/again; exit 42', {
        restartPolicy: 'Never',
        restartPolicyRules: [rule('Restart', 42)],
      }),
    ],
  });
  const { status } = await lab.podUntil('own', 'has failed', ({ phase }) => phase === 'Failed');
  assert.equal(restarts(status!), { once: 0, again: 1 });
});

/** An init container, one that has succeeded, one that runs, and one that exits on a write to a pipe. */
const together = () => ({
  terminationGracePeriodSeconds: 1,
  restartPolicy: 'Never',
  volumes: onHost(),
  initContainers: [shell('init', 'true')],
  containers: [
    shell('done', 'true'),
    shell('steady', 'trap "touch /host/asked" TERM; while :; do sleep 1000 & wait; done', {
      lifecycle: { preStop: { exec: { command: ['touch', '/host/asked'] } } },
    }),
    shell('watcher', 'cat /host/now; exit 88', {
      restartPolicy: 'Never',
      restartPolicyRules: [rule('RestartAllContainers', 88)],
    }),
  ],
});
const rerun = (count: number) => (status: PodStatus) =>
  Object.values(restarts(status)).every((restartCount) => restartCount === count) && restartingAll(status) === 'False';

async function runTogether(name: string) {
  execFileSync('mkfifo', [join(host, 'now')]);
  await lab.createPod(name, together());
  const pod = await lab.podUntil(name, 'runs', ({ phase }) => phase === 'Running');
  await until('all have started', () => startsOf().length === 4);
  return pod;
}

test('an end can restart all containers, from the first init container on, in the same sandbox', async () => {
  const before = await runTogether('all');
  await writeFile(join(host, 'now'), '');
  const { status } = await lab.podUntil('all', 'runs again', rerun(1));
  await until('all have started again', () => startsOf().length === 8);
  assert.equal([startsOf()[0], startsOf()[4]], ['init', 'init']);
  assert.is(status!.podIP, before.status!.podIP);
  assert.not.ok(existsSync(join(host, 'asked')), 'neither a hook nor a signal delays it');
  const last = Object.fromEntries(status!.containerStatuses!.map(({ name, lastState }) => [name, lastState?.terminated]));
  assert.equal([last.steady?.reason, last.steady?.exitCode], ['RestartingAllContainers', 137]);
  assert.equal([last.watcher?.exitCode, last.done?.exitCode], [88, 0]);
});

test('an agent that dies while it restarts all containers leaves that to the next one', async () => {
  const { metadata } = await runTogether('resumed');
  await lab.podUntil('resumed', 'has a container that is done', ({ containerStatuses = [] }) =>
    containerStatuses.some(({ name, state }) => name === 'done' && state?.terminated !== undefined),
  );
  await lab.stopAgent();
  const file = podPaths(lab.dataDir, metadata.uid!).state;
  writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), restartsAll: 'done' }));
  await lab.startAgent();
  await lab.podUntil('resumed', 'runs again', rerun(1));
  await until('each has started once more', () => startsOf().length === 8);
});

test.run();
