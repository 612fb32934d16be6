/** Commands that need little of the daemon's code. A start's CPU time grows with its bundle, also with the code that it does not run. */
import { type LoadGroup, loadGroups, programWith } from './kontiki-command.ts';
import type { LightWord } from './program-words.ts';

const history: LoadGroup = async () => (await import('./history/history-commands.ts')).addHistoryCommands;

export const lightGroups: Record<LightWord, LoadGroup> = {
  alert: async () => (await import('./monitoring/alerts-command.ts')).addAlertsCommand,
  logs: async () => (await import('./monitoring/log-commands.ts')).addLogCommands,
  image: async () => (await import('./images/image-commands.ts')).addImageCommands,
  access: async () => (await import('./access/access-commands.ts')).addAccessCommands,
  config: async () => (await import('./nodes/config-commands.ts')).addConfigCommands,
  why: async () => (await import('./monitoring/why-command.ts')).addWhyCommand,
  'what-if': async () => (await import('./monitoring/what-if-command.ts')).addWhatIfCommand,
  ui: async () => (await import('./monitoring/ui-command.ts')).addUiCommand,
  history,
  diff: history,
  restore: history,
  audit: async () => (await import('./history/audit-command.ts')).addAuditCommand,
  compose: async () => (await import('./compose/compose-commands.ts')).addComposeCommands,
  manifests: async () => (await import('./manifests/manifests-commands.ts')).addManifestsCommands,
  top: async () => (await import('./monitoring/top-command.ts')).addTopCommand,
};

export const programFor = async (word: LightWord) => programWith([await lightGroups[word]()]);

/** For src/lib/process/run-program.ts: the code cache must also cover the groups that the first starts do not use. */
export const warmUp = (): Promise<unknown> => loadGroups(lightGroups);
