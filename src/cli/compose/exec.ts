/** `kontiki compose exec`. */

import { currentContainers } from '../../compose-engine/project/current-version.ts';
import { type AccessOptions, withApi } from '../client/api-access.ts';
import { runSession } from '../client/container-session.ts';
import { commandFailed, usageError } from '../terminal/errors.ts';
import { deployedProject, type Request } from './compose-files.ts';

export interface ProcessOptions extends AccessOptions {
  tty?: boolean;
  env?: string[];
  workdir?: string;
}

export const wantsTerminal = ({ tty }: ProcessOptions): boolean =>
  tty !== false && Boolean(process.stdin.isTTY && process.stdout.isTTY);

/** A name without a value takes it from this process. */
export function variablesOf({ env = [] }: ProcessOptions): { name: string; value: string }[] {
  return env.flatMap((text) => {
    const [name = '', ...rest] = text.split('=');
    if (!/^\w/.test(name)) throw usageError(`invalid variable "${text}": expected NAME=VALUE`);
    const value = rest.length > 0 ? rest.join('=') : process.env[name];
    return value === undefined ? [] : { name, value };
  });
}

export async function exec(request: Request, words: string[], options: ProcessOptions & { index: string }): Promise<void> {
  if (!/^[1-9]\d*$/.test(options.index)) throw usageError(`--index must be a number from 1, not "${options.index}"`);
  const deployed = deployedProject(request);

  // Kubernetes' exec has neither variables nor a working directory.
  const command = [...words];
  const variables = variablesOf(options).map(({ name, value }) => `${name}=${value}`);
  if (variables.length > 0) command.unshift('env', ...variables);
  if (options.workdir) command.unshift('sh', '-c', 'cd -- "$0" && exec "$@"', options.workdir);

  await withApi(options, async (api) => {
    const running = await currentContainers(api, deployed);
    const chosen = running[Number(options.index) - 1];
    if (!chosen)
      throw commandFailed(
        `${request.services[0]} has ${running.length} running containers of its current version; see kontiki compose ps --all`,
      );

    const target = { pod: chosen.pod.metadata.name, container: chosen.service };
    process.exitCode = await runSession(api, { ...target, command, output: true, tty: wantsTerminal(options) });
  });
}
