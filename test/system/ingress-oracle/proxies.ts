/** Starts the three proxies. They end with the process, which is the first of its PID namespace. */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Objects } from '../../../src/agent/pod-facts/objects.ts';
import { createExecutor } from '../../../src/host/linux/executor/executor.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { systemRandom } from '../../../src/lib/random.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import type { Client } from '../../../src/machinery/client/client.ts';
import { Informer } from '../../../src/machinery/client/informer.ts';
import { serviceKeyOf } from '../../../src/machinery/network/slice-labels.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { IngressServer } from '../../../src/network/ingress/ingress-server.ts';
import { sliceIndex } from '../../../src/network/services/service-proxy.ts';
import { ports, proxyIp } from './layout.ts';
import { nginxConfig } from './nginx-config.ts';
import type { Site } from './site.ts';

/** The part of the agent that serves Ingresses, with its haproxy. Resolves with the path of haproxy's socket. */
export async function startKontiki(client: Client, dir: string): Promise<string> {
  const common = { client, clock: systemClock, random: systemRandom, logger: silentLogger };
  const services = new Informer({ ...common, resource: r.services });
  const slices = new Informer({ ...common, resource: r.endpointSlices });
  slices.addIndex(sliceIndex, (slice) => [serviceKeyOf(slice)]);

  const dataDir = join(dir, 'kontiki');
  const socket = join(dataDir, 'ingress.sock');
  mkdirSync(dataDir);
  const server = new IngressServer({
    ...{ ...common, services, slices, objects: new Objects(common), dataDir, socket },
    clusterRanges: () => [],
    executor: await createExecutor({ logger: silentLogger }),
    topology: () => ({ nodeName: 'node', zone: undefined }),
    labels: () => ({}),
    setDatagrams: () => undefined,
    ports: { claim: async (usable) => ({ usable: [...usable], taken: [] }), report: async () => undefined },
    warn: (reason, message) => console.error(`${reason}: ${message}`),
  });

  const { signal } = new AbortController();
  for (const part of [services, slices, server]) void part.start(signal);
  return socket;
}

/** Traefik with the settings of its Helm chart, and a provider for each kind of site. */
export function startTraefik(program: string, kubeconfig: string): void {
  const settings = {
    'global.checkNewVersion': false,
    'global.sendAnonymousUsage': false,
    'log.level': 'FATAL',
    'entryPoints.web.address': `${proxyIp}:${ports.traefik.http}`,
    'entryPoints.websecure.address': `${proxyIp}:${ports.traefik.https}`,
    'entryPoints.websecure.http.tls': true,
    'serversTransport.insecureSkipVerify': true,
    'providers.providersThrottleDuration': '10ms',
    'providers.kubernetesCRD.allowEmptyServices': true,
    'providers.kubernetesIngress.ingressClass': 'traefik',
    'providers.kubernetesIngressNGINX.ingressClassByName': true,
    'providers.kubernetesIngressNGINX.allowSnippetAnnotations': true,
    'providers.kubernetesIngressNGINX.httpEntryPoint': 'web',
    'providers.kubernetesIngressNGINX.httpsEntryPoint': 'websecure',
  };
  const args = Object.entries(settings).map(([name, value]) => `--${name}=${value}`);
  startProgram(program, args, { KUBECONFIG: kubeconfig });
}

/** Returns a function that reloads it with other sites. */
export function startNginx(sites: readonly Site[], dir: string): (sites: readonly Site[]) => void {
  const file = join(dir, 'nginx.conf');
  writeFileSync(file, nginxConfig(sites, dir));
  const nginx = startProgram('nginx', ['-c', file], { PATH: process.env.PATH });

  return (changed) => {
    writeFileSync(file, nginxConfig(changed, dir));
    nginx.kill('SIGHUP');
  };
}

function startProgram(program: string, args: readonly string[], env: NodeJS.ProcessEnv): ChildProcess {
  return spawn(program, args, { env, stdio: ['ignore', 2, 2] }).on('exit', (code) => {
    throw new Error(`${program} exited with ${code}`);
  });
}
