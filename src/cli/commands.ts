/** All commands of `kontiki`, in groups. A start loads only its own group: loading all takes more CPU time than most commands need. */
import type { Command } from 'commander';
import { type AddCommands, programWith } from './kontiki-command.ts';

async function loadRecovery(): Promise<AddCommands> {
  const { addRecoveryCommands } = await import('./recovery/recovery-commands.ts');
  const { addRestoreAction } = await import('./full-restore/command.ts');
  return (program) => addRestoreAction(addRecoveryCommands(program).restore);
}

const groups: [words: string[], load: () => Promise<AddCommands>][] = [
  [['up', 'status', 'kubeconfig', 'key'], async () => (await import('./nodes/node-commands.ts')).addNodeCommands],
  [['install', 'uninstall'], async () => (await import('./install/install-commands.ts')).addInstallCommands],
  [['reset'], async () => (await import('./nodes/reset-command.ts')).addResetCommand],
  [['doctor'], async () => (await import('./nodes/doctor-command.ts')).addDoctorCommand],
  [['setup'], async () => (await import('./setup/setup-commands.ts')).addSetupCommands],
  [['alert'], async () => (await import('./monitoring/alerts-command.ts')).addAlertsCommand],
  [['logs'], async () => (await import('./monitoring/log-commands.ts')).addLogCommands],
  [['image'], async () => (await import('./images/image-commands.ts')).addImageCommands],
  [['volume'], async () => (await import('./volumes/volume-commands.ts')).addVolumeCommands],
  [['backup', 'quorum'], loadRecovery],
  [['member', 'version', 'token'], async () => (await import('./nodes/member-commands.ts')).addMemberCommands],
  [['upgrade'], async () => (await import('./nodes/upgrade-command.ts')).addUpgradeCommand],
  [['access'], async () => (await import('./access/access-commands.ts')).addAccessCommands],
  [['config'], async () => (await import('./nodes/config-commands.ts')).addConfigCommands],
  [['why'], async () => (await import('./monitoring/why-command.ts')).addWhyCommand],
  [['what-if'], async () => (await import('./monitoring/what-if-command.ts')).addWhatIfCommand],
  [['ui'], async () => (await import('./monitoring/ui-command.ts')).addUiCommand],
  [['history', 'diff', 'restore'], async () => (await import('./history/history-commands.ts')).addHistoryCommands],
  [['audit'], async () => (await import('./history/audit-command.ts')).addAuditCommand],
  [['compose'], async () => (await import('./compose/compose-commands.ts')).addComposeCommands],
  [['manifests'], async () => (await import('./manifests/manifests-commands.ts')).addManifestsCommands],
  [['migrate'], async () => (await import('./migrate/migrate-commands.ts')).addMigrateCommands],
  [['top'], async () => (await import('./monitoring/top-command.ts')).addTopCommand],
  [['dev'], async () => (await import('./dev/dev-commands.ts')).addDevCommands],
];

export const loadAllGroups = (): Promise<AddCommands[]> => Promise.all(groups.map(([, load]) => load()));

/** The program with the group of this command. Any other word gets all commands, for help and suggestions. */
export async function programForWord(word: string): Promise<Command> {
  const [, load] = groups.find(([words]) => words.includes(word)) ?? [];
  return programWith(load ? [await load()] : await loadAllGroups());
}

/** For src/lib/process/run-program.ts: the code cache must also cover the groups that the first starts do not use. */
export const warmUp = (): Promise<unknown> => programForWord('');
