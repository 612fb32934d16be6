/** The two nodes that are compared. Each has its own network namespace, with the same name, IP address and resolv.conf. */
import { spawn } from 'node:child_process';
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { writeImageArchive } from '../../../scripts/image-archive.ts';
import { readBoundingSet } from '../../../src/agent/runtime/capabilities.ts';
import { executable } from '../../../src/agent/runtime/executable.ts';
import { poll } from '../../../src/lib/async/poll.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { condaPrograms } from '../../support/conda.ts';
import { execute } from '../../support/lab.ts';
import { SoloNode } from '../../support/solo-node.ts';

export interface TestNode {
  /** A scratch directory that pods can mount. */
  dir: string;
  /** Throws kubectl's error output. */
  kubectl(...words: string[]): Promise<string>;
  /** The arguments of nsenter that run kubectl. */
  kubectlArgs: string[];
  /** The arguments of nsenter for the node's mount namespace, which other tests do not see. */
  mountArgs: string[];
  /** The same for its network namespace. */
  networkArg: string;
  close(): Promise<void>;
}

export interface NodeFiles {
  imageArchive: string;
  resolvConf: string;
}

/** The arguments of setpriv for a script that sources confine.sh. */
export const confined = '--pdeathsig=KILL unshare --net --mount --pid --mount-proc --kill-child'.split(' ');

const pauseImage = 'kontiki.test/pause:1';
/** Generous, for busy hosts. */
export const waitMs = 4 * 60_000;

/** False after a timeout. */
export async function eventually(holds: () => boolean): Promise<boolean> {
  return (await poll({ clock: systemClock, intervalMs: 200, timeoutMs: waitMs }, holds)) ?? false;
}

export async function startKontiki({ imageArchive, resolvConf }: NodeFiles): Promise<TestNode> {
  const program = resolve('kontiki');
  const script = join(import.meta.dirname, 'own-mounts.sh');
  const holder = spawn('unshare', ['--mount', 'bash', script, program], { cwd: tmpdir(), stdio: ['pipe', 'pipe', 'inherit'] });
  await once(holder.stdout, 'data', { signal: AbortSignal.timeout(waitMs) });
  const mountArgs = [`--mount=/proc/${holder.pid}/ns/mnt`];

  const node = new SoloNode(program, { resolvConf }, mountArgs);
  const close = () => node.close().finally(() => holder.stdin.end());
  try {
    await node.start();
    await node.kubectl('wait', '--for=create', 'node/solo', `--timeout=${waitMs}ms`);
    await node.kubectl('wait', '--for=condition=Ready', 'node/solo', `--timeout=${waitMs}ms`);
    const { code, stderr } = await node.kontiki('image', 'import', imageArchive);
    if (code !== 0) throw new Error(stderr);
    return {
      dir: node.dir,
      kubectl: (...words) => node.kubectl(...words),
      kubectlArgs: node.kubectlArgs,
      mountArgs,
      networkArg: node.network,
      close,
    };
  } catch (error) {
    await close();
    throw error;
  }
}

/** The kubelet, containerd and kube-apiserver. Outside their namespaces they have only a directory and a cgroup. */
export async function startKubernetes(files: NodeFiles): Promise<TestNode> {
  const programs = [
    join(await condaPrograms('kubernetes-node=1.34.3'), 'kubelet'),
    join(await condaPrograms('kubernetes-server=1.34.3'), 'kube-apiserver'),
    join(await condaPrograms('etcd=3.4.16'), 'etcd'),
  ];
  const dir = mkdtempSync(join(tmpdir(), 'ktk-kubelet-'));
  await writeKubernetesFiles(dir, files);
  const cgroups = createCgroups(basename(dir));

  const log = openSync(join(dir, 'output'), 'a');
  const script = join(import.meta.dirname, 'kubernetes-node.sh');
  const child = spawn('setpriv', [...confined, 'bash', script, ...programs], { cwd: dir, stdio: ['ignore', log, log] });
  const ended = once(child, 'exit');

  const namespaces = `/proc/${child.pid}/ns`;
  const mountArgs = [`--mount=${namespaces}/mnt`, `--pid=${namespaces}/pid_for_children`];
  const networkArg = `--net=${namespaces}/net`;
  const kubectlArgs = [networkArg, 'kubectl', `--kubeconfig=${dir}/kubeconfig`, `--cache-dir=${dir}/cache`];
  const kubectl = async (...words: string[]) => {
    const { code, stdout, stderr } = await execute('nsenter', [...kubectlArgs, ...words]);
    if (code !== 0) throw new Error(stderr);
    return stdout;
  };
  const close = async () => {
    child.kill('SIGKILL');
    await ended;
    for (const cgroup of cgroups) await removeCgroup(cgroup);
    rmSync(dir, { recursive: true, maxRetries: 5 });
  };

  try {
    await eventually(() => existsSync(join(dir, 'started')) || child.exitCode !== null);
    // kube-controller-manager would create these.
    await kubectl('create', 'serviceaccount', 'default');
    await kubectl('create', 'configmap', 'kube-root-ca.crt', `--from-file=ca.crt=${dir}/certificates/apiserver.crt`);
    await kubectl('wait', '--for=create', 'node/solo', `--timeout=${waitMs}ms`);
    return { dir, kubectl, kubectlArgs, mountArgs, networkArg, close };
  } catch (cause) {
    const output = readFileSync(join(dir, 'output'), 'utf8').slice(-3_000);
    await close();
    throw new Error(`Kubernetes did not start:\n${output}`, { cause });
  }
}

