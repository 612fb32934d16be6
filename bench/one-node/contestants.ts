/** Starts Kontiki or Kubernetes in the working directory, with their defaults. Both authenticate the client by its certificate. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { parse } from 'yaml';
import { createHttpClient, type RemoteServer } from '../../src/machinery/client/http-client.ts';
import { condaPrograms } from '../../test/support/conda.ts';
import { writeKubernetesFiles } from '../../test/system/kubelet/nodes.ts';
import { testCa } from '../../test/unit/api/certificates.ts';
import type { Contestant } from './types.ts';
import { until } from './waiting.ts';

const url = 'https://127.0.0.1:6443';
const schedulerStartMs = 3_000;

const running = new Set<ChildProcess>();

export function launch(program: string, flags: string): ChildProcess {
  const log = openSync('output', 'a');
  const child = spawn(program, flags.split(/\s+/), { stdio: ['ignore', log, log] });
  running.add(child);
  return child.on('exit', () => running.delete(child));
}

async function kill(): Promise<void> {
  for (const child of running) child.kill('SIGKILL');
  await Promise.all([...running].map((child) => once(child, 'exit')));
}

async function readyServer(credentials: Omit<RemoteServer, 'url'>): Promise<RemoteServer> {
  const server = { url, ...credentials };
  const client = createHttpClient(server);
  await until(async () => text(await client.stream('GET', '/readyz')));
  client.close();
  return server;
}

export function prepareKontiki(launcher: string, config: object = {}): Contestant {
  const agent = { cgroupRoot: basename(process.cwd()) };
  writeFileSync('kontiki.yaml', JSON.stringify({ nodeName: 'solo', dataDir: resolve('data'), agent, ...config }));
  // An installed program does not look for changed sources either.
  process.env.KONTIKI_BUILT = '1';

  return {
    async start() {
      launch(launcher, 'up --config kontiki.yaml');

      const { clusters, users } = await until(() => parse(readFileSync('data/admin.kubeconfig', 'utf8')));
      const { user } = users[0];
      const ca = atob(clusters[0].cluster['certificate-authority-data']);
      return readyServer({ ca, cert: atob(user['client-certificate-data']), key: atob(user['client-key-data']) });
    },
    kill,
    importImage: (imageArchive) => void execFileSync(launcher, ['image', 'import', imageArchive, '--config', 'kontiki.yaml']),
  };
}

export async function kubernetesPrograms(): Promise<{ node: string; server: string; etcd: string }> {
  return {
    node: await condaPrograms('kubernetes-node=1.34.3'),
    server: await condaPrograms('kubernetes-server=1.34.3'),
    etcd: await condaPrograms('etcd=3.4.16'),
  };
}

/**
 * It has neither DNS nor a network daemon, and its certificates exist before it starts. `control-plane` starts only etcd,
 * kube-apiserver and kube-controller-manager.
 */
export async function prepareKubernetes(scope: 'node' | 'control-plane'): Promise<Contestant> {
  const { node, server, etcd } = await kubernetesPrograms();
  // Images arrive through `importImage`.
  await writeKubernetesFiles(process.cwd(), { imageArchive: '/dev/null', resolvConf: '' });

  const authority = await testCa();
  const { ca } = authority;
  const admin = await authority.issue('CN=admin, O=system:masters');
  const { cert, key } = await authority.issue('CN=server');
  const clusters = [{ name: 'solo', cluster: { server: url, 'certificate-authority': 'ca' } }];
  const kubeconfig = JSON.stringify({ ...JSON.parse(readFileSync('kubeconfig', 'utf8')), clusters });
  for (const [name, content] of Object.entries({ ca, cert, key, kubeconfig })) writeFileSync(name, content);

  const tls = '--tls-cert-file=cert --tls-private-key-file=key';
  const component = `--kubeconfig=kubeconfig ${tls}`;
  let scheduler: ChildProcess | undefined;

  return {
    async start() {
      if (scope === 'node') launch('containerd', '--config containerd.toml');
      launch(
        join(etcd, 'etcd'),
        '--data-dir=data --listen-client-urls=http://127.0.0.1:2379 --advertise-client-urls=http://127.0.0.1:2379',
      );
      launch(
        join(server, 'kube-apiserver'),
        `--etcd-servers=http://127.0.0.1:2379 ${tls} --client-ca-file=ca --token-auth-file=tokens --authorization-mode=Node,RBAC
        --service-cluster-ip-range=10.43.0.0/16 --service-account-issuer=https://kubernetes.default.svc
        --service-account-key-file=signing --service-account-signing-key-file=signing
        --kubelet-preferred-address-types=InternalIP`,
      );
      if (scope === 'node') {
        await until(() => existsSync('/run/containerd/containerd.sock'));
        launch(join(node, 'kubelet'), `${component} --config=kubelet.json --hostname-override=solo --node-ip=10.99.0.1`);
      }
      const api = await readyServer({ ca, ...admin });

      launch(
        join(server, 'kube-controller-manager'),
        `${component} --root-ca-file=ca --service-account-private-key-file=signing`,
      );
      if (scope === 'control-plane') return api;

      scheduler = launch(join(server, 'kube-scheduler'), component);
      // The size of the conntrack table is a setting of the whole host.
      launch(join(node, 'kube-proxy'), '--kubeconfig=kubeconfig --hostname-override=solo --conntrack-max-per-core=0');
      return api;
    },
    kill,
    importImage(imageArchive) {
      for (const archive of ['pause.tar', imageArchive]) execFileSync('ctr', ['--namespace=k8s.io', 'images', 'import', archive]);
    },
    async raiseLimits() {
      scheduler?.kill('SIGKILL');
      launch(
        join(server, 'kube-scheduler'),
        `${component} --secure-port=0 --leader-elect=false --kube-api-qps=1000 --kube-api-burst=2000`,
      );
      await sleep(schedulerStartMs);
    },
  };
}
