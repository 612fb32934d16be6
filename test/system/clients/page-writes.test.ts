/** The dashboard's editor, Apply YAML and rollout actions in a real browser, while another client changes the same objects. */
import { type Browser, chromium, type Page } from 'playwright-core';
import * as assert from 'uvu/assert';
import { offlineFlags, requireAccessible } from '../../support/browser.ts';
import { suite } from '../../support/uvu.ts';
import { type ListeningApi, listeningApi } from '../../unit/api/listening.ts';

const test = suite("the dashboard's writes");
const secrets = '/api/v1/namespaces/default/secrets';
const apps = '/apis/apps/v1/namespaces/default';
const revisionKey = 'deployment.kubernetes.io/revision';
let api: ListeningApi;
let browser: Browser;
let page: Page;

interface Stored {
  metadata: { uid: string; resourceVersion: string; labels?: object };
  data: Record<string, string>;
  spec: { replicas: number; template: { metadata: object; spec: { containers: [{ image: string; env: object[] }] } } };
}

async function send(method: string, path: string, body?: object): Promise<Stored> {
  const headers = { 'content-type': method === 'PATCH' ? 'application/strategic-merge-patch+json' : 'application/json' };
  const response = await api.request(path, { method, headers, ...(body && { body: JSON.stringify(body) }) });
  assert.ok(response.code < 300, response.text);
  return response.json<Stored>();
}

const button = (name: string) => page.getByRole('button', { name, exact: true });
const editor = () => page.locator('textarea');
const see = (text: string | RegExp) => page.getByText(text).first().waitFor();
const changedLines = () => page.locator('.difference .added, .difference .removed').allTextContents();

/** Resolves with the type of the browser's request. */
async function respond(how: 'accept' | 'dismiss', action: () => Promise<unknown>): Promise<string> {
  const pending = page.waitForEvent('dialog').then((dialog) => dialog[how]().then(() => dialog.type()));
  return (await Promise.all([pending, action()]))[0];
}

async function visit(view: string): Promise<void> {
  const previous = page;
  page = await previous.context().newPage();
  await previous.close();
  await page.goto(`https://127.0.0.1:${api.port}/ui/${view}`);
}

async function edit(view: string, from: string | RegExp, to: string): Promise<void> {
  await visit(`${view}?view=YAML`);
  await page.getByRole('button', { name: /^(Show values and e|E)dit$/ }).click();
  await replace(from, to);
}

const replace = async (from: string | RegExp, to: string) => editor().fill((await editor().inputValue()).replace(from, to));

async function editSecret(name: string): Promise<string> {
  await send('POST', secrets, { metadata: { name }, stringData: { a: '1', b: '1' } });
  await edit(`secrets/default/${name}`, `b: ${btoa('1')}`, `b: ${btoa('2')}`);
  return `${secrets}/${name}`;
}

async function save(label = 'Save'): Promise<void> {
  await button(label).click();
  await see('Saved.');
}

const manifest = (name: string) => `apiVersion: apps/v1
kind: Deployment
metadata:
  name: ${name}
spec:
  replicas: 1
  selector:
    matchLabels: { app: ${name} }
  template:
    metadata:
      labels: { app: ${name} }
    spec:
      containers:
        - name: app
          image: app:13
          env:
            - name: A
              value: one
          ports:
            - containerPort: 80
          resources:
            limits:
              memory: 64Mi
`;

/** At revision 13, with a ReplicaSet of revision 12. */
async function deploy(name: string): Promise<string> {
  const headers = { 'content-type': 'application/yaml' };
  await api.request(`${apps}/deployments`, { method: 'POST', headers, body: manifest(name) });
  const path = `${apps}/deployments/${name}`;
  const { metadata, spec } = await send('PATCH', path, { metadata: { annotations: { [revisionKey]: '13' } } });
  spec.template.spec.containers[0].image = 'app:12';
  const ownerReferences = [{ apiVersion: 'apps/v1', kind: 'Deployment', name, uid: metadata.uid }];
  await send('POST', `${apps}/replicasets`, {
    metadata: { name, ownerReferences, annotations: { [revisionKey]: '12' } },
    spec: { selector: { matchLabels: { app: name } }, template: spec.template },
  });
  return path;
}

const withContainer = (fields: object) => ({ template: { spec: { containers: [{ name: 'app', ...fields }] } } });
const containerAt = async (path: string) => (await send('GET', path)).spec.template.spec.containers[0];

test.before(async () => {
  api = await listeningApi();
  const args = [...offlineFlags, '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'];
  browser = await chromium.launch({ executablePath: '/usr/bin/chromium-headless-shell', args });
  page = await (await browser.newContext({ ignoreHTTPSErrors: true })).newPage();
  const { code } = (await api.request('/ui/codes', { method: 'POST' })).json<{ code: string }>();
  await page.goto(`https://127.0.0.1:${api.port}/ui/apply#code=${code}`);
  await editor().waitFor();
});

