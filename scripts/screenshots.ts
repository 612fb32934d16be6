/**
 * `npm run generate -- screenshots`: the dashboard screenshots in README.md and docs/user/dashboard.md, from a three-node local
 * cluster that runs a small shop. One component is broken by a missing setting. For the last picture, a node fails.
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, statSync } from 'node:fs';
import type { Browser, Page } from 'playwright-core';
import { peerOf } from '../src/local-cluster/state/state.ts';
import { type VolumeReport, volumesPath } from '../src/machinery/volumes/volume-report.ts';
import { openBrowser, signInLink } from '../test/support/browser.ts';
import { execute, Lab } from '../test/support/lab.ts';
import { busyboxImage, writeImageArchive } from './image-archive.ts';

const dir = 'docs/user/pictures';
const bytesMax = 150_000;
const wide = { width: 1200, height: 800 };
const phone = { width: 390, height: 780 };
const namespace = 'shop';
/** The usage graphs get a point per minute. Screenshots selected by arguments do not wait for them. */
const curvesMs = 150_000;

/** What each image runs. */
const programs: Record<string, string> = {
  'web:1.4.1': 'mkdir /www; echo "<h1>Shop</h1>" >/www/index.html; exec httpd -f -v -p 8080 -h /www',
  'orders:2.0.3': `order=1000
while :; do
  order=$((order + 1))
  if wget -q -O /dev/null http://database:8080/; then echo "order $order stored"; else echo "order $order waits: no database"; fi
  sleep 1
done`,
  'mail:1.1.0': `echo "mail 1.1.0 starts"
[ -n "$MAIL_SERVER" ] || { echo "error: MAIL_SERVER is not set"; exit 1; }
exec sleep 1000000`,
  'database:15.2': `echo ready >/data/index.html; dd if=/dev/urandom of=/data/table bs=1M count=60
echo "database opened /data"; exec httpd -f -p 8080 -h /data`,
  'media:3.2': 'dd if=/dev/urandom of=/data/pictures bs=1M count=20; exec sleep 1000000',
  'report:1.0.0': 'echo "42 orders yesterday"',
};

const labelsOf = (name: string) => ({
  'app.kubernetes.io/name': name,
  'app.kubernetes.io/part-of': name === 'report' ? 'analytics' : 'shop',
});

function workload(
  kind: string,
  name: string,
  image: string,
  replicas: number,
  container: object = {},
  spec: object = {},
): object {
  const labels = labelsOf(name);
  const resources = { requests: { cpu: '50m', memory: '32Mi' }, limits: { memory: '64Mi' } };
  const containers = [{ name, image, imagePullPolicy: 'Never', resources, ...container }];
  return {
    apiVersion: 'apps/v1',
    kind,
    metadata: { name, namespace, labels },
    spec: {
      replicas,
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { terminationGracePeriodSeconds: 0, containers } },
      ...spec,
    },
  };
}

const service = (name: string, port: number): object => ({
  apiVersion: 'v1',
  kind: 'Service',
  metadata: { name, namespace, labels: labelsOf(name) },
  spec: { selector: labelsOf(name), ports: [{ port, targetPort: 8080 }] },
});

const listens = { ports: [{ containerPort: 8080 }], readinessProbe: { httpGet: { path: '/', port: 8080 }, periodSeconds: 2 } };
const volume = {
  metadata: { name: 'data' },
  spec: { storageClassName: 'mirrored', accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '256Mi' } } },
};
const localVolume = { ...volume, spec: { ...volume.spec, storageClassName: 'local' } };
const nightly = {
  schedule: '0 3 * * *',
  jobTemplate: {
    spec: {
      template: {
        spec: { restartPolicy: 'Never', containers: [{ name: 'report', image: 'report:1.0.0', imagePullPolicy: 'Never' }] },
      },
    },
  },
};
const backend = { service: { name: 'web', port: { number: 80 } } };
const shop: readonly object[] = [
  { apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace } },
  workload('Deployment', 'web', 'web:1.4.1', 3, listens),
  workload('Deployment', 'orders', 'orders:2.0.3', 2),
  workload('Deployment', 'mail', 'mail:1.1.0', 1),
  workload(
    'StatefulSet',
    'database',
    'database:15.2',
    1,
    { ...listens, volumeMounts: [{ name: 'data', mountPath: '/data' }] },
    { serviceName: 'database', volumeClaimTemplates: [volume] },
  ),
  workload(
    'StatefulSet',
    'media',
    'media:3.2',
    1,
    { volumeMounts: [{ name: 'data', mountPath: '/data' }] },
    { serviceName: 'media', volumeClaimTemplates: [localVolume] },
  ),
  { apiVersion: 'batch/v1', kind: 'CronJob', metadata: { name: 'report', namespace, labels: labelsOf('report') }, spec: nightly },
  service('web', 80),
  service('database', 8080),
  {
    apiVersion: 'networking.k8s.io/v1',
    kind: 'Ingress',
    metadata: { name: 'web', namespace, labels: labelsOf('web') },
    spec: { rules: [{ host: 'shop.example.com', http: { paths: [{ path: '/', pathType: 'Prefix', backend }] } }] },
  },
];

interface Picture {
  name: string;
  size: { width: number; height: number };
  path: string;
  /** Prepares the cluster. */
  before?(lab: Lab): Promise<void>;
  /** Prepares the view. */
  show(page: Page): Promise<void>;
}

const see = (page: Page, text: string | RegExp) => page.getByText(text).first().waitFor();

