/**
 * The dashboard in a real Chromium, on a one-peer local cluster with 5 and with 5,000 pods on simulated nodes: its size, time to
 * first content, update latency, memory, scrolling, and cost to the daemon. Prints Markdown rows. Arguments: other pod counts.
 */
import { readFileSync } from 'node:fs';
import { setTimeout as wait } from 'node:timers/promises';
import type { Browser, BrowserContext, Page } from 'playwright-core';
import { pidOf } from '../src/local-cluster/state/state.ts';
import type { Client } from '../src/machinery/client/client.ts';
import type { Pod } from '../src/machinery/kinds/types.ts';
import { pods } from '../src/machinery/resources/resources.ts';
import { openBrowser, signInLink } from '../test/support/browser.ts';
import { Lab } from '../test/support/lab.ts';
import { percentile } from './measure.ts';
import { cpuMs } from './process-usage.ts';
import { SimulatedNodes } from './simulated-nodes.ts';

const counts = process.argv.length > 2 ? process.argv.slice(2).map(Number) : [5, 5_000];
const podsOnNode = 250;
const samples = 20;
const timeoutMs = 60_000;
const pagesOpen = 10;
const scrollMs = 5_000;
const idleMs = 10_000;
const changesPerSecond = 50;
const namespace = 'default';

const lab = new Lab();
const row = (what: string, figure: string) => console.log(`| ${what} | ${figure} |`);
const sorted = (numbers: number[]) => numbers.sort((a, b) => a - b);
const spread = (numbers: number[]) => {
  const all = sorted(numbers);
  return `p50 ${percentile(all, 0.5).toFixed(0)} ms, most ${(all.at(-1) ?? Number.NaN).toFixed(0)} ms`;
};

const nameOf = (number: number) => `web-${String(number).padStart(5, '0')}`;

/** The status as an agent would report it. */
function statusOf(restartCount: number, isReady: boolean): Pod['status'] {
  const at = new Date().toISOString().replace(/\.\d+/, '');
  const condition = (type: string, status: string) => ({ type, status, lastTransitionTime: at });
  const state = isReady
    ? { running: { startedAt: at } }
    : { waiting: { reason: 'CrashLoopBackOff', message: 'it ends at once' } };
  return {
    phase: 'Running',
    podIP: '10.42.0.1',
    startTime: at,
    conditions: [
      condition('PodScheduled', 'True'),
      condition('Initialized', 'True'),
      condition('Ready', isReady ? 'True' : 'False'),
    ],
    containerStatuses: [{ name: 'web', image: 'web:1', imageID: 'web', ready: isReady, started: isReady, restartCount, state }],
  } as Pod['status'];
}

class Load {
  readonly #client: Client;
  #count = 0;
  #restarts = 0;

  constructor(client: Client) {
    this.#client = client;
  }

