/** The dashboard in Chromium, each time with an empty cache. The browser's CPU time is not counted. */
import { readFileSync } from 'node:fs';
import { type Browser, type BrowserContextOptions, chromium, type Page } from 'playwright-core';
import { offlineFlags } from '../../../test/support/browser.ts';
import { appsOf, createPendingPods, write, yamlOf } from '../inputs.ts';
import { type Case, change, type Group, read } from '../types.ts';

let browser: Browser;
let signedIn: BrowserContextOptions = { ignoreHTTPSErrors: true };
let origin: string;

const click = (page: Page, name: string | RegExp) => page.getByRole('button', { name, exact: true }).click();
const expanded = (text: string) => text.replace(/\$(\w+)/g, (_, name: string) => process.env[name]!);

/** Opens a view, acts on it, and waits until it shows the text. */
function visiting(view: string, shows: string, act?: (page: Page) => Promise<void>): Partial<Case> {
  async function run() {
    await using context = await browser.newContext(signedIn);
    const page = await context.newPage();
    await page.goto(`${origin}/ui/${expanded(view)}`, { waitUntil: 'commit' });
    await act?.(page);
    return await page
      .getByText(new RegExp(expanded(shows)))
      .first()
      .innerText();
  }
  return { run };
}

const showing = (what: string, view: string, shows: string) => read(what, shows, visiting(view, shows));

async function editLevel(page: Page): Promise<void> {
  await click(page, 'Edit');
  const editor = page.locator('textarea');
  await editor.fill((await editor.inputValue()).replace('level: first', 'level: second'));
  await click(page, 'Preview changes');
  await click(page, 'Save');
}

async function applyOthers(page: Page): Promise<void> {
  const text = readFileSync('apps.yaml', 'utf8').replaceAll('namespace: default', 'namespace: other');
  await page.locator('textarea').waitFor();
  // All at once: the time that `fill` takes for a long text is the browser's.
  await page.evaluate(`Object.assign(document.querySelector('textarea'), { value: ${JSON.stringify(text)} })
    .dispatchEvent(new Event('input'))`);
  await click(page, 'Preview changes');
  await click(page, /^Apply/);
}

export const dashboard: Group = {
  starts: 'node',
  async prepare(site) {
    write('apps.yaml', yamlOf(appsOf(site, 2)));
    await site.sh('kubectl create namespace other; kubectl create -f apps.yaml');
    await createPendingPods(site, 100);

    const link = /https:\S+/.exec(await site.sh('kontiki ui --no-open'))![0];
    origin = new URL(link).origin;
    browser = await chromium.launch({ executablePath: '/usr/bin/chromium-headless-shell', args: offlineFlags });
    await using context = await browser.newContext(signedIn);
    const page = await context.newPage();
    await page.goto(link);
    await page
      .getByText(/No problems|unhealthy/)
      .first()
      .waitFor();
    signedIn = { ...signedIn, storageState: await context.storageState() };
  },
  cases: [
    showing('the first paint', '', 'No problems|unhealthy'),
    showing('the list of pods', 'pods', 'Pending'),
    showing('a Deployment', 'deployments.apps/default/$app', 'Restart'),
    showing('the activity', 'activity', '$pod'),
    change('an edit in YAML', 'level: second', {
      ...visiting('configmaps/default/$app?view=YAML', 'Saved\\.', editLevel),
      after: 'echo; kubectl get configmap $app -o yaml',
    }),
    change('Apply YAML', 'configmap/$app', {
      ...visiting('apply', 'Applied', applyOthers),
      after: 'kubectl get configmap $app -n other -o name',
    }),
  ],
};
