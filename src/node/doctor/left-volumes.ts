/** Tells of volumes on this machine's disk that its cluster does not know, so that nobody uses or removes them. */
import type { StoredVolume } from '../../agent/volumes/local/stored-volumes.ts';
import { formatBytes } from '../../machinery/quantity.ts';
import { type Finding, warning } from './finding.ts';

export type { StoredVolume };

export const leftMeaning = 'it has no PersistentVolume, so nothing uses or deletes it';

export function examineLeftVolumes(left: readonly StoredVolume[]): Finding[] {
  return left.map(({ file, handle, claim, bytes }) => {
    const of = claim === undefined ? 'of an unknown claim' : `once of claim ${claim}`;
    const look = file.includes('.raw') ? `cp ${file} elsewhere` : `mount -o loop ${file} /mnt`;
    return warning(
      'volumes',
      `${file} (${formatBytes(bytes)}, ${of}): ${leftMeaning}`,
      `to make it the volume of a claim: kontiki volume import CLAIM ${file}${file.includes('.raw') ? ' --block' : ''}; to look into it: ${look}; to delete it: kontiki volume purge ${handle}`,
    );
  });
}
