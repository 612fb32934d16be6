import { createInterface } from 'node:readline';
import * as assert from 'uvu/assert';
import { LiveQueries } from '../../../../src/api/computed/live-queries.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { listeningApi } from '../listening.ts';
import { MemoryCluster } from '../memory-cluster.ts';

const jane = { name: 'jane', groups: [] };
const joe = { name: 'joe', groups: [] };

/** Each result is the pod count, and costs `costMs` of CPU time. */
async function following({ costMs = 1 } = {}) {
  const store = await MemoryCluster.open();
  const clock = new ManualClock();
  const asked: string[] = [];
  let workedMs = 0;
  const responses = new LiveQueries({
    store,
    clock,
    cpuMs: () => workedMs,
    responder:
      ({ name }) =>
      async () => {
        asked.push(name);
        workedMs += costMs;
        if (name === 'nobody') throw new Error('who are you?');
        return { pods: store.list('/registry/core/pods/').records.length };
      },
  });
  const put = (key: string) =>
    store.write({ conditions: [], operations: [{ type: 'put', key: `/registry/core/${key}`, value: Buffer.from('{}') }] });
  const subscribe = (user: typeof jane) => {
    const received: string[] = [];
    const end = new AbortController();
    const over = responses.follow(user, new URLSearchParams('of=cluster'), end.signal, (line) => received.push(line.toString()));
    return { received, end: () => end.abort(), over };
  };
  return { clock, asked, put, follow: subscribe };
}

test('a changed result arrives within half a second, and an unchanged one is not resent', async () => {
  const { clock, asked, put, follow } = await following();
  const page = follow(jane);
  await clock.advance(1_000);
  assert.equal(page.received, ['{"pods":0}\n']);
  await put('pods/default/a');
  await clock.advance(500);
  assert.equal(page.received, ['{"pods":0}\n', '{"pods":1}\n']);
  const before = asked.length;
  await put('events/default/a');
  await clock.advance(1_000);
  assert.is(asked.length, before, 'nothing is polled again for an event');
  await clock.advance(10_000);
  assert.ok(asked.length > before, 'some answers change by themselves');
  assert.is(page.received.length, 2);
  page.end();
  await page.over;
  await clock.advance(10_000);
  assert.is(clock.timers, 0);
});

test('pages of one person share the work, others have their own answers', async () => {
  const { clock, asked, put, follow } = await following();
  const pages = [follow(jane), follow(jane), follow(joe)];
  await clock.advance(100);
  assert.equal(asked, ['jane', 'joe']);
  pages[0]?.end();
  await put('pods/default/a');
  await clock.advance(500);
  assert.equal(asked, ['jane', 'joe', 'jane', 'joe']);
  const late = follow(jane);
  assert.equal(late.received, ['{"pods":1}\n'], 'it is known already');
  for (const page of [...pages, late]) page.end();
  await Promise.all([...pages, late].map(({ over }) => over));
});

test('expensive queries leave most of the CPU to other work, at any rate of change', async () => {
  const { clock, asked, put, follow } = await following({ costMs: 100 });
  const page = follow(jane);
  for (let round = 0; round < 100; round++) {
    await put(`pods/default/p${round}`);
    await clock.advance(100);
  }
  assert.ok(asked.length >= 8 && asked.length <= 12, `${asked.length} answers in 10 s`);
  page.end();
  await page.over;
});

test('an unauthorized user gets an error', async () => {
  const { follow } = await following();
  const refused = await follow({ name: 'nobody', groups: [] }).over.catch((error: Error) => error.message);
  assert.is(refused, 'who are you?');
});

test('over HTTP each result is one line, computed with the caller’s permissions', async () => {
  const it = await listeningApi({
    explain: async ({ client, signal }) => ({
      names: (await client.list(r.namespaces, { signal })).items
        .map(({ metadata }) => metadata.name)
        .filter((name) => /^shop/.test(name)),
    }),
  });
  const client = it.api.client();
  const response = await it.open('/kontiki/why?of=cluster&watch=true');
  const lines = createInterface(response)[Symbol.asyncIterator]();
  assert.is((await lines.next()).value, '{"names":[]}');
  await client.create(r.namespaces, { metadata: { name: 'shop' } });
  assert.is((await lines.next()).value, '{"names":["shop"]}');
  const refused = await it.request('/kontiki/why?of=cluster&watch=true', { headers: { 'impersonate-user': 'jane' } });
  assert.is(refused.code, 403);
  assert.is((await it.request('/kontiki/why?of=cluster')).text, '{"names":["shop"]}\n');
  await it.api.close();
  assert.is((await lines.next()).done, true, 'it ends when the server stops');
  await it.close();
});

test.run();
