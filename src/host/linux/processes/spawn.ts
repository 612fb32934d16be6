/**
 * Starts child processes that inherit only their `stdio`. LevelDB and node-pty open descriptors without O_CLOEXEC, and Node.js passes
 * those on. A child would keep deleted files of the store on the disk, and could use the store or another user's terminal.
 */
import { spawn as nodeSpawn, type SpawnOptions } from 'node:child_process';
import { existsSync } from 'node:fs';
import { perlProgram } from '../perl/programs.ts';
import { toolsDir } from '../tools.ts';
import { findProgram } from './find-program.ts';

const standardStreams = 3;
const closer = [...(toolsDir ? ['-I', `${toolsDir}/share/perl`] : []), perlProgram('close-descriptors.pl')];

export interface Invocation {
  command: string;
  args: string[];
  env: NodeJS.ProcessEnv;
}

/** Wraps a command so that it starts without other descriptors than `stdio`. Its process ID is the wrapper's. */
export function withOnlyStdio(
  command: string,
  args: readonly string[],
  { stdio, env = process.env }: SpawnOptions = {},
): Invocation {
  const kept = Math.max(standardStreams, Array.isArray(stdio) ? stdio.length : 0);
  return {
    // `env` may have no PATH.
    command: findProgram('perl') ?? 'perl',
    args: [...closer, String(kept), command, ...args],
    // Perl would warn on the command's standard error about a locale that is not installed.
    env: { ...env, PERL_SKIP_LOCALE_INIT: '1' },
  };
}

/** Node.js' `spawn`, in its form with `args`. */
export const spawn = ((command: string, args: readonly string[], options: SpawnOptions = {}) => {
  const isMissing = command.includes('/') ? !existsSync(command) : findProgram(command) === undefined;
  // Callers tell a missing program from a failed one by ENOENT.
  if (isMissing) return nodeSpawn(command, args, options);

  const wrapped = withOnlyStdio(command, args, options);
  return nodeSpawn(wrapped.command, wrapped.args, { ...options, env: wrapped.env });
}) as typeof nodeSpawn;
