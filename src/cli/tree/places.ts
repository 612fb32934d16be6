/** Where each command runs. Help shows it, and client/wrong-host.ts enforces it. */
import type { Command } from 'commander';
import { type Place, pathOf } from './command.ts';

const texts: Record<Place, string> = { anywhere: '', linux: 'Needs Linux.', host: 'Acts on this host.', node: 'Needs a node.' };

/** For a parsed command. */
export function placeOf(command: Command): Place {
  const entry = command.declared.place ?? 'linux';
  return typeof entry === 'string' ? entry : entry.of(command.opts(), command.args);
}

/** '' for a group, and for a command that runs anywhere. The description of `dev` covers its commands. */
export function placeText(command: Command): string {
  if (pathOf(command).startsWith('dev ')) return '';

  const entry = command.declared.place ?? 'anywhere';
  return typeof entry === 'string' ? texts[entry] : entry.text;
}
