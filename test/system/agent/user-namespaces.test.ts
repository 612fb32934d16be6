/** Pods in user namespaces (`hostUsers: false`): root inside and on the host, volumes, agent restarts. */

import { chownSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { readRecord } from '../../../src/agent/pod-facts/linux/record-files.ts';
import { podPaths } from '../../../src/agent/pod-facts/record.ts';
import { UserNamespaceCheck } from '../../../src/agent/pods/admission/linux/user-namespace.ts';
import { parseSubordinateIds, UserRanges } from '../../../src/agent/pods/admission/linux/user-ranges.ts';
import { HostError } from '../../../src/host/errors.ts';
import type { Executor } from '../../../src/host/executor.ts';
import { whyNoUserNamespaces } from '../../../src/host/linux/file-systems/user-namespaces.ts';
import { programText } from '../../../src/host/linux/perl/programs.ts';
import type { Pod } from '../../../src/machinery/kinds/types.ts';
import { configMaps, secrets } from '../../../src/machinery/resources/resources.ts';
import { test } from '../../support/uvu.ts';
import { AgentLab, image, mountsOf, until } from './support/agent-lab.ts';

let lab: AgentLab;
test.before(async () => {
  lab = await AgentLab.open();
});
test.after(() => lab.close());

const run = (pod: string, script: string, container?: string) => lab.shell(pod, script, container);

async function firstIdOf(pod: Pod): Promise<number> {
  const record = await readRecord(podPaths(lab.dataDir, pod.metadata.uid!).state);
  return record!.firstUserId!;
}

/** Waits until the agent has released the pod's ids, which it does after the API has responded. */
async function remove(pod: Pod): Promise<void> {
  await lab.deletePod(pod.metadata.name!);
  await until('the pod has gone', async () => !(await readRecord(podPaths(lab.dataDir, pod.metadata.uid!).state)));
}

test('root in such a pod is unprivileged on the host, and still owns its files and volumes', async () => {
  const host = mkdtempSync(join(tmpdir(), 'kontiki-own-users-'));
  writeFileSync(join(host, 'page'), 'of the node');
  chownSync(join(host, 'page'), 7, 8);
  const namespace = 'default';
  await lab.create(configMaps, { metadata: { name: 'own', namespace }, data: { a: 'config' } });
  await lab.create(secrets, { metadata: { name: 'own', namespace }, data: { b: Buffer.from('hush').toString('base64') } });
  const volumeMounts = ['disk', 'memory', 'config', 'secret', 'all', 'host'].map((name) => ({ name, mountPath: `/${name}` }));
  try {
    await lab.createPod(
      'own',
      {
        hostUsers: false,
        securityContext: { fsGroup: 9 },
        volumes: [
          { name: 'disk', emptyDir: {} },
          { name: 'memory', emptyDir: { medium: 'Memory' } },
          { name: 'config', configMap: { name: 'own' } },
          { name: 'secret', secret: { secretName: 'own', defaultMode: 0o400 } },
          {
            name: 'all',
            projected: { sources: [{ downwardAPI: { items: [{ path: 'name', fieldRef: { fieldPath: 'metadata.name' } }] } }] },
          },
          { name: 'host', hostPath: { path: host, type: 'Directory' } },
        ],
        containers: [
          {
            name: 'main',
            image,
            command: ['sleep', '1000'],
            volumeMounts: [...volumeMounts, { name: 'disk', mountPath: '/part', subPath: 'deep/part' }],
          },
          { name: 'web', image, command: ['sleep', '1000'], securityContext: { runAsUser: 101 }, volumeMounts },
        ],
      },
      { labels: { app: 'x' } },
    );
    const pod = await lab.running('own');
    const firstId = await firstIdOf(pod);
    assert.is(await run('own', 'sed "s/ \\+/ /g" /proc/self/uid_map /proc/self/gid_map'), ` 0 ${firstId} 65536\n`.repeat(2));
    const { pid } = (await readRecord(podPaths(lab.dataDir, pod.metadata.uid!).state))!.containers.main!.current!;
    assert.match(readFileSync(`/proc/${pid}/status`, 'utf8'), new RegExp(`^Uid:\t${firstId}\t${firstId}\t`, 'm'));

    const owners = await run(
      'own',
      'touch /bin/new /disk/mine /memory/mine; stat -c "%u:%g %n" /bin/sleep /bin/new /disk/mine /host/page',
    );
    assert.is(owners, '0:0 /bin/sleep\n0:0 /bin/new\n0:9 /disk/mine\n7:8 /host/page\n');
    assert.is(await run('own', 'cat /config/a /secret/b /all/name /host/page'), 'confighushownof the node');
    assert.is(await run('own', 'touch /disk/of-web; stat -c %u:%g /disk/of-web; cat /secret/b', 'web'), '101:9\nhush');
    const onDisk = statSync(join(podPaths(lab.dataDir, pod.metadata.uid!).volumes, 'disk', 'of-web'));
    assert.equal([onDisk.uid, onDisk.gid], [101, 9]);
    assert.is(await run('own', 'touch /part/x && stat -c %a:%g /disk/deep'), '2777:9\n');

    await lab.api.patch(configMaps, 'own', 'merge', { data: { a: 'changed' } }, { namespace });
    await until('the new text', async () => (await run('own', 'cat /config/a')) === 'changed');
    // It lacks the host root's privileges, but may administer the pod's own network.
    assert.match(await run('own', 'echo 1 > /proc/sys/vm/drop_caches'), /Permission denied|Read-only/);
    assert.is(
      await run('own', 'hostname; cat /etc/hostname; echo "# mine" >> /etc/hosts && tail -n 1 /etc/hosts'),
      'own\nown\n# mine\n',
    );
  } finally {
    rmSync(host, { recursive: true });
  }
});

test('execs, hooks and probes can open their streams by name', async () => {
  const script = 'cat /dev/stdin && echo opened >/dev/stdout && : >/dev/stderr';
  const action = { exec: { command: ['sh', '-c', script] } };
  const handlers = { lifecycle: { postStart: action }, readinessProbe: { ...action, periodSeconds: 1, timeoutSeconds: 60 } };
  const containers = [{ name: 'main', image, command: ['sleep', '1000'], securityContext: { runAsUser: 101 }, ...handlers }];
  await lab.createPod('streams', { hostUsers: false, containers });

  await lab.podUntil('streams', 'to be ready', ({ containerStatuses }) => containerStatuses?.[0]?.ready);
  assert.is(await run('streams', script), 'opened\n');
  await remove(await lab.running('streams'));
});

test('two pods have no id in common; a pod keeps its ids when the agent comes back, and gives them back', async () => {
  const containers = [{ name: 'main', image, command: ['sleep', '1000'] }];
  await lab.createPod('first', { hostUsers: false, containers });
  await lab.createPod('second', { hostUsers: false, shareProcessNamespace: true, containers });
  const first = await lab.running('first');
  const ids = [await firstIdOf(first), await firstIdOf(await lab.running('second'))];
  assert.ok(Math.abs(ids[0]! - ids[1]!) >= 65_536);
  assert.match(await run('second', 'cat /proc/1/status'), /Name:\tpause/);
  const another = new UserRanges({ seed: lab.dataDir });
  assert.not.ok(ids.includes(await another.take('pod of another agent of this node')));
  await lab.stopAgent();
  await lab.startAgent();
  assert.is(await run('first', 'sed "s/ \\+/ /g" /proc/self/uid_map'), ` 0 ${ids[0]} 65536\n`);
  await lab.createPod('third', { hostUsers: false, containers });
  assert.not.ok(ids.includes(await firstIdOf(await lab.running('third'))));
  await remove(first);
  await lab.createPod('fourth', { hostUsers: false, containers });
  assert.is(await firstIdOf(await lab.running('fourth')), ids[0]);
});

test('ids that the host has assigned to others are skipped', async () => {
  assert.equal(parseSubordinateIds('web:100000:65536\n# x\nbroken\n1000:70000:1\n'), [
    [100_000, 65_536],
    [70_000, 1],
  ]);
  const ranges = new UserRanges({ foreign: async () => [[100_000, 65_536]] });
  assert.is(await ranges.take('a'), 196_608);
  assert.is(await ranges.take('a'), 196_608);
  assert.is(await ranges.take('b'), 262_144);
  ranges.release('a');
  assert.is(await ranges.take('c'), 196_608);
  const rangesByAgent = ['/peer-1', '/peer-2', '/peer-3'].map((seed) => new UserRanges({ foreign: async () => [], seed }));
  assert.is(
    new Set(await Promise.all(rangesByAgent.map((one) => one.take('a')))).size,
    3,
    'agents that see nothing of each other',
  );
  const full = new UserRanges({ foreign: async () => [[0, 2 ** 31]] });
  assert.match(String(await full.take('a').catch(String)), /could not find an empty slot to allocate a user namespace/);
});

test('an interrupted host check rejects no pod, and the next check cleans up after it', async () => {
  const { executor } = lab;
  const lost = new HostError('ExecutorLost', 'killed');
  const pod = { spec: { hostUsers: false } } as Pod;
  const left = () => readdirSync(lab.dataDir).filter((name) => name.startsWith('user-namespace-'));
  for (const last of ['sh', 'mount']) {
    const dies = () => Promise.reject(lost);
    const check: Executor['check'] = (command, ...rest) => (command === last ? dies() : executor.check(command, ...rest));
    // In the first round a new executor takes over at once.
    const run: Executor['run'] = last === 'sh' ? (...words) => executor.run(...words) : dies;
    const dying = new UserNamespaceCheck({ run, check, detach: dies, close: dies }, lab.dataDir);
    assert.is(await dying.refusal(pod).catch((error) => error), lost);
  }
  assert.is(left().length, 1);
  const next = new UserNamespaceCheck(executor, lab.dataDir);
  assert.equal(await Promise.all([next.refusal(pod), next.refusal(pod)]), [undefined, undefined]);
  assert.equal(left(), []);
});

test('a host without support reports the reason, and the attempt is cleaned up', async () => {
  assert.is(await whyNoUserNamespaces(lab.executor, lab.dataDir), undefined);
  const { executor } = lab;
  // Provokes the kernel's error for disabled namespaces by running as a user who may not create any.
  // That user may be unable to read the checkout, so it gets the program's text.
  const inline = ([program, ...args]: readonly string[]) => ['-e', programText(program!), ...args];
  const poor: Executor = {
    run: (...words) => executor.run(...words),
    check: (command, args, options) =>
      command === 'perl'
        ? executor.check('setpriv', ['--bounding-set=-all', '--inh-caps=-all', '--reuid=65534', 'perl', ...inline(args)])
        : executor.check(command, args, options),
    detach: (...words) => executor.detach(...words),
    close: () => executor.close(),
  };
  assert.match((await whyNoUserNamespaces(poor, lab.dataDir)) ?? '', /(_map|mount).*(permitted|denied)/);
  const pod = { spec: { hostUsers: false } } as Pod;
  const refusal = await new UserNamespaceCheck(poor, lab.dataDir).refusal(pod);
  assert.is(refusal?.reason, 'UnsupportedOption');
  assert.match(refusal?.message ?? '', /^spec.hostUsers=false is not supported on this node: /);
  assert.is(await new UserNamespaceCheck(poor, lab.dataDir).refusal({ spec: {} } as Pod), undefined);
  assert.is(await new UserNamespaceCheck(executor, lab.dataDir).refusal(pod), undefined);
  assert.equal(
    mountsOf(lab.dataDir).filter((line) => line.includes('user-namespace-')),
    [],
  );
});

test.run();
