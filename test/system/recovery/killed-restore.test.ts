/** A restore that is killed leaves no cluster or the complete one, and can be repeated. */
import { spawn } from 'node:child_process';
import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { restoreSnapshot } from '../../../src/cluster/backup/recovery/linux/restore.ts';
import { finishStaging } from '../../../src/cluster/backup/recovery/linux/staging.ts';
import { Store } from '../../../src/store/index.ts';
import { test } from '../../support/uvu.ts';
import {
  clusterRecords,
  codeOf,
  configOf,
  put,
  snapshotPieces,
  withDir,
  write,
} from '../../unit/cluster/backup/recovery/cluster-files.ts';

/** The restore is killed as soon as this path exists below the data directory, however far it has got. */
const moments = ['recovery.new', 'recovery.new/store', 'recovery.new/raft', 'recovery.new/plan.json', 'recovery.ready', 'raft'];

function killedAt(file: string, dir: string, moment: string): Promise<void> {
  const config = `${dir}.json`;
  writeFileSync(config, JSON.stringify({ nodeName: 'fresh', nodeIp: '10.1.0.1', dataDir: dir }));
  return new Promise((resolve, reject) => {
    const restore = ['backup', 'restore', file, '--config', config, '--yes'];
    const child = spawn('./kontiki', restore, { stdio: ['ignore', 'ignore', 'inherit'] });
    child.on('error', reject);
    child.on('close', () => {
      ended = true;
      resolve();
    });
    let ended = false;
    const poll = () => {
      if (ended) return;
      if (existsSync(join(dir, moment))) child.kill('SIGKILL');
      // Until the command starts, a busy poll would only take its CPU.
      else if (existsSync(dir)) setImmediate(poll);
      else setTimeout(poll, 1);
    };
    poll();
  });
}

test('killed at any moment: all or nothing', async () => {
  const entries = [write(1, 1, clusterRecords('old', ['one']))];
  for (let n = 2; n < 30; n++) entries.push(write(n, 1, [put(`/registry/core/configmaps/default/c${n}`, 'x'.repeat(100_000))]));
  const bytes = Buffer.concat(await snapshotPieces(entries));
  for (const moment of moments) {
    await withDir(async (directory) => {
      const [file, dir] = [join(directory, 'snapshot'), join(directory, 'data')];
      writeFileSync(file, bytes);
      await killedAt(file, dir, moment);
      // What the daemon does first at its next start.
      finishStaging(dir);
      const there = readdirSync(dir).filter((name) => name !== 'run');
      if (there.length > 0) {
        assert.equal(there.sort(), ['identity.json', 'members.json', 'raft', 'store'], moment);
        assert.is(await codeOf(restoreSnapshot(configOf(dir, 'fresh'), file)), 'AlreadyMember', moment);
      } else {
        await restoreSnapshot(configOf(dir, 'fresh'), file);
      }
      const store = await Store.open({ dir: join(dir, 'store') });
      assert.is(store.list('/registry/core/configmaps/').records.length, 29, moment);
      await store.close();
    });
  }
});

test.run();
