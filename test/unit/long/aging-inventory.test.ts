/** A new bounded cache must be added to test/long/aging/structures.ts. */
import { globSync, readFileSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { structures } from '../../long/aging/structures.ts';
import { test } from '../../support/uvu.ts';

const sources = globSync('src/**/*.ts').map((file) => ({ file, text: readFileSync(file, 'utf8') }));
const observed = Object.values(structures).flat();
const isObserved = (name: string) => observed.some((structure) => structure.name === name);

/** The caches that no class owns, with their structures. */
const unowned: Record<string, string> = {
  'src/cel/program-cache.ts': 'CEL programs',
  'src/lib/regex/index.ts': 'regular expressions',
  'src/machinery/patches/apply/ownership.ts': 'managed fields',
};

/** Why these do not accumulate with age. */
const exempt: Record<string, string> = {
  'src/backup/volumes/random-access.ts': 'lives for one restore',
  'src/cluster/gitops/survey.ts': 'mirrors the live sources',
  'src/machinery/client/event-correlation.ts': 'limits one entry of a BoundedMap',
  'src/network/ingress/referenced-objects.ts': 'mirrors the live Ingresses',
  'src/scheduler/placed-pods.ts': 'is emptied when the placed pods change',
  'src/transport/guests.ts': 'expires in five minutes',
  'src/transport/libp2p-transport.ts': 'is emptied when it is read',
};

test('the aging test observes every BoundedMap', () => {
  // Its process ends when it is idle.
  const lasting = sources.filter(({ file }) => file !== 'src/images/puller/local-puller.ts');
  const creations = lasting.flatMap(({ text }) => [...text.matchAll(/new BoundedMap\b[^(]*\(\s*'?([^',]*)/g)]);
  const missing = creations.map(([, name]) => name!).filter((name) => !isObserved(name));

  assert.ok(creations.length > 0);
  assert.equal(missing, []);
});

test('the aging test observes every ByteCache, and every map that evicts at a limit', () => {
  const cache = /new ByteCache\b|\.size [<>=]+ [\w.#]*(Max|capacity)\b.*(\n.*)?(\.delete|\.clear|#evict\w*)\(/;
  const hasObservedClass = (text: string) => observed.some(({ className }) => new RegExp(`class ${className}\\b`).test(text));
  const others = sources.filter(({ text }) => cache.test(text) && !hasObservedClass(text)).map(({ file }) => file);

  assert.equal(others.sort(), Object.keys({ ...unowned, ...exempt }).sort());
  assert.ok(Object.values(unowned).every(isObserved));
});

test.run();
