/**
 * Runs inside the VM: real containers on cgroup v2 only, and only what differs there. Prints one line per check, `ok   name` or
 * `FAIL name` followed by the reason; main.ts counts them.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import * as assert from 'uvu/assert';
import { createCgroups } from '../../../src/agent/cgroups/cgroups.ts';
import { cpuWeight } from '../../../src/agent/cgroups/cpu-weight.ts';
import { readSignals } from '../../../src/agent/eviction/linux/signals.ts';
import type { OciSpec } from '../../../src/agent/runtime/spec.ts';
import type { Summary } from '../../../src/host/linux/file-systems/usage-types.ts';
import { errorMessage } from '../../../src/lib/errors.ts';
import type { Container, Pod } from '../../../src/machinery/kinds/types.ts';
import { nodes, pods, runtimeClasses } from '../../../src/machinery/resources/resources.ts';
import { getText, Session } from '../../system/agent/support/agent-client.ts';
import { AgentLab, image, until } from '../../system/agent/support/agent-lab.ts';
import { confinesContainers } from './apparmor.ts';

// Nodes report their huge pages at startup.
writeFileSync('/sys/kernel/mm/hugepages/hugepages-2048kB/nr_hugepages', '8');
const lab = await AgentLab.open();
const root = join('/sys/fs/cgroup', lab.options.cgroupRoot);
const mi = 2 ** 20;

const shell = (script: string, resources: Container['resources'] = {}): Container => ({
  name: 'main',
  image,
  command: ['sh', '-c', script],
  resources,
});
const amounts = (cpu: string, memory: string) => ({ requests: { cpu, memory }, limits: { cpu, memory } });
const mainOf = (pod: Pod) => pod.status!.containerStatuses![0]!;
const idOf = (pod: Pod) => mainOf(pod).containerID!.slice('kontiki://'.length);
const dirOf = (pod: Pod) => join(root, 'pods', pod.status!.qosClass!.toLowerCase(), `pod${pod.metadata.uid}`);
const text = (...path: string[]) => readFileSync(join(...path), 'utf8').trim();
const podNamed = (name: string) => lab.api.get(pods, name, { namespace: 'default' });
const resize = (name: string, resources: object) =>
  lab.api.patch(
    pods,
    name,
    'strategic',
    { spec: { containers: [{ name: 'main', resources }] } },
    { namespace: 'default', subresource: 'resize' },
  );

async function exec(pod: string, script: string): Promise<string> {
  const query = ['sh', '-c', script].map((part) => `command=${encodeURIComponent(part)}`).join('&');
  const session = await Session.open(lab.options.agentSocket, `/exec/default/${pod}/main?${query}&stdout=true&stderr=true`);
  await session.ended;
  return session.stdout;
}

const checkpoint = () => getText(lab.options.agentSocket, '/checkpoint/default/written/main', 'POST');

/** The counter that the container of pod `written` keeps. */
const counted = (pod: Pod) => Number(text(lab.images.writableLayer(idOf(pod)), 'count'));

/** Checks that the same container keeps counting, reaches others, and has no checkpoint leftovers. */
async function goesOn(pod: Pod): Promise<void> {
  const before = counted(pod);
  await until('it counts on', () => counted(pod) > before);
  await until('it has a network', async () => (await exec('written', 'ping -c 1 127.0.0.1')).includes(' 0% packet loss'));
  assert.is(idOf(await podNamed('written')), idOf(pod));
  const bundle = join(lab.dataDir, 'pods', pod.metadata.uid!, '_run/main-0');
  assert.not(readdirSync(bundle).some((name) => name.startsWith('checkpoint-')));
}

/** One process that takes all memory, and another that would survive it. */
const hungry = "sh -c 'x=aaaaaaaaaaaaaaaa; while true; do x=$x$x; done'; exec sleep 1000";

/** Waits until the pod's container was OOM-killed at least once. */
async function killedForMemory(name: string): Promise<void> {
  const pod = await lab.podUntil(name, 'was killed', ({ containerStatuses }) => {
    const [status] = containerStatuses ?? [];
    return status?.state?.terminated ?? status?.lastState?.terminated;
  });
  const terminated = mainOf(pod).state?.terminated ?? mainOf(pod).lastState?.terminated;
  assert.equal([terminated?.reason, terminated?.exitCode], ['OOMKilled', 137], terminated?.message);
}

