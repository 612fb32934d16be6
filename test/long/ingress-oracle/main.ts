/**
 * The long comparison with Traefik and nginx: `npm run test:long -- ingress-oracle --seed S [--rounds N] [--site NAME]`. Each round
 * takes the next seed. `--site` repeats one site of the first round.
 */
import { parseArgs } from 'node:util';
// It puts the bundled haproxy on the PATH.
import '../../support/isolation.ts';
import type { SiteResult } from '../../system/ingress-oracle/compare.ts';
import { describe, reportOf, summaryOf } from '../../system/ingress-oracle/report.ts';
import { runRound } from '../../system/ingress-oracle/run.ts';

const sitesPerRound = 200;
/** Fewer rounds may miss a rare difference by chance. */
const roundsForAll = 5;

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: String(Date.now() % 100_000) },
    rounds: { type: 'string', default: String(roundsForAll) },
    site: { type: 'string' },
  },
});
const rounds = values.site ? 1 : Number(values.rounds);

const all: SiteResult[] = [];
for (let round = 0; round < rounds; round++) {
  const seed = Number(values.seed) + round;
  const results = await runRound({ seed, sites: sitesPerRound, fixed: round === 0 ? 'long' : 'none', only: values.site });
  all.push(...results);

  const report = reportOf(results);
  for (const difference of report.unexpected) console.log(describe(difference));
  console.log(`seed ${seed}: ${summaryOf(report)}`);
}

const { unexpected, unseen } = reportOf(all);
const outdated = rounds >= roundsForAll ? unseen : [];
for (const { kontiki } of outdated) console.log(`this listed difference did not occur: ${kontiki}`);
process.exitCode = unexpected.length + outdated.length > 0 ? 1 : 0;
