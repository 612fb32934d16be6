/** Backups while the backup target is full, read-only or hung. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import * as assert from 'uvu/assert';
import { execute, type Lab } from '../../support/lab.ts';
import type { AddTest } from './lanes.ts';

const diskBytes = 12 << 20;

export function addBackupTargetTests(test: AddTest, lab: Lab): void {
  test('a backup target that is full, read-only or hung is reported, and delays nothing else', async () => {
    const [disk, mounted] = [join(lab.dir, 'nas.disk'), join(lab.dir, 'nas')];
    const targetDir = join(mounted, 'kontiki');
    const { configFile } = lab.state.peers[(await lab.leader()) - 1]!;
    const save = () => execute(resolve('kontiki'), ['backup', 'create', '--config', configFile], { env: process.env });
    /** The daemon sees the new target a moment later, and its own backup may be in progress. */
    const saves = () => lab.eventually('a backup', async () => ((await save()).code === 0 ? true : undefined));
    const isRefused = (why: string) =>
      lab.eventually(`"${why}"`, async () => ((await save()).stderr.includes(why) ? true : undefined));
    const setTarget = (to: string | null) =>
      lab.ok([
        'patch',
        'clustersettings',
        'cluster',
        '--type=merge',
        '-p',
        JSON.stringify({ spec: { backup: { to, skipImages: true } } }),
      ]);
    const run = (program: string, ...words: string[]) => execFileSync(program, words, { stdio: ['ignore', 'ignore', 'inherit'] });

    writeFileSync(disk, '');
    truncateSync(disk, diskBytes);
    run('mkfs.ext4', '-q', '-F', disk);
    mkdirSync(mounted);
    run('mount', '-o', 'loop', disk, mounted);
    try {
      mkdirSync(targetDir);
      await setTarget(targetDir);
      await saves();

      run('sh', '-c', `! dd if=/dev/zero of=${mounted}/others bs=64k 2>/dev/null`);
      await isRefused('no space left in');
      rmSync(join(mounted, 'others'));
      run('mount', '-o', 'remount,ro', mounted);
      await isRefused('read-only');
      run('mount', '-o', 'remount,rw', mounted);
      await saves();

      run('fsfreeze', '--freeze', mounted);
      const hanging = save();
      try {
        await lab.ok(['create', 'configmap', 'while-it-hangs']);
      } finally {
        run('fsfreeze', '--unfreeze', mounted);
      }
      const { code, stderr } = await hanging;
      assert.is(code, 0, stderr);
    } finally {
      await setTarget(null);
      run('umount', '--lazy', mounted);
    }
  });
}
