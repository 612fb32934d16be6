/** Streams, workloads and images on one node, beside Kubernetes. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:net';
import { createInterface } from 'node:readline';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { between, bytesOf, deploymentOf, podSpecOf, textOf, times, wordOf, write, yamlOf } from '../inputs.ts';
import { type Case, change, type Group, read, type Site } from '../types.ts';

/** Runs `use` with the port on which this kubectl listens. */
async function listening(words: string, use: (port: number) => Promise<string>): Promise<string> {
  const kubectl = spawn('kubectl', words.split(' '), { stdio: ['ignore', 'pipe', 'ignore'] });
  const closed = once(kubectl, 'close');
  try {
    const [line] = await once(createInterface(kubectl.stdout), 'line', { signal: AbortSignal.timeout(60_000) });
    return await use(Number(/127\.0\.0\.1:(\d+)/.exec(line)?.[1]));
  } finally {
    kubectl.kill();
    await closed;
  }
}

/** Resolves with the number of bytes that came back. */
async function echo(port: number, connections: number, roundTrips: number): Promise<string> {
  let bytes = 0;
  for (let connection = 0; connection < connections; connection++) {
    const socket = connect({ host: '127.0.0.1', port, noDelay: true });
    for (let trip = 0; trip < roundTrips; trip++) {
      socket.write('x');
      bytes += (await once(socket, 'data', { signal: AbortSignal.timeout(60_000) }))[0].length;
    }
    socket.end();
  }
  return String(bytes);
}

async function download(url: string): Promise<string> {
  let bytes = 0;
  for await (const chunk of (await fetch(url, { signal: AbortSignal.timeout(300_000) })).body!) bytes += chunk.length;
  return String(bytes);
}

const forwarding = (what: string, prints: string, podPort: number, use: (port: number) => Promise<string>): Case =>
  read(`kubectl port-forward # ${what}`, prints, { run: () => listening(`port-forward server :${podPort}`, use) });

/** Starts the pod `server` with a long log, a file, an HTTP server and an echo server. */
export async function startServer({ random, amount, set, sh }: Site, fields: object = {}): Promise<void> {
  // Both stay below the size at which a log is rotated.
  const [lines, line] = [amount(between(random, 5_000, 6_000)), `INFO ${textOf(random, 9)}`.padEnd(80, '.').slice(0, 100)];
  const bytes = amount(between(random, 9, 11) * 2 ** 20);
  const word = wordOf(random);
  write('file', bytesOf(random, bytes));
  set({ lines: lines + 1, bytes, word, connections: amount(20), trips: amount(100) });

  const script = `busybox yes '${line}' | head -n ${lines}; echo ERROR ${word}; httpd -p 8080 -h /tmp; nc -ll -p 8081 -e cat`;
  const spec = podSpecOf(random, { command: ['sh', '-c', script] }, fields);
  write('server.yaml', yamlOf([{ apiVersion: 'v1', kind: 'Pod', metadata: { name: 'server' }, spec }]));
  await sh(`kubectl create -f server.yaml; kubectl wait pod/server --for condition=Ready --timeout 3m
    timeout 60 sh -c 'until kubectl logs server --tail 1 | grep ERROR; do sleep 0.2; done'; sleep 2`);
}

export const streams: Case[] = [
  read('kubectl logs server | wc -l', '^$lines$'),
  read('kubectl logs server --tail 100 | wc -l', '^100$'),
  read('kubectl logs server --since 1s | wc -l', '^0$'),
  read('kubectl exec server -- echo $word', '^$word$'),
  change('kubectl cp file server:/tmp/file', '^$bytes$', { after: 'kubectl exec server -- stat -c %s /tmp/file' }),
  read('kubectl cp server:/tmp/file copy', '^same$', { after: 'cmp file copy && echo same' }),
  read('kubectl exec server -- cat /tmp/file | wc -c', '^$bytes$'),
  forwarding('new connections', '^$connections$', 8081, (port) => echo(port, Number(process.env.connections), 1)),
  forwarding('round trips', '^$trips$', 8081, (port) => echo(port, 1, Number(process.env.trips))),
  forwarding('a download', '^$bytes$', 8080, (port) => download(`http://127.0.0.1:${port}/file`)),
  read('kubectl proxy # a download', '^$bytes$', {
    run: () =>
      listening('proxy --port 0', (port) =>
        download(`http://127.0.0.1:${port}/api/v1/namespaces/default/pods/server:8080/proxy/file`),
      ),
  }),
];

