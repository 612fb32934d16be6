/** Users' changes stay in the list of recent changes while other clients write constantly. */

import * as assert from 'uvu/assert';
import { actionsOf, RecentChanges } from '../../../../src/api/history/recent-changes.ts';
import { kinds } from '../../../../src/api/kinds/index.ts';
import { KindTable } from '../../../../src/api/objects/kind-table.ts';
import type { KeyChange, Wanted } from '../../../../src/history/latest.ts';
import { encrypt, newEncryptionKey } from '../../../../src/store/encryption/envelope.ts';
import { test } from '../../../support/uvu.ts';

const bot = 'system:serviceaccount:ops:bot';

/** A history with two changes a second. */
class FakeHistory {
  #changes: KeyChange[] = [];
  readonly #recent: RecentChanges;

  constructor() {
    const [allow, store] = [{ decide: () => ({ allowed: true }) }, { local: this, get: () => undefined }];
    const source = { latest: async (wanted: Wanted) => this.#latest(wanted) };
    const context = { source, table: new KindTable(kinds), store, authorizer: allow };
    this.#recent = new RecentChanges(context as unknown as ConstructorParameters<typeof RecentChanges>[0]);
  }

  get revision(): number {
    return this.#changes.length;
  }

  change(user: string, name: string, data?: object): void {
    const key = `/registry/core/configmaps/shop/${name}`;
    const before = this.#changes.findLast((one) => one.key === key)?.value;
    const object = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name, namespace: 'shop', uid: name }, data };
    const revision = this.revision + 1;
    const atMs = 1e12 + revision * 500;
    this.#changes.push({ key, revision, atMs, user, program: 'x', value: Buffer.from(JSON.stringify(object)), before });
  }

  #latest({ afterRevision, isWanted, most }: Wanted): KeyChange[] {
    const found = this.#changes.slice(afterRevision).reverse();
    return found.filter((change) => isWanted({ ...change, writes: [] }, change.key)).slice(0, most);
  }

  async lines(): Promise<string[]> {
    const { changes } = await this.#recent.respond({ name: 'ann', groups: [] } as never, new URLSearchParams());
    return changes.map(({ user, did, objects, count, how }) => [user, did, objects[0]?.name, count, how].join(' '));
  }
}

test('a program that writes one object all day is one line, whether the list is read meanwhile or only then', async () => {
  for (const isRead of [true, false]) {
    const fakeHistory = new FakeHistory();
    fakeHistory.change('ann', 'web');
    fakeHistory.change('ann', 'state', { n: 'ann' });
    fakeHistory.change('ann', 'state', { n: 'other' });
    for (let n = 0; n < 1_000; n++) {
      fakeHistory.change(bot, 'state', { n });
      if (isRead && n % 10 === 0) await fakeHistory.lines();
    }
    assert.equal(await fakeHistory.lines(), [
      `${bot} changed state 1 (data.n)`,
      'ann changed state 1 (data.n)',
      'ann created state 2 ',
    ]);
  }
});

test('a program that makes one object after the other pushes out only its own', async () => {
  for (const isRead of [true, false]) {
    const fakeHistory = new FakeHistory();
    fakeHistory.change('ann', 'web');
    for (let n = 0; n < 1_500; n++) {
      fakeHistory.change(bot, `job-${n}`);
      if (isRead && n % 10 === 0) await fakeHistory.lines();
    }
    const [of, ...others] = await fakeHistory.lines();
    assert.match(of ?? '', /^system:serviceaccount:ops:bot created job-1499 \d{3} $/);
    assert.equal(others, ['ann created web 1 ']);
  }
});

test('the deletion of an encrypted Secret is the write that began it', async () => {
  const key = '/registry/core/secrets/shop/db';
  const plain = (metadata: object) => Buffer.from(JSON.stringify({ metadata: { name: 'db', ...metadata } }));
  const leaving = plain({ deletionTimestamp: '2026-01-01T00:00:00Z' });
  const versions = [undefined, leaving, leaving, plain({}), plain({})].map((value, index) => ({ revision: 5 - index, value }));
  const sealed = encrypt(newEncryptionKey(), key, leaving);
  const changes = versions.slice(0, -1).map(({ revision, value }) => {
    return { key, revision, atMs: revision, user: 'ann', program: '', value: value && sealed, before: sealed };
  });

  const sources = { source: { versionsOf: () => versions }, table: new KindTable(kinds), store: { get: () => undefined } };
  const actions = await actionsOf(sources as never, changes);
  assert.equal(
    actions.map(({ revision, did }) => `${revision} ${did}`),
    ['3 deleted', '2 changed'],
  );
});

test.run();
