import * as assert from 'uvu/assert';
import { parseEnvFile } from '../../../../src/agent/runtime/env-file.ts';
import { test } from '../../../support/uvu.ts';

test('variables in single quotes are read, whatever is in them', () => {
  const text = "# comment\n\n  A='one'\nLONG='two\nlines # $A \"x\"'  # said\nNONE= # nothing\r\nLAST='='";
  const read = (key: string) => parseEnvFile(text).values.get(key);
  assert.equal(['A', 'LONG', 'NONE', 'LAST', 'B'].map(read), ['one', 'two\nlines # $A "x"', '', '=', undefined]);
});

test('what shells read in other ways is refused, with its line', () => {
  for (const wrong of ['A=one', 'A="one"', "A='one''two'", "A='one'#", "A= 'one'", "A ='one'", "A='one", 'A', "='x'"]) {
    assert.is(parseEnvFile(`X='1'\n${wrong}\n`).problem, "line 2 must have the form NAME='value'", wrong);
  }
});

test.run();
