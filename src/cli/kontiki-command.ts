import type { Command } from 'commander';
import { version } from '../lib/version.ts';
import { explainAddresses } from './client/local-cluster.ts';
import { checkPlaces } from './client/wrong-host.ts';
import { stderr, stdout } from './terminal/streams.ts';
import { KontikiCommand } from './tree/command.ts';
import { helpLayout } from './tree/help.ts';

export type AddCommands = (program: Command) => void;
export type LoadGroup = () => Promise<AddCommands>;

/** `groups` is by top-level word. Several words may have the same group. */
export function loadGroups(groups: Record<string, LoadGroup>): Promise<AddCommands[]> {
  return Promise.all([...new Set(Object.values(groups))].map((load) => load()));
}

export function programWith(groups: readonly AddCommands[]): Command {
  const program = new KontikiCommand('kontiki')
    .description('A Kubernetes-compatible orchestrator: one daemon per node')
    .configureHelp(helpLayout)
    .configureOutput({ writeOut: stdout.write, writeErr: stderr.write })
    .version(version);
  checkPlaces(program);
  explainAddresses(program);
  for (const addCommands of groups) addCommands(program);
  return program;
}
