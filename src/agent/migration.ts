/**
 * Converts the node files of earlier releases, so that all other code knows one format. It runs at each start of the agent, while
 * pods run. Each change is atomic, and 1.3.0 reads its result.
 */
import { chmodSync, existsSync, mkdirSync, readdirSync, renameSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { readStored, writeAtomic } from '../host/linux/durable-file.ts';
import { configFormat, type ImageRecord, recordFormat, runConfigOf } from '../images/index.ts';
import type { Logger } from '../lib/logging/logger.ts';
import { addLink, namesIn, targetOf } from './layout/host-entries.ts';
import { logRootOf, podLogName } from './layout/names.ts';
import { logMode, rotatedNameOf } from './pod-facts/linux/log-rotation.ts';
import { listPods, readRecord } from './pod-facts/linux/record-files.ts';
import { podPaths } from './pod-facts/record.ts';

/** A file that fails stays as it is until the next start: the agent must also start on a full disk, to free space. */
export async function migrateNodeFiles(dataDir: string, logger: Logger): Promise<void> {
  const attempt = (path: string, migrate: () => Promise<void>) =>
    migrate().catch((error: unknown) => logger.warn({ code: 'FileNotMigrated', path, error }, 'failed to migrate a node file'));

  for (const uid of await listPods(dataDir)) await attempt(podPaths(dataDir, uid).dir, () => migrateLogs(dataDir, uid));

  const images = join(dataDir, 'images');
  for (const name of namesIn(join(images, 'records')).filter((name) => name.endsWith('.json'))) {
    const file = join(images, 'records', name);
    await attempt(file, () => completeImageRecord(file));
  }

  const network = join(dataDir, 'network');
  await attempt(network, () => addPathHistory(network));
}

/** Before 1.0.0, a container's logs were in its pod's directory. Their writer does not notice the move. */
async function migrateLogs(dataDir: string, podUid: string): Promise<void> {
  const paths = podPaths(dataDir, podUid);
  const record = await readRecord(paths.state);
  if (!record) return;

  for (const container of Object.keys(record.containers)) {
    const link = join(paths.dir, container);
    const dir = join(logRootOf(dataDir), 'pods', podLogName(record.pod), container);
    if (existsSync(link) && !targetOf(link)) {
      mkdirSync(dirname(dir), { recursive: true, mode: 0o755 });
      renameSync(link, dir);
    }
    if (!existsSync(dir)) continue;

    addLink(relative(paths.dir, dir), link);
    migrateLogFiles(dir);
  }
}

/** Before 1.1.0, only root could read logs. Before 1.0.0, the rotated one had the suffix `.1`; it is older than all others. */
function migrateLogFiles(dir: string): void {
  chmodSync(dir, 0o755);
  for (const name of readdirSync(dir)) {
    chmodSync(join(dir, name), logMode);
    const [, log, gz = ''] = /^(\d+\.log)\.1(\.gz)?$/.exec(name) ?? [];
    if (log) renameSync(join(dir, name), rotatedNameOf(join(dir, log), 0) + gz);
  }
}

/** Up to 0.2.0, a record lacked the image's `VOLUME`s or its `HEALTHCHECK`. */
async function completeImageRecord(file: string): Promise<void> {
  const record = await readStored<ImageRecord>(file, recordFormat);
  if (!record || (record.config.volumes && record.config.healthcheck)) return;

  const original = await readStored<{ config?: unknown }>(join(file, '../../configs', basename(file)), configFormat);
  if (!original) return;
  await writeAtomic(file, JSON.stringify({ ...record, config: { ...runConfigOf(original.config), ...record.config } }));
}

/** Before 1.0.0, a node had IP allocations but no path history. It fills this one in once it knows its peers. */
async function addPathHistory(dir: string): Promise<void> {
  const names = namesIn(dir);
  if (names.includes('paths.json') || !names.some((name) => /^addresses6?\.json$/.test(name))) return;
  await writeAtomic(join(dir, 'paths.json'), JSON.stringify({ encrypted: [] }));
}
