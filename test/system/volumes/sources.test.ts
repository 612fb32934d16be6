/** Volumes and mounts in real containers: hostPath types, permissions, subPaths, propagation, rejections. */
import { execFileSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { emptyDirVolumes } from '../../../src/agent/volumes/types/empty-dir.ts';
import type { Pod, PodSpec, Volume } from '../../../src/machinery/kinds/types.ts';
import { configMaps, persistentVolumeClaims, persistentVolumes, secrets } from '../../../src/machinery/resources/resources.ts';
import { test } from '../../support/uvu.ts';
import { AgentLab, image, until } from '../agent/support/agent-lab.ts';
import { claimSpec, volumeSpec } from '../agent/support/bound-volumes.ts';

type Container = Partial<PodSpec['containers'][number]>;

const namespace = 'default';
let lab: AgentLab;
/** A host directory that is a shared mount of its own. */
let host: string;
test.before(async () => {
  lab = await AgentLab.open();
  host = mkdtempSync(join(tmpdir(), 'kontiki-volumes-'));
  execFileSync('mount', ['-t', 'tmpfs', 'tmpfs', host]);
  execFileSync('mount', ['--make-shared', host]);
});
test.after(async () => {
  await lab.close();
  execFileSync('umount', ['--recursive', host]);
  rmSync(host, { recursive: true });
});

const main = (container: Container = {}) => ({ name: 'main', image, command: ['sleep', '1000'], ...container });

const run = (pod: string, script: string, container?: string) => lab.shell(pod, script, container);

/** The message that explains why the pod's only volume failed to mount. */
async function failedMount(pod: string, volume: Volume): Promise<string> {
  await lab.createPod(pod, { volumes: [volume], containers: [main()] });
  const event = await until(`${pod} fails to mount`, () =>
    lab.events.find((candidate) => candidate.pod === pod && candidate.reason === 'FailedMount'),
  );
  await lab.deletePod(pod);
  return event.message.replace(`MountVolume.SetUp failed for volume "${volume.name}" : `, '');
}

const waitsFor = (name: string, reason: string): Promise<Pod> =>
  lab.podUntil(name, `waits: ${reason}`, ({ containerStatuses }) =>
    containerStatuses?.some(({ state }) => state?.waiting?.reason === reason),
  );

test('volumes without a plugin, and PVCs, are reported as by a kubelet without a client for the storage', async () => {
  const noPlugin = (name: string) => `failed to get Plugin from volumeSpec for volume "${name}" err=no volume plugin matched`;
  const claims: [name: string, status: object, message: string][] = [
    ['unbound', { phase: 'Pending' }, 'error processing PVC default/unbound: PVC is not bound'],
    ['bound', { phase: 'Bound' }, noPlugin('pv-volume')],
  ];
  for (const [name, status] of claims) {
    const claim = { metadata: { name, namespace }, spec: { ...claimSpec, volumeName: 'pv-volume' }, status };
    const { uid } = (await lab.create(persistentVolumeClaims, claim)).metadata;
    if (name !== 'bound') continue;
    const spec = { ...volumeSpec, claimRef: { namespace, name, uid }, rbd: { image: 'foo', monitors: ['10.16.154.78:6789'] } };
    await lab.create(persistentVolumes, { metadata: { name: 'pv-volume' }, spec });
  }
  const missing = 'failed to fetch PVC from API server: persistentvolumeclaims "missing" not found';
  const messages = await Promise.all([
    failedMount('ceph', { name: 'v', rbd: { image: 'foo', monitors: ['10.16.154.78:6789'] } }),
    ...[...claims, ['missing']].map(([name]) =>
      failedMount(`claims-${name}`, { name: 'v', persistentVolumeClaim: { claimName: name as string } }),
    ),
  ]);
  const whys = [noPlugin('v'), ...claims.map(([, , why]) => why), `error processing PVC default/missing: ${missing}`];
  const what = 'Unable to attach or mount volumes: unmounted volumes=[v], unattached volumes=[], failed to process volumes=[v]';
  assert.equal(
    messages,
    whys.map((why) => `${what}: ${why}`),
  );
});

test('a hostPath must match its type, and is created if the type requests it', async () => {
  const path = (name: string) => join(host, name);
  mkdirSync(path('folder'));
  writeFileSync(path('file'), 'content');
  symlinkSync(path('file'), path('link'));
  const types: [name: string, type: string, message: string][] = [
    ['absent', 'Directory', 'hostPath type check failed: PATH is not a directory'],
    ['file', 'Directory', 'hostPath type check failed: PATH is not a directory'],
    ['file', 'DirectoryOrCreate', 'hostPath type check failed: PATH is not a directory'],
    ['folder', 'File', 'hostPath type check failed: PATH is not a file'],
    ['folder', 'FileOrCreate', 'hostPath type check failed: PATH is not a file'],
    ['absent/file', 'FileOrCreate', 'open PATH: no such file or directory'],
    ['file', 'Socket', 'hostPath type check failed: PATH is not a socket file'],
    ['file', 'CharDevice', 'hostPath type check failed: PATH is not a character device'],
    ['file', 'BlockDevice', 'hostPath type check failed: PATH is not a block device'],
  ];
  const failures = types.map(async ([name, type, message], at) => {
    const failure = await failedMount(`type-${at}`, { name: 'host', hostPath: { path: path(name), type } });
    assert.is(failure, message.replace('PATH', path(name)));
  });
  const good: [name: string, path: string, type: string][] = [
    ['folder', path('folder'), 'Directory'],
    ['file', path('link'), 'File'],
    ['socket', lab.options.agentSocket, 'Socket'],
    ['device', '/dev/zero', 'CharDevice'],
    ['made', path('made/deep'), 'DirectoryOrCreate'],
    ['plain', path('plain'), ''],
    ['new', path('new'), 'FileOrCreate'],
  ];
  await lab.createPod('types', {
    volumes: good.map(([name, where, type]) => ({ name, hostPath: { path: where, type } })),
    containers: [main({ volumeMounts: good.map(([name]) => ({ name, mountPath: `/host/${name}` })) })],
  });
  await Promise.all([lab.running('types'), ...failures]);
  const script = 'cd /host; stat -c "%n %F" *; cat file; echo more > new';
  assert.is(
    await run('types', script),
    'device character special file\nfile regular file\nfolder directory\nmade directory\nnew regular empty file\nplain directory\nsocket socket\ncontent',
  );
  assert.is(statSync(path('new')).size, 5);
  assert.not(existsSync(path('absent')));
});

test('what a volume must hold and does not is waited for; what is optional comes when it is there', async () => {
  await lab.create(configMaps, { metadata: { name: 'has', namespace }, data: { a: 'A' }, binaryData: { b: 'AAE=' } });
  await lab.create(secrets, { metadata: { name: 'has', namespace }, immutable: true, data: { s: 'cw==' } });
  const items = [{ key: 'none', path: 'none' }];
  const sources: [Volume, string][] = [
    [{ name: 'v', configMap: { name: 'none' } }, 'configmap "none" not found'],
    [{ name: 'v', secret: { secretName: 'none' } }, 'secret "none" not found'],
    [{ name: 'v', configMap: { name: 'has', items } }, 'configmap references non-existent config key: none'],
    [{ name: 'v', secret: { secretName: 'has', items } }, 'references non-existent secret key: none'],
    [
      { name: 'v', projected: { sources: [{ clusterTrustBundle: { name: 'ca', path: 'ca.pem' } }] } },
      'clustertrustbundle "ca" not found',
    ],
    [
      { name: 'v', projected: { sources: [{ clusterTrustBundle: { signerName: 'a.b/c', path: 'ca.pem' } }] } },
      'clustertrustbundle with signer "a.b/c" matching the labelSelector not found',
    ],
  ];
  const failures = sources.map(async ([volume, message], at) => assert.is(await failedMount(`lacks-${at}`, volume), message));
  await lab.createPod('optional', {
    securityContext: { fsGroup: 9 },
    volumes: [
      { name: 'late', configMap: { name: 'late', optional: true } },
      {
        name: 'all',
        projected: {
          defaultMode: 0o440,
          sources: [
            { configMap: { name: 'has', items: [{ key: 'b', path: 'deep/b', mode: 0o600 }] } },
            { secret: { name: 'has' } },
            { secret: { name: 'late', optional: true } },
            { clusterTrustBundle: { name: 'ca', path: 'ca.pem', optional: true } },
          ],
        },
      },
    ],
    containers: [
      main({
        volumeMounts: [
          { name: 'late', mountPath: '/late' },
          { name: 'all', mountPath: '/all' },
        ],
        securityContext: { runAsUser: 7, runAsGroup: 8 },
      }),
    ],
  });
  await Promise.all([lab.running('optional'), ...failures]);
  assert.is(
    await run('optional', 'ls /late; cd /all; stat -L -c "%n %a %g" . deep deep/b s ca.pem; cat s ca.pem'),
    '. 2755 9\ndeep 2755 9\ndeep/b 640 9\ns 440 9\nca.pem 440 9\ns',
  );
  await lab.create(configMaps, { metadata: { name: 'late', namespace }, data: { now: 'here' } });
  await until('it comes', async () => (await run('optional', 'cat /late/now')) === 'here');
});

test('write access to a volume extends to its subPaths; subPaths expand variables, and may be files', async () => {
  mkdirSync(join(host, 'parts'));
  writeFileSync(join(host, 'parts', 'one'), 'single');
  const env = [{ name: 'POD', valueFrom: { fieldRef: { fieldPath: 'metadata.name' } } }];
  const volumes: Volume[] = [
    { name: 'data', emptyDir: {} },
    { name: 'host', hostPath: { path: join(host, 'parts') } },
  ];
  const securityContext = { runAsUser: 7, runAsGroup: 8 };
  await lab.createPod('parts', {
    volumes,
    containers: [
      main({
        env,
        securityContext,
        volumeMounts: [
          { name: 'data', mountPath: '/named', subPathExpr: 'of/$(POD)' },
          { name: 'host', mountPath: '/etc/one', subPath: 'one' },
        ],
      }),
      { ...main(), name: 'whole', volumeMounts: [{ name: 'data', mountPath: '/data' }] },
    ],
  });
  await lab.createPod('unnamed', {
    volumes,
    containers: [main({ volumeMounts: [{ name: 'data', mountPath: '/d', subPathExpr: 'x/$(NONE)' }] })],
  });
  await lab.createPod('absolute', {
    volumes,
    containers: [
      main({ env: [{ name: 'AT', value: '/etc' }], volumeMounts: [{ name: 'data', mountPath: '/d', subPathExpr: '$(AT)' }] }),
    ],
  });
  await lab.running('parts');
  assert.is(await run('parts', 'echo mine > /named/file; cat /etc/one'), 'single');
  assert.is(await run('parts', 'cat /data/of/parts/file; stat -c %a:%u /data/of/parts', 'whole'), 'mine\n777:0\n');
  const messageOf = (pod: Pod) => pod.status?.containerStatuses?.[0]?.state?.waiting?.message;
  assert.is(messageOf(await waitsFor('unnamed', 'CreateContainerConfigError')), 'missing value for "NONE"');
  assert.is(
    messageOf(await waitsFor('absolute', 'CreateContainerConfigError')),
    'error SubPath `/etc` must not be an absolute path',
  );
});

test('symlinks that a container plants let no subPath escape its volume', async () => {
  const script =
    'mkdir -p /data/real; echo in > /data/real/f; ln -s real /data/good; ln -s /etc /data/out; ln -s ../../.. /data/up; ln -s /nowhere/x /data/none';
  const volumeMounts = [{ name: 'data', mountPath: '/data' }];
  await lab.createPod('planted', {
    volumes: [{ name: 'data', emptyDir: {} }],
    initContainers: [{ ...main({ command: ['sh', '-c', script] }), name: 'plant', volumeMounts }],
    containers: [
      main({ volumeMounts: [{ name: 'data', mountPath: '/part', subPath: 'good' }] }),
      ...['out', 'up', 'out/new', 'none'].map((subPath, at) => ({
        ...main(),
        name: `bad-${at}`,
        volumeMounts: [{ name: 'data', mountPath: '/part', subPath }],
      })),
    ],
  });
  const pod = await lab.podUntil('planted', 'has all it can', ({ containerStatuses }) => {
    const isBad = ({ name }: { name: string }) => name.startsWith('bad-');
    const good = containerStatuses?.find((status) => !isBad(status));
    return (
      good?.state?.running &&
      containerStatuses?.filter(isBad).every(({ state }) => state?.waiting?.reason === 'CreateContainerConfigError')
    );
  });
  assert.is(await run('planted', 'cat /part/f'), 'in\n');
  const messages = pod.status!.containerStatuses!.flatMap(({ state }) => state?.waiting?.message ?? []);
  // The same message for each: the reason would reveal what the host has at the symlink's target.
  const refusals = [0, 1, 2, 3].map((at) => `failed to prepare subPath for volumeMount "data" of container "bad-${at}"`);
  assert.equal(messages.sort(), refusals);
  assert.not(existsSync('/etc/new'));
});

test('read-only is read-only, below it too where that is asked for', async () => {
  const tree = join(host, 'tree');
  mkdirSync(join(tree, 'below'), { recursive: true });
  execFileSync('mount', ['-t', 'tmpfs', 'tmpfs', join(tree, 'below')]);
  const modes = ['Disabled', 'IfPossible', 'Enabled'];
  await lab.createPod('readers', {
    volumes: [{ name: 'tree', hostPath: { path: tree } }],
    containers: [
      main({
        volumeMounts: modes.map((recursiveReadOnly) => ({
          name: 'tree',
          mountPath: `/${recursiveReadOnly}`,
          readOnly: true,
          recursiveReadOnly,
        })),
      }),
    ],
  });
  const pod = await lab.running('readers');
  const script =
    'for m in Disabled IfPossible Enabled; do touch /$m/x || echo; touch /$m/below/$m || echo; done 2>/dev/null; ls /Enabled/below';
  assert.is(await run('readers', script), '\n\n\n\n\nDisabled\n');
  assert.equal(
    pod.status?.containerStatuses?.[0]?.volumeMounts?.map(({ recursiveReadOnly }) => recursiveReadOnly),
    ['Disabled', 'Enabled', 'Enabled'],
  );
});

test('mounts made later are seen on the other side only where that is asked for', async () => {
  const shared = join(host, 'shared');
  for (const name of ['before', 'from-machine', 'from-pod']) mkdirSync(join(shared, name), { recursive: true });
  const modes = ['None', 'HostToContainer', 'Bidirectional'];
  await lab.createPod('propagation', {
    volumes: [{ name: 'shared', hostPath: { path: shared } }],
    containers: modes.map((mountPropagation) => ({
      ...main({ securityContext: { privileged: true } }),
      name: mountPropagation.toLowerCase(),
      volumeMounts: [{ name: 'shared', mountPath: '/shared', mountPropagation }],
    })),
  });
  await lab.running('propagation');
  execFileSync('mount', ['-t', 'tmpfs', 'tmpfs', join(shared, 'from-machine')]);
  writeFileSync(join(shared, 'from-machine', 'seen'), '');
  for (const mode of modes) {
    const name = mode.toLowerCase();
    assert.is(await run('propagation', 'ls /shared/from-machine', name), mode === 'None' ? '' : 'seen\n', mode);
    const out = await run('propagation', `mount -t tmpfs t /shared/from-pod && touch /shared/from-pod/${name}`, name);
    assert.is(out, '');
    assert.equal(readdirSync(join(shared, 'from-pod')), mode === 'Bidirectional' ? [name] : [], mode);
  }
});

test('propagation that the mount on the host does not allow is reported', async () => {
  const script = `mkdir peer slave private; ln -s private to-private
    mount -t tmpfs --make-shared tmpfs peer; mount --bind --make-slave peer slave; mount -t tmpfs --make-private tmpfs private`;
  execFileSync('sh', ['-ec', script], { cwd: host });
  const cases = [
    ['peer', 'Bidirectional', false],
    ['slave', 'HostToContainer', false],
    ['slave', 'Bidirectional', true],
    ['to-private', 'HostToContainer', true],
    ['private', 'None', false],
  ] as const;

  for (const [dir, mountPropagation, isReported] of cases) {
    const name = `${dir}-${mountPropagation.toLowerCase()}`;
    const volumeMounts = [{ name: 'data', mountPath: '/data', mountPropagation }];
    await lab.createPod(name, {
      volumes: [{ name: 'data', hostPath: { path: join(host, dir) } }],
      containers: [main({ securityContext: { privileged: true }, volumeMounts })],
    });
    await lab.running(name);
    assert.is(
      lab.events.some(({ pod, reason }) => pod === name && reason === 'MountNotShared'),
      isReported,
      name,
    );
  }
});

test('an empty volume whose making broke off is made whole: all may write, and files get the group', async () => {
  const { setUp } = emptyDirVolumes({ executor: lab.executor });
  for (const medium of ['', 'Memory']) {
    const dir = join(host, `empty${medium}`);
    const make = (fsGroup: number) => {
      const spec = { containers: [], securityContext: { fsGroup } };
      const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'p' }, spec };
      const isMounted = readFileSync('/proc/self/mountinfo', 'utf8').includes(` ${dir} `);
      return setUp({ volume: { name: 'v', emptyDir: { medium } }, pod, dir, isMounted }, AbortSignal.timeout(240_000));
    };
    // No group has this id, so a step fails.
    await make(2 ** 33).then(
      () => assert.unreachable(),
      () => undefined,
    );
    await make(2000);
    const { mode, gid } = statSync(dir);
    assert.equal([mode & 0o7777, gid], [medium ? 0o3777 : 0o2777, 2000], medium);
  }
});

