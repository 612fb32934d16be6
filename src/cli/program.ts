/** The program with all commands, for the generated docs and the tests. */
import type { Command } from 'commander';
import { allGroups } from './commands.ts';
import { loadGroups, programWith } from './kontiki-command.ts';

const groups = await loadGroups(allGroups);

export const kontikiProgram = (): Command => programWith(groups);