export async function writeKubernetesFiles(dir: string, { imageArchive, resolvConf }: NodeFiles): Promise<void> {
  const token = randomUUID();
  const cluster = { server: 'https://10.99.0.1:6443', 'certificate-authority': 'certificates/apiserver.crt' };
  const ipam = { type: 'host-local', subnet: '10.42.0.0/24' };
  const files = {
    tokens: `${token},admin,,system:masters\n`,
    signing: generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({ type: 'sec1', format: 'pem' }),
    kubeconfig: JSON.stringify({
      clusters: [{ name: 'solo', cluster }],
      users: [{ name: 'admin', user: { token } }],
      contexts: [{ name: 'solo', context: { cluster: 'solo', user: 'admin' } }],
      'current-context': 'solo',
    }),
    'kubelet.json': JSON.stringify(kubeletConfiguration(dir, resolvConf)),
    'containerd.toml': containerdConfiguration(dir, await readBoundingSet()),
    'cni/pods.conflist': JSON.stringify({ cniVersion: '0.4.0', name: 'pods', plugins: [{ type: 'ptp', ipam }] }),
    pause: executable('pause'),
  };
  mkdirSync(join(dir, 'cni'));
  for (const [name, content] of Object.entries(files)) writeFileSync(join(dir, name), content);

  copyFileSync(imageArchive, join(dir, 'observer.tar'));
  const pause = { from: join(dir, 'pause') };
  writeImageArchive(join(dir, 'pause.tar'), { reference: pauseImage, files: { pause }, entrypoint: ['/pause'] });
}

function kubeletConfiguration(dir: string, resolvConf: string): object {
  return {
    apiVersion: 'kubelet.config.k8s.io/v1beta1',
    kind: 'KubeletConfiguration',
    // Only its own network namespace reaches it.
    authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
    authorization: { mode: 'AlwaysAllow' },
    cgroupRoot: `/${basename(dir)}`,
    clusterDNS: ['10.43.0.10'],
    clusterDomain: 'cluster.local',
    resolvConf,
    seccompDefault: true,
    // It must fail rather than change a setting of the host.
    protectKernelDefaults: true,
    makeIPTablesUtilChains: false,
    volumePluginDir: join(dir, 'volume-plugins'),
    failSwapOn: false,
    imageGCHighThresholdPercent: 100,
    evictionHard: { 'memory.available': '1Mi' },
  };
}

function containerdConfiguration(dir: string, capabilities: ReadonlySet<string>): string {
  return `version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "${pauseImage}"
  restrict_oom_score_adj = ${!capabilities.has('CAP_SYS_RESOURCE')}
  # Its profile would stay loaded on the host.
  disable_apparmor = true
  # The defaults of containerd 2.
  enable_unprivileged_ports = true
  enable_unprivileged_icmp = true
  cni = { bin_dir = "/usr/lib/cni", conf_dir = "${dir}/cni" }
`;
}

function subdirectoriesOf(dir: string): string[] {
  const entries = readdirSync(dir, { withFileTypes: true });
  return entries.filter((entry) => entry.isDirectory()).map(({ name }) => join(dir, name));
}

/** Returns the cgroup's directory in each hierarchy. */
export function createCgroups(name: string): string[] {
  const root = '/sys/fs/cgroup';
  const hierarchies = existsSync(join(root, 'cgroup.controllers')) ? [root] : subdirectoriesOf(root);
  const cgroups = hierarchies.map((hierarchy) => join(hierarchy, name));
  for (const cgroup of cgroups) mkdirSync(cgroup);
  return cgroups;
}

export async function removeCgroup(dir: string): Promise<void> {
  for (const child of subdirectoriesOf(dir)) await removeCgroup(child);
  await eventually(() => readFileSync(join(dir, 'cgroup.procs'), 'utf8') === '');
  rmdirSync(dir);
}
