import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { gateByte, withStartGate } from '../../../../src/agent/cri/start-gate.ts';
import type { OciSpec } from '../../../../src/agent/runtime/spec.ts';
import { test } from '../../../support/uvu.ts';

const bundle = mkdtempSync(join(tmpdir(), 'ktk-gate-'));
test.after(() => rmSync(bundle, { recursive: true }));

async function run(...args: string[]): Promise<[number | null, string]> {
  const spec = { process: { args, env: ['PATH=/none:/usr/bin:/bin'] }, mounts: [] } as unknown as OciSpec;
  const { mounts, process } = await withStartGate(spec, bundle);
  const input = Buffer.concat([gateByte, Buffer.from('input')]);
  const { status, stdout } = spawnSync(mounts[0]!.source, process.args.slice(1), { input, env: { A: '%41' }, encoding: 'utf8' });
  return [status, stdout];
}

test('the gate takes one byte, and passes on the other input, the arguments and the variables', async () => {
  assert.equal(await run('sh', '-c', 'printf "%s," "$A" "$0" "$1"; /bin/cat', '', '%42'), [0, '%41,,%42,input']);
});

test('a missing program ends with 127', async () => {
  assert.equal(await run('missing'), [127, '']);
});

test.run();
