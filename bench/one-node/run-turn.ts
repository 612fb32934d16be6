import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { ingressCgroupOf } from '../../src/agent/cgroups/cgroup-hierarchies.ts';
import { confined, createCgroups, removeCgroup } from '../../test/system/kubelet/nodes.ts';
import type { Figure } from './types.ts';

/**
 * Runs `script` in the namespaces of turn.sh. `contestant` is `kubernetes`, or Kontiki's launcher. After a failure, the directory
 * with its log stays. It is not in /tmp, which may be in memory, where an fsync costs nothing.
 */
export async function runTurn<T = Figure>(
  script: string,
  contestant: string,
  words: string[],
  { ownDisk = false } = {},
): Promise<T[]> {
  const dir = mkdtempSync('/var/tmp/ktk-bench-');
  const cgroups = createCgroups(basename(dir));

  const command = [...confined, 'bash', join(import.meta.dirname, 'turn.sh'), process.execPath, script, contestant, ...words];
  const env = { ...process.env, OWN_DISK: String(ownDisk) };
  const { status, stdout } = spawnSync('setpriv', command, {
    cwd: dir,
    env,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'inherit'],
  });

  for (const cgroup of [...cgroups, ...cgroups.map(ingressCgroupOf)].filter(existsSync)) await removeCgroup(cgroup);
  if (status !== 0) throw new Error(`the turn of ${contestant} failed; its log is ${dir}/output`);
  rmSync(dir, { recursive: true });
  return JSON.parse(stdout) as T[];
}