const pictures: readonly Picture[] = [
  { name: 'first-page', size: wide, path: '', show: (page) => see(page, 'MAIL_SERVER is not set') },
  { name: 'applications', size: wide, path: 'applications', show: (page) => see(page, 'shop.example.com') },
  {
    name: 'log',
    size: wide,
    path: `deployments.apps/${namespace}/orders?view=Log`,
    show: (page) => page.getByRole('log').filter({ hasText: 'stored' }).waitFor(),
  },
  {
    name: 'change',
    size: wide,
    path: `deployments.apps/${namespace}/web?view=YAML`,
    async show(page) {
      await page.getByRole('button', { name: 'Edit' }).click();
      const text = page.getByRole('textbox', { name: /YAML/ });
      await text.fill((await text.inputValue()).replace('replicas: 3', 'replicas: 5'));
      await page.getByRole('button', { name: 'Preview changes' }).click();
      await see(page, '+   replicas: 5');
      await page.evaluate('scrollTo(0, document.documentElement.scrollHeight)');
    },
  },
  { name: 'phone', size: phone, path: '', show: (page) => see(page, 'MAIL_SERVER is not set') },
  {
    name: 'backups',
    size: wide,
    path: 'backups',
    before: backUp,
    show: (page) => page.getByText('Partial: lacks PVC').first().click(),
  },
  {
    name: 'volumes',
    size: { ...wide, height: 340 },
    path: `persistentvolumeclaims?namespace=${namespace}`,
    before: failReplica,
    show: (page) => see(page, 'Degraded'),
  },
];

/** Only the database is backed up, so the recovery point lacks a PVC. */
async function backUp(lab: Lab): Promise<void> {
  const kontiki = async (expectedCode: number, ...args: string[]) => {
    const config = `${peerOf(lab.state, '1').dataDir}/../config.yaml`;
    const { code, stderr } = await execute('./kontiki', [...args, '--config', config], { env: lab.asAdministrator });
    if (code !== expectedCode) throw new Error(stderr);
  };

  const backup = { to: `${lab.dir}/backups`, onRootDisk: true };
  mkdirSync(backup.to);
  await kontiki(0, 'backup', 'key', 'create', '--yes', `${lab.dir}/recovery.key`);
  await lab.ok(['-n', namespace, 'annotate', 'pvc', 'data-database-0', 'kontiki.io/backup=true']);
  await lab.ok(['patch', 'clustersettings', 'cluster', '--type=merge', '-p', JSON.stringify({ spec: { backup } })]);
  await kontiki(1, 'backup', 'create', '--volumes');
}

/** The pictures are taken on the first node, so another one fails. */
async function failReplica(lab: Lab): Promise<void> {
  const { items } = JSON.parse(await lab.ok(['get', '--raw', `${volumesPath}?namespace=${namespace}&name=data-database-0`]));
  const { replicas } = items[0] as VolumeReport;
  await lab.dev('kill', replicas.findLast(({ node }) => node !== 'peer-1')!.node);
}

async function start(lab: Lab): Promise<void> {
  await lab.up();
  for (const [reference, program] of Object.entries(programs)) {
    const file = `${lab.dir}/image.tar`;
    const files = { 'app/run': { text: `${program}\n` } };
    writeImageArchive(file, busyboxImage(reference, { files, cmd: ['sh', '/app/run'] }));
    await lab.kontiki('dev', 'image', 'import', file);
  }
  // Under its usual name, because the first page shows which client made a change.
  const input = JSON.stringify({ apiVersion: 'v1', kind: 'List', items: shop });
  const { code, stderr } = await execute('kubectl', ['apply', '-f', '-'], {
    input,
    env: { KUBECONFIG: `${lab.dir}/kubeconfig` },
  });
  if (code !== 0) throw new Error(stderr);
  for (const name of ['deployment/web', 'deployment/orders', 'statefulset/database', 'statefulset/media']) {
    await lab.ok(['-n', namespace, 'rollout', 'status', name, '--timeout=120s']);
  }
}

async function take(browser: Browser, { name, size, path, show }: Picture, link: string): Promise<void> {
  const context = await browser.newContext({ ignoreHTTPSErrors: true, colorScheme: 'light', viewport: size });
  const page = await context.newPage();
  const [address, code] = link.split('#');
  await page.goto(`${address}${path}#${code}`);
  await show(page);
  // Lets the view's requests complete.
  await page.waitForTimeout(1_500);
  // A reader's backup target is not in a temporary directory.
  await page.evaluate(`for (const element of document.querySelectorAll('main *'))
    for (const text of element.childNodes) text.nodeValue &&= text.nodeValue.replace(${JSON.stringify(lab.dir)}, '/mnt')`);
  const file = `${dir}/${name}.png`;
  await page.screenshot({ path: file });
  execFileSync('pngquant', ['--force', '--output', file, '128', file]);
  const { size: bytes } = statSync(file);
  if (bytes > bytesMax) throw new Error(`${file} has ${bytes} bytes; a picture has at most ${bytesMax}`);
  console.log(`${file}: ${Math.round(bytes / 1_000)} KB`);
  await context.close();
}

const lab = new Lab();
const wanted = process.argv.slice(2);
try {
  mkdirSync(dir, { recursive: true });
  await start(lab);
  const browser = await openBrowser(lab);
  if (wanted.length === 0) await new Promise((resolve) => setTimeout(resolve, curvesMs));
  for (const picture of pictures) {
    if (wanted.length > 0 && !wanted.includes(picture.name)) continue;
    await picture.before?.(lab);
    await take(browser, picture, await signInLink(lab, 1));
  }
  await browser.close();
} finally {
  await lab.down();
}
