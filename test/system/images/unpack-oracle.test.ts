/** Generated images unpack as with containerd. `UNPACK_SEED` is the first seed, and `UNPACK_SEEDS` their number. */
import * as assert from 'uvu/assert';
import { isLongForm } from '../../support/long-form.ts';
import { test } from '../../support/uvu.ts';
import { belowLowerSymlink, generateImages, parentImages } from './generated-layers.ts';
import { layersText, UnpackOracle } from './unpack-oracle.ts';

const firstSeed = Number(process.env.UNPACK_SEED ?? 1);
const seeds = Number(process.env.UNPACK_SEEDS ?? (isLongForm ? 14 : 5));
let oracle: UnpackOracle;

test.before(() => {
  oracle = new UnpackOracle();
  return oracle.start();
});
test.after(() => oracle.close());

test('generated images have the same trees as with containerd', async () => {
  let compared = 0;

  for (let seed = firstSeed; seed < firstSeed + seeds; seed++) {
    for (const layers of generateImages(seed)) {
      const found = await oracle.compare(layers, seed);
      if (found === undefined) continue;

      assert.ok(found.length === 0, [`UNPACK_SEED=${seed} UNPACK_SEEDS=1`, ...found, layersText(layers)].join('\n'));
      compared++;
    }
  }
  assert.ok(compared >= Math.floor(seeds / 2), `containerd accepted only ${compared} images of ${seeds} seeds`);
});

test('a setgid parent with a default ACL is the same as with containerd', async () => {
  for (const layers of parentImages()) assert.equal(await oracle.compare(layers, 0), []);
});

test("a directory without an entry replaces a lower layer's symlink, as with containerd", async () => {
  assert.equal(await oracle.compare(belowLowerSymlink, 0), []);
});

test.run();
