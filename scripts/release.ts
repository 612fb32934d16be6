/** `npm run release [-- --list | --only STEP]`: runs the release checklist and writes the packages. See docs/contributing/releasing.md. */
import { dirname } from 'node:path';
import { parseArgs } from 'node:util';
import { errorMessage } from '../src/lib/errors.ts';
import { checklist } from './release/checklist.ts';
import { listSteps, runRelease } from './release/runner.ts';

const usage = 'usage: npm run release [-- --list | --only STEP]';
const root = dirname(import.meta.dirname);

function readOptions(): { list?: boolean; only?: string; help?: boolean } {
  try {
    const { values } = parseArgs({ options: { list: { type: 'boolean' }, only: { type: 'string' }, help: { type: 'boolean' } } });
    if (values.list && values.only !== undefined) throw new Error('--list and --only exclude each other');
    return values;
  } catch (error) {
    console.error(`kontiki: ${errorMessage(error)}\n${usage}`);
    process.exit(2);
  }
}

const { list, only, help } = readOptions();
try {
  if (help) console.log(usage);
  else if (list) console.log(listSteps(root, checklist).join('\n'));
  else if (process.getuid?.() !== 0) throw new Error('the release checklist starts clusters: run it as root');
  else {
    const interrupt = new AbortController();
    for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(name, () => interrupt.abort());
    const isComplete = await runRelease({ root, steps: checklist, only, signal: interrupt.signal, say: console.log });
    if (isComplete) console.log('The release is the files that packages/SHA256SUMS lists.');
  }
} catch (error) {
  console.error(`kontiki: ${errorMessage(error)}`);
  process.exitCode = 1;
}
