/** `kontiki compose`: runs what a Compose file describes. */

import { type Command, Option } from 'commander';
import type { Converted } from '../../compose/convert.ts';
import { down } from '../../compose-engine/down.ts';
import { restart, start, stop } from '../../compose-engine/lifecycle.ts';
import { pullImages } from '../../compose-engine/planning/pull.ts';
import { type AccessOptions, withAccess, withNamespace } from '../client/api-access.ts';
import { collected, withOutput } from '../terminal/output.ts';
import { stderr, stdout } from '../terminal/streams.ts';
import { importedImages } from './build.ts';
import { engines } from './builder.ts';
import {
  converted,
  defaultVolumeSize,
  deployedProject,
  type FileOptions,
  type Request,
  requestOf,
  timeoutMsOf,
} from './compose-files.ts';
import { manifestsText, notesText } from './compose-text.ts';
import { config } from './config.ts';
import { exec } from './exec.ts';
import { logs } from './logs.ts';
import { ps } from './ps.ts';
import { releases, rollback } from './release-commands.ts';
import { run } from './run.ts';
import { withSession } from './session.ts';
import { up } from './up.ts';

const withProject = (command: Command, fileFlags = '-f, --file <file>') =>
  command
    .option(fileFlags, 'Compose file; can be repeated; default: compose.yaml', collected)
    .option('-p, --project-name <name>', 'project name; default: the name in the file, else the name of its directory')
    .option('--profile <name>', 'also start the services of this profile; can be repeated', collected)
    .option('--env-file <file>', 'read variables from this file instead of .env; can be repeated', collected);

const withSize = (command: Command) =>
  command.option('--volume-size <size>', 'size of volumes for which the file sets none', defaultVolumeSize);

const inCluster = (command: Command) => withAccess(withNamespace(command, 'project'));
const withTimeout = (command: Command) => command.option('--timeout <duration>', 'how long to wait for the services', '5m');

const withImages = (command: Command) =>
  command
    .option('--build', 'build the images of services with build:, and import them; default: only missing ones')
    .option('--no-build', 'build no image, even if it is missing')
    .addOption(new Option('--engine <name>', 'program that builds; default: the first that works').choices(engines))
    .addOption(new Option('--pull <policy>', 'when to pull images; default: missing').choices(['always', 'missing']));

/** Everything after the service belongs to the container's command. */
const withProcess = (command: Command) =>
  inCluster(withProject(command))
    .passThroughOptions()
    .option('-e, --env <name=value>', 'set a variable; can be repeated', collected)
    .option('-w, --workdir <directory>', 'working directory of the command')
    .option('-i, --interactive', 'forward standard input; this is the default')
    .option('-t, --tty', 'allocate a terminal; this is the default in a terminal')
    .option('-T, --no-tty', 'allocate no terminal');

/** As in Docker, the project's options may also precede the command. */
function optionsOf<Options>(command: Command): FileOptions & Options {
  const before = command.parent!.opts<FileOptions>();
  const own = command.opts<FileOptions & Options>();
  const options = { ...before, ...own };
  for (const key of ['file', 'profile', 'envFile'] as const) {
    if (before[key] && own[key]) Object.assign(options, { [key]: [...before[key], ...own[key]] });
  }
  return options;
}

const action =
  <Options>(perform: (request: Request, options: Options) => void | Promise<void>) =>
  (operands: string[], _own: unknown, command: Command) => {
    const options = optionsOf<Options>(command);
    return perform(requestOf(operands, options), options);
  };

const processAction =
  <Options>(perform: (request: Request, words: string[], options: Options) => Promise<void>) =>
  (service: string, words: string[], _own: unknown, command: Command) => {
    const options = optionsOf<Options>(command);
    return perform({ ...requestOf([], options), services: [service] }, words[0] === '--' ? words.slice(1) : words, options);
  };

