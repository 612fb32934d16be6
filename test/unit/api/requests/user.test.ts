import * as assert from 'uvu/assert';
import { authorOf, usersOf } from '../../../../src/api/requests/user.ts';
import { test } from '../../../support/uvu.ts';

const names = ['ann', 'Ann Lee', 'eve as ann', 'eve as', 'as ann', '"ann"', '"eve" as "ann', 'a\\" as b'];

test("an author names exactly its users, also if a name looks like an impersonation or another's quoted name", () => {
  for (const name of names) {
    assert.equal(usersOf(authorOf({ name, groups: [] })), { user: name });
    for (const by of names) {
      const author = authorOf({ name, groups: [], impersonatedBy: { name: by, groups: [] } });
      assert.equal(usersOf(author), { user: by, as: name });
    }
  }
});

test('ordinary names are stored as they are', () => {
  assert.is(authorOf({ name: 'Ann Lee', groups: [], impersonatedBy: { name: 'dan', groups: [] } }), 'dan as Ann Lee');
});

test.run();
