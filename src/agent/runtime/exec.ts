/**
 * Runs additional processes in a running container. Each has a process spec derived from the container's (same user,
 * capabilities, environment, working directory) and a pid file. The pid is needed to kill it on a timeout, since the runtime's
 * client may die without the process.
 */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { readdir, readFile, readlink, rm, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import type { Readable } from 'node:stream';
import { HostError, isHostError } from '../../host/errors.ts';
import type { Executor } from '../../host/executor.ts';
import { namedArguments, perlProgram } from '../../host/linux/perl/programs.ts';
import { namedCalls } from '../../host/linux/perl/system-call-table.ts';
import { type PipedProcess, spawnWithPipes } from '../../host/linux/processes/piped-process.ts';
import type { ProcessIdentity } from '../../host/linux/processes/process-identity.ts';
import { killProcessTree, type ProcessTree, processTreeOf } from '../../host/linux/processes/process-tree.ts';
import { abortable } from '../../lib/async/deferred.ts';
import { errorCode, errorMessage, ignoring } from '../../lib/errors.ts';
import { withOomScore } from '../../lib/process/oom-score.ts';
import { readSpec } from './bundle-spec.ts';
import { argumentsFor } from './raw-text.ts';
import { execProcess } from './spec.ts';
import { StuckCommands } from './stuck-commands.ts';
import type { ExecOutcome, ExecTarget } from './types.ts';

interface CommandLine {
  command: string;
  args: string[];
}

export interface CommandLines {
  commandFor(id: string, ...args: string[]): Promise<CommandLine>;
}

export interface ExecCommand extends CommandLine {
  /** True once the process in the container has started. */
  began(): boolean;
  /**
   * Must be called before a hang-up: its signal may end the process but not its children, which `cleanUp`
   * then kills.
   */
  willEnd(): Promise<void>;
  /** Kills the process if it still runs, with all that it has started, and removes the files. Idempotent. Returns the killed. */
  cleanUp(): Promise<ProcessIdentity[]>;
}

/** File name prefix that distinguishes this agent's execs from an earlier agent's. */
const ours = `exec-${randomUUID()}-`;

/** The host command that runs `argv` in the container with the given bundle. With `tty`, it is exec-terminal.pl. */
export async function prepareExec(
  runtime: CommandLines,
  target: ExecTarget,
  argv: string[],
  options: { tty: boolean },
): Promise<ExecCommand> {
  const spec = await readSpec(target.bundle);
  const process_ = execProcess(spec, argumentsFor(spec.process, argv), options.tty);
  const base = join(target.bundle, `${ours}${randomUUID()}`);
  const description = `${base}.json`;
  const pidFile = `${base}.pid`;
  await writeFile(description, JSON.stringify(process_), { mode: 0o600 }).catch(async (error: unknown) => {
    await rm(description, { force: true });
    if (!['ENOSPC', 'EDQUOT'].includes(errorCode(error) ?? '')) throw error;
    const fix = 'free space on it; kontiki why node/NAME names the largest users';
    throw new HostError('CommandFailed', `cannot start the command, because the node's disk is full: ${fix}`, {}, error);
  });

  const socket = `${base}.sock`;
  const flags = ['--process', description, '--pid-file', pidFile];
  if (options.tty) flags.push('--detach', '--console-socket', basename(socket));
  const line = await runtime.commandFor(target.id, 'exec', ...flags, target.id);
  // crun ignores the score in the description, so the process would inherit the agent's.
  const scored = withOomScore(spec.process.oomScoreAdj ?? 0, line.command, line.args);
  const { command, args } = options.tty ? withTerminal(scored, socket, pidFile) : scored;

  let cleaned: Promise<ProcessIdentity[]> | undefined;
  let known: ProcessTree | undefined;
  return {
    command,
    args,
    began: () => existsSync(pidFile),
    willEnd: async () => {
      known ??= await runningFamily(target.bundle, base);
    },
    cleanUp: () => {
      cleaned ??= end(target.bundle, base, known);
      return cleaned;
    },
  };
}

/** crun can copy a terminal itself. But it prints what is unread at the command's exit as an error message, with colors and times. */
function withTerminal(runtime: CommandLine, socket: string, pidFile: string): CommandLine {
  const values = { ...namedCalls('prctl', 'pidfd_open', 'recvmsg'), socket, pid_file: pidFile };
  return {
    command: 'perl',
    args: [perlProgram('exec-terminal.pl'), ...namedArguments(values, [runtime.command, ...runtime.args])],
  };
}

/** Ends commands that an earlier agent has left in a container. */
export async function endOrphans(bundle: string): Promise<void> {
  const names = await readdir(bundle).catch(ignoring('ENOENT'));
  for (const name of names ?? []) {
    const isLeft = name.startsWith('exec-') && name.endsWith('.json') && !name.startsWith(ours);
    if (isLeft) await end(bundle, join(bundle, name.slice(0, -'.json'.length)));
  }
}

const pidIn = async (pidFile: string) => Number(await readFile(pidFile, 'utf8').catch(() => '')) || undefined;

async function end(bundle: string, base: string, known?: ProcessTree): Promise<ProcessIdentity[]> {
  const family = known ?? (await runningFamily(bundle, base));
  const killed = family ? await killProcessTree(family) : [];
  await Promise.all(['json', 'pid', 'sock'].map((suffix) => rm(`${base}.${suffix}`, { force: true })));
  return killed;
}

/** Undefined when the process has ended. Its pid may have been reused, in which case that process is in another namespace. */
async function runningFamily(bundle: string, base: string): Promise<ProcessTree | undefined> {
  const pid = await pidIn(`${base}.pid`);
  const family = pid ? await processTreeOf(pid) : undefined;
  return family && (await sharesNamespace(family.first.pid, bundle)) ? family : undefined;
}

async function sharesNamespace(pid: number, bundle: string): Promise<boolean> {
  try {
    const containerPid = Number(await readFile(join(bundle, 'pidfile'), 'utf8'));
    const [mine, theirs] = await Promise.all([readlink(`/proc/${pid}/ns/mnt`), readlink(`/proc/${containerPid}/ns/mnt`)]);
    return mine === theirs;
  } catch (error) {
    if (errorCode(error) === 'ENOENT' || errorCode(error) === 'ESRCH') return false;
    throw error;
  }
}

const outputBytesMax = 10 * 1024;

/** If the executor died during the command, the result is unknown, so the command runs again. */
const tries = 3;

const stuck = new StuckCommands();

/** Runs a command in a container. One with `timeoutMs` runs through the executor. Rejects only with the signal's reason. */
export async function execIn(
  runtime: CommandLines,
  executor: Executor,
  target: ExecTarget,
  argv: string[],
  { timeoutMs, signal }: { timeoutMs?: number; signal: AbortSignal },
): Promise<ExecOutcome> {
  if (timeoutMs === undefined) return execLong(runtime, target, argv, signal);
  for (let left = tries; ; left--) {
    try {
      return await tryExec(runtime, executor, target, argv, { timeoutMs, signal });
    } catch (error) {
      if (!isHostError(error, 'ExecutorLost')) throw error;
      if (left === 1) return { exitCode: -1, output: errorMessage(error), ran: false };
    }
  }
}

async function tryExec(
  runtime: CommandLines,
  executor: Executor,
  target: ExecTarget,
  argv: string[],
  options: { timeoutMs: number; signal: AbortSignal },
): Promise<ExecOutcome> {
  const key = [target.id, ...argv].join('\0');
  if (await stuck.isAtLimit(key)) {
    const output = `command timed out: earlier runs of "${argv.join(' ')}" cannot be killed; check for a mount that hangs`;
    return { exitCode: -1, output, ran: true };
  }

  let exec: ExecCommand | undefined;
  try {
    // On a full disk even this fails.
    exec = await prepareExec(runtime, target, argv, { tty: false });
    const result = await executor.run('+sudden', [exec.command, ...exec.args], options);
    const output = (result.stdout + result.stderr).slice(0, outputBytesMax);
    return { exitCode: result.exitCode, output, ran: result.exitCode === 0 || exec.began() };
  } catch (error) {
    options.signal.throwIfAborted();
    if (isHostError(error, 'ExecutorLost')) throw error;
    if (isHostError(error, 'CommandFailed') && 'timeoutMs' in error.fields) {
      const output = `command timed out: "${argv.join(' ')}" timed out after ${options.timeoutMs / 1000}s`;
      return { exitCode: -1, output, ran: true };
    }
    return { exitCode: -1, output: errorMessage(error), ran: false };
  } finally {
    if (exec) stuck.add(key, await exec.cleanUp());
  }
}

/** How long output may still come after the command has ended: a background process of it may hold the pipes. */
const outputGraceMs = 1_000;

/**
 * Runs a command without a timeout, outside the executor. That has few slots, which many slow hooks of terminating pods would
 * exhaust.
 */
async function execLong(runtime: CommandLines, target: ExecTarget, argv: string[], signal: AbortSignal): Promise<ExecOutcome> {
  let exec: ExecCommand | undefined;
  let child: PipedProcess | undefined;
  try {
    exec = await prepareExec(runtime, target, argv, { tty: false });
    signal.throwIfAborted();
    child = await spawnWithPipes(exec.command, exec.args, { hasInput: false });
    const outcome = await abortable(outcomeOf(child), signal);
    return { ...outcome, ran: outcome.exitCode === 0 || exec.began() };
  } catch (error) {
    signal.throwIfAborted();
    return { exitCode: -1, output: errorMessage(error), ran: false };
  } finally {
    // The client would forward any other signal, which ends the command but not its children.
    child?.kill();
    await exec?.cleanUp();
  }
}

/** The streams are read until they close, also after the outcome: a background process would otherwise die of SIGPIPE. */
async function outcomeOf({ stdout, stderr, exited }: PipedProcess): Promise<Omit<ExecOutcome, 'ran'>> {
  const streams = [stdout, stderr];
  const texts = streams.map(beginningOf);
  const closed = Promise.allSettled(streams.map((stream) => once(stream, 'close')));

  const exitCode = await exited;
  const grace = AbortSignal.timeout(outputGraceMs);
  await Promise.race([closed, once(grace, 'abort')]);

  const output = texts.map((text) => text()).join('');
  return { exitCode: exitCode ?? -1, output: output.slice(0, outputBytesMax) };
}

/** Returns a function that gives the text so far. */
function beginningOf(stream: Readable): () => string {
  let text = '';
  stream.setEncoding('utf8').on('data', (chunk) => {
    if (text.length < outputBytesMax) text += chunk;
  });
  return () => text;
}
