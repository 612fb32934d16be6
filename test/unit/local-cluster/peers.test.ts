import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import * as assert from 'uvu/assert';
import { errorMessage } from '../../../src/lib/errors.ts';
import { statusWhenReady } from '../../../src/local-cluster/peers.ts';
import { parseLog } from '../../support/log-lines.ts';
import { test } from '../../support/uvu.ts';

test('the log of a daemon that has exited is quoted as text', async () => {
  const dir = mkdtempSync(`${tmpdir()}/kontiki-peer-`);
  const paths = { dataDir: dir, configFile: `${dir}/config.yaml`, logFile: `${dir}/log`, pidFile: `${dir}/pid` };
  const line = { level: 'error', time: '2026-01-01T00:00:00Z', room: 'node', msg: 'no space' };
  writeFileSync(paths.logFile, `${JSON.stringify(line)}\nKilled\n`);

  const message = await statusWhenReady({ number: 1, name: 'peer-1', localPort: 0, ...paths }).then(() => '', errorMessage);
  rmSync(dir, { recursive: true });

  assert.equal(parseLog(message), []);
  assert.match(message, /no space\nKilled$/);
});

test.run();
