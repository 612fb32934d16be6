/** Environment, volumes and security of real containers. */
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { release, tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import type { PodSpec } from '../../../src/machinery/kinds/types.ts';
import { configMaps, secrets, tokenReviews } from '../../../src/machinery/resources/resources.ts';
import { test } from '../../support/uvu.ts';
import { getText } from './support/agent-client.ts';
import { AgentLab, image, until } from './support/agent-lab.ts';

let lab: AgentLab;
test.before(async () => {
  lab = await AgentLab.open();
});
test.after(() => lab.close());

type Container = Partial<PodSpec['containers'][number]>;

/** Runs a script to completion and returns its output. */
async function outputOf(name: string, script: string, container: Container = {}, spec: Partial<PodSpec> = {}): Promise<string> {
  const containers = [{ name: 'main', image, command: ['sh', '-c', script], ...container }];
  await lab.createPod(name, { restartPolicy: 'Never', ...spec, containers }, { labels: { app: 'x', tier: 'y' } });
  await lab.podUntil(name, 'ends', ({ phase }) => phase === 'Succeeded' || phase === 'Failed');
  return (await getText(lab.options.agentSocket, `/logs/default/${name}/main`)).text;
}

const run = (pod: string, script: string) => lab.shell(pod, script);

test('the environment comes from the image, objects, fields and resources, and is expanded', async () => {
  await lab.create(configMaps, {
    metadata: { name: 'settings', namespace: 'default' },
    data: { COLOR: 'blue', 'not-a.name': 'x' },
  });
  await lab.create(secrets, {
    metadata: { name: 'keys', namespace: 'default' },
    data: { token: Buffer.from('s3cret').toString('base64') },
  });
  const text = await outputOf('env', 'echo $FROM_IMAGE $P_COLOR $TOKEN $NAME $CPU "$GREETING" "$KEPT"', {
    envFrom: [{ prefix: 'P_', configMapRef: { name: 'settings' } }],
    resources: { limits: { cpu: '1500m' } },
    env: [
      { name: 'TOKEN', valueFrom: { secretKeyRef: { name: 'keys', key: 'token' } } },
      { name: 'NAME', valueFrom: { fieldRef: { fieldPath: 'metadata.name' } } },
      { name: 'CPU', valueFrom: { resourceFieldRef: { resource: 'limits.cpu' } } },
      { name: 'GREETING', value: 'hi $(NAME)' },
      { name: 'KEPT', value: '$$(NAME) $(UNKNOWN)' },
    ],
  });
  assert.is(text, 'yes blue s3cret env 2 hi env $(NAME) $(UNKNOWN)\n');
});

test('a variable has the bytes of its Secret, for commands that come later, too; a NUL is refused', async () => {
  const data = { bytes: '//5b', broken: 'YQBi' };
  await lab.create(secrets, { metadata: { name: 'binary', namespace: 'default' }, data });
  const variable = (key: string) => [{ name: 'K', valueFrom: { secretKeyRef: { name: 'binary', key } } }];
  const show = 'printf "%s" "$K" | busybox od -An -tx1';
  const command = ['sh', '-c', `${show} > /tmp/first; exec sleep 1000`];
  await lab.createPod('bytes', { containers: [{ name: 'main', image, command, env: variable('bytes') }] });
  await lab.createPod('broken', { containers: [{ name: 'main', image, env: variable('broken') }] });
  await lab.running('bytes');
  await until('it has written', async () => (await run('bytes', `cat /tmp/first; ${show}`)) === ' ff fe 5b\n ff fe 5b\n');
  const waiting = await lab.podUntil(
    'broken',
    'waits',
    ({ containerStatuses }) => containerStatuses?.[0]?.state?.waiting?.message,
  );
  const { reason, message } = waiting.status!.containerStatuses![0]!.state!.waiting!;
  assert.is(reason, 'CreateContainerConfigError');
  assert.match(message ?? '', /^key broken of Secret default\/binary contains a NUL byte/);
  assert.ok(lab.events.some((event) => event.pod === 'broken' && event.message === `Error: ${message}`));
});

test('variables come from a file that an init container wrote, and the host name from the pod alone', async () => {
  const write = 'echo "PLACE=\'by the sea\'" > /conf/env';
  const keySource = { volumeName: 'conf', path: 'env', key: 'PLACE' };
  const text = await outputOf(
    'from-file',
    'echo "$PLACE|$NONE"; hostname; ls /conf',
    {
      env: [
        { name: 'PLACE', valueFrom: { fileKeyRef: keySource } },
        { name: 'NONE', valueFrom: { fileKeyRef: { ...keySource, key: 'NONE', optional: true } } },
      ],
    },
    {
      hostnameOverride: 'db.example.com',
      volumes: [{ name: 'conf', emptyDir: {} }],
      initContainers: [
        { name: 'first', image, command: ['sh', '-c', write], volumeMounts: [{ name: 'conf', mountPath: '/conf' }] },
      ],
    },
  );
  assert.match(text, /^by the sea\|\ndb\.example\.com\nls: .*No such file/);
});

test('a missing ConfigMap is waited for', async () => {
  await lab.createPod('early', {
    containers: [{ name: 'main', image, command: ['sleep', '1000'], envFrom: [{ configMapRef: { name: 'later' } }] }],
  });
  const waiting = await lab.podUntil(
    'early',
    'waits',
    ({ containerStatuses }) => containerStatuses?.[0]?.state?.waiting?.reason === 'CreateContainerConfigError',
  );
  assert.is(waiting.status?.containerStatuses?.[0]?.state?.waiting?.message, 'configmap "later" not found');
  await lab.create(configMaps, { metadata: { name: 'later', namespace: 'default' }, data: { A: '1' } });
  const pod = await lab.running('early');
  assert.is(pod.status?.containerStatuses?.[0]?.restartCount, 0);
});

test('ConfigMap and Secret files track their objects; secrets never reach the disk', async () => {
  await lab.create(configMaps, { metadata: { name: 'pages', namespace: 'default' }, data: { index: 'one', extra: 'x' } });
  await lab.create(secrets, {
    metadata: { name: 'cert', namespace: 'default' },
    data: { key: Buffer.from('abc').toString('base64') },
  });
  await lab.createPod(
    'files',
    {
      volumes: [
        { name: 'pages', configMap: { name: 'pages' } },
        { name: 'cert', secret: { secretName: 'cert', defaultMode: 0o400 } },
        {
          name: 'all',
          projected: {
            sources: [
              { configMap: { name: 'pages', items: [{ key: 'index', path: 'deep/page' }] } },
              { downwardAPI: { items: [{ path: 'labels', fieldRef: { fieldPath: 'metadata.labels' } }] } },
            ],
          },
        },
      ],
      containers: [
        {
          name: 'main',
          image,
          command: ['sleep', '1000'],
          volumeMounts: [
            { name: 'pages', mountPath: '/pages' },
            { name: 'pages', mountPath: '/single', subPath: 'index' },
            { name: 'cert', mountPath: '/cert' },
            { name: 'all', mountPath: '/all' },
          ],
        },
      ],
    },
    { labels: { app: 'x' } },
  );
  await lab.running('files');
  assert.is(
    await run(
      'files',
      'cat /pages/index /single /cert/key /all/deep/page /all/labels; stat -L -c %a /cert/key; readlink /pages/index',
    ),
    'oneoneabconeapp="x"400\n..data/index\n',
  );
  assert.match(await run('files', 'echo no > /pages/index'), /Read-only file system/);
  assert.match(await run('files', 'grep " /cert " /proc/mounts'), /^tmpfs/);
  const hasNoswap = release().localeCompare('6.4', 'en', { numeric: true }) >= 0;
  assert.is((await run('files', 'grep " /cert " /proc/mounts')).includes('noswap'), hasNoswap);
  await lab.api.patch(configMaps, 'pages', 'merge', { data: { index: 'two', extra: null } }, { namespace: 'default' });
  await until('the new text', async () => (await run('files', 'cat /pages/index; ls /pages')) === 'twoindex\n');
  assert.is(await run('files', 'cat /single'), 'one');
});

test('a container restarts with the files of a ConfigMap that is gone', async () => {
  const of = { namespace: 'default' };
  await lab.create(configMaps, { metadata: { name: 'brief', ...of }, data: { text: 'still here' } });
  const command = ['sh', '-c', 'while [ ! -e /dev/shm/end ]; do sleep 0.05; done; rm /dev/shm/end'];
  await lab.createPod('survivor', {
    volumes: [{ name: 'brief', configMap: { name: 'brief' } }],
    containers: [{ name: 'main', image, command, volumeMounts: [{ name: 'brief', mountPath: '/brief' }] }],
  });
  await lab.running('survivor');
  await lab.api.delete(configMaps, 'brief', of);
  await run('survivor', 'touch /dev/shm/end');
  await lab.podUntil('survivor', 'has restarted', ({ containerStatuses: [main] = [] }) => main?.restartCount && main.ready);
  assert.is(await run('survivor', 'cat /brief/text'), 'still here');
});

test('a running container finds a new token in its volume before the old one ends', async () => {
  lab.nodeClient.tokenMs = 2_000;
  await lab.createPod('known', {
    securityContext: { runAsUser: 1234 },
    volumes: [{ name: 'account', projected: { sources: [{ serviceAccountToken: { path: 'token' } }] } }],
    containers: [{ name: 'main', image, command: ['sleep', '1000'], volumeMounts: [{ name: 'account', mountPath: '/account' }] }],
  });
  await lab.running('known');
  const seen = new Set<string>();
  await until('three tokens', async () => seen.add(await run('known', 'cat /account/token')).size === 3);
  for (const token of seen) {
    const { status } = await lab.api.create(tokenReviews, { metadata: {}, spec: { token } });
    assert.is(status?.user?.username, 'system:serviceaccount:default:default');
  }
  assert.is(await run('known', 'stat -Lc %a:%u /account/token'), '600:1234\n', 'of the one user of the pod alone');
  await lab.deletePod('known');
  lab.nodeClient.tokenMs = undefined;
});

test('a container gets no more than it was given', async () => {
  const text = await outputOf(
    'bounded',
    'pwd; grep NoNewPrivs /proc/self/status; cat /proc/self/oom_score_adj; wc -c < /proc/keys; grep -c " /proc/irq proc ro," /proc/mounts',
    { workingDir: '/tmp', securityContext: { allowPrivilegeEscalation: false } },
  );
  assert.is(text, '/tmp\nNoNewPrivs:\t1\n1000\n0\n1\n');
});

test('an emptyDir is shared by the containers of a pod, in memory with a limit if asked for', async () => {
  const volumeMounts = [
    { name: 'disk', mountPath: '/disk' },
    { name: 'memory', mountPath: '/memory' },
  ];
  await lab.createPod('shared', {
    volumes: [
      { name: 'disk', emptyDir: {} },
      { name: 'memory', emptyDir: { medium: 'Memory', sizeLimit: '1Mi' } },
    ],
    containers: [
      { name: 'main', image, command: ['sleep', '1000'], volumeMounts },
      { name: 'other', image, command: ['sh', '-c', 'echo from other > /disk/note; exec sleep 1000'], volumeMounts },
    ],
  });
  await lab.running('shared');
  await until('the note', async () => (await run('shared', 'cat /disk/note')) === 'from other\n');
  assert.match(await run('shared', 'dd if=/dev/zero of=/memory/big bs=1k count=2048'), /No space left on device/);
});

test('a subPath that escapes its volume through a symlink is rejected', async () => {
  const host = mkdtempSync(join(tmpdir(), 'kontiki-host-'));
  try {
    symlinkSync('/etc', join(host, 'escape'));
    writeFileSync(join(host, 'kept'), 'still here');
    const volumes = [{ name: 'host', hostPath: { path: host, type: 'Directory' } }];
    await lab.createPod('escapee', {
      volumes,
      containers: [
        { name: 'main', image, command: ['sleep', '1000'], volumeMounts: [{ name: 'host', mountPath: '/x', subPath: 'escape' }] },
      ],
    });
    const pod = await lab.podUntil(
      'escapee',
      'is refused',
      ({ containerStatuses }) => containerStatuses?.[0]?.state?.waiting?.reason === 'CreateContainerConfigError',
    );
    const message = 'failed to prepare subPath for volumeMount "host" of container "main"';
    assert.is(pod.status?.containerStatuses?.[0]?.state?.waiting?.message, message);
    assert.is(
      await outputOf('insider', 'cat /x/kept', { volumeMounts: [{ name: 'host', mountPath: '/x' }] }, { volumes }),
      'still here',
    );
  } finally {
    await lab.deletePod('escapee').catch(() => {});
    rmSync(host, { recursive: true });
  }
});

test('users and groups come from the pod or the image, and root can be forbidden', async () => {
  assert.is(
    await outputOf('named', 'id', { securityContext: { runAsUser: 101 } }),
    'uid=101(web) gid=102(web) groups=102(web),103(log)\n',
  );
  assert.is(
    await outputOf(
      'numbered',
      'id -u; id -G',
      {},
      { securityContext: { runAsUser: 7, runAsGroup: 8, fsGroup: 9, supplementalGroups: [10] } },
    ),
    '7\n8 9 10\n',
  );
  const home = { securityContext: { runAsUser: 7 } };
  assert.is(await outputOf('homeless', 'echo $HOME', home), '/\n');
  await lab.create(configMaps, {
    metadata: { name: 'users', namespace: 'default' },
    data: { passwd: 'app:x:7:7::/srv/app:/bin/sh\n' },
  });
  const users = { volumes: [{ name: 'users', configMap: { name: 'users' } }] };
  const volumeMounts = [{ name: 'users', mountPath: '/etc/passwd', subPath: 'passwd' }];
  assert.is(await outputOf('given-users', 'echo $HOME', { ...home, volumeMounts }, users), '/srv/app\n');
  await lab.createPod('rootless', {
    containers: [{ name: 'main', image, command: ['id'], securityContext: { runAsNonRoot: true } }],
  });
  const pod = await lab.podUntil(
    'rootless',
    'waits',
    ({ containerStatuses }) => containerStatuses?.[0]?.state?.waiting?.reason === 'CreateContainerConfigError',
  );
  const { uid } = pod.metadata;
  assert.is(
    pod.status?.containerStatuses?.[0]?.state?.waiting?.message,
    `container has runAsNonRoot and image will run as root (pod: "rootless_default(${uid})", container: main)`,
  );
});

test('the root can be read-only, capabilities are dropped and the kernel settings are out of reach', async () => {
  // The container monitor preserves order within one stream, not across two.
  const script =
    'exec 2>&1; touch /x; grep CapEff /proc/self/status; echo 1 > /proc/sys/kernel/panic; ls /sys/firmware | wc -l; mount -t tmpfs t /tmp';
  const text = await outputOf('locked', script, {
    securityContext: { readOnlyRootFilesystem: true, capabilities: { drop: ['ALL'], add: ['NET_BIND_SERVICE'] } },
  });
  assert.match(text, /touch: \/x: Read-only file system/);
  assert.match(text, /CapEff:\t0000000000000400\n/);
  assert.match(text, /can't create \/proc\/sys\/kernel\/panic: Read-only file system\n0\n/);
  assert.match(text, /permission denied|Operation not permitted/i);
});

test('the pod has its own host name, hosts file, shared memory and cgroup limits', async () => {
  const text = await outputOf(
    'self',
    'hostname; cat /etc/hostname; grep -c alias /etc/hosts; grep chosen /etc/hosts | cut -f2-; cat /proc/sys/net/ipv4/tcp_syncookies /proc/sys/kernel/shm_rmid_forced; cat /etc/resolv.conf',
    {},
    {
      securityContext: {
        sysctls: [
          { name: 'net/ipv4/tcp_syncookies', value: '2' },
          { name: 'kernel.shm_rmid_forced', value: '1' },
        ],
      },
      hostname: 'chosen',
      subdomain: 'web',
      setHostnameAsFQDN: true,
      hostAliases: [{ ip: '1.2.3.4', hostnames: ['alias'] }],
      dnsPolicy: 'None',
      dnsConfig: { nameservers: ['9.9.9.9'], searches: ['a.b'], options: [{ name: 'ndots', value: '2' }] },
    },
  );
  const full = 'chosen.web.default.svc.cluster.local';
  assert.is(text.split('nameserver')[0], `${full}\n${full}\n1\n${full}\tchosen\n2\n1\n`);
  assert.match(text, /nameserver 9\.9\.9\.9\nsearch a\.b\noptions ndots:2\n$/);
});

test("each new pod gets the DNS servers currently in the host's resolver file, except those on loopback", async () => {
  lab.options.resolvConf = join(lab.dataDir, 'resolv.conf');
  for (const server of ['10.1.2.3', '10.1.2.4']) {
    writeFileSync(lab.options.resolvConf, `nameserver 127.0.0.1\nnameserver ${server}\n`);
    assert.is(await outputOf(`asks-${server}`, 'cat /etc/resolv.conf', {}, { dnsPolicy: 'Default' }), `nameserver ${server}\n`);
  }
});

test("a privileged container sees the host's devices", async () => {
  assert.match(
    await outputOf('privileged', 'ls /dev/kmsg; mount -t tmpfs t /tmp && echo mounted', {
      securityContext: { privileged: true },
    }),
    /\/dev\/kmsg\nmounted\n/,
  );
});

test.run();
