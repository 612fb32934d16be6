/** Backups that are newer than what a restore brings back. Pure. */

export interface Unusable {
  reason: 'Damaged' | 'WrongKey' | 'NewerFormat' | 'MayBeForeign';
  /** The first of its files that is missing or corrupt. */
  file?: string;
}

export interface LeftOut {
  /** NAMESPACE/NAME. Unset for a backup of the cluster state. */
  claim?: string;
  /** In the target. */
  path: string;
  savedAt: string;
  reason: Unusable['reason'] | 'Missing' | 'Later' | 'OtherMoment' | 'NotInState';
  file?: string;
  /** The user has requested this, so the restore is complete without it. */
  isIntended: boolean;
}

export function whyLeftOut({ reason, path, file = path }: Pick<LeftOut, 'reason' | 'path' | 'file'>): string {
  const texts: Record<LeftOut['reason'], string> = {
    Damaged: `${file} is missing or corrupt`,
    Missing: `${path} is missing from the target`,
    WrongKey: 'it needs another recovery key; put both keys into the key file',
    NewerFormat: 'it needs a newer release of Kontiki',
    MayBeForeign: 'a copy of the cluster may have made it, and the recovery point does not name it',
    Later: 'it is later than --at',
    OtherMoment: 'its pod would get volumes of different moments, which needs --allow-mixed',
    NotInState: 'its volume is newer than the cluster state',
  };
  return texts[reason];
}
