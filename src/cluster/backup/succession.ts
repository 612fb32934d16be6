/**
 * Tells the clusters in one backup target apart. The file `clusters/NEW/TIME-OLD.replaced` states that cluster NEW has replaced
 * cluster OLD at TIME. A date alone never chooses between clusters.
 */
import { oneChunk } from '../../backup/chunks.ts';
import { statesInOrder } from '../../backup/points/record-file.ts';
import { sameBytes } from '../../backup/read-back.ts';
import { backupOf, shortId } from '../../backup/state-names.ts';
import type { BackupTarget } from '../../backup/target.ts';
import { readTimedName, timedName } from '../../backup/timed-name.ts';
import type { ClusterOrigin } from '../../rpc/messages/backup.ts';

const kind = 'replaced';
const dirOf = (clusterId: string) => `clusters/${shortId(clusterId)}`;

export async function recordSuccession(target: BackupTarget, clusterId: string, { predecessors }: ClusterOrigin): Promise<void> {
  const recorded = new Set((await target.list(dirOf(clusterId))).map(({ name }) => name));

  for (const predecessor of predecessors) {
    const name = timedName(predecessor.untilMs, shortId(predecessor.clusterId), kind);
    if (recorded.has(name)) continue;

    const { passed, check } = sameBytes(oneChunk(Buffer.from(`${predecessor.clusterId}\n`)));
    await target.write(`${dirOf(clusterId)}/${name}`, passed, check);
  }
}

/** The name of the latest backup of each cluster that no other has replaced. One that went on making backups was not replaced. */
export async function latestOfEachCluster(target: BackupTarget): Promise<string[]> {
  const latest = new Map<string, { name: string; savedAt: string }>();
  const names = (await target.list('')).map(({ name }) => name).filter(backupOf);
  for (const [id, own] of Map.groupBy(names, (name) => backupOf(name)!.id)) {
    const name = (await statesInOrder(target, own)).at(-1)!;
    latest.set(id, { name, savedAt: backupOf(name)!.savedAt });
  }

  for (const id of [...latest.keys()]) {
    for (const { name } of await target.list(dirOf(id))) {
      const replaced = readTimedName(name, kind);
      if (replaced && (latest.get(replaced.id)?.savedAt ?? '') <= replaced.savedAt) latest.delete(replaced.id);
    }
  }
  return [...latest.values()].map(({ name }) => name);
}