const checks: Record<string, () => Promise<void>> = {
  'the tree is of version 2, and hands its controllers down to pods': async () => {
    assert.is(lab.cgroups.version, 2);
    assert.not(readFileSync('/proc/self/mountinfo', 'utf8').includes(' - cgroup '));
    for (const dir of ['.', 'pods', 'pods/guaranteed', 'pods/burstable', 'pods/besteffort']) {
      const given = text(root, dir, 'cgroup.subtree_control').split(' ');
      for (const controller of ['cpu', 'memory', 'pids']) assert.ok(given.includes(controller), `${dir}: ${given}`);
    }
    assert.is(text(root, 'monitor/cgroup.subtree_control'), '', 'it holds processes');
  },

  'pods are in the cgroup of their class with their weights, quotas and limits': async () => {
    await Promise.all([
      lab.createPod('guaranteed', { containers: [shell('exec sleep 1000', amounts('200m', '64Mi'))] }),
      lab.createPod('burstable', { containers: [shell('exec sleep 1000', { requests: { cpu: '500m' } })] }),
      lab.createPod('besteffort', { containers: [shell('exec sleep 1000')] }),
    ]);
    const names = ['guaranteed', 'burstable', 'besteffort'];
    const [guaranteed, burstable, bestEffort] = (await Promise.all(names.map((name) => lab.running(name)))) as [Pod, Pod, Pod];
    assert.equal(
      [guaranteed, burstable, bestEffort].map(({ status }) => status?.qosClass),
      ['Guaranteed', 'Burstable', 'BestEffort'],
    );
    for (const dir of [dirOf(guaranteed), join(dirOf(guaranteed), idOf(guaranteed))]) {
      assert.is(text(dir, 'memory.max'), String(64 * mi));
      assert.is(text(dir, 'cpu.max'), '20000 100000');
      assert.is(text(dir, 'cpu.weight'), String(cpuWeight(204)));
    }
    assert.is(text(dirOf(guaranteed), idOf(guaranteed), 'memory.swap.max'), '0', 'no swap beside the limit');
    assert.is(text(dirOf(guaranteed), idOf(guaranteed), 'cgroup.procs').split('\n').length, 1);
    assert.is(text(dirOf(guaranteed), 'pids.max'), '32768');
    assert.is(text(dirOf(burstable), 'cpu.weight'), String(cpuWeight(512)));
    assert.equal([text(dirOf(burstable), 'memory.max'), text(dirOf(burstable), 'cpu.max')], ['max', 'max 100000']);
    assert.is(text(dirOf(bestEffort), 'cpu.weight'), '1');
    assert.is(text(root, 'pods/burstable/cpu.weight'), String(cpuWeight(512)), 'the class weighs as much as its pods');
  },

  'AppArmor confines containers, which are served, probed, entered and stopped all the same': () => confinesContainers(lab),

  'a new agent finds the pods and their weights': async () => {
    const again = await createCgroups({ root: lab.options.cgroupRoot });
    assert.is((await again.list()).length, 3);
    assert.is(text(root, 'pods/burstable/cpu.weight'), String(cpuWeight(512)));
  },

  'the pods have a common memory limit, not below their usage, and weigh less than the monitors': async () => {
    assert.equal([await lab.cgroups.limitPods(4_096), text(root, 'pods/memory.max')], [false, 'max']);
    assert.equal([await lab.cgroups.limitPods(4_096 * mi), text(root, 'pods/memory.max')], [true, String(4_096 * mi)]);
    assert.ok(Number(text(root, 'monitor/cpu.weight')) > Number(text(root, 'pods/cpu.weight')));
  },

  'a command runs in the container, sees its limits, is held to its quota, and can neither change limits nor open devices':
    async () => {
      const terminal = 'busybox mknod /tmp/terminal c 4 64 && (: < /tmp/terminal) 2>/dev/null || echo no terminal';
      const nothing = 'busybox mknod /tmp/nothing c 1 3 && (: < /tmp/nothing) && echo nothing opened';
      const limit = 'cat /sys/fs/cgroup/memory.max; (echo 1 > /sys/fs/cgroup/memory.max) 2>/dev/null || echo no change';
      const busy = 'until grep -q "nr_throttled [1-9]" /sys/fs/cgroup/cpu.stat; do :; done; echo held back';
      const output = await exec('guaranteed', `${limit}; ${terminal}; ${nothing}; ${busy}`);
      assert.is(output, `${64 * mi}\nno change\nno terminal\nnothing opened\nheld back\n`);
    },

  'usage and what is left of memory are reported': async () => {
    const pod = await podNamed('guaranteed');
    const before = (await lab.cgroups.containerMemory(pod.metadata.uid!, idOf(pod)))!;
    await exec('guaranteed', 'dd if=/dev/zero of=/dev/shm/held bs=1048576 count=24 2>/dev/null');
    const held = (await lab.cgroups.containerMemory(pod.metadata.uid!, idOf(pod)))! - before;
    assert.ok(held >= 22 * mi && held < 40 * mi, `what evictions go by grew by ${held}`);
    assert.is(await lab.cgroups.podProcesses(pod.metadata.uid!), 1);
    const summary = await until('the summary has what was written', async () => {
      const response = JSON.parse((await getText(lab.options.agentSocket, '/stats/summary')).text) as Summary;
      const found = response.pods.find(({ podRef }) => podRef.name === 'guaranteed');
      return (found?.containers[0]?.memory?.workingSetBytes ?? 0) >= 22 * mi ? response : undefined;
    });
    const stats = summary.pods.find(({ podRef }) => podRef.name === 'guaranteed')!;
    const container = stats.containers[0]!;
    assert.ok(container.cpu!.usageCoreNanoSeconds > 0);
    assert.is(container.memory!.availableBytes, 64 * mi - container.memory!.workingSetBytes);
    // Not compared with the container's usage, which is read earlier: exited processes free memory in between.
    assert.ok(stats.memory!.usageBytes >= 22 * mi, `the pod uses ${stats.memory!.usageBytes}`);
    assert.ok(stats.process_stats!.process_count >= 1);
    const { text: metrics } = await getText(lab.options.agentSocket, '/metrics/cadvisor');
    for (const name of [
      'cpu_user_seconds_total',
      'cpu_cfs_periods_total',
      'memory_cache',
      'memory_max_usage_bytes',
      'processes',
    ]) {
      const line = new RegExp(
        `^container_${name}\\{container="${container.name}",.*,pod="guaranteed"\\} [\\d.]*[1-9][\\d.]*$`,
        'm',
      );
      assert.match(metrics, line);
    }
    assert.ok(summary.node.cpu.usageCoreNanoSeconds > 0 && summary.node.memory.workingSetBytes > 0);
    assert.equal(
      summary.node.systemContainers.map(({ name }) => name),
      ['pods', 'runtime'],
    );
    const left = (await readSignals(lab.dataDir))['memory.available']!;
    assert.ok(left.available > 0 && left.available < left.capacity);
  },

  'a memory limit below what is in use is refused, not answered by a kill': async () => {
    const before = await podNamed('guaranteed');
    await resize('guaranteed', amounts('200m', '16Mi'));
    const condition = ({ conditions }: NonNullable<Pod['status']>) =>
      conditions?.find(({ type, reason }) => type === 'PodResizeInProgress' && reason === 'Error');
    const pod = await lab.podUntil('guaranteed', 'is refused', condition);
    assert.match(
      condition(pod.status!)!.message!,
      /^cannot decrease memory limits: \[attempting to set pod memory limit \(16777216\) below current usage \(\d+\), attempting to set container "main" memory limit \(16777216\) below current usage \(\d+\)\]$/,
    );
    assert.is(text(dirOf(pod), idOf(pod), 'memory.max'), String(64 * mi));
    assert.equal([mainOf(pod).restartCount, idOf(pod)], [0, idOf(before)]);
  },

  'a container gets more and less while it runs': async () => {
    const before = await podNamed('guaranteed');
    for (const [cpu, memory, quota] of [
      ['500m', 128, '50000'],
      ['300m', 96, '30000'],
    ] as const) {
      await resize('guaranteed', amounts(cpu, `${memory}Mi`));
      const pod = await lab.podUntil('guaranteed', `has ${cpu}`, ({ containerStatuses, conditions }) => {
        const done = containerStatuses?.[0]?.resources?.limits?.cpu === cpu;
        return done && !conditions?.some(({ type }) => type.startsWith('PodResize'));
      });
      assert.equal([mainOf(pod).restartCount, idOf(pod)], [0, idOf(before)]);
      for (const dir of [dirOf(pod), join(dirOf(pod), idOf(pod))]) {
        assert.is(text(dir, 'cpu.max'), `${quota} 100000`);
        assert.is(text(dir, 'memory.max'), String(memory * mi));
        assert.is(text(dir, 'cpu.weight'), String(cpuWeight((Number.parseInt(cpu, 10) * 1024) / 1000)));
      }
    }
  },

  'huge pages belong to the pod that asks for them, and it gets no more of them': async () => {
    const of = (amount: string) => ({ memory: '16Mi', 'hugepages-2Mi': amount });
    const paged = (name: string, amount: string) =>
      lab.createPod(name, {
        volumes: [{ name: 'pages', emptyDir: { medium: 'HugePages' } }],
        containers: [
          {
            ...shell('exec sleep 1000', { requests: of(amount), limits: of(amount) }),
            volumeMounts: [{ name: 'pages', mountPath: '/pages' }],
          },
        ],
      });
    const node = await lab.api.get(nodes, lab.options.nodeName);
    assert.is(node.status?.allocatable?.['hugepages-2Mi'], '16Mi');
    await paged('paged', '4Mi');
    const pod = await lab.running('paged');
    assert.is(text(dirOf(pod), idOf(pod), 'hugetlb.2MB.max'), String(4 * mi));
    const other = await podNamed('burstable');
    assert.is(text(dirOf(other), idOf(other), 'hugetlb.2MB.max'), '0');
    const take = (file: string, amount: number) => `busybox fallocate -l ${amount * mi} /pages/${file} 2>/dev/null`;
    assert.is(await exec('paged', `${take('a', 4)} && echo had; ${take('b', 2)} || echo full`), 'had\nfull\n');
    await paged('more', '14Mi');
    const refused = await lab.podUntil('more', 'is refused', ({ phase }) => phase === 'Failed');
    assert.match(refused.status!.message!, /hugepages-2Mi, requested: 14680064, used: 4194304, capacity: 16777216$/);
    for (const name of ['paged', 'more']) await lab.deletePod(name);
  },

  'runc holds a container to its limits too, changes them, and reports its end': async () => {
    await lab.create(runtimeClasses, { metadata: { name: 'plain' }, handler: 'runc' });
    const spec = { runtimeClassName: 'plain', restartPolicy: 'Never' };
    await lab.createPod('runc', { ...spec, containers: [shell('exec sleep 1000', amounts('200m', '64Mi'))] });
    const pod = await lab.running('runc');
    const limits = () => ['memory.max', 'cpu.max', 'memory.oom.group'].map((file) => text(dirOf(pod), idOf(pod), file));
    assert.equal(limits(), [String(64 * mi), '20000 100000', '1']);
    assert.is(await exec('runc', 'cat /sys/fs/cgroup/memory.max'), `${64 * mi}\n`);
    await resize('runc', amounts('300m', '96Mi'));
    await until('it has more', () => limits().join() === [96 * mi, '30000 100000', 1].join());
    // Headroom for runc itself, which starts within the limit.
    await lab.createPod('runc-family', { ...spec, containers: [shell(hungry, { limits: { memory: '32Mi' } })] });
    await killedForMemory('runc-family');
    for (const name of ['runc', 'runc-family']) await lab.deletePod(name);
    await until('their cgroups have gone', () => !existsSync(dirOf(pod)));
  },

  'a container is written into an archive while it goes on, and goes on from there where it is restored': async () => {
    // The counter is only in its memory. The large file is for the next case.
    const holding = 'if [ -e /large ]; then exec 8< /large; rm /large; fi';
    const script = `exec 9> /lock; flock 9; n=0; while true; do n=$((n + 1)); echo $n > /count; ${holding}; sleep 0.1; done`;
    await lab.createPod('written', { runtimeClassName: 'plain', containers: [shell(script)] });
    const pod = await lab.running('written');
    await until('it counts', () => counted(pod) > 5);
    const { code, text: response } = await checkpoint();
    assert.is(code, 200, response);
    const [archive = ''] = (JSON.parse(response) as { items: string[] }).items;
    assert.match(archive, /\/checkpoints\/checkpoint-written_default-main-\d{4}-\d\d-\d\dT[^/]*\.tar$/);
    const modes = [archive, dirname(archive)].map((path) => (statSync(path).mode & 0o777).toString(8));
    assert.equal(modes, ['600', '700']);
    await goesOn(pod);

    const root = await lab.images.mountRoot('restored', (await lab.images.find(image))!);
    const dir = join(lab.dataDir, 'restored');
    mkdirSync(dir);
    await lab.executor.check('tar', ['--extract', '--file', archive, '--directory', dir]);
    await lab.executor.check('tar', ['--extract', '--file', join(dir, 'rootfs-diff.tar'), '--directory', root]);
    const written = Number(text(root, 'count'));
    const spec = JSON.parse(text(dir, 'spec.dump')) as OciSpec;
    spec.root.path = root;
    spec.linux.cgroupsPath = `${lab.options.cgroupRoot}/restored`;
    writeFileSync(join(dir, 'config.json'), JSON.stringify(spec));
    // The processes that it starts would keep stdout and stderr open.
    const quiet = '"$@" < /dev/null > said 2>&1 || { cat said >&2; exit 1; }';
    const restore =
      'runc --root state restore --detach --image-path checkpoint --tcp-established --ext-unix-sk --file-locks again';
    // CRIU would call iptables, which is not here.
    writeFileSync(join(dir, 'criu.conf'), 'network-lock nftables\n');
    const settings = { cwd: dir, env: { CRIU_CONFIG_FILE: 'criu.conf' } };
    await lab.executor.check('sh', ['-c', quiet, 'sh', ...restore.split(' ')], settings);
    await until('it counts on from there', () => Number(text(root, 'count')) > written);
    assert.ok(Number(text(root, 'count')) < counted(pod), 'the first one is ahead');
    await lab.executor.check('runc', ['--root', 'state', 'delete', '--force', 'again'], { cwd: dir });
    await lab.images.removeRoot('restored');
  },

  'a checkpoint that fails, or loses its asker, leaves no file, and a container that runs and has its network': async () => {
    const pod = await podNamed('written');
    const pid = text(lab.dataDir, 'pods', pod.metadata.uid!, '_run/main-0/pidfile');
    const tables = () => lab.executor.check('nsenter', [`--net=/proc/${pid}/ns/net`, 'nft', 'list', 'tables']);
    const archives = readdirSync(join(lab.dataDir, 'checkpoints'));
    const fails = async (pending: ReturnType<typeof checkpoint>, why: RegExp) => {
      const { code, text: response } = await pending;
      assert.is(code, 500, response);
      assert.ok(why.test(response), response);
      await goesOn(pod);
      assert.is(await tables(), '');
      assert.equal(readdirSync(join(lab.dataDir, 'checkpoints')), archives);
    };

    const orphaned = checkpoint();
    await until('its network is stopped', async () => (await tables()).includes('CRIU'));
    process.kill(lab.executor.pid!, 'SIGKILL');
    await fails(orphaned, /failed \(the executor process exited/);

    await exec('written', 'dd if=/dev/zero of=/new bs=1048576 count=2 2> /dev/null; mv /new /large');
    await until('it holds a deleted file', () => !existsSync(join(lab.images.writableLayer(idOf(pod)), 'large')));
    await fails(checkpoint(), /failed \(Can't dump ghost file/);
    await lab.deletePod('written');
  },

  'a container ends as a whole, OOMKilled with 137, when one of its processes takes too much memory': async () => {
    const containers = [shell(hungry, { limits: { memory: '32Mi' } })];
    await lab.createPod('family', { restartPolicy: 'Never', containers });
    await killedForMemory('family');
  },

  'a container gets a CPU that no other may use, until the configuration changes': async () => {
    const cpusOf = async (pod: string) => (await exec(pod, 'grep Cpus_allowed_list /proc/self/status')).split(':')[1]!.trim();
    const restartWith = async (cpuManager: 'none' | 'static') => {
      await lab.stopAgent();
      lab.options.cpuManager = cpuManager;
      await lab.startAgent();
    };
    await restartWith('static');
    await lab.createPod('own', { containers: [shell('exec sleep 1000', amounts('1', '32Mi'))] });
    await lab.running('own');
    assert.equal([await cpusOf('own'), await cpusOf('burstable')], ['1', '0']);
    await restartWith('none');
    assert.equal([await cpusOf('own'), await cpusOf('burstable')], ['0-1', '0-1']);
    await lab.deletePod('own');
  },

  'nothing of a pod is left when it has gone': async () => {
    const all = (await lab.api.list(pods)).items.filter(({ metadata }) => metadata.name !== 'own');
    assert.is(all.length, 4);
    for (const { metadata } of all) await lab.deletePod(metadata.name);
    await until('their cgroups have gone', () => all.every((pod) => !existsSync(dirOf(pod))));
    const left = (name: string) =>
      readdirSync(join(root, 'pods', name), { withFileTypes: true }).filter((one) => one.isDirectory());
    assert.equal(['guaranteed', 'burstable', 'besteffort'].flatMap(left), []);
    await until('their class weighs nothing', () => text(root, 'pods/burstable/cpu.weight') === '1');
  },

  'nothing of the agent is left when it has gone': async () => {
    await lab.close();
    assert.not(existsSync(root));
  },
};

let failed = 0;
for (const [name, check] of Object.entries(checks)) {
  const startedMs = performance.now();
  try {
    await check();
    console.log(`ok   ${name} (${((performance.now() - startedMs) / 1000).toFixed(1)} s)`);
  } catch (error) {
    failed++;
    const details = (error as { details?: string }).details ?? '';
    console.log(`FAIL ${name}\n     ${errorMessage(error)}\n${details}`);
  }
}
process.exit(failed === 0 ? 0 : 1);
