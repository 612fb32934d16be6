/** The executor dies, or the agent dies in the middle of a release: nothing is lost or leaked. */
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import type { PodRecord } from '../../../src/agent/pod-facts/record.ts';
import type { PodSpec } from '../../../src/machinery/kinds/types.ts';
import { runtimeClasses } from '../../../src/machinery/resources/resources.ts';
import { test } from '../../support/uvu.ts';
import { AgentLab, image, mountsOf, until } from './support/agent-lab.ts';

let lab: AgentLab;
test.before(async () => {
  lab = await AgentLab.open();
});
test.after(() => lab.close());

const shell = (script: string) => ({ name: 'main', image, command: ['sh', '-c', script] });
const fileOf = (uid: string) => join(lab.dataDir, 'pods', uid, 'state.json');
const recordOf = (uid: string) => JSON.parse(readFileSync(fileOf(uid), 'utf8')) as PodRecord;
const rootOf = (uid: string, container: string) =>
  join(lab.dataDir, 'images/containers', recordOf(uid).containers[container]!.current!.id);

test('a hook goes on without the executor, and the container lives', async () => {
  const hook = 'touch /tmp/begun; until [ -e /tmp/go ]; do sleep 0.05; done';
  const lifecycle = { postStart: { exec: { command: ['sh', '-c', hook] } } };
  const { metadata } = await lab.createPod('hooked', { containers: [{ ...shell('exec sleep 1000'), lifecycle }] });
  const uid = metadata.uid!;
  await until('the hook runs', () => existsSync(join(rootOf(uid, 'main'), 'root/tmp/begun')));
  process.kill(lab.executor.pid!, 'SIGKILL');
  writeFileSync(join(rootOf(uid, 'main'), 'root/tmp/go'), '');
  const pod = await lab.running('hooked');
  assert.is(pod.status?.containerStatuses?.[0]?.restartCount, 0);
  assert.is(recordOf(uid).containers.main?.current?.state, 'running');
});

test('what an agent died before giving back is given back by the next one', async () => {
  const first = { name: 'first', image, command: ['true'] };
  await lab.createPod('begun', { initContainers: [first], containers: [shell('exec sleep 1000')] });
  const { metadata } = await lab.running('begun');
  const uid = metadata.uid!;
  const root = rootOf(uid, 'first');
  await until('the root of the init container is gone', () => !existsSync(root));
  await lab.stopAgent();
  // The state just after its exit was recorded.
  const record = recordOf(uid);
  Object.assign(record.containers.first!.current!, { released: undefined });
  writeFileSync(fileOf(uid), JSON.stringify(record));
  await lab.images.mountRoot(record.containers.first!.current!.id, (await lab.images.find(image))!);
  await lab.startAgent();
  await until('it is gone again', () => !existsSync(root));
  assert.not(mountsOf(lab.dataDir).some((line) => line.includes(root)));
  assert.is((await lab.running('begun')).status?.containerStatuses?.[0]?.restartCount, 0);
});

for (const [handler, dir, file] of [
  ['runc', 'runtime', 'state.json'],
  ['crun', 'runtime-crun', 'status'],
] as const) {
  test(`what ${handler} leaves that was killed while it began is no obstacle`, async () => {
    await lab.create(runtimeClasses, { metadata: { name: handler }, handler });
    const spec = { runtimeClassName: handler, containers: [shell('exec sleep 1000')] };
    const { metadata } = await lab.createPod(`half-${handler}`, spec);
    await lab.running(`half-${handler}`);
    const uid = metadata.uid!;
    await lab.stopAgent();
    const record = recordOf(uid);
    const run = record.containers.main!.current!;
    const state = join(lab.dataDir, dir, run.id);
    rmSync(join(state, file));
    writeFileSync(join(state, 'copy'), '');
    execFileSync('mount', ['--bind', '/bin/true', join(state, 'copy')]);
    Object.assign(run, { state: 'creating', pid: undefined, pidStart: undefined });
    writeFileSync(fileOf(uid), JSON.stringify(record));
    await lab.startAgent();
    await until('it runs again', () => recordOf(uid).containers.main?.current?.state === 'running');
    assert.not(existsSync(join(state, 'copy')));
  });
}

