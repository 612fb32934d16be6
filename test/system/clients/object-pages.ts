/** The dashboard's pages of pods, workloads, ConfigMaps and Secrets, for the roles `edit` and `view` in one namespace. */
import { readFileSync } from 'node:fs';
import type { Locator, Page } from 'playwright-core';
import * as assert from 'uvu/assert';
import { backupKeyPath } from '../../../src/machinery/volumes/backups.ts';
import { type VolumeReport, volumesPath } from '../../../src/machinery/volumes/volume-report.ts';
import { requireAccessible } from '../../support/browser.ts';
import type { Lab } from '../../support/lab.ts';
import { testCa } from '../../unit/api/certificates.ts';

export const objectsNamespace = 'objects';
const inNamespace = ['-n', objectsNamespace];

const password = 'correct horse <b>battery</b>';
const hostile = '<img src=x onerror="document.title=1">\u202egnp.exe\u001b[31m\r';
const hostileShown = '<img src=x onerror="document.title=1">\\u{202e}gnp.exe\\u{1b}[31m\\r';
const binary = Buffer.from([0, 1, 0xfe, 0xff]);

const object = (apiVersion: string, kind: string, name: string, rest: object) => ({
  apiVersion,
  kind,
  metadata: { name },
  ...rest,
});

function podSpec(image: string): object {
  const run = (name: string, script: string) => ({ name, image, command: ['sh', '-c', script] });
  const app = {
    ...run('app', 'exec httpd -f -p 8080'),
    ports: [{ name: 'http', containerPort: 8080 }],
    resources: { requests: { cpu: '10m', memory: '16Mi' }, limits: { memory: '64Mi' } },
    readinessProbe: { tcpSocket: { port: 'http' }, periodSeconds: 2 },
    envFrom: [{ prefix: 'DB_', secretRef: { name: 'login' } }],
    env: [
      { name: 'GREETING', value: hostile },
      { name: 'PASSWORD', valueFrom: { secretKeyRef: { name: 'login', key: 'password' } } },
      { name: 'LEVEL', valueFrom: { configMapKeyRef: { name: 'settings', key: 'log-level' } } },
      { name: 'NODE', valueFrom: { fieldRef: { fieldPath: 'spec.nodeName' } } },
    ],
    volumeMounts: [{ name: 'all', mountPath: '/etc/app', readOnly: true }],
  };
  return {
    terminationGracePeriodSeconds: 0,
    initContainers: [run('prepare', 'true'), { ...run('proxy', 'exec sleep 100000'), restartPolicy: 'Always' }],
    containers: [app, run('crash', 'exit 3')],
    volumes: [{ name: 'all', projected: { sources: [{ configMap: { name: 'settings' } }, { secret: { name: 'site' } }] } }],
  };
}

async function objects(image: string): Promise<object[]> {
  const { ca, issue } = await testCa();
  const { cert, key } = await issue('CN=shop', ['shop.example']);
  const tls = (name: string, chain: string) =>
    object('v1', 'Secret', name, { type: 'kubernetes.io/tls', stringData: { 'tls.crt': chain, 'tls.key': key } });
  const template = (app: string, spec: object) => ({
    selector: { matchLabels: { app } },
    template: { metadata: { labels: { app } }, spec },
  });
  const report = { restartPolicy: 'Never', containers: [{ name: 'report', image, command: ['true'] }] };
  const claim = {
    metadata: { name: 'data' },
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '64Mi' } } },
  };
  // No node matches, so no volume has to be made.
  const database = {
    nodeSelector: { missing: 'label' },
    imagePullSecrets: [{ name: 'registry' }],
    containers: [{ name: 'db', image, volumeMounts: [{ name: 'data', mountPath: '/data' }] }],
  };
  return [
    object('v1', 'Secret', 'login', { stringData: { password } }),
    tls('site', `${cert}\n${ca}`),
    tls('broken', cert.slice(0, 200)),
    object('v1', 'ConfigMap', 'settings', {
      data: {
        'log-level': 'info',
        'app.conf': 'a = 1\n\tb = 2\n',
        empty: '',
        hostile,
        large: `${'0123456789'.repeat(5_000)}end`,
      },
      binaryData: { 'icon.bin': binary.toString('base64') },
    }),
    object('v1', 'ConfigMap', 'spare', {}),
    object('apps/v1', 'Deployment', 'shop', { spec: template('shop', podSpec(image)) }),
    object('apps/v1', 'StatefulSet', 'db', { spec: { ...template('db', database), volumeClaimTemplates: [claim] } }),
    object('batch/v1', 'CronJob', 'nightly', {
      spec: { schedule: '@yearly', jobTemplate: { spec: { template: { spec: report } } } },
    }),
    object('networking.k8s.io/v1', 'Ingress', 'shop', {
      spec: { tls: [{ secretName: 'site' }], rules: [{ host: 'shop.example' }] },
    }),
  ];
}

