/** Checks the readers of one file, and posts the start and the failure of each check. */
import { inspect } from 'node:util';
import { parentPort, workerData } from 'node:worker_threads';
import { isLongForm } from '../../support/long-form.ts';
import { checkGrowth, checkMutations } from './costs.ts';
import { readersIn } from './reader.ts';

export type Progress = { started: string } | { failure: string } | { isDone: true };

const batchSize = 100;
const post = (progress: Progress) => parentPort!.postMessage(progress);

async function check(name: string, body: () => Promise<void>): Promise<void> {
  if (!new RegExp(process.env.GROWTH_NAME ?? '').test(name)) return;
  post({ started: name });
  await body().catch((error) => post({ failure: `${name}: ${inspect(error).slice(0, 2_000)}` }));
}

for (const reader of await readersIn(workerData)) {
  for (const growth of reader.growths)
    await check(`${reader.name}, ${growth.dimension}: ${growth.name}`, () => checkGrowth(reader, growth));
  if (!reader.samples) continue;
  for (let batch = 0; batch < (isLongForm ? 200 : 1); batch++)
    await check(`${reader.name}, mutations`, () => checkMutations(reader, batch, batchSize));
}
post({ isDone: true });
