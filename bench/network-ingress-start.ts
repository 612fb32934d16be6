/** The time from the start of `kubectl apply` for an Ingress to a node's first response for its host. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { busyboxImage, writeImageArchive } from '../scripts/image-archive.ts';
import { LabNetwork } from '../src/local-cluster/network.ts';
import { Lab } from '../test/support/lab.ts';
import { percentile } from './measure.ts';

/** Polls the host until a pod responds, then prints the time in Unix milliseconds. */
const pollScript = `
const [address, host] = process.argv.slice(1);
const http = require('node:http'), agent = new http.Agent({ keepAlive: true });
const ask = () => new Promise((resolve) => {
  const request = http.get({ host: address, agent, headers: { host } }, (response) => response.resume().on('end', () => resolve(response.statusCode === 200)));
  request.on('error', () => resolve(false));
});
(async () => {
  console.log('begun');
  while (!(await ask())) await new Promise((resolve) => setTimeout(resolve, 2));
  console.log(performance.timeOrigin + performance.now());
  process.exit();
})();`;

export async function measureIngressStart(row: (...cells: string[]) => void, count = 20): Promise<void> {
  const lab = new Lab();
  try {
    await lab.up(3);
    const file = `${lab.dir}/image.tar`;
    writeImageArchive(file, busyboxImage('busybox:1'));
    await lab.kontiki('dev', 'image', 'import', file);
    const labels = { app: 'web' };
    const serve = ['sh', '-c', 'echo web > /tmp/index.html && exec httpd -f -p 80 -h /tmp'];
    const pod = { containers: [{ name: 'web', image: 'busybox:1', command: serve }], terminationGracePeriodSeconds: 0 };
    const items = [
      { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'web', labels }, spec: pod },
      { apiVersion: 'v1', kind: 'Service', metadata: { name: 'web' }, spec: { selector: labels, ports: [{ port: 80 }] } },
    ];
    await lab.ok(['apply', '-f', '-'], { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }) });
    await lab.ok(['wait', 'pod/web', '--for=condition=Ready', '--timeout=60s']);
    const net = new LabNetwork(lab.state.id);
    const samples: number[] = [];
    const commands: number[] = [];
    for (let number = 0; number < count; number++) {
      const host = `web-${number}.test`;
      const args = [`--net=${net.peer(2).netnsFile}`, process.execPath, '-e', pollScript, net.peer(1).address, host];
      const prober = spawn('nsenter', args, { stdio: ['ignore', 'pipe', 'inherit'] });
      await once(prober.stdout, 'data');
      const responded = once(prober.stdout, 'data');
      const backend = { service: { name: 'web', port: { number: 80 } } };
      const spec = { rules: [{ host, http: { paths: [{ path: '/', pathType: 'Prefix', backend }] } }] };
      const ingress = { apiVersion: 'networking.k8s.io/v1', kind: 'Ingress', metadata: { name: `web-${number}` }, spec };
      const startedMs = performance.timeOrigin + performance.now();
      await lab.ok(['apply', '-f', '-'], { input: JSON.stringify(ingress) });
      commands.push(performance.timeOrigin + performance.now() - startedMs);
      samples.push(Number(String((await responded)[0])) - startedMs);
    }
    const ms = (all: number[], part: number) =>
      `${(
        percentile(
          all.toSorted((a, b) => a - b),
          part,
        ) ?? Number.NaN
      ).toFixed(0)} ms`;
    row('from `kubectl apply` of an Ingress', 'p50', 'most');
    row('---', '---', '---');
    row('to the first answer', ms(samples, 0.5), ms(samples, 1));
    row('to the end of kubectl', ms(commands, 0.5), ms(commands, 1));
  } finally {
    await lab.down();
  }
}
