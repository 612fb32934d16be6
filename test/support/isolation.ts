/**
 * Hides the developer's settings from a test process and the programs that it starts. Importing this file is enough; uvu.ts does.
 */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';

const { env } = process;

// Package managers still need their mirrors and caches.
env.npm_config_userconfig ??= join(homedir(), '.npmrc');
env.npm_config_cache ??= join(homedir(), '.npm');
env.MAMBA_ROOT_PREFIX ??= join(homedir(), '.local/share/mamba');
// micromamba aborts if this variable names no file.
if (existsSync(join(homedir(), '.condarc'))) env.CONDARC ??= join(homedir(), '.condarc');

// Each start of Node.js parses this file: 60 ms of CPU time for the host's whole bundle. Kontiki trusts that anyway, but npm does not.
if (env.NODE_EXTRA_CA_CERTS === '/etc/ssl/certs/ca-certificates.crt') {
  env.npm_config_cafile ??= env.NODE_EXTRA_CA_CERTS;
  delete env.NODE_EXTRA_CA_CERTS;
}

for (const name of ['KUBECONFIG', 'KONTIKI_CONFIG', 'KONTIKI_TOKEN', 'XDG_CACHE_HOME', 'XDG_CONFIG_HOME']) delete env[name];

// As the launcher does. The host's haproxy may be too old.
env.PATH = `${join(import.meta.dirname, '../../programs')}:${env.PATH}`;

const home = mkdtempSync(join(tmpdir(), 'kontiki-home-'));
env.HOME = home;
process.once('exit', () => rmSync(home, { recursive: true, force: true }));

/**
 * Runs a command that is given no `--config` as on a host without Kontiki. It would otherwise find the checkout's local cluster,
 * or an installed node.
 */
export async function withoutKontiki<T>(run: () => Promise<T>): Promise<T> {
  const [checkout, dir] = [process.cwd(), mkdtempSync(join(home, 'host-'))];
  env.KONTIKI_CONFIG = join(dir, 'config.yaml');
  writeFileSync(env.KONTIKI_CONFIG, `dataDir: ${dir}/data\n`);
  process.chdir(dir);

  try {
    return await run();
  } finally {
    process.chdir(checkout);
    delete env.KONTIKI_CONFIG;
  }
}
