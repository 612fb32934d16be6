/** When traffic moves to a new version, and when that version counts as unhealthy. */
import * as assert from 'uvu/assert';
import { planCutover } from '../../../src/compose-engine/planning/cutover.ts';
import { keyOf, templateOf } from '../../../src/compose-engine/project/project-objects.ts';
import { HealthWatch } from '../../../src/compose-engine/rollout/health-watch.ts';
import type { Progress } from '../../../src/compose-engine/rollout/readiness.ts';
import { downServices } from '../../../src/compose-engine/rollout/stages.ts';
import type { NetworkPolicy } from '../../../src/machinery/kinds/kind-types.ts';
import type { Pod, Service } from '../../../src/machinery/kinds/types.ts';
import { type Healthcheck, healthcheckOf } from '../../../src/machinery/pods/image-inspection.ts';
import { test } from '../../support/uvu.ts';
import { converted, podOf } from '../compose/project-of.ts';

const objectsOf = (services: object) =>
  converted(JSON.stringify({ services }), { deployed: [] }).objects.filter((object) => !templateOf(object));
const web = (...ports: string[]) => ({ image: 'a', ports, labels: { 'traefik.http.routers.site.rule': 'Host(`a.example`)' } });

test('ports, routes and policies serve the old version until the new one is healthy', () => {
  const before = objectsOf({ web: web('8080:80', '8081:80') });
  const { first, whenHealthy, last } = planCutover(objectsOf({ web: web('8080:90', '8082:90') }), before, ['web']);

  const published = first.find(({ metadata }) => metadata.name === 'web-published') as Service;
  const mappings = published.spec!.ports!.map(({ port, targetPort }) => `${port}:${targetPort}`);
  assert.equal(mappings.sort(), ['8080:80', '8081:80', '8082:90']);

  const policy = first.find(({ kind }) => kind === 'NetworkPolicy') as NetworkPolicy;
  const open = policy.spec!.ingress!.flatMap(({ ports = [] }) => ports).map(({ port }) => port);
  assert.equal(new Set(open), new Set([80, 90]));

  assert.not.ok(first.some(({ kind }) => kind === 'IngressRoute'));
  assert.equal(whenHealthy.map(({ kind }) => kind).sort(), ['IngressRoute', 'Service', 'Service']);
  assert.equal(last.map(keyOf), ['NetworkPolicy/web']);
  assert.equal(planCutover(before, before, ['web']), { first: before, whenHealthy: [], last: [] });
});

test('a published port moves to another service last', () => {
  const { last } = planCutover(objectsOf({ next: web('8080:80') }), objectsOf({ web: web('8080:80') }), ['web']);
  assert.equal(last.map(keyOf), ['Service/next-published']);
});

const checked = converted('services: {db: {image: a, healthcheck: {test: x, interval: 2s, timeout: 10s, start_period: 1m}}}');
const podIn = (state: object) =>
  ({ ...podOf(checked, 'Deployment/db'), status: { containerStatuses: [{ name: 'db', restartCount: 0, state }] } }) as Pod;

test('a container is unhealthy after its start period and its retries, however long the pull took', async () => {
  async function unhealthyAt(failuresPerSecond: number): Promise<number> {
    let second = 0;
    const watch = new HealthWatch(checked.healthTimings, async () => second * failuresPerSecond);
    await watch.observe([podIn({ waiting: {} })], -600_000);
    while ((await watch.observe([podIn({ running: {} })], second * 1_000)).starting.length > 0) second++;
    return second;
  }
  assert.equal([await unhealthyAt(0.5), await unhealthyAt(0)], [66, 96]);
});

test('an unhealthy service is not given up while its old pod serves, or another service starts', () => {
  const pod = podIn({ running: {} });
  const old = { ...pod, status: { conditions: [{ type: 'Ready', status: 'True' }] } };
  const late = (...names: string[]) => names.map((name) => ({ name, ready: 0, wanted: 1 }) as Progress);
  assert.equal(downServices(late('db'), [pod], [pod]), ['db']);
  assert.equal(downServices(late('db'), [pod, old], [pod]), []);
  assert.equal(downServices(late('db', 'other'), [pod], [pod]), []);
});

test("the image's start period counts, and an unknown one is not guessed", () => {
  const startPeriodOf = (healthcheck: Healthcheck) => {
    const imageFactsOf = () => ({ paths: [], isComplete: true, healthcheck });
    return converted('services: {db: {image: a}}', { imageFactsOf }).healthTimings.get('db')?.startPeriod;
  };
  const Test = ['CMD', 'x'];
  const checks = [healthcheckOf({ Test, StartPeriod: 9e10 }), healthcheckOf({ Test }), { test: Test }];
  assert.equal(checks.map(startPeriodOf), [90, 0, undefined]);
});

test.run();