  async growTo(count: number): Promise<void> {
    const numbers = Array.from({ length: count - this.#count }, (_, index) => this.#count + index);
    for (let at = 0; at < numbers.length; at += 32) {
      await Promise.all(numbers.slice(at, at + 32).map((number) => this.#create(number)));
    }
    this.#count = count;
  }

  async #create(number: number): Promise<void> {
    const spec = {
      nodeName: `sim-${Math.floor(number / podsOnNode)}`,
      containers: [
        { name: 'web', image: 'web:1', env: [{ name: 'PORT', value: '80' }], resources: { requests: { cpu: '10m' } } },
      ],
    };
    const metadata = { name: nameOf(number), labels: { app: `web-${number % 50}`, 'app.kubernetes.io/part-of': 'shop' } };
    await this.#client.create(pods, { metadata, spec } as Partial<Pod> as Pod, { namespace });
    await this.report(number);
  }

  /** Returns the pod's new restart count. */
  async report(number: number, isReady = true): Promise<number> {
    const restarts = ++this.#restarts;
    const options = { namespace, subresource: 'status' as const };
    await this.#client.patch(pods, nameOf(number), 'merge', { status: statusOf(restarts, isReady) }, options);
    return restarts;
  }

  /** Changes random pods but the first until the signal aborts. */
  async change(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.report(1 + Math.floor(Math.random() * (this.#count - 1)));
      await wait(1_000 / changesPerSecond);
    }
  }
}

/** Resolves with the time, on this process' clock, at which the page meets the condition. */
const seenAt = (page: Page, condition: string) =>
  page.evaluate(`new Promise((resolve, reject) => {
    const poll = () => {
      if (${condition}) resolve(performance.timeOrigin + performance.now());
      else if (performance.now() - startMs > ${timeoutMs}) reject(new Error(${JSON.stringify(condition)} + ': not seen'));
      else requestAnimationFrame(poll);
    };
    const startMs = performance.now();
    poll();
  })`) as Promise<number>;

const headingMatches = (text: string) => `document.querySelector('h1')?.textContent.match(/${text}/)`;

async function measureStart(browser: Browser, context: BrowserContext, origin: string): Promise<void> {
  const state = await context.storageState();
  const startMs: number[] = [];
  let bytes = 0;
  for (let sample = 0; sample < samples / 2; sample++) {
    // With an empty cache.
    const fresh = await browser.newContext({ ignoreHTTPSErrors: true, storageState: state });
    const page = await fresh.newPage();
    await page.goto(`${origin}/ui/`, { waitUntil: 'commit' });
    const at = await seenAt(page, headingMatches('No problems|unhealthy'));
    startMs.push(at - Number(await page.evaluate('performance.timeOrigin')));
    const files = `[...performance.getEntriesByType('navigation'), ...performance.getEntriesByType('resource')].filter(({ name }) => name.includes('/ui/') && !/session|codes/.test(name))`;
    bytes = Number(await page.evaluate(`${files}.reduce((sum, { encodedBodySize }) => sum + encodedBodySize, 0)`));
    await fresh.close();
  }
  row('size of the page, compressed', `${(bytes / 1_024).toFixed(0)} KB`);
  row('first useful content', spread(startMs));
}

async function measureChanges(page: Page, load: Load, origin: string): Promise<void> {
  const [list, first]: [number[], number[]] = [[], []];
  await page.goto(`${origin}/ui/pods`);
  await seenAt(page, `document.querySelector('[role=status]')?.textContent.match(/^\\d/)`);
  for (let sample = 0; sample < samples; sample++) {
    const startMs = Date.now();
    const restarts = await load.report(0);
    const text = `[...document.querySelectorAll('tbody tr')].some((row) => row.textContent.includes('${nameOf(0)}') && row.cells[4].textContent === '${restarts}')`;
    list.push((await seenAt(page, text)) - startMs);
  }
  await page.goto(`${origin}/ui/`);
  await seenAt(page, headingMatches('No problems'));
  for (let sample = 0; sample < samples; sample++) {
    const startMs = Date.now();
    const isReady = sample % 2 === 1;
    await load.report(0, isReady);
    first.push((await seenAt(page, headingMatches(isReady ? 'No problems' : 'unhealthy'))) - startMs);
  }
  row('a change until the list of pods shows it', spread(list));
  row('a change until the first page says so', spread(first));
}

/** Scrolls through the list, a third of a screen in each frame. Returns the times between frames. */
const scrolling = `new Promise((resolve) => {
  const gaps = [];
  const [startMs, end] = [performance.now(), document.documentElement.scrollHeight - innerHeight];
  let [beforeMs, way] = [startMs, 1];
  const frame = (now) => {
    gaps.push(now - beforeMs);
    beforeMs = now;
    if (scrollY >= end - 1) way = -1;
    if (scrollY <= 0) way = 1;
    scrollBy({ top: way * innerHeight / 3, behavior: 'instant' });
    if (now - startMs < ${scrollMs}) requestAnimationFrame(frame);
    else resolve(gaps.slice(1));
  };
  requestAnimationFrame(frame);
})`;

async function measureScrolling(page: Page, load: Load, origin: string): Promise<void> {
  await page.goto(`${origin}/ui/pods`);
  await seenAt(page, `document.querySelector('[role=status]')?.textContent.match(/^\\d/)`);
  for (const [title, changes] of [
    ['', false],
    [`, while ${changesPerSecond} pods change each second`, true],
  ] as const) {
    const end = new AbortController();
    const changed = changes ? load.change(end.signal) : undefined;
    const gaps = sorted((await page.evaluate(scrolling)) as number[]);
    end.abort();
    await changed;
    const late = gaps.filter((gap) => gap > 50).length / gaps.length;
    const text = `p50 ${percentile(gaps, 0.5).toFixed(0)} ms, p99 ${percentile(gaps, 0.99).toFixed(0)} ms, ${(100 * late).toFixed(1)} % above 50 ms`;
    row(`frames while scrolling${title}`, text);
  }
}

/** The private memory of the page's process. */
async function measureMemory(browser: Browser, page: Page): Promise<void> {
  const session = await browser.newBrowserCDPSession();
  const { processInfo } = await session.send('SystemInfo.getProcessInfo');
  const own = processInfo.flatMap(({ type, id }) => {
    if (type !== 'renderer') return [];
    const text = readFileSync(`/proc/${id}/smaps_rollup`, 'utf8');
    return [[...text.matchAll(/^Private_\w+:\s+(\d+)/gm)].reduce((sum, [, kb]) => sum + Number(kb) / 1_024, 0)];
  });
  const devTools = await page.context().newCDPSession(page);
  await devTools.send('Performance.enable');
  const { metrics } = await devTools.send('Performance.getMetrics');
  const heap = (metrics.find(({ name }) => name === 'JSHeapUsedSize')?.value ?? 0) / 1024 / 1024;
  row('memory of the page after that', `${Math.max(...own).toFixed(0)} MB, of which objects ${heap.toFixed(0)} MB`);
}

/** Measures the daemon's CPU usage while pods change, with and without open pages. */
async function measureDaemon(context: BrowserContext, load: Load, origin: string): Promise<void> {
  const pid = pidOf(lab.state.peers[0] as (typeof lab.state.peers)[0]) as number;
  const usedMs = () => [...cpuMs(pid, []).values()].reduce((sum, ms) => sum + ms, 0);
  const share = async (isChanging: boolean) => {
    const end = new AbortController();
    const changed = isChanging ? load.change(end.signal) : undefined;
    await wait(1_000);
    const [startMs, before] = [performance.now(), usedMs()];
    await wait(idleMs);
    const used = (100 * (usedMs() - before)) / (performance.now() - startMs);
    end.abort();
    await changed;
    return `${used.toFixed(1)} %`;
  };
  const without = [await share(false), await share(true)];
  const pages = await Promise.all(Array.from({ length: pagesOpen }, () => context.newPage()));
  for (const page of pages) {
    await page.goto(`${origin}/ui/`);
    await seenAt(page, headingMatches('No problems|unhealthy'));
  }
  const open = [await share(false), await share(true)];
  for (const page of pages) await page.close();
  row(`CPU of the daemon with ${pagesOpen} first pages open; with none`, `${open[0]}; ${without[0]}`);
  row(`the same while ${changesPerSecond} pods change each second`, `${open[1]}; ${without[1]}`);
}

try {
  await lab.up(1);
  const client = lab.client();
  const nodes = new SimulatedNodes(client);
  await nodes.growTo(Math.ceil(Math.max(...counts) / podsOnNode));
  const load = new Load(client);
  const browser = await openBrowser(lab);
  for (const count of counts) {
    await load.growTo(count);
    console.log(`\n| with ${count} pods | figure |\n|---|---|`);
    const context = await browser.newContext({ ignoreHTTPSErrors: true });
    const page = await context.newPage();
    await page.goto(await signInLink(lab, 1));
    await seenAt(page, headingMatches('No problems|unhealthy'));
    const { origin } = new URL(page.url());
    await measureStart(browser, context, origin);
    await measureChanges(page, load, origin);
    await measureScrolling(page, load, origin);
    await measureMemory(browser, page);
    await page.close();
    await measureDaemon(context, load, origin);
    await context.close();
  }
  await browser.close();
  await nodes.stop();
  client.close();
} finally {
  await lab.down();
}
