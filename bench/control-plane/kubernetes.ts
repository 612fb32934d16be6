import { type ChildProcess, spawn } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { Client } from 'undici';
import { condaPrograms } from '../../test/support/conda.ts';
import { testCa } from '../../test/unit/api/certificates.ts';
import { leaderOf } from '../contestant.ts';
import { EtcdCluster } from '../etcd.ts';
import type { ControlPlane } from './types.ts';

const ports = [26_441, 26_442, 26_443];
const flags = `--bind-address=127.0.0.1 --advertise-address=192.0.2.1 --endpoint-reconciler-type=none
  --service-cluster-ip-range=10.43.0.0/16 --authorization-mode=Node,RBAC
  --tls-cert-file=cert --tls-private-key-file=key --client-ca-file=ca
  --service-account-issuer=https://kubernetes.default.svc --service-account-key-file=signing
  --service-account-signing-key-file=signing`.split(/\s+/);

/**
 * Three kube-apiservers on loopback, each with an etcd member of its own, as kubeadm sets them up. No controller manager or
 * scheduler runs, and etcd's clients use no TLS: both favour Kubernetes.
 */
export async function startKubernetes(): Promise<ControlPlane> {
  const program = join(await condaPrograms('kubernetes-server=1.34.3'), 'kube-apiserver');
  const cwd = mkdtempSync(join(tmpdir(), 'kubernetes-bench-'));
  const { ca, issue } = await testCa();
  const signing = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({ type: 'sec1', format: 'pem' });
  for (const [name, text] of Object.entries({ ca, signing, ...(await issue('CN=server')) })) writeFileSync(join(cwd, name), text);
  const credentials = { ca, ...(await issue('CN=admin, O=system:masters')) };
  const urls = ports.map((port) => `https://127.0.0.1:${port}`);
  const etcd = await EtcdCluster.start();
  const servers: ChildProcess[] = [];

  async function isReady(url: string): Promise<boolean> {
    const client = new Client(url, { connect: credentials });
    // It refuses connections while it starts.
    const response = await client.request({ method: 'GET', path: '/readyz' }).catch(() => undefined);
    await response?.body.dump();
    await client.destroy();
    return response?.statusCode === 200;
  }

  async function startServer(node: number): Promise<void> {
    const own = [`--secure-port=${ports[node]}`, `--etcd-servers=http://127.0.0.1:${etcd.ports[node]}`];
    const server = spawn(program, [...flags, ...own], { cwd, stdio: 'ignore' });
    servers[node] = server;
    while (!(await isReady(urls[node]!))) {
      if (server.exitCode !== null) throw new Error(`kube-apiserver exited with ${server.exitCode}`);
      await wait(250);
    }
  }

  function close(): void {
    for (const server of servers) server.kill('SIGKILL');
    etcd.close();
    rmSync(cwd, { recursive: true });
  }

  try {
    for (const node of ports.keys()) await startServer(node);
  } catch (error) {
    close();
    throw error;
  }
  return {
    urls,
    credentials,
    pids: () => servers.flatMap(({ pid }, node) => [pid!, etcd.pid(node)]),
    leader: () => leaderOf(etcd),
    kill(node) {
      etcd.kill(node);
      servers[node]!.kill('SIGKILL');
    },
    async restart(node) {
      await etcd.restart(node);
      await startServer(node);
    },
    close,
  };
}