test.after(async () => {
  await browser?.close();
  await api.close();
});

test('an edit keeps the keys and labels that others add before and after its preview', async () => {
  const path = await editSecret('merged');
  await send('PATCH', path, { stringData: { c: '3' } });
  await button('Preview changes').click();
  await button('Save').waitFor();
  assert.equal(await changedLines(), [`-   b: ${btoa('1')}\n`, `+   b: ${btoa('2')}\n`]);

  await send('PATCH', path, { metadata: { labels: { late: 'yes' } } });
  await button('Save').click();
  await see('Not saved');
  assert.is((await send('GET', path)).data.b, btoa('1'));
  await save();
  const { data, metadata } = await send('GET', path);
  assert.equal([data, metadata.labels], [{ a: btoa('1'), b: btoa('2'), c: btoa('3') }, { late: 'yes' }]);
});

test('a field that both have changed is named, and overwritten only by a button that says so', async () => {
  const path = await editSecret('contested');
  await send('PATCH', path, { stringData: { b: '3' } });
  await button('Preview changes').click();
  await page.getByRole('alert').getByText('data.b').waitFor();
  assert.equal(await changedLines(), [`-   b: ${btoa('3')}\n`, `+   b: ${btoa('2')}\n`]);
  assert.is(await button('Save').count(), 0);
  await requireAccessible(page, 'a conflict');
  await save('Overwrite and save');
  assert.is((await send('GET', path)).data.b, btoa('2'));
});

test('a pasted manifest keeps a new variable and scale, and a change of the status is no conflict', async () => {
  const path = await deploy('pasted');
  await edit('deployments.apps/default/pasted', /.*/s, manifest('pasted').replace('one', 'two'));
  const spec = { replicas: 3, ...withContainer({ env: [{ name: 'B', value: 'theirs' }] }) };
  await send('PATCH', path, { metadata: { annotations: { [revisionKey]: '14' } }, spec });
  await button('Preview changes').click();
  await button('Save').waitFor();
  assert.equal((await changedLines()).join('').replaceAll(' ', ''), '-value:one\n+value:two\n');

  // The status changes even between the page's last read and its write.
  await page.route(/fieldValidation/, (route) =>
    send('PATCH', `${path}/status`, { status: { replicas: 2 } }).then(() => route.continue()),
  );
  await save();
  assert.is((await send('GET', path)).spec.replicas, 3);
  assert.equal((await containerAt(path)).env, [
    { name: 'B', value: 'theirs' },
    { name: 'A', value: 'two' },
  ]);
});

test('a preview that arrives after the text has changed cannot be saved', async () => {
  await editSecret('slow');
  const typed = Promise.withResolvers<void>();
  await page.route(/dryRun/, (route) => typed.promise.then(() => route.continue()));
  await button('Preview changes').click();
  await replace(btoa('2'), btoa('3'));
  typed.resolve();
  await button('Preview changes').click({ trial: true });
  assert.equal([await button('Save').count(), await changedLines()], [0, []]);
});

test('two clicks on Preview write nothing, and two on Save write once', async () => {
  const path = await editSecret('twice');
  const writes: string[] = [];
  page.on('request', (request) => request.method() === 'PUT' && !request.url().includes('dryRun') && writes.push(request.url()));
  await button('Preview changes').click();
  await button('Save').waitFor();
  await page.mouse.down();
  await page.mouse.up();
  await button('Save').click({ trial: true });
  assert.is((await send('GET', path)).data.b, btoa('1'));

  await button('Save').dblclick();
  await see('Saved.');
  assert.equal([writes.length, await page.getByRole('alert').count()], [1, 0]);
});

test('an edit outlives other tabs of its page and its object, and is discarded only after a question', async () => {
  const path = await editSecret('kept');
  const text = await editor().inputValue();
  await page.getByRole('tab', { name: 'State' }).click();
  await page.getByRole('tab', { name: 'YAML' }).click();
  assert.is(await respond('dismiss', () => button('Stop editing').click()), 'confirm');
  assert.is(await respond('dismiss', () => page.evaluate('location.reload()')), 'beforeunload');
  assert.is(await editor().inputValue(), text);

  await send('DELETE', path);
  assert.is(await page.getByLabel('Your unsaved text').inputValue(), text);
});

test('a link or Back leaves pasted text only after a question', async () => {
  await visit('kinds');
  const link = (name: string) => page.getByRole('navigation').getByRole('link', { name, exact: true }).click();
  await link('Apply YAML');
  await editor().fill('kind: Pod');
  await respond('dismiss', () => link('Services'));
  await respond('dismiss', () => page.evaluate('history.back()'));
  await page.waitForURL(/\/ui\/apply/);
  assert.is(await editor().inputValue(), 'kind: Pod');

  await respond('accept', () => link('Services'));
  await link('Apply YAML');
  assert.is(await editor().inputValue(), '');
});

