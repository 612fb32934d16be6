import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import * as assert from 'uvu/assert';
import { ownsKernel, setKernelDefaults } from '../../../../src/agent/capacity/kernel-defaults.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { suite } from '../../../support/uvu.ts';

const test = suite('kernel defaults');
let root: string;

test.before.each(() => {
  root = mkdtempSync(join(tmpdir(), 'kontiki-sysctls-'));
});
test.after.each(() => rmSync(root, { recursive: true }));

function write(path: string, value: number): void {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), `${value}\n`);
}

test("the kernel's defaults are replaced, and an administrator's values stay", async () => {
  const cases: [path: string, before: number, after: number][] = [
    ['vm/overcommit_memory', 0, 1],
    ['vm/overcommit_memory', 2, 2],
    ['kernel/panic', 0, 10],
    ['kernel/panic', -1, -1],
    ['net/netfilter/nf_conntrack_max', 65_536, 262_144],
    ['net/netfilter/nf_conntrack_max', 1_000_000, 1_000_000],
    ['net/netfilter/nf_conntrack_max', 0, 0],
  ];
  for (const [path, before, after] of cases) {
    write(path, before);
    await setKernelDefaults(silentLogger, root, 8);
    assert.is(Number(readFileSync(join(root, path), 'utf8')), after, path);
  }
});

test("only a service in the host's own network namespace changes them", () => {
  const service = { KONTIKI_SERVICE: 'systemd' };
  assert.not(ownsKernel(service, root));

  write('net/core/netdev_max_backlog', 1_000);
  assert.ok(ownsKernel(service, root));
  assert.not(ownsKernel({}, root));
  assert.not(ownsKernel({ ...service, KONTIKI_CONTAINER: '1' }, root));
});

test.run();
