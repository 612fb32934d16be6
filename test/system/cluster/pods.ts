/** One pod's processes: streams, restarts, limits, termination, and adoption after a restart. */

import { spawn } from 'node:child_process';
import * as assert from 'uvu/assert';
import type { Container, Pod } from '../../../src/machinery/kinds/types.ts';
import { pods } from '../../../src/machinery/resources/resources.ts';
import { create, endPods, podsReady, when } from '../../support/api-objects.ts';
import { kubectlVersions, oldestAndNewest } from '../../support/kubectl-versions.ts';
import { execute, type Lab } from '../../support/lab.ts';
import type { AddTest } from './lanes.ts';

interface PodOptions {
  command: string;
  restartPolicy?: string;
  container?: Partial<Container>;
  spec?: Record<string, unknown>;
}

export const getPod = (lab: Lab, name: string): Promise<Pod> =>
  lab.request((client) => client.get(pods, name, { namespace: 'default' }));

export function runPod(lab: Lab, name: string, options: PodOptions): Promise<void> {
  const { command, restartPolicy = 'Always', container = {}, spec = {} } = options;
  const pod = {
    ...{ apiVersion: 'v1', kind: 'Pod', metadata: { name, labels: { test: name } } },
    spec: {
      restartPolicy,
      terminationGracePeriodSeconds: 1,
      containers: [{ name: 'main', image: 'busybox:1', command: ['sh', '-c', command], ...container }],
      ...spec,
    },
  };
  return create(lab, pod);
}

const phase = (lab: Lab, name: string, wanted: string) => when(lab, pods, name, (pod) => pod?.status?.phase === wanted);

