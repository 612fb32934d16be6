/** What the CLI may import from here. It loads with the command, so keep it light. */
export type { ArchivedImage } from '../../backup/image-archive.ts';
export { backupOf } from '../../backup/state-names.ts';
export { holdText } from './holds.ts';
export { inventoryOf, pointVolumes } from './inventory.ts';
export { isKeyMissing, stateFailures } from './plan.ts';
export { RecoveryError } from './recovery/errors.ts';
export type { Handover } from './recovery/handover.ts';
export type { Inventory } from './recovery/linux/restore.ts';
export type { SingleMember } from './recovery/linux/single-member.ts';
export type { EncryptedSnapshot, VerifiedSnapshot } from './recovery/linux/snapshot-files.ts';
export type { Inspected, RecoveryPlan, UncertainEntry } from './recovery/recovery-plan.ts';
export { savesVolumes, targetAt } from './settings.ts';

export const loadRecover = () => import('./recovery/linux/recover.ts');
export const loadRestore = () => import('./recovery/linux/restore.ts');
export const loadSnapshotFiles = () => import('./recovery/linux/snapshot-files.ts');
export const loadSuccession = () => import('./succession.ts');
