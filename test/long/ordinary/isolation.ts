/** Runs a test with hosts in namespaces of its own, so that no process, mount or route outlives it. */
import { spawnSync } from 'node:child_process';
import { copyFileSync, globSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { condaPrograms } from '../../support/conda.ts';
import { ownBinary } from '../../support/single-binary.ts';
import { removeCgroup } from '../package/namespace-host.ts';
import { say } from './commands.ts';
import { hostRoot } from './images.ts';
import type { Server } from './server.ts';

/**
 * Starts each script, with its arguments, as the first process of new namespaces, until one fails. Its working directory has the single
 * binary, which is built from this checkout unless `binary` names one.
 */
export async function runIsolated(name: string, scripts: readonly string[][], binary?: string): Promise<void> {
  // The signal also ends the children, and the clean-up must still run.
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => undefined);
  const buildDir = mkdtempSync(`/var/tmp/ktk-${name}-build-`);
  try {
    say('building the hosts and the single binary');
    hostRoot();
    const built = binary ?? (await ownBinary(buildDir));

    for (const script of scripts) {
      if (await passes(name, script, built)) continue;
      process.exitCode = 1;
      break;
    }
  } finally {
    rmSync(buildDir, { recursive: true });
  }
}

async function passes(name: string, script: readonly string[], binary: string): Promise<boolean> {
  // Not below /tmp, which may be in memory.
  const dir = mkdtempSync(`/var/tmp/ktk-${name}-`);
  mkdirSync(join(dir, 'bin'));
  for (const copy of ['kontiki', 'bin/kontiki']) copyFileSync(binary, join(dir, copy));

  const path = [join(dir, 'bin'), await condaPrograms('kubernetes-client=1.34.3'), '/usr/sbin:/usr/bin:/sbin:/bin'];
  const env = { HOME: dir, KONTIKI_CACHE: join(dir, 'unpacked'), SSH_AUTH_SOCK: join(dir, 'agent'), PATH: path.join(':') };
  const namespaces = ['--net', '--mount', '--pid', '--mount-proc', '--kill-child'];
  const command = [process.execPath, ...process.execArgv, ...script];
  const { status } = spawnSync('unshare', [...namespaces, ...command], { cwd: dir, env, stdio: 'inherit' });

  for (const cgroup of globSync(`/sys/fs/cgroup/*/${basename(dir)}-*`)) await removeCgroup(cgroup);
  for (const file of readdirSync(dir)) if (!file.endsWith('.log')) rmSync(join(dir, file), { recursive: true });
  if (status === 0) rmSync(dir, { recursive: true });
  else console.log(`logs: ${dir}`);
  return status === 0;
}

/** The body of such a script. After a failure it saves the logs of `servers`. */
export async function exitAfter(servers: readonly Server[], test: () => Promise<void>): Promise<never> {
  /** The hosts must end first: see run.ts. */
  async function exit(code: number): Promise<never> {
    await Promise.all(servers.map((server) => server.close()));
    process.exit(code);
  }

  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => void exit(130));
  try {
    await test();
    say(`passed after ${(performance.now() / 60_000).toFixed(1)} min`);
    return await exit(0);
  } catch (error) {
    console.error(error);
    for (const server of servers.filter(({ isOn }) => isOn))
      writeFileSync(`${server.name}.log`, (await server.execute('journalctl --merge -u kontiki -o cat')).stdout);
    return exit(1);
  }
}
