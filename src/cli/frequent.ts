/** Frequently started commands, including the daemon. Their bundle is a quarter of that of commands.ts, which saves a node's memory. */
import type { Command } from 'commander';
import type { FrequentGroup } from './frequent-words.ts';
import { type AddCommands, programWith } from './kontiki-command.ts';

const groups: Record<FrequentGroup, () => Promise<AddCommands>> = {
  nodes: async () => (await import('./nodes/node-commands.ts')).addNodeCommands,
  members: async () => (await import('./nodes/member-commands.ts')).addMemberCommands,
  reset: async () => (await import('./nodes/reset-command.ts')).addResetCommand,
  dev: async () => (await import('./dev/dev-commands.ts')).addDevCommands,
};

/** The program with only this group of commands. */
export async function programFor(group: FrequentGroup): Promise<Command> {
  return programWith([await groups[group]()]);
}
