/** `kontiki migrate export`: reads the objects and volumes of another cluster. */

import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { newRecoveryKey } from '../../backup/encryption.ts';
import { errorMessage } from '../../lib/errors.ts';
import { counted, readableBytes } from '../../machinery/values/words.ts';
import { type Archive, archiveFormat, keyFileOf, saveArchive } from '../../migrate-engine/archive.ts';
import { type CopyContext, readObjects, saveVolume } from '../../migrate-engine/export.ts';
import { VolumeAccess, type VolumeOptions } from '../../migrate-engine/source/volume-access.ts';
import type { SourceVolume } from '../../migrate-engine/source-volumes.ts';
import { type AccessOptions, type Api, sourceOfUser, withApi } from '../client/api-access.ts';
import type { RecoveryKeyOptions } from '../recovery/recovery-key.ts';
import { commandFailed, usageError } from '../terminal/errors.ts';
import { say } from '../terminal/output.ts';
import { withProgress } from '../terminal/progress.ts';
import { openArchive } from './open-archive.ts';
import { CopyProgress } from './progress.ts';

export interface ExportOptions extends AccessOptions, RecoveryKeyOptions, VolumeOptions {
  dataOnly?: boolean;
}

export async function exportCluster(dir: string, options: ExportOptions): Promise<void> {
  const taken = [dir, keyFileOf(dir)].find(existsSync);
  if (taken && !options.dataOnly)
    throw usageError(`${taken} already exists: choose another directory, or add --data-only to resume or update its volumes`);

  const earlier = options.dataOnly ? (await openArchive(dir, options)).archive : undefined;
  const objects = earlier ?? (await withProgress('Reading objects', withApi(options, readObjects, sourceOfUser(options))));
  const volumes = new VolumeAccess(objects, options);
  const wanted = volumes.copied.map(({ volume }) => volume.metadata.name);

  const recipient = earlier?.recipient ?? (await createDirectory(dir));
  const archive: Archive = { copies: {}, ...objects, format: archiveFormat, id: randomUUID(), recipient, wanted };
  archive.withPods ||= options.withPods;
  await saveArchive(dir, archive);
  say(`${dir} has ${counted(archive.entries.length, 'object')}`);
  if (volumes.uncopied.length > 0) {
    const keys = volumes.uncopied.map(({ key }) => key).join(', ');
    say(`The data of these PVCs is not copied (see ${options.withPods ? '--include' : '--with-pods'}): ${keys}`);
  }

  const copy = (api?: Api) => copyVolumes({ dir, archive, volumes, api });
  await (options.withPods ? withApi(options, copy, sourceOfUser(options)) : copy());
  if (wanted.length > 0)
    say('Later writes to the volumes are not included. If pods still run, stop them and repeat with --data-only');
  say('The export is complete. Next, run kontiki migrate import for the Kontiki cluster: it shows a plan first');
}

/** Returns the public key. The secret one is outside the directory, so that a copy of that alone reveals nothing. */
async function createDirectory(dir: string): Promise<string> {
  const { secret, recipient } = await newRecoveryKey();
  await mkdir(dir, { mode: 0o700 });
  await writeFile(keyFileOf(dir), `${secret}\n`, { flag: 'wx', mode: 0o600, flush: true });
  say(`The export is encrypted. The import needs its key, ${keyFileOf(dir)}, which opens all Secrets`);
  return recipient;
}

async function copyVolumes(context: CopyContext): Promise<void> {
  const failed: string[] = [];
  for (const source of context.volumes.copied) {
    try {
      say(`Copied and verified ${source.key}: ${readableBytes(await saveWithProgress(source, context))}`);
    } catch (error) {
      failed.push(`  ${source.key}: ${errorMessage(error)}`);
    }
  }
  if (failed.length === 0) return;

  const fixes = ['If files changed, stop the pods that write them.'];
  if (context.api) fixes.push('If permission was denied, name their owner with --pod-user.');
  fixes.push('To resume, repeat this command with --data-only');
  throw commandFailed(`cannot copy ${counted(failed.length, 'volume')}:\n${failed.join('\n')}\n${fixes.join(' ')}`);
}

async function saveWithProgress(source: SourceVolume, context: CopyContext): Promise<number> {
  using progress = new CopyProgress(source.key);
  return await saveVolume(source, context, progress);
}
