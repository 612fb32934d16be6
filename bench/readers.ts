/** `npm run bench -- readers [FILE…]`: the CPU time of each reader of users' text, for the costliest inputs that its limits admit. */
import { costMs } from '../test/unit/input-growth/costs.ts';
import { readerFiles, readersIn } from '../test/unit/input-growth/reader.ts';

const files = process.argv.slice(2);

console.log('| reader | input | size | CPU time |\n|---|---|---|---|');
for (const file of files.length > 0 ? files : readerFiles) {
  for (const reader of await readersIn(file)) {
    for (const growth of reader.growths) {
      if (growth.sizeAtLimit === undefined) continue;
      // The first call also compiles the reader.
      await costMs(reader, growth, growth.size);
      const ms = await costMs(reader, growth, growth.sizeAtLimit);
      console.log(`| ${reader.name} | ${growth.name} | ${growth.sizeAtLimit.toLocaleString('en')} | ${ms.toFixed(0)} ms |`);
    }
  }
}
process.exit();
