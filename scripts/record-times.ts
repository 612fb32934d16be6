/** `npm run generate -- times FILE`: updates test/times.json from a run with TEST_TIMES=FILE. Files that did not run keep their time. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import recorded from '../test/times.json' with { type: 'json' };
import { secondsByFile } from './test-times.ts';

const [file] = process.argv.slice(2);
const measured = file && existsSync(file) ? secondsByFile(readFileSync(file, 'utf8')) : {};
if (Object.keys(measured).length === 0) {
  console.error('no times of test files found. Run tests with TEST_TIMES=FILE, then: npm run generate -- times FILE');
  process.exit(2);
}

const times = Object.entries({ ...recorded, ...measured })
  .filter(([path, seconds]) => existsSync(path) && seconds >= 1)
  .map(([path, seconds]) => [path, Math.round(seconds)] as const)
  .sort(([a], [b]) => (a < b ? -1 : 1));
writeFileSync('test/times.json', `${JSON.stringify(Object.fromEntries(times), undefined, 2)}\n`);
console.log(`recorded the times of ${Object.keys(measured).length} files in test/times.json`);
