/** Reports volumes on this node's disk that the cluster does not know, and so neither uses nor removes. */

import { formatBytes } from '../machinery/values/quantity.ts';
import { choiceFix } from '../machinery/volumes/restoring.ts';
import type { StoredVolume } from '../storage/index.ts';
import { type Finding, warning } from './finding.ts';

export type { StoredVolume };

export const leftMeaning = 'it has no PersistentVolume, so nothing uses or deletes it';

export function examineLeftVolumes(left: readonly StoredVolume[]): Finding[] {
  return left.map(({ file, handle, claim, bytes, pendingFor }) => {
    if (pendingFor) {
      const problem = `${file} (${formatBytes(bytes)}) may have the newest data of PVC ${pendingFor}: a full restore waits for your choice`;
      return warning('volumes', problem, choiceFix(pendingFor));
    }

    const origin = claim === undefined ? 'PVC unknown' : `formerly PVC ${claim}`;
    const inspectCommand = file.includes('.raw') ? `cp ${file} elsewhere` : `mount -o loop ${file} /mnt`;
    return warning(
      'volumes',
      `${file} (${formatBytes(bytes)}, ${origin}): ${leftMeaning}`,
      `to import it as a PVC: kontiki volume import PVC ${file}${file.includes('.raw') ? ' --block' : ''}; to inspect it: ${inspectCommand}; to delete it: kontiki volume purge ${handle}`,
    );
  });
}
