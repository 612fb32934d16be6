/** Finds and reads the backup of the state with which a full restore begins. */
import { basename, dirname, resolve } from 'node:path';
import type { LeftOut } from '../../backup/choice/left-out.ts';
import { chooseState } from '../../backup/choice/state.ts';
import type { ChoiceOptions } from '../../backup/choice/volumes.ts';
import { beginsEncrypted } from '../../backup/encryption.ts';
import { pointNames, statesInOrder } from '../../backup/points/record-file.ts';
import { backupOf, isOfCluster } from '../../backup/state-names.ts';
import { type BackupTarget, isBucket } from '../../backup/target.ts';
import { type Inventory, loadRestore, loadSnapshotFiles } from '../../cluster/backup/cli.ts';
import type { NodeConfig } from '../../config/config.ts';
import { type RecoveryKeyOptions, unlock } from '../recovery/recovery-key.ts';
import { openBackupTarget, snapshotSource } from '../recovery/snapshot-source.ts';
import { withProgress } from '../terminal/progress.ts';

export interface StateSource {
  to: string;
  target: BackupTarget;
  source: string;
  isEncrypted: boolean;
  inventory: Inventory;
  leftOut: LeftOut[];
}

/** A resumed command may run in another directory. */
export const absolute = (location: string): string => (isBucket(location) ? location.replace(/\/+$/, '') : resolve(location));

/** A backup that the user has named is never exchanged for another. */
export async function findState(
  named: string,
  config: NodeConfig,
  options: ChoiceOptions & RecoveryKeyOptions,
): Promise<StateSource> {
  const { readInventory } = await loadRestore();
  const { bytesOf } = await loadSnapshotFiles();
  const found = absolute((await snapshotSource(named, config)).name);
  const { to, target } = await openBackupTarget(dirname(found), config);

  async function readState(name: string) {
    const source = absolute(`${to}/${name}`);
    const read = () => (isBucket(to) ? target.read(name) : bytesOf(source));
    await unlock({ name: source, read }, options.secrets, options);
    const inventory = await withProgress(`reading ${source}`, readInventory(read(), options.secrets));
    return { to, target, source, inventory, isEncrypted: await beginsEncrypted(read()) };
  }

  const name = basename(found);
  if (name === basename(named)) return { ...(await readState(name)), leftOut: [] };

  // The record of a point reveals a state that has vanished.
  const names = (await pointNames(target)).filter(isOfCluster(backupOf(name)!.id));
  const { content, leftOut } = await chooseState(await statesInOrder(target, names), readState, options.atMs);
  return { ...content, leftOut };
}