const ctr = 'ctr --namespace k8s.io images';
const rolledOut = 'kubectl rollout status deployment/$app';

export const pods: Group = {
  starts: 'node',
  hasPeer: true,
  async prepare(site) {
    const { random, amount, set } = site;
    await startServer(site);

    const [app, replicas] = [wordOf(random), amount(1)];
    const template = { spec: podSpecOf(random, { command: ['true'] }, { restartPolicy: 'Never' }) };
    const job = {
      apiVersion: 'batch/v1',
      kind: 'Job',
      metadata: { name: app },
      spec: { completions: replicas, parallelism: 5, template },
    };
    write('app.yaml', yamlOf([deploymentOf(random, app, 0)]));
    write('job.yaml', yamlOf([job]));

    const files = times(amount(100), (index) => [
      `opt/${index % 31}/${index}`,
      { text: bytesOf(random, random.int(40_000)).toString('hex') },
    ]);
    const repository = `kontiki.test/${wordOf(random)}`;
    const big = `${repository}:1`;
    writeImageArchive('big.tar', busyboxImage(big, { files: Object.fromEntries(files) }));
    set({ app, replicas, repository, big });
  },
  cases: [
    ...streams,
    read('kontiki logs --grep $word', 'ERROR $word', { peer: 'kubectl logs server | grep $word' }),
    read('kontiki logs --since 1h --tail 1000', 'ERROR $word', { peer: 'kubectl logs server --since 1h --tail 1000' }),
    change('kubectl run once --image $image --restart Never --rm --attach -- echo $word', '^$word$'),
    change('kubectl attach -i attached <<<$word', '^got $word$', {
      before: `kubectl run attached --image $image --restart Never --stdin --attach=false -- sh -c 'read word; echo got $word'
        kubectl wait pod/attached --for condition=Ready`,
    }),
    change('kubectl debug server --image $image --profile general --attach -- sh -c "sleep 1; echo $word"', '^$word$'),

    change(`kubectl scale deployment/$app --replicas $replicas && ${rolledOut}`, 'successfully', {
      before: 'kubectl create -f app.yaml',
    }),
    read('kubectl logs -l app=$app | grep -c started', '^$replicas$'),
    read('kubectl top node', '^solo ', { peer: false, before: 'timeout 90 sh -c "until kubectl top node; do sleep 1; done"' }),
    change(`kubectl rollout restart deployment/$app && ${rolledOut}`, 'successfully'),
    read('kubectl rollout history deployment/$app', '^2 '),
    change(`kubectl rollout undo deployment/$app && ${rolledOut}`, 'successfully'),
    change('kubectl create -f job.yaml && kubectl wait job/$app --for condition=Complete --timeout 5m', 'condition met'),
    change('kubectl cordon solo', 'solo cordoned'),
    change('kubectl drain solo --force --ignore-daemonsets', 'solo drained'),
    change('kubectl uncordon solo', 'solo uncordoned', { before: 'kubectl delete -f app.yaml' }),
    read('kontiki logs --list', 'server'),
    read('kontiki logs pod/server', 'ERROR $word'),

    change('kontiki image import big.tar', '$big', { peer: `${ctr} import big.tar` }),
    read('kontiki image list', '$repository', { peer: `${ctr} list` }),
    read('kontiki image export $big out.tar', '^index.json', { peer: `${ctr} export out.tar $big`, after: 'tar -tf out.tar' }),
    change('kontiki image pin $big', '$big'),
    change('kontiki image unpin $big', '$big'),
    change('kontiki image remove $big', '$big', { peer: `${ctr} remove --sync $big` }),
    change('kontiki image prune --all', '^0$', {
      before: 'kontiki image import big.tar',
      after: 'kontiki image list | grep -cF $repository || true',
    }),
  ],
};
