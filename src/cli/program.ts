/** The program with all commands, for the generated docs and the tests. */
import type { Command } from 'commander';
import { loadAllGroups } from './commands.ts';
import { programWith } from './kontiki-command.ts';

const groups = await loadAllGroups();

export const kontikiProgram = (): Command => programWith(groups);
