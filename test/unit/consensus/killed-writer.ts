/** Writes to the log in a directory until it is killed, and prints what is confirmed: see log-damage.test.ts. */
import { writeSync } from 'node:fs';
import { FileLogStorage } from '../../../src/consensus/index.ts';
import { entry, hard, meta, smallSegments } from './log-files.ts';

const storage = await FileLogStorage.open(process.argv[2]!, smallSegments);
const stored = await storage.load();
let last = stored ? stored.base.index + stored.entries.length : 0;
for (;;) {
  last++;
  await storage.write({ hardState: hard(1, last - 1), entries: [entry(last, 1)] });
  if (last % 10 === 0) await storage.write({ compactTo: meta(last - 5, 1) });
  writeSync(1, `${last}\n`);
}