export function addComposeCommands(program: Command): void {
  // With positional options, `-f` after `logs` can mean --follow.
  const compose = program
    .command('compose')
    .topic('Workloads and storage', 1)
    .description('deploy Docker Compose projects')
    .enablePositionalOptions();
  withNamespace(withProject(compose), 'project');
  const command = (name: string, description: string, fileFlags?: string) =>
    withProject(compose.command(`${name} [services...]`).description(description), fileFlags);

  command('config', 'check the Compose files, and print them merged and with their variables replaced')
    .addOption(new Option('--format <format>', 'output format').choices(['yaml', 'json']).default('yaml'))
    .option('-q, --quiet', 'only check the files')
    .option('--services', 'print only the names of the services')
    .option('--volumes', 'print only the names of the volumes')
    .option('--images', 'print only the names of the images')
    .runs('anywhere')
    .examples('kontiki compose config --services')
    .action(action(config));
  withSize(
    command('convert', "convert a Compose file to Kubernetes manifests. Differences from Docker's behavior go to standard error"),
  )
    .runs('anywhere')
    .examples('kontiki compose convert -f compose.yaml > manifests.yaml')
    .action(action(print));

  withTimeout(
    withImages(inCluster(withSize(command('up', 'deploy a Compose project, or some of its services; roll back if one fails')))),
  )
    .option('-d, --detach', 'wait only until the containers run; services that were healthy must be so again')
    .option('--wait', 'fail unless all services become healthy, also with --detach')
    .option('--no-rollback', 'leave a failed release as it is')
    .option('--force-conflicts', 'overwrite fields that others have changed')
    .option('--remove-orphans', 'remove services that are no longer in the file')
    .option('--force-recreate', 'replace the pods even if nothing has changed')
    .option('--isolate', 'give a project that runs without its own network one, and serve its Traefik labels')
    .runs('anywhere')
    .examples('kontiki compose up --build', 'kontiki compose -f production.yaml up web -n shop')
    .action(action(up));
  inCluster(withSize(command('down', 'remove a Compose project, or some of its services, except volumes')))
    .option(
      '-v, --volumes',
      'also remove the volumes that the files use, with their data; with -p and no files, all volumes of the project',
    )
    .runs('anywhere')
    .examples('kontiki compose down', 'kontiki compose down -p shop --volumes')
    .action(action(downCommand));
  withOutput(inCluster(command('ps', 'list the containers of a Compose project')))
    .option('-a, --all', 'also list containers that have exited')
    .runs('anywhere')
    .examples('kontiki compose ps --all')
    .action(action(ps));
  inCluster(command('logs', 'show the output of the containers of a Compose project', '--file <file>'))
    .option('-f, --follow', 'stream new lines')
    .option('--tail <lines>', 'number of recent lines to show for each container', 'all')
    .option('--since <duration>', 'show only lines newer than this, such as 10m')
    .option('-t, --timestamps', 'show the time of each line')
    .option('--no-log-prefix', 'leave out the names of the services')
    .runs('anywhere')
    .examples('kontiki compose logs -f --tail 20 web')
    .action(action(logs));

  const waiting = (name: string, description: string) => withTimeout(inCluster(command(name, description)));
  waiting('pull', 'pull the images of a Compose project. The next up runs them')
    .runs('anywhere')
    .examples('kontiki compose pull db')
    .action(action(pullCommand));
  waiting('stop', 'stop services, and keep their volumes')
    .runs('anywhere')
    .examples('kontiki compose stop web')
    .action(action(onDeployed(stop)));
  waiting('start', 'start services that are stopped or have exited')
    .runs('anywhere')
    .examples('kontiki compose start web')
    .action(action(onDeployed(start)));
  waiting('restart', 'stop and start services. Changes of the files need up')
    .runs('anywhere')
    .examples('kontiki compose restart web')
    .action(action(onDeployed(restart)));
  addProcessCommands(compose);
  addReleaseCommands(compose);
}

type Timed = AccessOptions & { timeout: string };

const onDeployed = (perform: typeof stop) => (request: Request, options: Timed) => {
  const [limitMs, deployed] = [timeoutMsOf(options), deployedProject(request)];
  return withSession(options, (api) => perform(api, deployed, limitMs));
};

function pullCommand(request: Request, options: Timed): Promise<void> {
  const [limitMs, found] = [timeoutMsOf(options), converted(request)];
  return withSession(options, async (api) => pullImages(api, found, await importedImages(api, found), limitMs));
}

function downCommand(request: Request, { volumes = false, ...options }: AccessOptions & { volumes?: boolean }): Promise<void> {
  const project = deployedProject(request);
  const convert = (deployed: Converted['objects']) => converted(request, { isLenient: true, deployed });
  return withSession(options, (api) => down(api, project, { convert, volumes, isNamed: request.projectName !== undefined }));
}

function addReleaseCommands(compose: Command): void {
  withOutput(inCluster(withProject(compose.command('releases'))))
    .description('list the releases of a Compose project')
    .runs('anywhere')
    .examples('kontiki compose releases -p shop')
    .action((own: unknown, command: Command) => action(releases)([], own, command));
  withTimeout(inCluster(withProject(compose.command('rollback [release]'))))
    .description('return to the images and configuration of a release; default: the previous one. Data is not rolled back')
    .option('--force', "restore with your own rights, not with those of the release's author")
    .runs('anywhere')
    .examples('kontiki compose rollback', 'kontiki compose rollback 4 -p shop')
    .action((number: string | undefined, _own: unknown, command: Command) => {
      const options = optionsOf<{ timeout: string }>(command);
      return rollback(requestOf([], options), number, options);
    });
}

function addProcessCommands(compose: Command): void {
  withProcess(compose.command('exec <service> <command...>'))
    .description('run a command in a running container of a service')
    .option('--index <number>', 'which of several replicas to use', '1')
    .runs('anywhere')
    .examples('kontiki compose exec db psql')
    .action(processAction(exec));
  withTimeout(withImages(withSize(withProcess(compose.command('run <service> [command...]')))))
    .description('run a command in a new container of a service')
    .option('--rm', 'remove the pod when the command has ended')
    .option('-d, --detach', "print the pod's name, and do not wait")
    .option('--no-deps', 'do not start the services that it depends on')
    .option('--entrypoint <command>', "replace the image's entrypoint")
    .runs('anywhere')
    .examples('kontiki compose run --rm web ./migrate')
    .action(processAction(run));
}

const offlineNote =
  "convert does not inspect images, so an image's VOLUME gets no volume and its HEALTHCHECK no probe: write them into the file, or use kontiki compose up, which also isolates the project's network";

function print(request: Request): void {
  const found = converted(request);
  stdout.write(manifestsText(found));
  stderr.write(`${notesText(found)}${offlineNote}\n`);
}
