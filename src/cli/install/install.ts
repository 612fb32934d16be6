/** Installs and removes the binary and its service on this host. */

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { accessSync, closeSync, constants, existsSync, mkdirSync, openSync, rmSync, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { besideProgram, ensureRootOwns, installFile, installProgram } from '../../cluster/upgrade/cli.ts';
import { type NodeKeys, type NodePaths, pathsOf } from '../../config/config.ts';
import { installedConfig, loadStartableConfig } from '../../config/linux/load.ts';
import { remembered } from '../../config/remembered.ts';
import { kernelSecurity } from '../../host/kernel-security.ts';
import { readIfExists } from '../../host/linux/durable-file.ts';
import { linuxFiles } from '../../host/linux/index.ts';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import { logExcerpt } from '../../lib/logging/log-text.ts';
import { removeScratch } from '../../lib/removal.ts';
import { systemClock } from '../../lib/time/clock.ts';
import { forgetFailure, recordedFailure, untilDaemonResponds } from '../nodes/daemon-start.ts';
import { CliError, commandFailed, usageError } from '../terminal/errors.ts';
import { withProgress } from '../terminal/progress.ts';
import { stderr } from '../terminal/streams.ts';
import { configText } from './config-file.ts';
import { runitDirectory, runningInit } from './running-init.ts';
import {
  environmentFile,
  environmentText,
  hasOwnOptions,
  type Init,
  inits,
  type Joined,
  optionsOf,
  serviceCommands,
  serviceFiles,
  withProxyVariables,
} from './service-files.ts';
import { cacheDirectories, removeUnpackedBuilds } from './unpacked-builds.ts';

/** The path of the single binary, set by scripts/package/unpack.sh. */
const ownFile = process.env.KONTIKI_FILE;
/** The Debian package has installed the binary, and a service that is not running yet. */
const isDebians = import.meta.url.startsWith('file:///usr/lib/kontiki/');
/** The first writable one is used. */
const programDirs = ['/usr/local/bin', '/opt/bin'];
/** The wait for a first start. Then `install` reports that the daemon is not ready, and leaves it running. systemd waits by itself, without a limit. */
const firstStartMs = 180_000;
/** A member may have to wait for a quorum. After this time without a failure, its start counts as a success. */
const laterStartMs = 15_000;

interface File {
  path: string;
  text: string;
  mode: number;
}

/** It has no `text` if it did not exist. */
type FormerFile = Pick<File, 'path'> & Partial<File>;

export interface Installed {
  program: string;
  init: Init;
}

const programPaths = programDirs.map((dir) => join(dir, 'kontiki'));

/** Under `member add`, which shows progress itself, the output becomes the error message. */
export function reportStep(step: string): void {
  if (process.env.KONTIKI_REACHED_AT === undefined) stderr.write(`${step}\n`);
}

export const isInstalled = (): boolean => programPaths.some((path) => existsSync(path));

/** The content of the service's environment file. */
export function serviceOptions(): string {
  const init = runningInit();
  return (init && readText(environmentFile[init])) ?? '';
}

/** Whether the service has unknown options, such as --config. Its data may then be anywhere. */
export const keepsOptions = (join: Joined | undefined): boolean => !join && hasOwnOptions(serviceOptions());

/**
 * Also starts the daemon. If that fails on a non-member host, the service and its files are rolled back, unless `keepsTrying`.
 * Throws CliError with the daemon's reason.
 */
export async function install(join: Joined | undefined, keys: NodeKeys = {}, keepsTrying = false): Promise<Installed> {
  demandNode();
  const init = runningInit();
  const withProxy = withProxyVariables(serviceOptions(), process.env);
  const changesProxy = withProxy !== serviceOptions();
  const environment = environmentText(join, withProxy) || (changesProxy ? withProxy : '');
  const isKnown = !keepsOptions(join);
  const { dataDir } = loadStartableConfig();
  const isMember = () => remembered(linuxFiles, dataDir) !== undefined;
  const wasMember = isMember();
  const configured = configFiles(keys);
  const absent = programPaths.filter((path) => !existsSync(path));
  reportStep('installing the service');
  const program = ownFile ? await installBinary(resolve(ownFile)) : fileURLToPath(new URL('../kontiki', import.meta.url));
  if (!init) {
    await writeAll(configured);
    const line = `${program} up${join ? ` ${optionsOf(join)}` : ''}`;
    throw commandFailed(
      `no supported init system is running (systemd, OpenRC or runit); configure this host to run this command as root at boot:\n${line}`,
    );
  }
  const service = isDebians ? [] : serviceFiles(init, program).map((file) => ({ ...file, mode: file.isProgram ? 0o755 : 0o644 }));
  const hadService = service.every(({ path }) => existsSync(path));
  const options = [...configured, ...(environment ? [{ path: environmentFile[init], text: environment, mode: 0o600 }] : [])];
  const [formerService, formerOptions] = [await writeAll(service), await writeAll(options)];
  const commands = serviceCommands(init, runitDirectory());
  // The daemon of an earlier attempt would fail for its old options. A service that does not run has nothing to interrupt.
  if (hadService && (configured.length > 0 || changesProxy || (isKnown && !wasMember)))
    for (const command of commands.interrupt) await failureOf(command);
  const waitMs = init === 'systemd' || !isKnown ? 0 : wasMember ? laterStartMs : firstStartMs;
  reportStep(join && !wasMember ? `starting the daemon, and joining ${join.address}` : 'starting the daemon');
  const { failure, isReady } = await withProgress('waiting for the daemon', start(commands.start, pathsOf(dataDir), waitMs));
  if (failure === undefined) {
    if (isReady || wasMember) return { program, init };
    throw new CliError('NotReady', `the daemon is not ready after ${waitMs / 1_000} s, and keeps trying; see: kontiki logs`);
  }
  if (keepsTrying && !wasMember)
    throw new CliError('NotReady', `${failure}\nThe service keeps trying to join; to stop that, run: kontiki uninstall`);
  if (wasMember) await restore(formerOptions);
  if (isKnown && !isMember()) {
    // A service that never started may refuse to stop.
    for (const command of commands.stop) await failureOf(command);
    // The service manager has retried meanwhile, with success.
    if (isMember()) for (const command of commands.start) await run(command);
    else {
      await restore([...formerService, ...formerOptions]);
      if (absent.includes(program)) rmSync(program, { force: true });
      if (init === 'runit' && !hadService) await removeScratch('/etc/sv/kontiki');
      if (init === 'systemd')
        for (const words of [['daemon-reload'], ['reset-failed', 'kontiki']]) await failureOf(['systemctl', ...words]);
    }
  }
  forgetFailure();
  throw commandFailed(`the daemon failed to start: ${failure}`);
}

/** `waitMs`: 0 if the commands wait for the daemon themselves. */
async function start(
  commands: string[][],
  paths: NodePaths,
  waitMs: number,
): Promise<{ failure?: string | undefined; isReady: boolean }> {
  forgetFailure();
  const since = `@${Math.floor(systemClock.wallMs() / 1_000)}`;
  for (const command of commands) {
    const failure = await failureOf(command);
    if (failure !== undefined)
      return { failure: recordedFailure() ?? `${failure}\n${journalSince(since)}`.trim(), isReady: false };
  }
  const isReady = waitMs === 0 || (await untilDaemonResponds(paths, waitMs, () => recordedFailure() !== undefined));
  return { failure: isReady ? undefined : recordedFailure(), isReady };
}

/** The last log lines of a daemon that could not record its failure. Empty without systemd. */
function journalSince(since: string): string {
  const words = ['--unit', 'kontiki', '--since', since, '--output', 'cat', '--lines', '8', '--quiet', '--no-pager'];
  const journal = spawnSync('journalctl', words, { encoding: 'utf8' }).stdout ?? '';
  return logExcerpt(journal.split('\n'));
}

/** The configuration file, if `keys` change it. */
function configFiles(keys: NodeKeys): File[] {
  if (Object.keys(keys).length === 0) return [];
  const { text: existing = '', mode = 0o644 } = fileAt(installedConfig);
  const text = configText(existing, keys, installedConfig);
  // The mode is kept, since the file may hold credentials.
  return text === existing ? [] : [{ path: installedConfig, text, mode }];
}

/** Resolves with the previous contents. */
async function writeAll(files: readonly File[]): Promise<FormerFile[]> {
  const former = files.map(({ path }) => fileAt(path));
  for (const { path, text, mode } of files) await write(path, text, mode);
  return former;
}

function fileAt(path: string): FormerFile {
  const text = readText(path);
  return text === undefined ? { path } : { path, text, mode: statSync(path).mode & 0o777 };
}

async function restore(files: readonly FormerFile[]): Promise<void> {
  for (const { path, text, mode = 0o600 } of files) {
    if (text === undefined) rmSync(path, { force: true });
    else await write(path, text, mode);
  }
}

/** Stops the daemon. Containers keep running until `kontiki reset`. */
export async function removeService(): Promise<void> {
  demandNode();
  if (isDebians) throw usageError('Kontiki was installed from the Debian package; remove it with: apt purge kontiki');
  const init = runningInit();
  if (!init || !existsSync(serviceFiles(init, '')[0]?.path ?? '')) return;
  for (const command of serviceCommands(init, runitDirectory()).stop) await run(command);
}

/** Removes the files that `install` wrote. */
export async function removeFiles(): Promise<void> {
  const services = inits.flatMap((init) => [...serviceFiles(init, '').map(({ path }) => path), environmentFile[init]]);
  const programs = programPaths.flatMap((target) => [target, ...besideProgram.map((suffix) => `${target}${suffix}`)]);
  // Running processes keep their open files.
  for (const path of [...services, ...programs]) rmSync(path, { force: true });
  forgetFailure();
  await removeScratch('/etc/sv/kontiki');
  for (const cache of cacheDirectories) await removeUnpackedBuilds(cache);
}

export function demandNode(): void {
  if (process.getuid?.() !== 0) throw new CliError('NotRoot', 'managing the system service requires root: run this as root');
  if (process.env.KONTIKI_CONTAINER)
    throw usageError('cannot manage a system service inside the Kontiki container, which starts the daemon itself');
}

/** Copies the single binary to a system-wide directory. Returns the path. */
async function installBinary(file: string): Promise<string> {
  const dir = programDirs.find(canWrite);
  if (!dir)
    throw commandFailed(
      `none of ${programDirs.join(', ')} is writable: copy ${file} to a permanent location, and run it from there`,
    );
  const target = join(dir, 'kontiki');
  try {
    if (target !== file) {
      // Ends a pending upgrade trial, which would roll back to the previous version.
      rmSync(`${target}.starts`, { force: true });
      // A shell that runs the old file keeps reading it.
      await installProgram(file, target);
    } else if (kernelSecurity.selinux) {
      // A file that was moved here keeps its label, such as that of a home directory. A new one gets this directory's.
      await installProgram(target, target);
    }
    // A file that was moved here keeps its owner. A rollback runs `.old` as root.
    for (const program of [target, `${target}.old`]) await ensureRootOwns(program);
  } catch (error) {
    throw commandFailed(`failed to write ${target}: ${errorMessage(error)}`);
  }
  return target;
}

function canWrite(dir: string): boolean {
  try {
    mkdirSync(dir, { recursive: true });
    accessSync(dir, constants.W_OK);
    return true;
  } catch {
    // Read-only, or managed by another tool.
    return false;
  }
}

function readText(path: string): string | undefined {
  try {
    return readIfExists(path);
  } catch (error) {
    throw commandFailed(`failed to read ${path}: ${errorMessage(error)}`);
  }
}

async function write(path: string, text: string, mode: number): Promise<void> {
  try {
    mkdirSync(dirname(path), { recursive: true });
    await installFile(path, text, mode);
  } catch (error) {
    const why = errorCode(error) === 'EROFS' ? 'read-only file system' : errorMessage(error);
    // Provisioning tools log this error.
    const shown = text.replaceAll(/(_proxy=["']?(?:\w+:\/\/)?).*@/gi, '$1USER:PASSWORD@');
    throw commandFailed(`failed to write ${path} (${why}); if another tool manages /etc, configure it to write:\n${shown}`);
  }
}

async function run(command: string[]): Promise<void> {
  const failure = await failureOf(command);
  if (failure !== undefined) throw commandFailed(failure);
}

/** Runs a command. Undefined if it succeeds. */
async function failureOf([program = '', ...words]: string[]): Promise<string | undefined> {
  // Its output goes to a file, since a daemon that it starts would keep a pipe open.
  const file = `/run/kontiki.output.${process.pid}`;
  const output = openSync(file, 'w', 0o600);
  try {
    const [status] = await once(spawn(program, words, { stdio: ['ignore', output, output] }), 'exit');
    if (status === 0) return undefined;
    return `${program} ${words.join(' ')}: ${readText(file)?.trim() || `exit code ${status}`}`;
  } catch (error) {
    return `${program} ${words.join(' ')}: ${errorMessage(error)}`;
  } finally {
    closeSync(output);
    rmSync(file, { force: true });
  }
}