interface Context {
  lab: Lab;
  image: string;
  openAs(role: 'edit' | 'view'): Promise<Page>;
}

const region = (within: Page | Locator, name: string) => within.getByRole('region', { name, exact: true });
const link = (within: Page | Locator, name: string | RegExp) => within.getByRole('link', { name, exact: true }).first();

async function shows(within: Locator, ...texts: (string | RegExp)[]): Promise<void> {
  for (const text of texts) await within.filter({ hasText: text }).waitFor();
}

const visit = (page: Page, resource: string, name: string) =>
  page.goto(`${new URL(page.url()).origin}/ui/${resource}/${objectsNamespace}/${name}`);

async function lacksPassword(page: Page): Promise<void> {
  const html = await page.content();
  for (const form of ['correct horse', btoa(password)]) assert.not.ok(html.includes(form), form);
}

async function fitsPhone(page: Page): Promise<void> {
  await page.setViewportSize({ width: 360, height: 740 });
  await page.waitForFunction('document.documentElement.scrollWidth === 360');
  await page.setViewportSize({ width: 1280, height: 720 });
}

export function addObjectPageTests(
  test: (name: string, run: () => Promise<void>) => void,
  { lab, image, openAs }: Context,
): void {
  let page: Page;

  test("a workload's page shows its template, and the states of its pods' containers", async () => {
    await lab.ok(['create', 'namespace', objectsNamespace]);
    const input = JSON.stringify({ apiVersion: 'v1', kind: 'List', items: await objects(image) });
    await lab.ok(['apply', ...inNamespace, '-f', '-'], { input });
    page = await openAs('edit');
    await link(page, 'Applications').waitFor();

    await visit(page, 'cronjobs.batch', 'nightly');
    await shows(region(page, 'Container report'), image);
    await page.getByRole('button', { name: 'Run now' }).click();
    await shows(region(page, 'Container states'), /report\s*Completed, exit code 0/);

    await visit(page, 'statefulsets.apps', 'db');
    await shows(region(page, 'Container db'), '/data from PVC template data');
    await link(region(page, 'Volumes'), 'data-db-0').waitFor();
    await link(page, 'registry').click();
    await shows(page.getByRole('main'), 'Not found.', /StatefulSet\s*db image pull secret/);

    await visit(page, 'deployments.apps', 'shop');
    await shows(region(page, 'Container states').getByRole('listitem').first(), /crash.*[1-9]\d* restart.*exit code 3/);
    await shows(region(page, 'Container app'), '8080/TCP (http)');
    await requireAccessible(page, 'a workload');
    await fitsPhone(page);
  });

  test("a pod's page shows each container and links to what it uses, without a Secret's value", async () => {
    const pod = await lab.ok(['get', 'pods', ...inNamespace, '-l', 'app=shop', '-o', 'jsonpath={.items[0].metadata.name}']);
    await lab.ok([
      'debug',
      pod,
      ...inNamespace,
      `--image=${image}`,
      '--container=debug',
      '--profile=baseline',
      '--',
      'sleep',
      '100000',
    ]);
    await link(region(page, 'Container states'), pod).click();

    await shows(region(page, 'Container prepare'), 'init container', 'Completed, exit code 0');
    await shows(region(page, 'Container proxy'), 'sidecar container', /Running \(started .* ago\)/);
    await shows(region(page, 'Container debug'), 'ephemeral container', 'Running');
    await shows(region(page, 'Container crash'), /Last state\s*Error, exit code 3/, /Restarts\s*[1-9]/);
    const app = region(page, 'Container app');
    await shows(app, 'cpu: request 10m, no limit', 'memory: request 16Mi, limit 64Mi', 'TCP :http', 'period 2 s');
    await shows(app, 'All keys of Secret login, with the prefix DB_', 'PASSWORD from key password of Secret login');
    await shows(app, `GREETING=${hostileShown}`, 'NODE from spec.nodeName');
    await shows(app, '/etc/app from projected: ConfigMap settings, Secret site read-only');
    assert.is(await link(page, 'default').getAttribute('href'), `/ui/serviceaccounts/${objectsNamespace}/default`);
    await lacksPassword(page);
    await page.emulateMedia({ colorScheme: 'dark' });
    await requireAccessible(page, 'a pod');
    await page.emulateMedia({ colorScheme: 'light' });
    await fitsPhone(page);
    await link(app, 'login').click();
  });

  test("a Secret's page shows its keys and users, and a value only on request", async () => {
    const key = region(page, 'Key password');
    await shows(key, `${password.length} B`);
    await shows(region(page, 'Used by'), /Deployment\s*shop environment/, /Pod\s*shop-\S+ environment/);
    await lacksPassword(page);

    await key.getByRole('button', { name: 'Show' }).click();
    assert.is(await key.locator('pre').textContent(), password);
    await requireAccessible(page, 'a Secret');
    await key.getByRole('button', { name: 'Hide' }).click();
    await key.locator('pre').waitFor({ state: 'detached' });
    await lacksPassword(page);
  });

  test("a Secret's YAML, history and diffs hide its values until they are asked for, and an edit keeps them", async () => {
    const button = (name: string) => page.getByRole('button', { name, exact: true });
    const yaml = page.locator('pre.yaml');
    await page.getByRole('tab', { name: 'YAML' }).click();
    await shows(yaml, 'password: (hidden)', 'last-applied-configuration');
    await lacksPassword(page);
    await button('Show values').click();
    await shows(yaml, btoa(password), 'correct horse');
    await button('Hide values').click();

    await button('Show values and edit').click();
    const editor = page.getByLabel('YAML of login');
    await editor.fill((await editor.inputValue()).replace(/^data:\n/m, `data:\n  copy: ${btoa(password)}\n`));
    await button('Preview changes').click();
    await button('Save').click();
    await shows(yaml, 'copy: (hidden)');
    await lacksPassword(page);
    const saved = JSON.parse(await lab.ok(['get', 'secret', 'login', ...inNamespace, '-o', 'json']));
    assert.equal(saved.data, { copy: btoa(password), password: btoa(password) });
    assert.not.match(JSON.stringify(saved), '(hidden)');

    await page.getByRole('tab', { name: 'History' }).click();
    await button('Revert to before this change').first().click();
    await page.getByText('data.copy').nth(1).waitFor();
    await lacksPassword(page);

    await page.goto(`${new URL(page.url()).origin}/ui/apply?namespace=${objectsNamespace}`);
    await page.getByLabel('YAML to apply').fill(JSON.stringify(object('v1', 'Secret', 'login', { stringData: { copy: 'new' } })));
    await button('Preview changes').click();
    await shows(page.locator('pre.difference'), /- +copy: \(hidden\)/);
    await lacksPassword(page);
    await button('Show values').click();
    await shows(page.locator('pre.difference'), btoa(password));
  });

  test('the Users page offers nothing that the user may not do', async () => {
    const rights = page.waitForResponse(/selfsubjectrulesreviews/);
    await page.goto(`${new URL(page.url()).origin}/ui/access`);
    await rights;
    await shows(page.getByRole('alert'), 'forbidden');
    assert.is(await page.getByText('Add user').count(), 0);
  });

  test("a TLS Secret's page shows each certificate of its chain, or that it is broken", async () => {
    await visit(page, 'ingresses.networking.k8s.io', 'shop');
    await link(page, 'site').click();
    await shows(region(page, 'tls.crt, 1 of 2'), '127.0.0.1, shop.example', /Expires on .*, in 12 h/, /Issuer\s*CN=test-ca/);
    await shows(region(page, 'tls.crt, 2 of 2'), /Subject\s*CN=test-ca/);
    await shows(region(page, 'Used by'), /Ingress\s*shop TLS certificate/, /Deployment\s*shop volume/);
    assert.not.match(await page.content(), 'PRIVATE KEY');

    await visit(page, 'secrets', 'broken');
    await region(page, 'Certificates').getByRole('alert').waitFor();
    await shows(region(page, 'tls.crt'), 'damaged');
  });

  test("a PVC's page offers a backup, but no restore, which needs an administrator", async () => {
    // The PVC is not bound, and the cluster has no backup target.
    const volume: VolumeReport = {
      namespace: objectsNamespace,
      name: 'data-db-0',
      uid: 'uid',
      volume: 'pvc-uid',
      health: 'Healthy',
      wanted: 1,
      replicas: [],
      sizeBytes: 2 ** 26,
      backup: { isScheduled: true, isExcluded: false, isDamaged: false, last: { name: 'last.volume', savedMs: Date.now() } },
    };
    await page.route(`**${volumesPath}*`, (route) => route.fulfill({ json: { items: [volume] } }));
    const key = page.waitForResponse((response) => response.url().includes(backupKeyPath));
    await visit(page, 'persistentvolumeclaims', 'data-db-0');
    await (await key).finished();

    await region(page, 'Volume').getByRole('button', { name: 'Back up now' }).hover();
    assert.is(await region(page, 'Volume').locator('summary').count(), 0);
    await page.unrouteAll({ behavior: 'wait' });
  });

  test('a backup without a target names the command that sets one, and a deletion names its consequences', async () => {
    const storage = { storageClassName: 'local', accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '64Mi' } } };
    const containers = [
      { name: 'app', image, command: ['sleep', '100000'], volumeMounts: [{ name: 'notes', mountPath: '/notes' }] },
    ];
    const volumes = [{ name: 'notes', persistentVolumeClaim: { claimName: 'notes' } }];
    const items = [
      object('v1', 'PersistentVolumeClaim', 'notes', { spec: storage }),
      object('v1', 'Pod', 'notes', { spec: { terminationGracePeriodSeconds: 0, containers, volumes } }),
    ];
    await lab.ok(['apply', ...inNamespace, '-f', '-'], { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }) });
    await lab.prints('Running', ['get', 'pod', 'notes', ...inNamespace, '-o', 'jsonpath={.status.phase}']);
    await visit(page, 'persistentvolumeclaims', 'notes');
    await page.getByRole('button', { name: 'Back up now' }).click();
    await shows(region(page, 'Tasks'), 'kontiki setup backups');

    await visit(page, 'configmaps', 'settings');
    await page.getByRole('button', { name: 'Delete' }).click();
    await shows(page.getByRole('dialog'), 'Deployment shop would lack it');
  });

  test("a viewer sees a ConfigMap's values as text, and is never told that it is unused", async () => {
    await page.context().close();
    page = await openAs('view');
    await link(page, 'Applications').waitFor();
    await visit(page, 'configmaps', 'settings');
    const shown = (key: string) => region(page, `Key ${key}`).locator('pre').textContent();
    assert.is(await shown('log-level'), 'info');
    assert.is(await shown('app.conf'), 'a = 1\n\tb = 2\n');
    assert.is(await shown('hostile'), hostileShown);
    assert.is(await shown('icon.bin'), '00 01 fe ff');
    assert.is(await page.locator('main img').count(), 0);
    assert.is((await region(page, 'Key empty').textContent())?.trim(), 'empty empty');

    assert.match((await shown('large')) ?? '', /9…$/);
    await page.getByRole('button', { name: 'Show the whole value' }).click();
    await shows(region(page, 'Key large'), '789end');
    const [file] = await Promise.all([
      page.waitForEvent('download'),
      region(page, 'Key icon.bin').getByRole('button', { name: 'Download' }).click(),
    ]);
    assert.equal(readFileSync(await file.path()), binary);
    await shows(region(page, 'Used by'), /Deployment\s*shop environment, volume/);
    await requireAccessible(page, 'a ConfigMap');
    await fitsPhone(page);

    await visit(page, 'configmaps', 'spare');
    await shows(region(page, 'Used by'), /Unknown.*You may not list.*Gateway/);
  });

  test("a viewer sees a Secret's keys and values only while a role allows reading that Secret", async () => {
    await visit(page, 'deployments.apps', 'shop');
    await link(region(page, 'Container app'), 'login').click();
    await shows(page.getByRole('alert'), 'forbidden');
    await link(region(page, 'Used by'), 'shop').waitFor();
    assert.is(await region(page, 'Data').count(), 0);

    await lab.ok(['create', 'role', 'login', ...inNamespace, '--verb=get', '--resource=secrets', '--resource-name=login']);
    await lab.ok(['create', 'rolebinding', 'login', ...inNamespace, '--role=login', '--user=view']);
    await page.reload();
    const key = region(page, 'Key password');
    await key.getByRole('button', { name: 'Show' }).click();
    await shows(key, password);
    await key.getByRole('button', { name: 'Hide' }).click();

    await lab.ok(['delete', 'rolebinding', 'login', ...inNamespace]);
    // The page may have noticed already, and then has no button.
    await page.evaluate(`document.querySelector('.data-key button')?.click()`);
    await shows(page.getByRole('alert').first(), 'forbidden');
    await lacksPassword(page);
  });
}
