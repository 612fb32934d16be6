/** Backups of the state and of unchanged PVCs, to a directory and to MinIO at a distance. */
import { once } from 'node:events';
import { createServer, request } from 'node:http';
import { account, servers } from '../../../test/system/buckets/servers.ts';
import { appsOf, between, bytesOf, claimOf, namesOf, podSpecWith, write, yamlOf } from '../inputs.ts';
import { change, type Group, read, type Site } from '../types.ts';

const roundTripMs = 30;
const claimsInPod = 10;
const endpoint = 'http://127.0.0.1:9000';
const toBucket = `kontiki setup backups s3://open/cluster --endpoint ${endpoint} <keys`;

/** Each has a file of about 200 KB. Sets `pvc` to the first one's name. */
async function createVolumes(site: Site, count: number): Promise<void> {
  const { random, set, sh } = site;
  const names = namesOf(random, count);
  set({ pvc: names[0]! });
  write('apps.yaml', yamlOf(appsOf(site, 4)));
  await sh('kubectl create -f apps.yaml');

  for (let first = 0; first < count; first += claimsInPod) {
    const [name, claims] = [`holder-${first}`, names.slice(first, first + claimsInPod)];
    const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name }, spec: podSpecWith(random, claims) };
    write('volumes.yaml', yamlOf([...claims.map((claim) => claimOf(claim)), pod]));
    for (const claim of claims) write(`files/${claim}/file`, bytesOf(random, between(random, 100_000, 300_000)));
    await sh(`kubectl create -f volumes.yaml; kubectl wait pod/${name} --for condition=Ready --timeout 5m
      tar -cC files ${claims.join(' ')} | kubectl exec -i ${name} -- tar -xC /`);
  }
}

let delayMs = roundTripMs;

/** MinIO behind a proxy that counts and delays its requests. */
async function startBucket(site: Site): Promise<void> {
  const { port } = await servers.MinIO();
  const proxy = createServer((incoming, response) => {
    site.requests++;
    const { method, url: path, headers } = incoming;
    const forward = () => {
      const outgoing = request({ host: '127.0.0.1', port, method, path, headers }, (reply) =>
        reply.pipe(response.writeHead(reply.statusCode!, reply.headers)),
      );
      incoming.pipe(outgoing.on('error', (error) => response.destroy(error)));
    };
    setTimeout(forward, delayMs);
  });
  await once(proxy.listen(Number(new URL(endpoint).port), '127.0.0.1'), 'listening');
  write('keys', `${account.accessKeyId}\n${account.secretAccessKey}\n`);
  await site.sh('kontiki backup key off --yes');
}

/** The bucket is near meanwhile. */
async function repeat({ sh }: Site, count: number, line: string): Promise<void> {
  delayMs = 0;
  for (let done = 0; done < count; done++) await sh(line);
  delayMs = roundTripMs;
}

const ofTarget = [
  change('kontiki backup create --volumes', 'complete', { after: 'kontiki backup list' }),
  change('kontiki backup create', 'complete', { after: 'kontiki backup list' }),
  read('kontiki backup list', 'complete'),
  read('kontiki backup verify', '\\S'),
  read('kontiki volume backup list', '$pvc'),
];
const bound = (name: string) => ({ after: `kubectl get pvc ${name}` });
const publicKey = { after: 'kontiki backup key show' };

export const backups: Group = {
  starts: 'node',
  async prepare(site) {
    await createVolumes(site, site.amount(1));
    write('spare.yaml', yamlOf([{ nodeName: 'spare', dataDir: `${process.cwd()}/spare` }]));
    await site.sh(
      `mkdir target; kubectl patch clustersettings cluster --type merge -p '{"spec":{"backup":{"onRootDisk":true}}}'`,
    );
  },
  cases: [
    change('kontiki backup key create first.key', 'age1', publicKey),
    change('kontiki backup key replace next.key --yes', 'age1', publicKey),
    read('kontiki backup key show', 'age1'),
    change('kontiki backup key off --yes', 'encrypt'),
    change('kontiki setup backups $PWD/target', 'complete', { after: 'kontiki backup list' }),
    ...ofTarget,
    change('kontiki backup init', 'target'),
    change('kontiki backup resume', '\\S'),
    change('kontiki backup create state.backup', '^state.backup$', { after: 'ls' }),
    read('kontiki backup verify state.backup', '\\S'),
    change('kontiki backup restore state.backup --yes --config spare.yaml --cluster-key data/cluster.key', '^spare$', {
      after: 'ls',
    }),

    read('kontiki volume list', '$pvc'),
    read('kontiki top volumes', '\\S'),
    change('kontiki volume backup create $pvc volume.backup', '^volume.backup$', { after: 'ls' }),
    read('kontiki volume backup list-files latest --of $pvc', 'file'),
    change('kontiki volume backup copy-files latest /file copy --of $pvc', '^same$', {
      after: 'cmp copy files/$pvc/file && echo same',
    }),
    change('kontiki volume backup restore restored latest --of $pvc', 'Bound', bound('restored')),
    change('kontiki volume import imported volume.backup', 'Bound', bound('imported')),
    change('kontiki volume purge imported --yes', 'imported', {
      before: `kubectl delete pvc imported; timeout 90 sh -c 'until kontiki volume list --deleted | grep imported; do sleep 1; done'`,
    }),
  ],
};

/** `ordinary` PVCs, with `pointsOf` recovery points. */
const inBucket = (ordinary: number, pointsOf: (site: Site) => number): Group => ({
  starts: 'node',
  async prepare(site) {
    await createVolumes(site, site.amount(ordinary));
    await startBucket(site);
    await repeat(site, 1, toBucket);
    await repeat(site, pointsOf(site) - 1, 'kontiki backup create --volumes');
  },
  cases: ofTarget,
});

export const bucket = inBucket(1, () => 2);
export const manyVolumes: Group = { ...inBucket(10, ({ scale }) => Math.round(28 * scale)), isHeavy: true };

/** The second backup of one PVC, and the 20th. */
export const series: Group = {
  starts: 'node',
  isHeavy: true,
  async prepare(site) {
    await createVolumes(site, 1);
    await startBucket(site);
    await repeat(site, 1, toBucket);
    await repeat(site, site.amount(2) - 2, 'kontiki backup create --pvc $pvc');
  },
  cases: [change('kontiki backup create --pvc $pvc', '$pvc')],
};
