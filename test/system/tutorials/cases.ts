/** The table of tutorial cases. Slow rows come first, since the rows run concurrently. */
import type { SeedCase } from './bench.ts';
import { batchCases } from './cases/batch.ts';
import { configurationCases } from './cases/configuration.ts';
import { daemonCases } from './cases/daemons.ts';
import { lifeCases } from './cases/lifecycle.ts';
import { privateImages } from './cases/private-images.ts';
import { numberCases } from './cases/scaling.ts';
import { placingCases } from './cases/scheduling.ts';
import { statefulCases } from './cases/stateful.ts';
import { togetherCases } from './cases/together.ts';
import { workloadCases } from './cases/workloads.ts';

export const cases: SeedCase[] = [
  ...batchCases,
  ...statefulCases,
  ...daemonCases,
  ...numberCases,
  ...workloadCases,
  ...lifeCases,
  ...placingCases,
  ...togetherCases,
  ...configurationCases,
  privateImages,
];
