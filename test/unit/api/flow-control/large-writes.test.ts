/** A user's large writes take turns, and hold up neither small ones nor other users. */
import * as assert from 'uvu/assert';
import { LargeWrites } from '../../../../src/api/flow-control/large-writes.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { at, configMap, patch, post } from '../bad-input/case.ts';
import { listeningApi } from '../listening.ts';

const { signal } = new AbortController();

test('two large writes of a namespace run at once, and those that wait too long get 429', async () => {
  const clock = new ManualClock();
  const writes = new LargeWrites(clock);
  const running = new Map<string, () => void>();
  const start = (name: string, user: string, bytes = 1 << 20) =>
    writes
      .run(user, bytes, signal, () => new Promise((end) => running.set(name, end)))
      .then(
        () => 'done',
        (error) => error.status.code,
      );

  const own = ['a', 'b', 'c', 'd'].map((name) => start(name, `system:serviceaccount:team:${name}`));
  const others = [start('small', 'system:serviceaccount:team:a', 1_000), start('other', 'ann')];
  await clock.advance(1_000);
  assert.equal([...running.keys()], ['a', 'b', 'small', 'other']);

  running.get('a')!();
  await clock.advance(1_000);
  await clock.advance(15_000);
  for (const end of running.values()) end();
  assert.equal(await Promise.all([...own, ...others]), ['done', 'done', 'done', 429, 'done', 'done']);
  assert.not(running.has('d'));
});

test('small patches of a large object take turns too', async () => {
  let [writing, writingMax] = [0, 0];
  const api = await listeningApi({
    above: async (store) => {
      const write = store.write.bind(store);
      store.write = async (...args) => {
        writingMax = Math.max(writingMax, ++writing);
        await new Promise((resolve) => setTimeout(resolve, 20));
        return write(...args).finally(() => writing--);
      };
      return store;
    },
  });
  const send = async ({ path, ...request }: ReturnType<typeof post>) => (await api.request(path, request)).code;

  try {
    assert.is(await send(post(at.configMaps, configMap('large', { data: { text: 'x'.repeat(200_000) } }))), 201);
    writingMax = 0;
    const patches = Array.from({ length: 8 }, (_, index) => patch(`${at.configMaps}/large`, 'merge', { data: { [index]: '' } }));
    assert.equal(await Promise.all(patches.map(send)), Array(8).fill(200));
    assert.ok(writingMax <= 2, `${writingMax} at once`);
  } finally {
    await api.close();
  }
});

test.run();
