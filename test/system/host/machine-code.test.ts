/** Not a unit test, since it needs Debian's binutils. test/long/arm64 runs the programs for arm64. */
import * as assert from 'uvu/assert';
import { assembleAll } from '../../../scripts/assemble.ts';
import assembled from '../../../src/agent/runtime/assembly/assembled.json' with { type: 'json' };
import { test } from '../../support/uvu.ts';

test('the machine code of both architectures is what its source gives', () => {
  assert.equal(assembled, assembleAll(), 'run npm run generate -- machine-code');
});

test.run();
