/** `npm run test:long -- maintenance`: see run.ts. */
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { runIsolated } from '../ordinary/isolation.ts';

const { values } = parseArgs({ options: { binary: { type: 'string' } } });
await runIsolated('maintenance', [[join(import.meta.dirname, 'run.ts')]], values.binary);
