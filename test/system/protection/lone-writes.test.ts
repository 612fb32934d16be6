/** A single node writes its log from two threads in turn (src/peer/log/log-loan.ts). */

import * as assert from 'uvu/assert';
import { configMaps } from '../../../src/machinery/resources/resources.ts';
import { Lab } from '../../support/lab.ts';
import { suite } from '../../support/uvu.ts';

const test = suite('the writes of a node that is alone');
const lab = new Lab();
const namespace = 'default';

test.before(() => lab.up(1));
test.after(() => lab.down());

test('all that was acknowledged to one client, or to several, is there after kill -9', async () => {
  const acknowledged: string[] = [];
  let count = 0;
  for (const writers of [1, 2]) {
    const client = lab.client(1);
    const killed = new AbortController();
    const write = async () => {
      while (!killed.signal.aborted) {
        const name = `written-${++count}`;
        const configMap = { metadata: { name }, data: { text: 'x'.repeat(4_000) } };
        // An unacknowledged write may or may not be there.
        const created = client.create(configMaps, configMap, { namespace, signal: killed.signal });
        if (await created.then(Boolean, () => false)) acknowledged.push(name);
      }
    };
    const enough = acknowledged.length + 200;
    const writing = Array.from({ length: writers }, write);
    try {
      await lab.eventually('many writes', async () => (acknowledged.length > enough ? true : undefined));
      await lab.dev('kill', '1');
    } finally {
      killed.abort();
      await Promise.all(writing);
      client.close();
    }
    await lab.startPeer('1');
    const { items } = await lab.request((again) => again.list(configMaps, { namespace }), 1);
    const there = new Set(items.map(({ metadata }) => metadata.name));
    const lost = acknowledged.filter((name) => !there.has(name));
    assert.equal(lost, []);
  }
});

test.run();
