/** No view doubts a healthy workload. Once it is broken in one way, `why` names that cause, and no other. */
import * as assert from 'uvu/assert';
import { healthOf } from '../../../src/ui/parts/health.ts';
import type { AccessPathsResponse, ClusterResponse, WhyResponse } from '../../../src/why/index.ts';
import { suite } from '../../support/uvu.ts';
import type { App } from './corpus/app.ts';
import { healthyApps, repeating } from './corpus/charts.ts';
import { install, podNames } from './corpus/installation.ts';
import { type Mistake, mistakes } from './corpus/mistakes.ts';
import { crashing, restarted, running } from './corpus/statuses.ts';

const test = suite('a corpus of workloads');
type Cluster = Awaited<ReturnType<typeof install>>;

const goodStates = /^(complete|running and ready|Succeeded|waiting|working|served|Bound|in use)\b/;
const idleLabels = ['no pod wanted', 'idle'];
const codesOf = ({ causes = [] }: WhyResponse): string[] => [...new Set(causes.map(({ code }) => code))];

async function viewsOf(cluster: Cluster, app: App): Promise<Record<string, WhyResponse>> {
  const { name, kind, ports, route, data } = app;
  const [pod] = podNames(app);
  const objects = {
    workload: `${kind}/${name}`,
    pod: pod && `pod/${pod}`,
    service: ports && `svc/${name}`,
    ingress: route && `ing/${name}`,
    claim: data && 'pvc/data',
    namespace: `ns/${name}`,
  };

  const views: Record<string, WhyResponse> = {};
  for (const [view, of] of Object.entries(objects))
    if (of) views[view] = await cluster.why<WhyResponse>('administrator', of, name);
  return views;
}

/** Each app gets the first of the least used mistakes that fit it. */
function withMistakes(apps: readonly App[]): { app: App; mistake: Mistake }[] {
  const uses = new Map(mistakes.map((mistake) => [mistake, 0]));
  return apps.map((app) => {
    const [mistake] = mistakes.filter(({ fits }) => fits(app)).sort((a, b) => uses.get(a)! - uses.get(b)!);
    uses.set(mistake!, uses.get(mistake!)! + 1);
    return { app: { ...app, ...mistake!.change(app) }, mistake: mistake! };
  });
}

test('no view doubts a healthy workload', async () => {
  await using cluster = await install(healthyApps);

  const doubts: string[] = [];
  for (const app of healthyApps) {
    for (const response of Object.values(await viewsOf(cluster, app))) {
      const { state, label, health, fixes, text } = response;
      const isGood = goodStates.test(state) || (app.replicas === 0 && idleLabels.includes(label));
      if (!isGood || health === 'suspect' || codesOf(response).length + fixes.length > 0) doubts.push(text);
    }
  }
  assert.equal(doubts, []);

  const list = await cluster.why<ClusterResponse>('administrator', 'cluster');
  assert.is(list.state, 'all is well', list.text);
  assert.equal((await cluster.problems()).items, []);

  const { entrances } = await cluster.why<AccessPathsResponse>('administrator', 'ways', '');
  const hasBrokenRoute = entrances.some(({ problems }) => problems.length > 0);
  assert.is(entrances.length, healthyApps.filter(({ route }) => route).length);
  assert.is(healthOf({ problems: list.problems, hasBrokenRoute, lacksPods: false }, list), 'healthy');
});

test('each workload that is broken in one way gets that cause, and no other', async () => {
  const broken = withMistakes(healthyApps);
  assert.is(new Set(broken.map(({ mistake }) => mistake)).size, mistakes.length);
  await using cluster = await install(broken.map(({ app }) => app));

  const wrong: string[] = [];
  for (const { app, mistake } of broken) {
    for (const [view, response] of Object.entries(await viewsOf(cluster, app))) {
      const codes = codesOf(response).join();
      if (codes !== mistake.code && (codes || view === mistake.at)) wrong.push(`not ${mistake.code}: ${response.text}`);
    }
  }
  assert.equal(wrong, []);
});

test('a start is no failure, a new restart is unknown, and an unknown error gets its log and no fix', async () => {
  const app = (name: string, rest: Partial<App>): App => ({ name, kind: 'Deployment', helpers: ['init'], ...rest });
  const slow = {
    age: 200,
    status: { ...running(200, false), started: false },
    container: { startupProbe: { tcpSocket: { port: 80 } } },
    findings: [{ type: 'probe-failed', probe: 'startup', container: 'app', answer: 'connection refused' } as const],
  };
  await using cluster = await install([
    app('slow', slow),
    app('stuck', { ...slow, age: 900 }),
    app('back', { status: restarted(1, { ran: 40, up: 5 }) }),
    app('odd', { status: crashing(), log: [[20, 'schema version 7 is newer than this release']] }),
  ]);
  const why = (name: string) => cluster.why<WhyResponse>('administrator', `deploy/${name}`, name);

  const [starting, stuck, back, odd] = [await why('slow'), await why('stuck'), await why('back'), await why('odd')];
  assert.equal([starting.label, starting.health, codesOf(starting)], ['starting up, 0 of 1 available', undefined, []]);
  assert.equal([starting.state, codesOf(stuck)], [stuck.state, ['nothing-listens']]);
  assert.equal([back.health, codesOf(back)], ['unknown', []]);
  assert.equal([codesOf(odd), odd.fixes, odd.log?.lines.length], [[], [], 1]);
});

test("a ready replica that cannot connect is not healthy if its peer's name has no record", async () => {
  const replica = (name: string, subdomain: string): App => ({
    name,
    kind: 'StatefulSet',
    replicas: 2,
    ports: [6379],
    isHeadless: true,
    pod: { subdomain },
    container: { args: ['--replicaof', `${name}-0.${name}.${name}.svc.cluster.local`, '6379'] },
    log: repeating('Unable to connect to MASTER: Resource temporarily unavailable'),
  });
  await using cluster = await install([replica('right', 'right'), replica('wrong', 'other')]);
  const healthOfSet = async (name: string) => (await cluster.why<WhyResponse>('administrator', `sts/${name}`, name)).health;

  assert.equal([await healthOfSet('right'), await healthOfSet('wrong')], [undefined, 'unknown']);
});

test.run();
