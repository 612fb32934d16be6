/** The options of `whatIf` for tests. */
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import type { Clock } from '../../../src/lib/time/clock.ts';
import type { Client } from '../../../src/machinery/client/client.ts';
import type { WhatIfOptions } from '../../../src/what-if/what-if.ts';

export const whatIfOptions = (client: Client, clock: Clock, voters: readonly string[] = []): WhatIfOptions => ({
  client: () => client,
  clock,
  random: seededRandom(1),
  logger: silentLogger,
  defaultSpread: [],
  voters: async () => voters.map((name) => ({ name, lives: true })),
  deadAfterMs: 2_500,
  fencedAfterMs: 4_000,
  resources: () => [],
  usedBy: () => Promise.reject(new Error('this test has no API server')),
});
