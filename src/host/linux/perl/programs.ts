/** Locates the Perl programs, builds their arguments, and makes copies of them for others to start. */
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { toolsDir } from '../tools.ts';

type ProgramName = `${string}.pl`;

/** The programs are beside this file in the source, and beside the bundles in a build. */
export function perlProgram(name: ProgramName): string {
  return fileURLToPath(new URL(name, import.meta.url));
}

/** The arguments that shared/arguments.pl reads. `list` stays in @ARGV. */
export function namedArguments(values: Record<string, string | number | boolean>, list: readonly string[] = []): string[] {
  const words = Object.entries(values).map(([name, value]) => `${name}=${typeof value === 'boolean' ? Number(value) : value}`);
  return [...words, '--', ...list];
}

const sharedFileLine = /^require\(__FILE__ =~ s\{\[\^\/\]\+\$\}\{(shared\/[\w-]+\.pl)\}r\);$/gm;

/** The text of a program with the shared files that it loads, so that it needs no other file. A build has it in this form. */
export function programText(file: string): string {
  const blockOf = (shared: string) => `{\n${readFileSync(join(dirname(file), shared), 'utf8')}}`;
  return readFileSync(file, 'utf8').replace(sharedFileLine, (_, shared: string) => blockOf(shared));
}

/**
 * Reads a program now, and returns the arguments with which perl runs it. For a process that outlives the agent: an upgrade or a
 * rollback may replace or remove the file.
 */
export function preloadProgram(name: ProgramName): string[] {
  return ['-e', programText(perlProgram(name))];
}

const quoted = (text: string): string => `'${text.replace(/['\\]/g, '\\$&')}'`;

/** The text of an executable copy that works without the agent's environment. `args` come before those of its caller. */
export function standaloneProgram(name: ProgramName, args: readonly string[] = []): string {
  const head = [`#!${toolsDir || '/usr'}/bin/perl`];
  if (toolsDir) head.push(`BEGIN { unshift @INC, ${quoted(`${toolsDir}/share/perl`)} }`);
  if (args.length > 0) head.push(`unshift @ARGV, ${args.map(quoted).join(', ')};`);

  return [...head, programText(perlProgram(name))].join('\n');
}
