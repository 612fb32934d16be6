/** `kontiki compose`: runs what a Compose file describes. */

import type { Command } from 'commander';
import { withAccess, withNamespace } from '../client/api-access.ts';
import { collected, withOutput } from '../terminal/output.ts';
import { converted, defaultVolumeSize, type FileOptions, type Request, requestOf } from './compose-files.ts';
import { manifestsText, notesText } from './compose-text.ts';
import { down } from './down.ts';
import { logs } from './logs.ts';
import { ps } from './ps.ts';
import { up } from './up.ts';

const withProject = (command: Command, fileFlags = '-f, --file <file>') =>
  command
    .option(fileFlags, 'Compose file; can be repeated; default: compose.yaml. Files may also be given as arguments', collected)
    .option('-p, --project-name <name>', 'project name; default: the name in the file, else the name of its directory')
    .option('--profile <name>', 'also start the services of this profile; can be repeated', collected)
    .option('--env-file <file>', 'read variables from this file instead of .env; can be repeated', collected);

const withSize = (command: Command) =>
  command.option('--volume-size <size>', 'size of volumes for which the file sets none', defaultVolumeSize);

export function addComposeCommands(program: Command): void {
  // As in Docker, the project's options may precede the command, and `-f` after `logs` means --follow.
  const compose = program.command('compose').description('deploy Docker Compose projects').enablePositionalOptions();
  withNamespace(withProject(compose), 'project');
  const command = (name: string, description: string, fileFlags?: string) =>
    withProject(compose.command(`${name} [services...]`).description(description), fileFlags);
  const inCluster = (one: Command) => withAccess(withNamespace(one, 'project'));
  const action =
    <Options>(run: (request: Request, options: Options) => void | Promise<void>) =>
    (operands: string[], own: FileOptions & Options) => {
      const before = compose.opts<FileOptions>();
      const options = { ...before, ...own };
      for (const key of ['file', 'profile', 'envFile'] as const) {
        if (before[key] && own[key]) Object.assign(options, { [key]: [...before[key], ...own[key]] });
      }
      return run(requestOf(operands, options), options);
    };
  withSize(
    command('convert', "convert a Compose file to Kubernetes manifests. Differences from Docker's behavior go to standard error"),
  ).action(action(print));
  inCluster(withSize(command('up', 'deploy a Compose project, or some of its services, and wait until they are ready')))
    .option('-d, --detach', 'wait only until the containers run, not until they are healthy')
    .option('--wait', 'wait until they are healthy, also with --detach')
    .option('--force-conflicts', 'overwrite fields that others have changed')
    .option('--remove-orphans', 'remove services that are no longer in the file')
    .option('--timeout <duration>', 'how long to wait for the services', '5m')
    .action(action(up));
  inCluster(withSize(command('down', 'remove a Compose project, or some of its services, except volumes')))
    .option(
      '-v, --volumes',
      'also remove the volumes that the files use, with their data; with -p and no files, all volumes of the project',
    )
    .action(action(down));
  withOutput(inCluster(command('ps', 'list the containers of a Compose project')))
    .option('-a, --all', 'also list containers that have exited')
    .action(action(ps));
  inCluster(command('logs', 'show the output of the containers of a Compose project', '--file <file>'))
    .option('-f, --follow', 'stream new lines')
    .option('--tail <lines>', 'number of recent lines to show for each container', 'all')
    .option('--since <duration>', 'show only lines newer than this, such as 10m')
    .option('-t, --timestamps', 'show the time of each line')
    .option('--no-log-prefix', 'leave out the names of the services')
    .action(action(logs));
}

const offlineNote =
  "convert does not inspect images, so an image's VOLUME gets no volume and its HEALTHCHECK no probe: write them into the file, or use kontiki compose up";

function print(request: Request): void {
  const found = converted(request);
  process.stdout.write(manifestsText(found));
  process.stderr.write(`${notesText(found)}${offlineNote}\n`);
}
