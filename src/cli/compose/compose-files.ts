/** Finds a command's Compose project in this host's files. */

import { readFileSync, statSync } from 'node:fs';
import { type Converted, type ConvertOptions, convert } from '../../compose/convert.ts';
import { hostName } from '../../compose/names.ts';
import { projectFiles } from '../../compose/reading/project.ts';
import { type FoundFile, fileBytesMax, type Sources } from '../../compose/sources.ts';
import type { Deployed } from '../../compose-engine/project/containers.ts';
import { errorCode } from '../../lib/errors.ts';
import { durationMs } from '../../machinery/values/duration.ts';
import { isQuantity } from '../../machinery/values/quantity.ts';
import { CliError } from '../terminal/errors.ts';

export const sourcesHere: Sources = {
  // Compose sets PWD where the environment lacks it, as under sudo.
  get environment() {
    return { PWD: process.cwd(), ...process.env };
  },
  find(path): FoundFile | undefined {
    let found: FoundFile = { kind: 'other' };
    try {
      const about = statSync(path, { throwIfNoEntry: false });
      if (!about) return undefined;
      if (!about.isFile()) return { kind: about.isDirectory() ? 'folder' : 'other' };
      found = { kind: 'file', mode: about.mode & 0o777, uid: about.uid, gid: about.gid };
      // Reading a /proc or /sys file may block or have side effects.
      const isRead = about.size <= fileBytesMax && !/^\/(proc|sys)\//.test(path);
      return isRead ? { ...found, bytes: readFileSync(path) } : found;
    } catch (error) {
      // A node can mount what this user may not read.
      if (errorCode(error) === 'EACCES') return found;
      throw error;
    }
  },
};

export interface FileOptions {
  file?: string[];
  projectName?: string;
  profile?: string[];
  envFile?: string[];
  volumeSize?: string;
}

export interface Request extends FileOptions {
  file: string[];
  services: string[];
}

export const defaultVolumeSize = '10Gi';

export function timeoutMsOf({ timeout }: { timeout: string }): number {
  const limitMs = durationMs(timeout);
  if (limitMs <= 0) throw new CliError('Usage', `invalid duration "${timeout}": use a value such as 5m`);
  return limitMs;
}

export function requestOf(services: string[], options: FileOptions): Request {
  // An unset variable in a script must not select a project.
  if (options.projectName === '') throw new CliError('Usage', '--project-name is empty');
  return { ...options, file: options.file ?? [], services };
}

export function converted(request: Request, convertOptions: Partial<ConvertOptions> = {}): Converted {
  const { file: files, services, projectName: name, profile: profiles = [], envFile: envFiles = [] } = request;
  const { volumeSize = defaultVolumeSize } = request;
  if (!isQuantity(volumeSize)) throw new CliError('Usage', `invalid size "${volumeSize}": use a quantity such as 10Gi`);
  const found = projectFiles(process.cwd(), { files, envFiles }, sourcesHere);
  if (found.files.length === 0)
    throw new CliError('Usage', `${process.cwd()} has no compose.yaml: specify a file with -f, or change to its directory`);
  return convert({ ...found, name, profiles, services, volumeSize, ...convertOptions }, sourcesHere);
}

/** The project of a command about what already runs. With a project name it works without the files. */
export function deployedProject(request: Request): Deployed {
  const { projectName, file, services } = request;
  const files = projectName !== undefined && file.length === 0 ? undefined : converted(request, { isLenient: true });
  return { project: files?.project ?? projectName!, files, services: services.map(hostName) };
}
