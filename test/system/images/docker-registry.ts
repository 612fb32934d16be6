/** Debian's docker-registry on a free port of the loopback. */
import { type ChildProcess, spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Serves `<dir>/registry` at `host`, and resolves once it responds. `more` replaces sections of its configuration. */
export async function startRegistry(dir: string, more: object = {}): Promise<{ registry: ChildProcess; host: string }> {
  const config = {
    version: 0.1,
    log: { level: 'info' },
    storage: { filesystem: { rootdirectory: join(dir, 'registry') } },
    http: { addr: '127.0.0.1:0' },
    ...more,
  };
  writeFileSync(join(dir, 'registry.yml'), JSON.stringify(config));
  const registry = spawn('docker-registry', ['serve', join(dir, 'registry.yml')], { stdio: ['ignore', 'ignore', 'pipe'] });
  const host = await new Promise<string>((resolve, reject) => {
    let log = '';
    registry.stderr.on('data', (chunk) => {
      log += chunk;
      const [, address] = /listening on ([^",]+)[",]/.exec(log) ?? [];
      if (address) resolve(address);
    });
    registry.once('error', reject);
    registry.once('close', () => reject(new Error(`the registry has ended: ${log}`)));
  });
  return { registry, host };
}