test('a rollback names its revisions, and is refused after a newer one', async () => {
  const path = await deploy('undone');
  const confirm = () => page.getByRole('dialog').getByRole('button', { name: 'Roll back' }).click();
  await visit('deployments.apps/default/undone');
  await button('Roll back').click();
  await see('from revision 13 to revision 12');
  await send('PATCH', path, { metadata: { annotations: { [revisionKey]: '14' } }, spec: withContainer({ image: 'app:14' }) });
  await confirm();
  await see('no longer at revision 13');
  assert.is((await containerAt(path)).image, 'app:14');

  await see('app:14');
  await button('Roll back').click();
  await see('from revision 14 to revision 12');
  await confirm();
  await see('app:12');
});

test('a typed number of replicas stays when somebody else scales', async () => {
  const path = await deploy('scaled');
  await visit('deployments.apps/default/scaled');
  const field = page.getByLabel('Replicas of Deployment');
  await field.fill('5');
  await send('PATCH', path, { metadata: { labels: { seen: 'by-page' } }, spec: { replicas: 6 } });
  await see('by-page');
  assert.is(await field.inputValue(), '5');
});

test('the overview of a namespace that does not exist is not healthy', async () => {
  await visit('?namespace=shpo');
  await see('There is no namespace shpo');
});

test('a paused Deployment is neither restarted nor rolled back, and a resumed one restarts', async () => {
  const path = await deploy('held');
  const { metadata } = await send('PATCH', path, { spec: { paused: true, ...withContainer({ image: 'app:staged' }) } });
  for (const action of ['Restart', 'Roll back']) {
    await visit('deployments.apps/default/held');
    await button(action).click();
    await see('kubectl rollout resume');
  }
  assert.is((await send('GET', path)).metadata.resourceVersion, metadata.resourceVersion);

  await send('PATCH', path, { spec: { paused: false } });
  await page.reload();
  await button('Restart').click();
  await page.getByRole('dialog').getByRole('button', { name: 'Restart' }).click();
  await see('Waiting for the rollout');
  assert.match(JSON.stringify((await send('GET', path)).spec.template), /restartedAt.*app:staged/);
});

test('Apply names the line and the field of a mistake, and refuses an object that is there twice', async () => {
  const first = '{ apiVersion: v1, kind: ConfigMap, metadata: { name: note } }\n---\n';
  const container = 'spec.template.spec.containers[0]';
  const mistakes = [
    ['64Mi', '64MB', `line 25: ${container}.resources.limits.memory`],
    ['value: one', 'value: 1', `line 20: ${container}.env[0].value`],
    ['80', 'http', `line 22: ${container}.ports[0].containerPort`],
    ['80', '99999', `line 22: ${container}.ports[0].containerPort: Invalid`],
    ['labels: { app: new', 'labels: { app: other', 'line 13: spec.template.metadata.labels'],
  ] as const;
  await visit('apply');
  for (const [from, to, named] of mistakes) {
    await editor().fill(first + manifest('new').replace(from, to));
    await button('Preview changes').click();
    await see(named);
  }

  await editor().fill(first + first.replace('note', 'note, namespace: default'));
  await button('Preview changes').click();
  await see(/line 3: .* line 1/);
  assert.is(await page.getByRole('button', { name: /^Apply/ }).count(), 0);
});

test('Apply writes only over what its diff has shown, and applied text needs no question', async () => {
  const path = await deploy('applied');
  await visit('apply');
  await editor().fill(manifest('applied').replace('app:13', 'app:mine'));
  await button('Preview changes').click();
  await button('Apply 1 change').waitFor();
  const interfere = () => send('PATCH', path, { spec: withContainer({ image: 'app:theirs' }) });
  await page.route(/fieldValidation/, (route) => interfere().then(() => route.continue()), { times: 1 });
  await button('Apply 1 change').click();
  await see('It has changed since the preview');
  assert.is((await containerAt(path)).image, 'app:theirs');

  await button('Preview changes').click();
  await button('Apply 1 change').click();
  await see('Applied 1 change');
  await page.getByRole('link', { name: 'applied', exact: true }).click();
  await see('app:mine');
});

test('Apply does not overwrite an object that is created between its read and its write', async () => {
  await visit('apply');
  await editor().fill(manifest('raced').replace('app:13', 'app:mine'));
  await button('Preview changes').click();
  await button('Apply 1 change').waitFor();
  await page.route(/fieldValidation/, (route) => deploy('raced').then(() => route.continue()), { times: 1 });
  await button('Apply 1 change').click();
  await see('It has changed since the preview');
  assert.is((await containerAt(`${apps}/deployments/raced`)).image, 'app:13');
});

test('the editor names the line of a tab, and of a plain password under data', async () => {
  await editSecret('mistaken');
  await replace('  b:', '\tb:');
  await button('Preview changes').click();
  await see(/line 4 has a tab/);
  await replace(/\tb:.*/, '  tls.password: correct horse');
  await button('Preview changes').click();
  await see(/line 4: data.tls.password: .*stringData/);
});

test.run();
