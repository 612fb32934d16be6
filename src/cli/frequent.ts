/** Frequently started commands, including the daemon. Their bundle is the smallest, which saves a node's memory. */
import { type LoadGroup, programWith } from './kontiki-command.ts';
import type { FrequentWord } from './program-words.ts';

const nodes: LoadGroup = async () => (await import('./nodes/node-commands.ts')).addNodeCommands;
const members: LoadGroup = async () => (await import('./nodes/member-commands.ts')).addMemberCommands;

export const frequentGroups: Record<FrequentWord, LoadGroup> = {
  up: nodes,
  status: nodes,
  kubeconfig: nodes,
  member: members,
  token: members,
  version: members,
  reset: async () => (await import('./nodes/reset-command.ts')).addResetCommand,
  dev: async () => (await import('./dev/dev-commands.ts')).addDevCommands,
};

export const programFor = async (word: FrequentWord) => programWith([await frequentGroups[word]()]);
