/**
 * Run by disk.test.ts: continues the random log from the state on disk, printing each durable index, until it is killed. It
 * prints ten however slow the disk is, and leaves entries for the next run however late it is killed.
 */
import { Store } from '../../../src/store/store.ts';
import { randomEntries } from './entries.ts';

const [dir, seed] = process.argv.slice(2);
const store = await Store.open({ dir: dir!, flushIntervalMs: 5 });
store.onDurable(({ index }) => process.stdout.write(`${index}\n`));
const start = store.applied.index;
const entries = randomEntries(Number(seed), start + 10_000).slice(start);
for (let at = 0; at < entries.length; at += 10) {
  store.apply(entries.slice(at, at + 10));
  if (at % 1_000 === 990) await store.flush();
  else await new Promise((resolve) => setImmediate(resolve));
}
setInterval(() => {}, 1000);
