import * as assert from 'uvu/assert';
import { DeletedSpace } from '../../../../src/storage/local/deleted-space.ts';
import { test } from '../../../support/uvu.ts';

test('a volume is trimmed once after the start, then when enough was deleted or a trim has failed, at most twice a minute', () => {
  const space = new DeletedSpace();
  const trims = (seconds: number, mebibytes: number) => {
    space.note([{ file: 'db', used: mebibytes << 20 }], seconds * 1_000);
    return space.takeTurn('db', seconds * 1_000);
  };
  assert.equal([trims(0, 100), trims(30, 100), trims(100, 500)], [false, true, false]);
  assert.equal([trims(110, 490), trims(120, 600), trims(130, 590)], [false, false, true]);
  assert.equal([trims(140, 0), trims(160, 0), trims(200, 0)], [false, true, false]);

  space.noteFailed('db');
  assert.ok(trims(210, 0));
});

test.run();
