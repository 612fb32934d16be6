/** The mirror processes of two nodes, without a cluster. */
import { execFile, execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import * as assert from 'uvu/assert';
import type { Executor } from '../../../src/host/executor.ts';
import { errorCode } from '../../../src/lib/errors.ts';
import { delay, systemClock } from '../../../src/lib/time/clock.ts';
import { attributeOf, devicesOf } from '../../../src/storage/capture/devices.ts';
import { RawDevices } from '../../../src/storage/local/raw-devices.ts';
import { MirrorNodes } from '../../support/mirror-nodes.ts';
import { suite } from '../../support/uvu.ts';

const run = promisify(execFile);
const file = 'pvc-1.raw';
const bytes = 32 << 20;
const test = suite<{ dir: string; mirrors: MirrorNodes }>('processes with mirrored volumes');

test.before.each(async (context) => {
  context.dir = mkdtempSync(join(tmpdir(), 'ktk-mirror-'));
  context.mirrors = new MirrorNodes(context.dir, file, 'a');
  for (const name of ['a', 'b']) await context.mirrors.start(name);
  await context.mirrors.call('a', 'adopt', { file, line: 1 });
});

test.after.each(({ dir, mirrors }) => {
  for (const name of mirrors.nodes.keys()) {
    mirrors.kill(name);
    unmount(join(dir, name, 'volumes', file));
  }
  rmSync(dir, { recursive: true });
});

const unmount = (mountPoint: string) => execFileSync('sh', ['-c', 'umount --lazy "$0" 2> /dev/null || true', mountPoint]);

test('a node that has failed completely can use its volume again', async ({ dir, mirrors }) => {
  const write = async (text: string) => {
    const volume = await open(await mirrors.serve('a'), 'r+');
    await volume.truncate(bytes);
    const before = await volume.read(Buffer.alloc(5), 0, 5, 0);
    await volume.write(text, 0);
    await volume.sync();
    await volume.close();
    return before.buffer.toString();
  };
  await write('first');
  mirrors.kill('a');
  // As after a reboot.
  unmount(join(dir, 'a', 'volumes', file));
  mirrors.change({ type: 'end', term: mirrors.copies.term, equal: false });
  await mirrors.start('a');
  assert.is(await write('again'), 'first');
});

test('allocating space beyond the end grows the volume', async ({ mirrors }) => {
  const mountPoint = await mirrors.serve('a');
  execFileSync('fallocate', ['--length', String(bytes), mountPoint]);
  execFileSync('fallocate', ['--keep-size', '--length', String(2 * bytes), mountPoint]);
  assert.is(statSync(mountPoint).size, bytes);
});

/** Attaches a raw volume as the agent does. */
async function attach(image: string, path: string): Promise<AsyncDisposable & { name: string; path: string }> {
  const devices = new RawDevices({ dir: dirname(image), executor: { check: run } as unknown as Executor });
  await devices.attach(image, path);
  return {
    name: devicesOf(image)[0]!,
    path,
    async [Symbol.asyncDispose]() {
      unmount(path);
      await devices.release();
    },
  };
}

test("a replicated volume's device has direct I/O; it keeps its sectors, replicates and reports errors", async ({
  dir,
  mirrors,
}) => {
  const image = await mirrors.serve('a');
  execFileSync('truncate', ['--size', String(bytes), image]);
  await using device = await attach(image, join(dir, 'device'));
  assert.equal([attributeOf(device.name, 'loop/dio'), attributeOf(device.name, 'queue/logical_block_size')], ['1', '512']);
  mirrors.change({ type: 'place', node: 'b', at: new Date().toISOString() });
  const timeout = AbortSignal.timeout(60_000);
  const inSync = async () => {
    while (mirrors.copies.current.length < 2) await delay(systemClock, 20, timeout);
  };
  await inSync();

  // Writeback sends the scattered sectors at once, and FUSE splits the long range.
  const expected = Buffer.alloc(bytes);
  const scattered = Array.from({ length: 200 }, (_, index) => ({ at: index * 25 * 512, length: 512 }));
  await using volume = await open(device.path, 'r+');
  for (const { at, length } of [...scattered, { at: 15 << 20, length: 3 << 20 }]) {
    randomBytes(length).copy(expected, at);
    await volume.write(expected, at, length, at);
  }
  await volume.sync();
  const oneSector = ['bs=512', 'count=1', 'skip=25', 'seek=1', 'iflag=direct', 'oflag=direct', 'conv=fsync'];
  await run('dd', [`if=${device.path}`, `of=${device.path}`, ...oneSector]);
  expected.copy(expected, 512, 25 * 512, 26 * 512);
  await inSync();
  for (const node of ['a', 'b']) assert.ok(readFileSync(join(dir, node, 'copies', file)).equals(expected), node);

  await mirrors.call('a', 'fail', file);
  await volume.write(expected, 0, 4_096, 0);
  assert.is(await volume.sync().catch(errorCode), 'EIO');
});

test.run();
