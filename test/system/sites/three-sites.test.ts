/**
 * Two homes behind NAT routers, with the same private subnet, and a rented server behind 1:1 NAT. The cluster is bootstrapped at
 * home.
 */
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { peerOf } from '../../../src/local-cluster/state/state.ts';
import { podPath } from '../../../src/machinery/network/pod-paths.ts';
import { nodes, persistentVolumes, pods } from '../../../src/machinery/resources/resources.ts';
import { replicaRecordOf } from '../../../src/machinery/volumes/replica-record.ts';
import { isReady, podsReady } from '../../support/api-objects.ts';
import { execute } from '../../support/lab.ts';
import { Sites, threeSites } from '../../support/sites.ts';
import { test } from '../../support/uvu.ts';
import { isHealthy, pathsAre } from './paths.ts';
import { createService, serviceAnswers } from './service.ts';

const sites = new Sites();
const [home, office, cloud] = [1, 2, 3];
const siteOf = (node: number) => (node === home ? 'home' : 'office');
/** The last number that the database has synced, recorded outside its volume. */
const saved = sites.notesDir;
const namespace = 'default';

test.before(async () => {
  const settings = [{ path: ['nodeExternalIp'], value: '203.0.113.3' }];
  await sites.create([
    ...threeSites.slice(0, 2),
    { name: 'cloud', nat: 'one-to-one', subnet: '10.0.0', nodes: [{ host: 5, settings }] },
  ]);
  mkdirSync(saved);
});
test.after(() => sites.down());

async function kontiki(node: number, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await execute('./kontiki', [
    ...args,
    '--config',
    peerOf(sites.state, String(node)).configFile,
  ]);
  assert.is(code, 0, stderr);
  return stdout;
}

const counter = 'n=$(tail -n 1 /data/numbers || echo 0); echo started; while n=$((n + 1)); do';
const database = {
  apiVersion: 'apps/v1',
  kind: 'StatefulSet',
  metadata: { name: 'db' },
  spec: {
    selector: { matchLabels: { app: 'db' } },
    template: {
      metadata: { labels: { app: 'db' } },
      spec: {
        terminationGracePeriodSeconds: 0,
        containers: [
          {
            name: 'db',
            image: 'busybox:test',
            command: [
              'sh',
              '-c',
              `${counter} echo $n >> /data/numbers && sync /data/numbers && echo $n > /saved/last; sleep 0.1; done`,
            ],
            volumeMounts: [
              { name: 'data', mountPath: '/data' },
              { name: 'saved', mountPath: '/saved' },
            ],
          },
        ],
        volumes: [{ name: 'saved', hostPath: { path: saved } }],
      },
    },
    volumeClaimTemplates: [
      {
        metadata: { name: 'data' },
        spec: { storageClassName: 'mirrored', accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '16Mi' } } },
      },
    ],
  },
};

const lastSaved = () => Number(existsSync(join(saved, 'last')) && readFileSync(join(saved, 'last'), 'utf8'));

/** The node on which the database is ready, once that is not `except`. */
function databaseNode(except?: number): Promise<number> {
  return sites.eventually('the database runs', async () => {
    const pod = await sites.request((client) => client.get(pods, 'db-0', { namespace }), cloud);
    const node = Number(pod.spec?.nodeName?.replace('peer-', ''));
    return isReady(pod) && !pod.metadata.deletionTimestamp && node !== except ? node : undefined;
  });
}

function bothHomesInSync(): Promise<boolean> {
  return sites.eventually('an in-sync replica in each home', async () => {
    const [volume] = (await sites.request((client) => client.list(persistentVolumes), cloud)).items;
    const copies = volume && replicaRecordOf(volume);
    if (copies?.current.toSorted().join() !== 'peer-1,peer-2') throw new Error(JSON.stringify(copies));
    return true;
  });
}

/** The database writes again, and has every number that it had synced before. */
async function hasAllNumbers(requested: number): Promise<void> {
  const before = await sites.eventually('a saved number', async () => lastSaved() || undefined);
  await sites.eventually('more numbers', async () => lastSaved() > before + 1 || undefined);
  const text = await sites.eventually('exec', () =>
    sites.ok(['exec', 'db-0', '--', 'cat', '/data/numbers'], { peer: requested }),
  );
  const numbers = text.trim().split('\n').map(Number);
  assert.ok(numbers.length > before, `${numbers.length} numbers, though ${before} were saved`);
  assert.equal(
    numbers,
    numbers.map((_, index) => index + 1),
  );
}

