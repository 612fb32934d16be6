import { mkdtempDisposableSync, readdirSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { removeHaproxySockets, socketPrefix } from '../../../../src/network/ingress/haproxy-sockets.ts';
import { test } from '../../../support/uvu.ts';

test("a reset removes the node's sockets, and leaves those of another node", async () => {
  using chroot = mkdtempDisposableSync(join(tmpdir(), 'kontiki-chroot-'));
  const [own, other] = ['/a', '/b'].map(socketPrefix);
  for (const name of [`${own}-rates`, `${own}-next-80`, `${other}-rates`]) writeFileSync(chroot.path + name, '');

  await removeHaproxySockets('/a', chroot.path);
  await removeHaproxySockets('/a', join(chroot.path, 'missing'));
  assert.equal(readdirSync(chroot.path), [`${other}-rates`.slice(1)]);
});

test.run();
