/**
 * One more Job, Service or namespace must not make controllers scan all existing ones. The tests count the objects that
 * controllers read from their caches or the API. `bash scripts/bench.sh growth` measures the time.
 */

import * as assert from 'uvu/assert';
import { ThreadClient } from '../../../src/api/clients/thread-client.ts';
import { InformerCache } from '../../../src/machinery/client/informer-cache.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { cases, createAll, shared } from '../../support/growth-cases.ts';
import { suite } from '../../support/uvu.ts';
import { withWholeCluster } from './whole-cluster.ts';

const test = suite('growth');

/** Added between the two measurements. */
const more = 22;
/** Computed from all objects of a kind together: a Service's slices, a Gateway's status, aggregated roles. */
const together: Record<string, string> = { 'pods-of-a-service': 'Pod', routes: 'HTTPRoute', roles: 'ClusterRole' };

/** The objects that controllers read during `work`, by kind. */
async function objectsRead(work: () => Promise<void>): Promise<Map<string, number>> {
  const counts = new Map<string, number>();
  const count = <T>(objects: Iterable<T>) => {
    const all = [...objects];
    for (const { kind } of all as { kind: string }[]) counts.set(kind, (counts.get(kind) ?? 0) + 1);
    return all;
  };
  const { all, in: inNamespace, byIndex } = InformerCache.prototype;
  const { list } = ThreadClient.prototype;
  const counting = (original: (...given: never[]) => Iterable<unknown>) =>
    function (this: unknown, ...given: never[]) {
      return count(original.apply(this, given));
    };
  Object.assign(InformerCache.prototype, { all: counting(all), in: counting(inNamespace), byIndex: counting(byIndex) });
  ThreadClient.prototype.list = async function (this: ThreadClient, resource, options) {
    const response = await list.call(this, resource, options);
    count(response.items.map(() => resource));
    return response as never;
  };
  try {
    await work();
  } finally {
    Object.assign(InformerCache.prototype, { all, in: inNamespace, byIndex });
    ThreadClient.prototype.list = list;
  }
  return counts;
}

for (const [title, { before = [], each }] of Object.entries(cases)) {
  test(`${title}: one more causes no scan of the others`, () =>
    withWholeCluster(async ({ client, clock }) => {
      for (const { metadata } of (await client.list(r.nodes, {})).items)
        await client.patch(r.nodes, metadata.name, 'merge', { metadata: { labels: { simulated: 'yes' } } });
      await createAll(client, shared, [[r.namespaces, {}], ...before]);
      await clock.advance(1_000);
      let present = 0;
      const add = async (count: number) => {
        for (const end = present + count; present < end; present++)
          await createAll(client, `n-${present}`, await each(`n-${present}`));
        // A pod created before its PVC was bound waits for a second.
        await clock.advance(2_000);
      };
      await add(2);
      const amongFew = await objectsRead(() => add(1));
      await add(more);
      const amongMany = await objectsRead(() => add(1));
      amongMany.delete(together[title] ?? '');
      const grown = [...amongMany].filter(([kind, count]) => count >= (amongFew.get(kind) ?? 0) + more);
      assert.equal(
        grown.map(([kind, count]) => `${kind}: ${amongFew.get(kind)} to ${count}`),
        [],
      );
    }));
}

test.run();
