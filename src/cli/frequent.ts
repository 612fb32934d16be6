/**
 * Frequently started commands, including the daemon. Each loads only its own group: loading all takes more CPU time than most of
 * them need.
 */
import type { Command } from 'commander';
import { emptyProgram } from './kontiki-command.ts';

type AddCommands = (program: Command) => void;

const ofNodes = async (): Promise<AddCommands> => (await import('./nodes/node-commands.ts')).addNodeCommands;
const ofMembers = async (): Promise<AddCommands> => (await import('./nodes/member-commands.ts')).addMemberCommands;

const groups: Record<string, () => Promise<AddCommands>> = {
  up: ofNodes,
  status: ofNodes,
  kubeconfig: ofNodes,
  member: ofMembers,
  token: ofMembers,
  version: ofMembers,
  reset: async () => (await import('./nodes/reset-command.ts')).addResetCommand,
  dev: async () => (await import('./dev/dev-commands.ts')).addDevCommands,
};

export const frequentWords = Object.keys(groups);

/** The program with the group of this command. Undefined for any other word. */
export async function programFor(word: string): Promise<Command | undefined> {
  const load = Object.hasOwn(groups, word) ? groups[word] : undefined;
  if (!load) return undefined;
  const addCommands = await load();
  const program = emptyProgram();
  addCommands(program);
  return program;
}
