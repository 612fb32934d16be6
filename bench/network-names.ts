/** The time from a pod's readiness, as a watch reports it, to the first connection by Service name from another node. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { busyboxImage, writeImageArchive } from '../scripts/image-archive.ts';
import { LabNetwork } from '../src/local-cluster/network.ts';
import type { Client } from '../src/machinery/client/client.ts';
import type { EndpointSlice, Service } from '../src/machinery/kinds/types.ts';
import { endpointSlices, pods, services } from '../src/machinery/resources/resources.ts';
import { Lab } from '../test/support/lab.ts';
import { percentile } from './measure.ts';

/** Prints the time of the first connection in Unix milliseconds. */
const pollScript = `
const [dns, name] = process.argv.slice(1);
const resolver = new (require('node:dns').promises.Resolver)({ timeout: 200, tries: 1 });
resolver.setServers([dns]);
const connect = (host) => new Promise((resolve) => {
  const socket = require('node:net').connect({ host, port: 80 }, () => { socket.destroy(); resolve(true); }).on('error', () => resolve(false));
});
(async () => {
  console.log('begun');
  for (;;) {
    const [ip] = await resolver.resolve4(name).catch(() => []);
    if (ip && (await connect(ip))) break;
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
  console.log(performance.timeOrigin + performance.now());
})();`;

/** When the service's EndpointSlice had its first ready pod. */
async function whenListed(client: Client, service: string, signal: AbortSignal): Promise<number> {
  const labelSelector = `kubernetes.io/service-name=${service}`;
  for await (const { object } of client.watch(endpointSlices, { namespace: 'default', labelSelector, signal })) {
    const { endpoints } = object as EndpointSlice;
    if (endpoints?.some(({ conditions }) => conditions?.ready)) break;
  }
  return performance.timeOrigin + performance.now();
}

export async function measureNames(row: (...cells: string[]) => void, count = 20): Promise<void> {
  const lab = new Lab();
  try {
    await lab.up(2);
    const file = `${lab.dir}/image.tar`;
    writeImageArchive(file, busyboxImage('busybox:1'));
    await lab.kontiki('dev', 'image', 'import', file);
    const client = lab.client();
    const namespace = 'default';
    const dns = (await client.get(services, 'kube-dns', { namespace: 'kube-system' })).spec?.clusterIP as string;
    const node = new LabNetwork(lab.state.id).peer(2).netnsFile;
    const samples: { listed: number; connected: number }[] = [];
    for (let number = 0; number < count; number++) {
      const name = `web-${number}`;
      const labels = { app: name };
      await client.create(
        services,
        { metadata: { name }, spec: { selector: labels, ports: [{ port: 80 }] } } as unknown as Service,
        { namespace },
      );
      const prober = spawn('nsenter', [
        `--net=${node}`,
        process.execPath,
        '-e',
        pollScript,
        dns,
        `${name}.default.svc.cluster.local`,
      ]);
      await once(prober.stdout, 'data');
      const connected = once(prober.stdout, 'data');
      const containers = [{ name: 'a', image: 'busybox:1', command: ['httpd', '-f', '-p', '80'] }];
      const spec = { nodeName: 'peer-1', terminationGracePeriodSeconds: 0, containers };
      const { metadata } = await client.create(pods, { metadata: { name, labels }, spec }, { namespace });
      const signal = AbortSignal.timeout(60_000);
      const listed = whenListed(client, name, signal);
      for await (const { object } of client.watch(pods, {
        namespace,
        fieldSelector: `metadata.name=${name}`,
        resourceVersion: metadata.resourceVersion as string,
        signal,
      })) {
        const { conditions } = (object as { status?: { conditions?: { type: string; status: string }[] } }).status ?? {};
        if (conditions?.some(({ type, status }) => type === 'Ready' && status === 'True')) break;
      }
      const readyMs = performance.timeOrigin + performance.now();
      samples.push({ listed: (await listed) - readyMs, connected: Number(String((await connected)[0])) - readyMs });
    }
    client.close();
    const ms = (figure: number | undefined) => `${(figure ?? Number.NaN).toFixed(0)} ms`;
    const printFigures = (what: string, figures: number[]) => {
      figures.sort((a, b) => a - b);
      row(what, ms(percentile(figures, 0.5)), ms(figures.at(-1)));
    };
    row(`from readiness, ${count} pods`, 'p50', 'most');
    row('---', '---', '---');
    printFigures(
      'to its place in the EndpointSlice',
      samples.map((sample) => sample.listed),
    );
    printFigures(
      'to a connection by name from another node',
      samples.map((sample) => sample.connected),
    );
  } finally {
    await lab.down();
  }
}
