/** `kontiki upgrade` on realistic hosts under application load: a build that fails on one node, then a good one. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { buildVersion } from '../../../scripts/build-version.ts';
import { busyboxImage, programFiles, writeImageArchive } from '../../../scripts/image-archive.ts';
import { makeExecutable } from '../../../scripts/package/executable.ts';
import { delay, systemClock } from '../../../src/lib/time/clock.ts';
import type { UpgradeReport } from '../../../src/machinery/nodes/upgrade-report.ts';
import type { SingleBinaryCluster } from './cluster.ts';

/** JSON output has the released keys. */
type PrintedUpgrade = Omit<UpgradeReport, 'failure'> & { trouble?: object };

/** A busy host needs minutes for each node. */
const endMs = 2_400_000;
const pollMs = 1_000;

/** The daemon exits at once on that node. Nodes that were upgraded earlier must roll back too. */
const brokenOn = (name: string) =>
  `import { hostname } from 'node:os'; if (process.argv[2] === 'up' && hostname() === '${name}') process.exit(1);\n`;

/** Its pods are not evicted if a busy host restarts the daemon slowly: the test is whether containers keep running. */
const web = {
  apiVersion: 'apps/v1',
  kind: 'Deployment',
  metadata: { name: 'web' },
  spec: {
    replicas: 4,
    selector: { matchLabels: { app: 'web' } },
    template: {
      metadata: { labels: { app: 'web' } },
      spec: {
        tolerations: ['unreachable', 'not-ready'].map((taint) => ({
          ...{ key: `node.kubernetes.io/${taint}`, operator: 'Exists', effect: 'NoExecute' },
        })),
        containers: [
          {
            ...{ name: 'main', image: 'test:1' },
            command: ['sh', '-c', 'echo well >/tmp/index.html && exec httpd -f -h /tmp'],
          },
        ],
      },
    },
  },
};

/** `tree`: the build that the nodes run. `dir` is a scratch directory. */
export async function upgrades(cluster: SingleBinaryCluster, tree: string, dir: string): Promise<void> {
  const { names } = cluster;
  // The second to be upgraded, unless it is the leader: the first must roll back with it.
  const [first = '', , bad = ''] = names;
  // Its pods are stopped if a busy host takes over 30 s to restart the daemon, which would roll back the upgrade.
  await cluster.kubectl('delete statefulset everywhere --timeout=120s');
  await cluster.kubectl(`create -f - <<'YAML'\n${JSON.stringify(web)}\nYAML`);
  await cluster.kubectl('expose deployment web --port=80');
  await cluster.kubectl('rollout status deployment/web --timeout=240s');
  const clients = [first, bad];
  await startClients(cluster, clients, dir);
  const pods = () => {
    const restarts = '{.items[*].status.containerStatuses[*].restartCount}';
    return cluster.kubectl(`get pods -l app=web -o jsonpath='{.items[*].metadata.uid} ${restarts}'`);
  };
  const before = await pods();
  const files = [make(tree, join(dir, 'broken'), brokenOn(bad)), make(tree, join(dir, 'good'), '// Another build.\n')] as const;
  const broken = await upgraded(cluster, files[0]);
  for (const name of clients) await hasLostNothing(cluster, name);
  assert.equal([broken.to, broken.trouble, broken.running], ['old', { machine: bad, what: 'returned' }, []]);
  const good = await upgraded(cluster, files[1], 'KUBECONFIG=.kube/config');
  for (const name of clients) await hasLostNothing(cluster, name);
  assert.equal([good.to, good.trouble, [...good.running].sort(), good.left], ['new', undefined, cluster.all, []]);
  assert.is(await pods(), before, 'no container has started again');
}

/** Starts asker.ts on each of these nodes. */
async function startClients(cluster: SingleBinaryCluster, names: readonly string[], dir: string): Promise<void> {
  const archive = join(dir, 'asker.tar');
  const program = { 'asker.ts': { text: readFileSync('test/long/anywhere/asker.ts', 'utf8') } };
  writeImageArchive(archive, busyboxImage('asker:1', { files: { ...program, ...programFiles(process.execPath) } }));
  await cluster.kubectl('create clusterrolebinding asker --clusterrole=edit --serviceaccount=default:default');
  for (const nodeName of names) {
    await cluster.importImage(archive, nodeName);
    const containers = [{ name: 'main', image: 'asker:1', command: [process.execPath, '/asker.ts'] }];
    const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name: `asks-on-${nodeName}` }, spec: { nodeName, containers } };
    await cluster.kubectl(`create -f - <<'YAML'\n${JSON.stringify(pod)}\nYAML`);
  }
  // Not all pods: some may be terminating, and kubectl would wait for those too.
  const pods = names.map((name) => `pod/asks-on-${name}`).join(' ');
  await cluster.kubectl(`wait --for=condition=Ready ${pods} --timeout=240s`);
}

async function hasLostNothing(cluster: SingleBinaryCluster, name: string): Promise<void> {
  const text = await cluster.kubectl(`exec asks-on-${name} -- wget -q -O - http://127.0.0.1:8000/`);
  const { asked, lost } = JSON.parse(text) as { asked: Record<string, number>; lost: string[] };
  console.log(
    `     a pod on ${name} has asked ${Object.entries(asked)
      .map((each) => each.join(' '))
      .join(', ')}`,
  );
  assert.equal(lost, []);
  assert.ok(Object.values(asked).every((count) => count > 50));
}

function make(tree: string, file: string, before: string): string {
  const main = join(tree, 'dist/main.js');
  const content = readFileSync(main);
  writeFileSync(main, `${before}${content}`);
  makeExecutable(file, tree, 'amd64', buildVersion(), 1);
  writeFileSync(main, content);
  return file;
}

/** `as`: the user who requests the upgrade. */
async function upgraded(cluster: SingleBinaryCluster, file: string, as = ''): Promise<PrintedUpgrade> {
  const name = file.slice(file.lastIndexOf('/') + 1);
  await cluster.run(`${as} kontiki upgrade start ${name}; rm ${name}`, file);
  const timeout = AbortSignal.timeout(endMs);
  for (;;) {
    // The daemon may be down, or its binary may be being replaced.
    const text = await cluster.run('kontiki upgrade status -o json 2>/dev/null || echo {}');
    const { upgrade } = JSON.parse(text) as { upgrade?: PrintedUpgrade };
    if (upgrade?.endedMs !== undefined) return upgrade;
    if (timeout.aborted) throw new Error(`the upgrade does not end: ${text}`);
    await delay(systemClock, pollMs);
  }
}