for (const handler of ['runc', 'crun']) {
  test(`a program that ${handler} had begun when the agent was killed is not begun again`, async () => {
    const [lives, ends] = [`lives-${handler}`, `ends-${handler}`];
    const script = 'echo begun >> /dev/termination-log; until [ -e /tmp/go ]; do sleep 0.05; done; exit 3';
    const spec: Partial<PodSpec> = { runtimeClassName: handler, restartPolicy: 'Never' };
    const uids: string[] = [];
    for (const name of [lives, ends]) {
      await lab.createPod(name, { ...spec, containers: [shell(script)] });
      uids.push((await lab.running(name)).metadata.uid!);
    }
    await lab.stopAgent();
    const pids = uids.map((uid) => {
      const record = recordOf(uid);
      const run = record.containers.main!.current!;
      const { pid } = run;
      Object.assign(run, { state: 'creating', pid: undefined, pidStart: undefined });
      writeFileSync(fileOf(uid), JSON.stringify(record));
      return pid;
    });
    writeFileSync(join(rootOf(uids[1]!, 'main'), 'root/tmp/go'), '');
    await until('one has ended', () => existsSync(join(lab.dataDir, 'exits', recordOf(uids[1]!).containers.main!.current!.id)));
    await lab.startAgent();
    const ended = await lab.podUntil(ends, 'has ended', ({ phase }) => phase === 'Failed');
    const { terminated } = ended.status!.containerStatuses![0]!.state!;
    assert.equal([terminated?.exitCode, terminated?.message], [3, 'begun\n']);
    await until('the other is known', () => recordOf(uids[0]!).containers.main?.current?.state === 'running');
    assert.is(recordOf(uids[0]!).containers.main?.current?.pid, pids[0]);
  });
}

test('a sandbox whose making broke off before its files were written is made whole', async () => {
  const { metadata } = await lab.createPod('bare', { containers: [shell('exec sleep 1000')] });
  await lab.running('bare');
  const uid = metadata.uid!;
  await lab.stopAgent();
  const record = recordOf(uid);
  Object.assign(record.containers.main!.current!, { state: 'creating', pid: undefined, pidStart: undefined });
  writeFileSync(fileOf(uid), JSON.stringify(record));
  for (const part of ['_files', '_run']) rmSync(join(lab.dataDir, 'pods', uid, part), { recursive: true });
  await lab.startAgent();
  await until('it runs again', () => recordOf(uid).containers.main?.current?.state === 'running');
  assert.is(recordOf(uid).containers.main?.current?.attempt, 0);
});

test('a container that is being created when the executor dies is created once', async () => {
  const names = ['a', 'b', 'c', 'd'];
  const created = await Promise.all(names.map((name) => lab.createPod(name, { containers: [shell('exec sleep 1000')] })));
  await until('one is begun', () =>
    created.some(({ metadata }) => {
      const file = fileOf(metadata.uid!);
      return existsSync(file) && recordOf(metadata.uid!).containers.main?.current?.state === 'creating';
    }),
  );
  process.kill(lab.executor.pid!, 'SIGKILL');
  for (const [at, name] of names.entries()) {
    await lab.running(name);
    const { id } = recordOf(created[at]!.metadata.uid!).containers.main!.current!;
    const monitors = await lab.cgroups.monitors();
    const own = monitors.filter((pid) => commandOf(pid).includes(id));
    assert.is(own.length, 1, 'one monitor');
  }
});

function commandOf(pid: number): string[] {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0');
  } catch {
    return []; // The process has exited.
  }
}

test.run();
