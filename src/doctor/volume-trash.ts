/** Reports what the volume trash takes of this node's disk. */

import { sizeText } from '../lib/text/size-text.ts';
import { counted } from '../machinery/values/words.ts';
import type { TrashedVolume } from '../machinery/volumes/deleted-volumes.ts';
import { type Finding, good } from './finding.ts';

export function examineTrash(trash: readonly TrashedVolume[]): Finding[] {
  if (trash.length === 0) return [];
  const bytes = trash.reduce((sum, { allocatedBytes }) => sum + allocatedBytes, 0);
  const use = `${counted(trash.length, 'deleted volume uses', 'deleted volumes use')} ${sizeText(bytes, 'amount')}`;
  return [good('volume trash', `${use}, reclaimed when disk space is low; see kontiki volume list --deleted`)];
}
