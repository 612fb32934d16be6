import { backupGuards } from './backups.ts';
import { fencingGuards } from './fencing.ts';
import type { GuardedFile } from './mutation.ts';
import { rebootGuards } from './reboots.ts';
import { removalGuards } from './removal.ts';
import { replicaRecordGuards } from './replica-record.ts';
import { replicationGuards } from './replication.ts';

export const guardedFiles: readonly GuardedFile[] = [
  ...backupGuards,
  ...fencingGuards,
  ...rebootGuards,
  ...removalGuards,
  ...replicaRecordGuards,
  ...replicationGuards,
];
