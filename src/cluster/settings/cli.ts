/** What the CLI may import from here. It loads with the command, so keep it light. */
export { knownBackup } from './backup-target-file.ts';
export { type ShownSetting, withCluster } from './report.ts';