test('a volume in memory is no larger than the memory of the pod', async () => {
  await lab.createPod('memory', {
    volumes: [
      { name: 'all', emptyDir: { medium: 'Memory' } },
      { name: 'less', emptyDir: { medium: 'Memory', sizeLimit: '1Mi' } },
      { name: 'more', emptyDir: { medium: 'Memory', sizeLimit: '1Gi' } },
    ],
    containers: [
      main({
        resources: { limits: { memory: '64Mi' } },
        volumeMounts: ['all', 'less', 'more'].map((name) => ({ name, mountPath: `/${name}` })),
      }),
    ],
  });
  await lab.running('memory');
  const script = 'grep -E " /(all|less|more) " /proc/mounts | sed "s/.* \\(.[a-z]*\\) tmpfs .*size=\\([0-9a-z]*\\).*/\\1 \\2/"';
  assert.is(await run('memory', script), '/all 65536k\n/less 1024k\n/more 65536k\n');
});

test("the image's groups apply unless the pod allows only its own", async () => {
  const securityContext = { runAsUser: 101, supplementalGroups: [10] };
  await lab.createPod('merged', { securityContext, containers: [main()] });
  await lab.createPod('strict', {
    securityContext: { ...securityContext, supplementalGroupsPolicy: 'Strict' },
    containers: [main()],
  });
  const merged = await lab.running('merged');
  const strict = await lab.running('strict');
  assert.is(await run('merged', 'id -G'), '102 10 103\n');
  assert.is(await run('strict', 'id -G'), '102 10\n');
  const userOf = (pod: Pod) => pod.status?.containerStatuses?.[0]?.user?.linux;
  assert.equal(userOf(merged), { uid: 101, gid: 102, supplementalGroups: [10, 102, 103] });
  assert.equal(userOf(strict), { uid: 101, gid: 102, supplementalGroups: [10, 102] });
});

test.run();
