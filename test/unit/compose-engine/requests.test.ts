/** What the commands request from the API. */
import * as assert from 'uvu/assert';
import { restart } from '../../../src/compose-engine/lifecycle.ts';
import type { Session } from '../../../src/compose-engine/session.ts';
import type { Client } from '../../../src/machinery/client/client.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { test } from '../../support/uvu.ts';
import { here, onStage, type Stage } from './stage.ts';

const serviceCount = 8;

/** All depend on the first. Only the first `updated` ones have the image `two`. */
function shop(updated: number) {
  const serviceAt = (index: number) => ({ image: index < updated ? 'two' : 'one', depends_on: index > 0 ? ['s0'] : [] });
  return Object.fromEntries(Array.from({ length: serviceCount }, (_, index) => [`s${index}`, serviceAt(index)]));
}

/** Counts by verb and resource, such as `patch services`. The verb of a dry run is `try`. */
async function requestsOf(stage: Stage, command: (as: Session) => Promise<string>): Promise<Record<string, number>> {
  // The controller removes the fallbacks of the last release.
  await stage.wait(3);

  const counts: Record<string, number> = {};
  const client = new Proxy(stage.ann.client, {
    get:
      (real, verb: keyof Client) =>
      (resource: r.Resource, ...rest: unknown[]) => {
        const key = `${(rest.at(-1) as { dryRun?: true }).dryRun ? 'try' : verb} ${resource.resource}`;
        counts[key] = (counts[key] ?? 0) + 1;
        return (real[verb] as (...request: unknown[]) => unknown)(resource, ...rest);
      },
  });
  assert.is(await command({ ...stage.ann, client }), 'done');
  return counts;
}

/** Without the records, and the pods that inspect images. */
const writesIn = (counts: Record<string, number>) =>
  Object.fromEntries(Object.entries(counts).filter(([key]) => /^(create|update|patch|delete) (?!secrets|pods|self)/.test(key)));

test('a release writes only the objects that change', () =>
  onStage(async (stage) => {
    assert.is(await stage.up(shop(0)), 'done');

    const unchanged = await requestsOf(stage, (as) => stage.up(shop(0), { as }));
    assert.equal(writesIn(unchanged), {});
    assert.is(unchanged['try services'], 2 * serviceCount);
    assert.is(unchanged['get services'], undefined);

    assert.equal(writesIn(await requestsOf(stage, (as) => stage.up(shop(1), { as }))), { 'patch deployments': 1 });
    const rolledBack = await requestsOf(stage, (as) => stage.rollback({ as }));
    assert.is(rolledBack['update deployments'], 1);
    assert.is(rolledBack['update networkpolicies'], undefined);

    await stage.world.client.patch(r.services, 's1', 'json', [{ op: 'remove', path: '/spec/selector' }], here);
    assert.equal(writesIn(await requestsOf(stage, (as) => stage.up(shop(0), { as }))), { 'patch services': 1 });
  }));

test('neither the renewals of the lock nor the waits for a dependency grow with the services', () =>
  onStage(async (stage) => {
    const first = await requestsOf(stage, (as) => stage.up(shop(0), { as }));
    assert.ok(first['update secrets']! < serviceCount, JSON.stringify(first));

    const deployed = { project: 'shop', files: undefined, services: [] };
    const restarted = await requestsOf(stage, (as) => stage.finish(restart(as, deployed, 30_000)));
    assert.ok(restarted['list services']! <= serviceCount, JSON.stringify(restarted));
  }));

test.run();
