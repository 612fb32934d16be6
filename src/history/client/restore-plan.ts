/** The plan of a restore, as the history API returns it. */
import type { KubeObject } from '../../machinery/kinds/types.ts';
import type { FieldChange, HistoryMoment } from './responses.ts';
import type { ClaimBackup, Clash, Skipped } from './restore-text.ts';

export interface RestoreStep {
  verb: 'create' | 'update';
  title: string;
  resource: { group: string; version: string; resource: string; kind: string; namespaced: boolean };
  /** The object to write. Owners have their former UID if they are restored too. */
  object: KubeObject;
  formerUid?: string | undefined;
  /** The current object. */
  present?: KubeObject;
  /**
   * It creates a PersistentVolume with data from the trash. The cluster writes that, as it provisions volumes for any user who
   * may create PVCs.
   */
  isFromTrash?: true;
  /** It only sets the owner references of an object that was created before its owners. */
  isAdoption?: true;
  /** For an adoption: the current UIDs of owners that an earlier attempt has created, by former UID. */
  ownerUids?: Record<string, string>;
  changes: FieldChange[];
}

export interface Restoration extends HistoryMoment {
  object: string;
  namespace?: string | undefined;
  steps: RestoreStep[];
  /** Additional notes, one sentence each. */
  notes: string[];
  /** Conflicts with objects created since. */
  clashes?: Clash[];
  /** The PVCs that do not get their former data back; the notes say why. */
  withoutData?: string[];
  /** The last backup of each of them that has one. */
  backups?: ClaimBackup[];
  /** Deleted objects that are not recreated. */
  skipped?: Skipped[];
  /** Changes with the steps' effect. */
  plan?: string;
}
