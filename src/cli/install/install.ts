/** Puts the program and its service on this machine, and takes both away. */
import { spawnSync } from 'node:child_process';
import { accessSync, constants, existsSync, mkdirSync, rmSync, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import { removeScratch } from '../../lib/removal.ts';
import { installedConfig, type NodeKeys } from '../../node/config/config.ts';
import { readIfExists } from '../../node/disk/durable-file.ts';
import { ensureRootOwns, installFile, installProgram } from '../../node/disk/installed-file.ts';
import { besideProgram } from '../../node/disk/own-program.ts';
import { CliError } from '../terminal/errors.ts';
import { configText } from './config-file.ts';
import {
  environmentFile,
  environmentText,
  type Init,
  inits,
  type Joined,
  optionsOf,
  serviceCommands,
  serviceFiles,
} from './service-files.ts';
import { cacheDirectories, removeUnpackedBuilds } from './unpacked-builds.ts';

/** Set by the one file (scripts/package/unpack.sh): its path. */
const ownFile = process.env.KONTIKI_FILE;
/** Debian's package has installed the program, and a service that does not run yet. */
const isDebians = import.meta.url.startsWith('file:///usr/lib/kontiki/');
/** The first that can be written. */
const programFolders = ['/usr/local/bin', '/opt/bin'];
/** Where the services lie that runit runs. */
const runitFolders = ['/var/service', '/run/runit/service', '/etc/service', '/service'];

export interface Installed {
  program: string;
  init: Init;
}

/** The service manager that runs. */
export function runningInit(exists = existsSync): Init | undefined {
  if (exists('/run/systemd/system')) return 'systemd';
  if (exists('/run/openrc')) return 'openrc';
  return exists('/etc/sv') || exists('/run/runit') || exists('/etc/runit') ? 'runit' : undefined;
}

/** Starts the daemon, too. Throws CliError when something of it cannot be done, and says what to do. */
export async function install(join: Joined | undefined, keys: NodeKeys = {}): Promise<Installed> {
  demandMachine();
  const init = runningInit();
  const environment = environmentText(join, join && init && readEnvironment(environmentFile[init]));
  const program = ownFile ? await placeProgram(resolve(ownFile)) : fileURLToPath(new URL('../kontiki', import.meta.url));
  await configure(keys);
  if (!init) {
    const line = `${program} up${join ? ` ${optionsOf(join)}` : ''}`;
    throw new CliError(
      'CommandFailed',
      `no supported init system found (systemd, OpenRC or runit); configure this host to run this command as root at boot:\n${line}`,
    );
  }
  if (!isDebians)
    for (const { path, text, isProgram } of serviceFiles(init, program)) await write(path, text, isProgram ? 0o755 : 0o644);
  if (environment) await write(environmentFile[init], environment, 0o600);
  for (const command of serviceCommands(init, runitFolder()).start) run(command);
  return { program, init };
}

async function configure(keys: NodeKeys): Promise<void> {
  if (Object.keys(keys).length === 0) return;
  const existing = readEnvironment(installedConfig) ?? '';
  const text = configText(existing, keys, installedConfig);
  // The file may hold credentials, and then has a stricter mode.
  const mode = statSync(installedConfig, { throwIfNoEntry: false })?.mode ?? 0o644;
  if (text !== existing) await write(installedConfig, text, mode & 0o777);
}

/** Ends the daemon. Containers run on until `kontiki reset`. */
export function removeService(): void {
  demandMachine();
  if (isDebians) throw new CliError('Usage', 'Kontiki was installed from the Debian package; remove it with: apt purge kontiki');
  const init = runningInit();
  if (!init || !existsSync(serviceFiles(init, '')[0]?.path ?? '')) return;
  for (const command of serviceCommands(init, runitFolder()).stop) run(command);
}

/** What `install` has written. */
export async function removeFiles(): Promise<void> {
  const services = inits.flatMap((init) => [...serviceFiles(init, '').map(({ path }) => path), environmentFile[init]]);
  const places = programFolders.map((folder) => join(folder, 'kontiki'));
  const programs = places.flatMap((place) => [place, ...besideProgram.map((suffix) => `${place}${suffix}`)]);
  // Whoever runs it keeps what is open.
  for (const path of [...services, ...programs]) rmSync(path, { force: true });
  await removeScratch('/etc/sv/kontiki');
  for (const cache of cacheDirectories) await removeUnpackedBuilds(cache);
}

export function demandMachine(): void {
  if (process.getuid?.() !== 0) throw new CliError('NotRoot', 'managing the system service requires root: run this as root');
  if (process.env.KONTIKI_CONTAINER)
    throw new CliError('Usage', 'cannot manage a system service inside the Kontiki container, which starts the daemon itself');
}

/** Copies the one file to where everybody finds it. Returns the path. */
async function placeProgram(file: string): Promise<string> {
  const folder = programFolders.find(canWrite);
  if (!folder)
    throw new CliError(
      'CommandFailed',
      `none of ${programFolders.join(', ')} is writable: copy ${file} to a permanent location, and run it from there`,
    );
  const place = join(folder, 'kontiki');
  try {
    if (place !== file) {
      // Ends the trial of another version: that would put the one before it back.
      rmSync(`${place}.starts`, { force: true });
      // A shell that runs the old one goes on reading it.
      await installProgram(file, place);
    }
    // Earlier releases kept the owner of the file that was installed. A rollback runs `.old`.
    for (const program of [place, `${place}.old`]) await ensureRootOwns(program);
  } catch (error) {
    throw new CliError('CommandFailed', `failed to write ${place}: ${errorMessage(error)}`);
  }
  return place;
}

function canWrite(folder: string): boolean {
  try {
    mkdirSync(folder, { recursive: true });
    accessSync(folder, constants.W_OK);
    return true;
  } catch {
    // Read-only, or somebody else manages it.
    return false;
  }
}

const runitFolder = () => runitFolders.find((folder) => existsSync(folder));

function readEnvironment(path: string): string | undefined {
  try {
    return readIfExists(path);
  } catch (error) {
    throw new CliError('CommandFailed', `failed to read ${path}: ${errorMessage(error)}`);
  }
}

async function write(path: string, text: string, mode: number): Promise<void> {
  try {
    mkdirSync(dirname(path), { recursive: true });
    await installFile(path, text, mode);
  } catch (error) {
    const why = errorCode(error) === 'EROFS' ? 'read-only file system' : errorMessage(error);
    throw new CliError(
      'CommandFailed',
      `failed to write ${path} (${why}); if another tool manages /etc, configure it to write:\n${text}`,
    );
  }
}

function run([program = '', ...words]: string[]): void {
  const { status, error } = spawnSync(program, words, { stdio: ['ignore', 'inherit', 'inherit'] });
  if (status !== 0)
    throw new CliError('CommandFailed', `${program} ${words.join(' ')}: ${error ? errorMessage(error) : `exit code ${status}`}`);
}