export function addPodTests(test: AddTest, lab: Lab): void {
  test('logs: all, tail, follow, timestamps, and those of the previous container', async () => {
    await runPod(lab, 'talker', { command: 'echo start; for i in 1 2 3; do echo line $i; sleep 0.2; done; exit 3' });
    await when(lab, pods, 'talker', (pod) => (pod?.status?.containerStatuses?.[0]?.restartCount ?? 0) > 0);
    assert.match(await lab.ok(['logs', 'talker', '--previous']), /start\nline 1\nline 2\nline 3\n/);
    assert.match(await lab.ok(['logs', 'talker', '--previous', '--tail=1']), /^line 3\n$/);
    assert.match(await lab.ok(['logs', 'talker', '--previous', '--timestamps']), /^\d{4}-\d\d-\d\dT\S+Z start/);
    await endPods(lab, 'talker');
    await runPod(lab, 'counter', { command: 'for i in 1 2 3 4 5; do echo n$i; sleep 0.3; done', restartPolicy: 'Never' });
    await lab.eventually('logs to follow', async () => ((await lab.ok(['logs', 'counter'])).length > 0 ? true : undefined));
    assert.is(await lab.ok(['logs', '-f', 'counter']), 'n1\nn2\nn3\nn4\nn5\n');
    await phase(lab, 'counter', 'Succeeded');
    await endPods(lab, 'counter');
  });

  test('a crashing container restarts with growing backoff and reports it', async () => {
    await runPod(lab, 'crasher', { command: 'exit 7' });
    await when(lab, pods, 'crasher', (pod) => {
      const status = pod?.status?.containerStatuses?.[0];
      return status?.state?.waiting?.reason === 'CrashLoopBackOff' && status.lastState?.terminated?.exitCode === 7;
    });
    // It runs briefly between restarts.
    await lab.prints(/CrashLoopBackOff|Error/, ['get', 'pod', 'crasher']);
    await lab.eventually('the event', async () =>
      /Back-off restarting failed container/.test(await lab.ok(['describe', 'pod', 'crasher'])) ? true : undefined,
    );
    await lab.ok(['delete', 'pod', 'crasher', '--force', '--grace-period=0']);
  });

  test('kubectl debug adds a container that sees its target, and talks with it', async () => {
    await runPod(lab, 'debugged', { command: 'exec sleep 4321' });
    await podsReady(lab, 'debugged');
    const debug = ['debug', 'debugged', '--image=busybox:1', '--image-pull-policy=IfNotPresent', '--target=main'];
    await lab.ok([...debug, '--container=look', '--', 'cat', '/proc/1/cmdline'], { version: '1.33' });
    await lab.eventually('what it saw', async () =>
      /sleep.4321/.test(await lab.ok(['logs', 'debugged', '-c', 'look'])) ? true : undefined,
    );
    const talk = [...debug, '--container=talk', '-i', '--', 'sh', '-c', 'read word; echo got $word'];
    // attach returns soon after the end of its input, so a slow response is only in the log.
    await lab.ok(talk, { version: '1.33', input: 'xyz\n' });
    await lab.eventually(
      'its answer',
      async () => (await lab.ok(['logs', 'debugged', '-c', 'talk'])).includes('got xyz') || undefined,
    );
    await endPods(lab, 'debugged');
  });

  const shells = ['peer-1', 'peer-2', 'peer-3'].map((peer) => [`shell-${peer}`, peer] as const);

  test('exec carries output, exit code and standard input, on whichever node the pod runs', async () => {
    for (const [name, nodeName] of shells) await runPod(lab, name, { command: 'sleep 1000', spec: { nodeName } });
    for (const [name] of shells) {
      await podsReady(lab, name);
      const failed = await lab.kubectl(['exec', name, '--', 'sh', '-c', 'echo hello; echo bad >&2; exit 5']);
      assert.equal([failed.stdout, failed.code], ['hello\n', 5]);
      assert.match(failed.stderr, 'bad');
      assert.is(await lab.ok(['exec', '-i', name, '--', 'wc', '-c'], { input: 'x'.repeat(300_000) }), '300000\n');
    }
  });

  test('exec works for kubectl that speaks SPDY (1.27 to 1.29) and for those that speak WebSocket', async () => {
    for (const version of kubectlVersions()) {
      const command = ['exec', '-i', 'shell-peer-1', '--', 'sh', '-c', 'cat; exit 9'];
      const { code, stdout } = await lab.kubectl(command, { version, input: `from ${version}` });
      assert.equal([stdout, code], [`from ${version}`, 9]);
    }
  });

  test('exec with a terminal', async () => {
    const { dir } = lab;
    const session = spawn(
      'script',
      ['-qec', 'kubectl exec -it shell-peer-3 -- sh -c "tty; echo size: $(stty size); read x; echo got \\$x"', '/dev/null'],
      {
        env: { ...process.env, KUBECONFIG: `${dir}/kubeconfig` },
        stdio: ['pipe', 'pipe', 'inherit'],
      },
    );
    let seen = '';
    const code = await new Promise<number | null>((resolve, reject) => {
      session.stdout.on('data', (chunk) => {
        seen += chunk;
        if (seen.includes('size:') && !session.stdin.writableEnded) session.stdin.end('input\n');
      });
      session.on('error', reject);
      session.on('close', resolve);
    });
    assert.is(code, 0);
    assert.match(seen, '/dev/pts/');
    assert.match(seen, 'got input');
    await endPods(lab, ...shells.map(([name]) => name));
  });

  test('kubectl run attaches to a terminal-less container and removes it afterwards', async () => {
    const outcome = await lab.kubectl(
      [
        'run',
        '-i',
        '--image',
        'busybox:1',
        'dns-test',
        '--restart=Never',
        '--rm',
        '--',
        'sh',
        '-c',
        'read line; sleep 1; echo "heard $line"',
      ],
      { input: 'hello\n' },
    );
    assert.match(outcome.stdout, 'heard hello');
    assert.match((await lab.kubectl(['get', 'pod', 'dns-test'])).stderr, 'not found');
  });

  test('port-forward brings a whole answer and its end to every kubectl', async () => {
    await runPod(lab, 'served', {
      command: 'mkdir /www; echo page > /www/index.html; exec httpd -f -p 8080 -h /www',
      // kubectl exits if nothing listens yet.
      container: { readinessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 1, timeoutSeconds: 30 } },
    });
    await podsReady(lab, 'served');
    for (const version of [...oldestAndNewest(kubectlVersions()), '1.30']) {
      const forward = lab.start(['port-forward', 'pod/served', ':8080'], version);
      const announced = await forward.until('-> 8080');
      const port = /127\.0\.0\.1:(\d+) ->/.exec(announced)?.[1];
      // Finishes only once the server's close has been forwarded.
      const response = await execute('busybox', ['wget', '-q', '-O', '-', `http://127.0.0.1:${port}/`], { timeoutMs: 20_000 });
      assert.is(response.stdout, 'page\n', version);
      await forward.end();
    }
    await endPods(lab, 'served');
  });

  test('kubectl run with a terminal gives a shell and its exit code, and removes the pod', async () => {
    const command = 'kubectl run -i --tty --image busybox:1 tty-test --restart=Never --rm /bin/sh';
    const session = spawn('script', ['-qec', command, '/dev/null'], {
      env: { ...process.env, KUBECONFIG: `${lab.dir}/kubeconfig` },
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    let seen = '';
    let sent = false;
    const code = await new Promise<number | null>((resolve, reject) => {
      session.stdout.on('data', (chunk) => {
        seen += chunk;
        if (!sent && /# |press(ing)? enter/.test(seen)) {
          sent = true;
          session.stdin.write('echo sum $((40+2)); exit 3\n');
        }
      });
      session.on('error', reject);
      session.on('close', resolve);
    });
    assert.is(code, 3, seen);
    assert.match(seen, 'sum 42');
    assert.not.match(seen, "couldn't attach");
    assert.match((await lab.kubectl(['get', 'pod', 'tty-test'])).stderr, 'not found');
  });

  test('namespaces and limits are real: own processes, host name, memory', async () => {
    await runPod(lab, 'bounded', {
      command: 'sleep 1000',
      container: { resources: { requests: { cpu: '50m', memory: '16Mi' }, limits: { cpu: '100m', memory: '32Mi' } } },
    });
    await podsReady(lab, 'bounded');
    const [name, ...processes] = (await lab.ok(['exec', 'bounded', '--', 'sh', '-c', 'hostname; ps'])).trim().split('\n');
    assert.is(name, 'bounded');
    // The header line, the container's process, the shell and `ps`.
    assert.ok(processes.length <= 4, processes.join('\n'));
    const eaten = await lab.kubectl(['exec', 'bounded', '--', 'sh', '-c', 'x=a; while true; do x=$x$x; done']);
    assert.is.not(eaten.code, 0);
    assert.is((await getPod(lab, 'bounded')).status?.qosClass, 'Burstable');
    await endPods(lab, 'bounded');
  });

  test('a container that eats more memory than its limit is reported as OOMKilled', async () => {
    const container = { resources: { limits: { memory: '16Mi' } } };
    await runPod(lab, 'glutton', { command: 'x=aaaaaaaa; while true; do x=$x$x; done', restartPolicy: 'Never', container });
    await phase(lab, 'glutton', 'Failed');
    const terminated = (await getPod(lab, 'glutton')).status?.containerStatuses?.[0]?.state?.terminated;
    assert.is(terminated?.reason, 'OOMKilled');
    assert.is(terminated?.exitCode, 137);
    await endPods(lab, 'glutton');
  });

  test('termination is graceful: SIGTERM first, SIGKILL after the grace period', async () => {
    const spec = { terminationGracePeriodSeconds: 20 };
    const command = 'trap "echo bye; exit 0" TERM; echo up; while true; do sleep 0.1; done';
    await runPod(lab, 'polite', { command, spec });
    await podsReady(lab, 'polite');
    const logStream = lab.start(['logs', '-f', 'polite']);
    await logStream.until('up\n');
    await lab.ok(['delete', 'pod', 'polite']);
    await logStream.until('up\nbye\n');
    await runPod(lab, 'stubborn', {
      command: 'trap "" TERM; while true; do sleep 0.1; done',
      spec: { terminationGracePeriodSeconds: 1 },
    });
    await podsReady(lab, 'stubborn');
    await lab.ok(['delete', 'pod', 'stubborn', '--timeout=180s']);
  });

  test('init containers run in order before the others, which share volumes and the network', async () => {
    const image = 'busybox:1';
    const volumeMounts = [{ name: 'shared', mountPath: '/data' }];
    await runPod(lab, 'ordered', {
      command: 'cat /data/log; sleep 1000',
      container: { volumeMounts },
      spec: {
        volumes: [{ name: 'shared', emptyDir: {} }],
        initContainers: [
          { name: 'first', image, command: ['sh', '-c', 'echo one >> /data/log'], volumeMounts },
          { name: 'second', image, command: ['sh', '-c', 'echo two >> /data/log'], volumeMounts },
        ],
        containers: [
          { name: 'main', image, command: ['sh', '-c', 'cat /data/log; sleep 1000'], volumeMounts },
          { name: 'web', image, command: ['httpd', '-f', '-p', '8080', '-h', '/data'], volumeMounts },
        ],
      },
    });
    await podsReady(lab, 'ordered');
    // Containers are ready as soon as they have started.
    await lab.prints('one\ntwo\n', ['logs', 'ordered', '-c', 'main']);
    const request = ['exec', 'ordered', '-c', 'main', '--', 'wget', '-q', '-O', '-', 'http://127.0.0.1:8080/log'];
    await lab.prints('one\ntwo\n', request);
    await endPods(lab, 'ordered');
  });
}
