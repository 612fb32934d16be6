/**
 * conmon, one per container: its command line, replies and processes. It holds the standard streams, writes the log, and writes
 * the exit code to a file, so everything survives the agent.
 */

import { join } from 'node:path';
import { argumentsOf, endProcesses } from '../../host/linux/processes/orphans.ts';
import { tryParse } from '../../lib/collections/json.ts';
import type { Cgroups } from '../cgroups/cgroups.ts';
import type { CreateOptions } from './types.ts';

/** The file in the bundle with the container's first pid. */
export const pidFile = 'pidfile';

type Monitored = Pick<CreateOptions, 'id' | 'bundle' | 'logFile' | 'spec' | 'stdin' | 'stdinOnce'>;

/** `command` runs the OCI runtime, whose state directory is `root`. */
export function monitorArguments(
  { id, bundle, logFile, spec, stdin, stdinOnce }: Monitored,
  { command, root, exitDir }: { command: string; root: string; exitDir: string },
): string[] {
  return [
    ...['--api-version', '1'],
    // No fork is needed: the executor has already given it a session.
    '--sync',
    ...['-c', id],
    ...['-u', id],
    ...['-n', id],
    ...['-r', command],
    ...['--runtime-arg', '--root'],
    ...['--runtime-arg', root],
    ...['-b', bundle],
    ...['-p', join(bundle, pidFile)],
    ...['--exit-dir', exitDir],
    ...['-0', bundle],
    // No --log-size-max: conmon counts across rotations, and would discard a small log each time that it reaches the limit.
    ...['-l', `k8s-file:${logFile}`],
    '--full-attach',
    '--no-sync-log',
    ...(stdin ? ['-i'] : []),
    ...(stdin && (!stdinOnce || spec.process.terminal) ? ['--leave-stdin-open'] : []),
    ...(spec.process.terminal ? ['-t'] : []),
  ];
}

/** Ends monitors with a matching argument, and their children. Otherwise they would report the end of an unknown container. */
export async function endMonitors(cgroups: Cgroups, test: (argument: string) => boolean): Promise<void> {
  await endProcesses(async () => {
    const found = await cgroups.monitors();
    const commands = await Promise.all(found.map(argumentsOf));
    return found.filter((_, at) => commands[at]!.some(test));
  });
}

export async function isMonitored(cgroups: Cgroups, id: string): Promise<boolean> {
  const commands = await Promise.all((await cgroups.monitors()).map(argumentsOf));
  return commands.some(([command, ...args]) => command === 'conmon' && args.includes(id));
}

/** Parses `{"data": PID}` or `{"data": -1, "message": TEXT}` from conmon's sync pipe; an empty line when conmon itself failed. */
export function parseSyncLine(line: string): { pid: number; message: string } {
  const response = tryParse(line) as { data?: unknown; message?: unknown } | undefined;
  if (!response) return { pid: -1, message: line.trim() || 'the container monitor (conmon) exited without a response' };
  const pid = typeof response.data === 'number' ? response.data : -1;
  const message = typeof response.message === 'string' ? runtimeMessage(response.message) : 'the runtime gave no reason';
  return { pid, message };
}

/** The message in the runtime's last log line (`… level=error msg="…"` or JSON), otherwise the text itself. */
export function runtimeMessage(text: string): string {
  const last = text.trim().split('\n').at(-1) ?? '';
  const quoted = /msg=("(?:[^"\\]|\\.)*")/.exec(last)?.[1];
  if (quoted) return (tryParse(quoted) as string | undefined) ?? quoted.slice(1, -1);
  return last || 'the runtime gave no reason';
}
