/** Starts what a group needs, and gives its lines a kubeconfig and the contestant's `kontiki`. */
import { writeFileSync } from 'node:fs';
import { delimiter, dirname, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { busyboxImage, writeImageArchive } from '../../scripts/image-archive.ts';
import { seededRandom } from '../../src/lib/random.ts';
import { labClient } from '../../src/local-cluster/api.ts';
import { readLab } from '../../src/local-cluster/state/state.ts';
import { createHttpClient } from '../../src/machinery/client/http-client.ts';
import { conditionOf } from '../../src/machinery/objects/conditions.ts';
import { configMaps, nodes } from '../../src/machinery/resources/resources.ts';
import { execute } from '../../test/support/lab.ts';
import { codeCacheWrittenMs } from '../builds.ts';
import { prepareKontiki, prepareKubernetes } from '../one-node/contestants.ts';
import { image } from '../one-node/pods.ts';
import { inDefault, until } from '../one-node/waiting.ts';
import type { Group, Site, TurnOptions } from './types.ts';

const lineTimeoutMs = 15 * 60_000;

async function sh(line: string): Promise<string> {
  const { code, stdout, stderr } = await execute('bash', ['-euo', 'pipefail', '-c', line], { timeoutMs: lineTimeoutMs });
  if (code !== 0) throw new Error(`exit code ${code}: ${stdout.slice(-200)}${stderr.slice(-400)}`);
  return stdout + stderr;
}

function set(variables: Record<string, string | number>): void {
  Object.assign(process.env, variables);
}

async function startOne(contestant: string, starts: Group['starts']): Promise<Site['client']> {
  const isKontiki = starts === 'node' && contestant !== 'kubernetes';
  const node = isKontiki
    ? prepareKontiki(contestant, { manifestsPath: resolve('manifests') })
    : await prepareKubernetes(starts === 'node' ? 'node' : 'control-plane');
  if (isKontiki) set({ KONTIKI_CONFIG: resolve('kontiki.yaml') });

  const server = await node.start();
  const settled = sleep(codeCacheWrittenMs);
  const [ca, cert, key] = [server.ca, server.cert, server.key].map((pem) => btoa(String(pem)));
  const kubeconfig = {
    clusters: [{ name: 'solo', cluster: { server: server.url, 'certificate-authority-data': ca } }],
    users: [{ name: 'admin', user: { 'client-certificate-data': cert, 'client-key-data': key } }],
    contexts: [{ name: 'solo', context: { cluster: 'solo', user: 'admin' } }],
    'current-context': 'solo',
  };
  writeFileSync('admin.kubeconfig', JSON.stringify(kubeconfig), { mode: 0o600 });
  set({ KUBECONFIG: resolve('admin.kubeconfig') });

  const client = createHttpClient(server);
  if (starts === 'node') {
    await until(async () => conditionOf(await client.get(nodes, 'solo'), 'Ready')?.status === 'True');
    node.importImage('busybox.tar');
  }
  await until(() => client.get(configMaps, 'kube-root-ca.crt', inDefault));
  await settled;
  return client;
}

async function startThree(): Promise<Site['client']> {
  await sh('kontiki dev up --no-ports --dir lab && kontiki dev image import busybox.tar --dir lab');
  set({ KUBECONFIG: resolve('lab/kubeconfig') });
  await sleep(codeCacheWrittenMs);
  return labClient(readLab(resolve('lab')));
}

/** Registers in `stack` what would outlive the turn's namespaces. */
export async function openSite(
  contestant: string,
  { starts }: Group,
  { size, seed, scale }: TurnOptions,
  stack: AsyncDisposableStack,
): Promise<Site> {
  if (contestant !== 'kubernetes') set({ PATH: `${dirname(contestant)}${delimiter}${process.env.PATH}` });
  set({ KONTIKI_BUILT: 1, KUBECACHEDIR: resolve('kubectl-cache'), KUBECONFIG: resolve('no-kubeconfig'), image });
  writeImageArchive('busybox.tar', busyboxImage(image));

  if (starts === 'three nodes') stack.defer(async () => void (await sh('kontiki dev down --dir lab')));
  const client =
    starts === 'nothing' ? undefined : await (starts === 'three nodes' ? startThree() : startOne(contestant, starts));
  const amount = (ordinary: number) => Math.max(1, Math.round(ordinary * size * scale));
  return { size, scale, random: seededRandom(seed), amount, client: client!, set, sh, requests: 0 };
}
