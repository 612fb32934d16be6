/** Shared command options and output formatting. */

import { type Command, Option } from 'commander';
import { pathsOf } from '../../config/config.ts';
import { configHelp, loadConfig } from '../../config/linux/load.ts';
import { printableLine } from '../../lib/text/printable.ts';
import { usageError } from './errors.ts';
import { stdout, type TextOutput } from './streams.ts';

export function withConfig(command: Command): Command {
  return command.option('--config <file>', configHelp);
}

export function socketOf(config: string | undefined): string {
  return pathsOf(loadConfig(config).dataDir).controlSocket;
}

/** Kontiki's image sets the variable, since users reach the container's API through its published port. */
export const serverOption = (whose: string) =>
  new Option('--server <url>', `URL at which the ${whose} reaches the API server`).env('KONTIKI_SERVER');

export function withOutput(command: Command): Command {
  return command.option('-o, --output <format>', 'json');
}

/** Throws when `-o` names anything but JSON. */
export function wantsJson({ output }: { output?: string }): boolean {
  if (output !== undefined && output !== 'json') throw usageError('-o must be json');
  return output === 'json';
}

export function print(value: unknown): void {
  stdout.write(`${JSON.stringify(value, null, 2)}\n`);
}

/** Lines with aligned columns; the first row is the header. */
export function textTable(cells: readonly string[][]): string {
  const rows = cells.map((row) => row.map(printableLine));
  const widths = (rows[0] ?? []).map((_, column) => Math.max(...rows.map((row) => row[column]?.length ?? 0)));
  const lineOf = (row: string[]) => row.map((cell, column) => cell.padEnd((widths[column] ?? 0) + 3)).join('');
  return rows.map((row) => `${lineOf(row).trimEnd()}\n`).join('');
}

export function say(line: string, to: TextOutput = stdout): void {
  to.write(`${line}\n`);
}

/** Reads an option that may be given several times. */
export const collected = (one: string, before: string[] = []) => [...before, one];
