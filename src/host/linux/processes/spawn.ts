/**
 * Starts child processes that inherit only their `stdio`. LevelDB opens descriptors without O_CLOEXEC, and Node.js passes
 * those on. A child would keep deleted files of the store on the disk, and could use the store.
 */
import { execFile as nodeExecFile, spawn as nodeSpawn, spawnSync as nodeSpawnSync, type SpawnOptions } from 'node:child_process';
import { existsSync } from 'node:fs';
import { promisify } from 'node:util';
import { perlProgram } from '../perl/programs.ts';
import { toolsDir } from '../tools.ts';
import { findProgram } from './find-program.ts';

const standardStreams = 3;
const closer = [...(toolsDir ? ['-I', `${toolsDir}/share/perl`] : []), perlProgram('close-descriptors.pl')];

interface Invocation {
  command: string;
  args: string[];
  env: NodeJS.ProcessEnv;
}

/** Wraps a command so that it starts without other descriptors than `stdio`. Its process ID is the wrapper's. */
function withOnlyStdio(command: string, args: readonly string[], { stdio, env = process.env }: SpawnOptions = {}): Invocation {
  const kept = Math.max(standardStreams, Array.isArray(stdio) ? stdio.length : 0);
  return {
    // `env` may have no PATH.
    command: findProgram('perl') ?? 'perl',
    args: [...closer, String(kept), command, ...args],
    // Perl would warn on the command's standard error about a locale that is not installed.
    env: { ...env, PERL_SKIP_LOCALE_INIT: '1' },
  };
}

const isMissing = (command: string): boolean =>
  command.includes('/') ? !existsSync(command) : findProgram(command) === undefined;

/** Adapts a function of node:child_process, in its form `(command, args, options?, callback?)`. A callback needs options. */
function closingDescriptors<Start extends (...args: never[]) => unknown>(start: Start): Start {
  const call = start as unknown as (...args: unknown[]) => unknown;

  function adapted(command: string, args: readonly string[], options: SpawnOptions = {}, ...rest: unknown[]): unknown {
    // Callers tell a missing program from a failed one by ENOENT. A host without Perl must get as far as the check that says so.
    if (isMissing(command) || isMissing('perl')) return call(command, args, options, ...rest);

    const wrapped = withOnlyStdio(command, args, options);
    return call(wrapped.command, wrapped.args, { ...options, env: wrapped.env }, ...rest);
  }
  return adapted as unknown as Start;
}

export const spawn = closingDescriptors(nodeSpawn);

export const spawnSync = closingDescriptors(nodeSpawnSync);

export const execFile: typeof nodeExecFile = Object.assign(closingDescriptors(nodeExecFile), {
  [promisify.custom]: closingDescriptors(promisify(nodeExecFile)),
});