test('the cluster dials the rented server, and the second home joins through that', async () => {
  await sites.bootstrap(home);
  await sites.join(cloud, home, { offer: { dial: [sites.externalAddress(cloud)] } });
  await sites.join(office, cloud);
  await isHealthy(sites, home);
  await pathsAre(sites, cloud, home, { 'peer-2': 'peer-3', 'peer-3': 'direct' });
  await pathsAre(sites, home, office, { 'peer-1': 'peer-3', 'peer-3': 'direct' });
  assert.match(await kontiki(cloud, 'member', 'list'), /^peer-1 .* peer-2 via peer-3, peer-3 direct/m);
});

test('a pod in one home gets its image from the other, and serves logs, exec and port-forward there', async () => {
  const archive = join(sites.dir, 'image.tar');
  writeImageArchive(archive, busyboxImage('busybox:test'));
  await kontiki(home, 'image', 'import', archive);
  const command = ['sh', '-c', 'echo hello | tee /index.html; exec httpd -f -p 80 -h /'];
  const spec = { nodeName: 'peer-2', containers: [{ name: 'web', image: 'busybox:test', command }] };
  await sites.request((client) => client.create(pods, { metadata: { name: 'web' }, spec }, { namespace }));
  await podsReady(sites, 'web');
  await sites.prints('hello\n', ['logs', 'web'], { peer: home });
  assert.is(await sites.ok(['exec', '-i', 'web', '--', 'cat'], { peer: home, input: 'through the relay' }), 'through the relay');
  const forward = sites.start(['port-forward', 'web', ':80']);
  try {
    const [address] = /127\.0\.0\.1:\d+/.exec(await forward.until('-> 80')) ?? [];
    assert.is(await (await fetch(`http://${address}/`)).text(), 'hello\n');
  } finally {
    await forward.end();
  }
});

test('a Service answers from every site in every site, between the homes through the server', async () => {
  await createService(sites);
  await serviceAnswers(sites, [home, office, cloud]);
  const node = await sites.request((client) => client.get(nodes, 'peer-1'));
  assert.equal([podPath(node, 'peer-2'), podPath(node, 'peer-3')], ['relay:peer-3', 'wireguard']);
});

test('a volume is replicated from one home to the other', async () => {
  await sites.eventually('the cordon', () => sites.ok(['cordon', 'peer-3']));
  await sites.ok(['apply', '-f', '-'], { input: JSON.stringify(database) });
  await databaseNode();
  await bothHomesInSync();
  await hasAllNumbers(cloud);
});

for (const round of ['first', 'second']) {
  test(`the database survives the loss of the ${round} home`, async () => {
    const lost = await databaseNode();
    await sites.lose(siteOf(lost));
    const next = await databaseNode(lost);
    await hasAllNumbers(cloud);
    await pathsAre(sites, cloud, next, { [`peer-${lost}`]: 'none', 'peer-3': 'direct' });
    await serviceAnswers(sites, [next, cloud]);
    await sites.restore(siteOf(lost));
    await isHealthy(sites, cloud);
    await bothHomesInSync();
  });
}

test('without the rented server the homes have no quorum and fence the database; all returns with it', async () => {
  const node = await databaseNode();
  const fenced = () => sites.logged(node, 'NodeLeaseLost').length;
  const before = fenced();
  await sites.lose('cloud');
  await pathsAre(sites, home, home, { 'peer-2': 'none', 'peer-3': 'none' });
  await sites.eventually('the fencing', async () => fenced() > before || undefined);
  await sites.restore('cloud');
  await isHealthy(sites, home);
  await sites.createConfigMap('after-the-outage', office);
  await databaseNode();
  await hasAllNumbers(home);
  await serviceAnswers(sites, [home, office, cloud]);
  assert.is((await sites.request((client) => client.list(nodes))).items.length, 3);
});

test.run();
