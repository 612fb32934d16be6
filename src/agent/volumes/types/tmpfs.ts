import { mountFileSystem } from '../../host/system-calls.ts';
import type { Executor } from '../../host/types.ts';

export async function mountTmpfs(executor: Executor, dir: string, options: string[]): Promise<void> {
  await mountFileSystem(executor, { type: 'tmpfs', source: 'tmpfs', target: dir, options: [...options, 'nosuid', 'nodev'] });
}
