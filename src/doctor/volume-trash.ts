/** Reports what the volume trash takes of this node's disk. */
import type { TrashedVolume } from '../machinery/volumes/deleted-volumes.ts';
import { type Finding, good } from './finding.ts';

export function examineTrash(trash: readonly TrashedVolume[]): Finding[] {
  if (trash.length === 0) return [];
  const bytes = trash.reduce((sum, { allocatedBytes }) => sum + allocatedBytes, 0);
  const count = trash.length === 1 ? '1 deleted volume uses' : `${trash.length} deleted volumes use`;
  return [
    good(
      'volume trash',
      `${count} ${Math.ceil(bytes / 2 ** 20)} MiB, reclaimed when disk space is low; see kontiki volume list --deleted`,
    ),
  ];
}
