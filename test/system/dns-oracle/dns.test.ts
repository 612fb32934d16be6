/**
 * The cluster DNS answers as CoreDNS does: about generated Services, and with upstream servers that are slow, silent or failing.
 * DNS_SEED=S and DNS_SEEDS=N choose other seeds, and DNS_CHECKOUT=DIR the source of another version.
 */
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { isLongForm } from '../../support/long-form.ts';
import { test } from '../../support/uvu.ts';
import { describe, differencesIn, type Trial } from './compare.ts';
import { knownDifferences } from './known-differences.ts';
import { runIsolated } from './namespaces.ts';

const firstSeed = Number(process.env.DNS_SEED ?? 1);
const seedCount = Number(process.env.DNS_SEEDS ?? (isLongForm ? 5 : 1));
const serviceCount = isLongForm ? 200 : 30;

const seen = new Set<unknown>();

for (let seed = firstSeed; seed < firstSeed + seedCount; seed++) {
  test(`codes, flags and records agree, but for the listed differences: seed ${seed}`, async () => {
    const trials: Trial[] = JSON.parse(
      await runIsolated(join(import.meta.dirname, 'round.ts'), String(seed), String(serviceCount)),
    );
    const byKnown = Map.groupBy(trials.flatMap(differencesIn), (one) => knownDifferences.find(({ matches }) => matches(one)));
    for (const known of byKnown.keys()) seen.add(known);

    const unexpected = byKnown.get(undefined) ?? [];
    const alike = trials.filter(({ ours, theirs }) => ours.answers && ours.answers === theirs.answers);
    console.log(`${trials.length} queries, ${alike.length} with the same records, ${unexpected.length} unexpected differences`);

    const examples = Map.groupBy(unexpected, ({ probe, aspect, ours }) => `${probe.sort} ${aspect} ${ours.code} ${ours.tc}`);
    assert.is([...examples.values()].map(([first]) => describe(first!)).join('\n'), '');
    assert.ok(alike.length > trials.length / 5, 'too few queries have found records');
  });
}

if (isLongForm) {
  test('each listed difference occurs', () => {
    assert.equal(
      knownDifferences.filter((known) => !seen.has(known)).map(({ what }) => what),
      [],
    );
  });
}

test.run();
