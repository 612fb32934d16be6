/** How the agent fills an anonymous volume after an interrupted copy, and without access to the image. */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createExecutor } from '../../../src/agent/host/executor.ts';
import type { Executor } from '../../../src/agent/host/types.ts';
import { runConfigOf } from '../../../src/agent/images/manifest.ts';
import type { Image } from '../../../src/agent/images/types.ts';
import { withAnonymousVolumes } from '../../../src/agent/pods/containers/anonymous-volumes.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import type { Pod } from '../../../src/machinery/types.ts';

let executor: Executor;
let directory: string;
test.before(async () => {
  executor = await createExecutor({ logger: silentLogger });
});
test.after(() => executor.close());
test.before.each(() => {
  directory = mkdtempSync(join(tmpdir(), 'kontiki-seed-'));
  for (const path of ['image/db', 'holder', 'outside']) mkdirSync(join(directory, path), { recursive: true });
  for (const path of ['image/db/schema', 'outside/file']) writeFileSync(join(directory, path), 'x');
});
test.after.each(() => rmSync(directory, { recursive: true }));

async function start(rootfs: string | undefined) {
  const warnings: string[] = [];
  const pod = {
    metadata: { labels: { 'kontiki.io/compose-service': 'db' }, annotations: { 'kontiki.io/anonymous-volumes': 'holder' } },
    spec: { volumes: [{ name: 'holder', emptyDir: {} }] },
  } as unknown as Pod;
  const { volumeMounts } = await withAnonymousVolumes(
    {
      pod,
      image: { config: runConfigOf({ Volumes: { '/db': {} } }) } as Image,
      rootfs,
      firstId: 0,
      directoryOf: (volume) => join(directory, volume),
      executor,
      warn: (reason) => warnings.push(reason),
      signal: new AbortController().signal,
    },
    { name: 'db' },
  );
  return { subPath: volumeMounts![0]!.subPath!, warnings };
}

test('an interrupted copy starts over, without following its links', async () => {
  mkdirSync(join(directory, 'holder/.unfinished/half'), { recursive: true });
  symlinkSync(join(directory, 'outside'), join(directory, 'holder/.unfinished/link'));
  const { subPath } = await start(join(directory, 'image'));
  assert.equal(readdirSync(join(directory, 'holder'), { recursive: true }), [subPath, `${subPath}/schema`]);
  assert.equal(readdirSync(join(directory, 'outside')), ['file']);
});

test('a volume that its program has emptied is not filled again', async () => {
  const { subPath } = await start(join(directory, 'image'));
  rmSync(join(directory, 'holder', subPath, 'schema'));
  await start(join(directory, 'image'));
  assert.equal(readdirSync(join(directory, 'holder', subPath)), []);
});

test('with a CRI runtime the volume is mounted, and an Event says that it starts empty', async () => {
  assert.equal((await start(undefined)).warnings, ['VolumeNotPopulated']);
});

test.run();
