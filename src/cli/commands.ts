/** All commands of `kontiki`, in groups. A start loads only its own group: loading all takes more CPU time than most commands need. */
import type { Command } from 'commander';
import { frequentGroups } from './frequent.ts';
import { type LoadGroup, loadGroups, programWith } from './kontiki-command.ts';
import { lightGroups } from './light.ts';

const install: LoadGroup = async () => (await import('./install/install-commands.ts')).addInstallCommands;

const recovery: LoadGroup = async () => {
  const { addRecoveryCommands } = await import('./recovery/recovery-commands.ts');
  const { addRestoreAction } = await import('./full-restore/command.ts');
  return (program) => addRestoreAction(addRecoveryCommands(program).restore);
};

export const allGroups: Record<string, LoadGroup> = {
  ...frequentGroups,
  key: frequentGroups.up,
  install,
  uninstall: install,
  doctor: async () => (await import('./nodes/doctor-command.ts')).addDoctorCommand,
  setup: async () => (await import('./setup/setup-commands.ts')).addSetupCommands,
  volume: async () => (await import('./volumes/volume-commands.ts')).addVolumeCommands,
  backup: recovery,
  quorum: recovery,
  upgrade: async () => (await import('./nodes/upgrade-command.ts')).addUpgradeCommand,
  migrate: async () => (await import('./migrate/migrate-commands.ts')).addMigrateCommands,
  ...lightGroups,
};

/** The program with the group of this command. Any other word gets all commands, for help and suggestions. */
export async function programFor(word: string): Promise<Command> {
  return programWith(Object.hasOwn(allGroups, word) ? [await allGroups[word]!()] : await loadGroups(allGroups));
}

/** See light.ts. */
export const warmUp = (): Promise<unknown> => programFor('');
