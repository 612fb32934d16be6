import * as assert from 'uvu/assert';
import { type AuditEntry, entryBytes, mergeRepetitions, withinBytes } from '../../../../src/api/audit/entries.ts';
import { test } from '../../../support/uvu.ts';
import { secretRead } from '../../cluster/audit/audit-nodes.ts';

const hourMs = 3_600_000;
const bytesMax = 256 << 10;
const many = (count: number, make: (index: number) => AuditEntry) => Array.from({ length: count }, (_, index) => make(index));
const total = (entries: readonly AuditEntry[]) => entries.reduce((sum, { count }) => sum + count, 0);

test('repetitions are counted, until they pause for over an hour', () => {
  const merged = mergeRepetitions([0, 3, 1, 0.5].map((hours) => secretRead('ann', 'db', hours * hourMs)));
  assert.equal(
    merged.map(({ firstMs, lastMs, count }) => [firstMs / hourMs, lastMs / hourMs, count]),
    [
      [0, 1, 3],
      [3, 3, 1],
    ],
  );
});

const anonymous = 'system:anonymous';
const floods: Record<string, (index: number) => AuditEntry> = {
  'object names': (index) => secretRead('noisy', `name-${index}`, 1),
  'anonymous addresses': (index) => secretRead(anonymous, 'db', 1, { action: 'refused', address: `2001:db8::${index}` }),
  ServiceAccounts: (index) => secretRead(`system:serviceaccount:noisy:sa-${index}`, 'db', 1),
  'impersonated names': (index) => secretRead('noisy', 'db', 1, { as: `user-${index}` }),
  "a victim's name": (index) => secretRead('noisy', `name-${index}`, 1, { as: 'ann' }),
  namespaces: (index) => secretRead('noisy', 'db', 1, { namespace: `n${index}`, namespaceUid: `u${index}` }),
};

for (const [what, make] of Object.entries(floods)) {
  test(`a flood of ${what} takes nothing from others, before or after it`, () => {
    const others = (atMs: number) =>
      ['ann', 'system:serviceaccount:shop:ci'].flatMap((user) => many(50, (index) => secretRead(user, `${atMs}-${index}`, atMs)));
    const [before, after] = [others(0), others(2)];
    const all = [...before, ...many(20_000, make), ...after];

    const kept = withinBytes(all, bytesMax);
    assert.ok([...before, ...after].every((entry) => kept.includes(entry)));
    assert.is(total(kept), all.length);
    assert.ok(kept.reduce((sum, entry) => sum + entryBytes(entry), 0) < 1.2 * bytesMax);
  });
}

test('many new ServiceAccounts or namespaces do not erase the entries of an earlier one', () => {
  const earlier = many(10, (index) => secretRead('system:serviceaccount:shop:ci', `name-${index}`, 0));
  for (const nameOf of [(index: number) => `shop:sa-${index}`, (index: number) => `n${index}:default`]) {
    const flood = many(20_000, (index) => secretRead(`system:serviceaccount:${nameOf(index)}`, 'db', 1));
    const kept = withinBytes([...earlier, ...flood], bytesMax);
    assert.ok(earlier.every((entry) => kept.includes(entry)));
  }
});

test("a flood hides neither its client's earlier requests, nor its other actions, nor a later hour", () => {
  const own = [
    secretRead('noisy', 'before', 0),
    secretRead('noisy', 'web', 2, { action: 'exec' }),
    secretRead('noisy', 'later', hourMs),
  ];
  const kept = withinBytes([own[0]!, ...many(20_000, floods['object names']!), ...own.slice(1)], bytesMax);
  assert.ok(own.every((entry) => kept.includes(entry)));
});

test.run();
