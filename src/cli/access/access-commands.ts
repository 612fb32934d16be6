/** `kontiki access`: people's own kubeconfigs. The daemon issues and revokes them. */

import { rmSync, writeFileSync } from 'node:fs';
import { stdin, stdout } from 'node:process';
import type { Command } from 'commander';
import { errorCode } from '../../lib/errors.ts';
import type { AccessView, Revocation } from '../../machinery/access/people.ts';
import { type Caller, withCaller } from '../client/api-access.ts';
import { callCluster } from '../client/cluster-call.ts';
import { peerWith } from '../client/local-cluster.ts';
import { confirmed } from '../terminal/confirmation.ts';
import { CliError } from '../terminal/errors.ts';
import { spanOf } from '../terminal/moment.ts';
import { collected, print, serverOption, wantsJson, withOutput } from '../terminal/output.ts';
import { accessTable, revocationText } from './access-text.ts';

interface NewOptions extends Caller {
  for?: string;
  server?: string;
  output?: string;
}

interface AddOptions extends NewOptions {
  role?: string;
  namespace?: string;
  cluster?: boolean;
  group: string[];
}

const addHelp = `
Whoever has the file has the rights. Roles: kubectl get clusterroles; kubectl get roles -n shop`;

export function addAccessCommands(program: Command): void {
  const access = program.command('access').description('give people kubeconfigs of their own, list them, and take them back');
  withNew(access.command('add <name>').description('give a person a role, and print a new kubeconfig for them'))
    .option('--role <role>', 'what the person may do: view, edit, admin, cluster-admin or a role of your own')
    .option('-n, --namespace <name>', 'the role counts in this namespace')
    .option('--cluster', 'the role counts in the whole cluster; the default without -n')
    .option('--group <name>', 'make the person a member of this group; can be repeated', collected, [])
    .addHelpText('after', addHelp)
    .action(add);
  withNew(
    access.command('renew <name>').description('print another kubeconfig for a person; the present one stays good until it ends'),
  ).action((name: string, options: NewOptions) => deliver('/access/renew', { name }, options));
  withOutput(
    withCaller(access.command('list').description('show who has a certificate, what they may do, until when, and its last use')),
  ).action(async ({ output, ...caller }: Caller & { output?: string }) => {
    const isJson = wantsJson({ output });
    const people = await listed(caller);
    if (isJson) print(people);
    else stdout.write(accessTable(people, Date.now()));
  });
  withCaller(
    access
      .command('revoke <name-or-id>')
      .description('end all certificates of a person, or one by its id, at once and on all machines'),
  )
    .option('--yes', 'do not ask')
    .action(revoke);
}

function withNew(command: Command): Command {
  return withCaller(command)
    .option('--for <time>', 'how long the kubeconfig is good: 12h, 90d …, at most 365d', '365d')
    .addOption(serverOption('person'))
    .option('-o, --output <file>', 'write the kubeconfig to this new file, which only you can read');
}

async function add(name: string, { role, namespace, cluster, group, ...options }: AddOptions): Promise<void> {
  if (cluster && namespace !== undefined) throw new CliError('Usage', '--cluster and -n contradict each other');
  if (role === undefined && group.length === 0) {
    throw new CliError('Usage', `say what ${name} may do, for example: --role edit -n NAMESPACE, or --role view --cluster`);
  }
  await deliver('/access/add', { name, role, namespace, groups: group }, options);
}

/** Orders a kubeconfig and gives it to whoever runs the command. */
async function deliver(path: string, wanted: object, { for: life, server: named, output, ...caller }: NewOptions): Promise<void> {
  const forMs = spanOf(life ?? '');
  if (forMs === undefined) throw new CliError('Usage', `--for ${life} is no time: write 12h or 90d`);
  const local = peerWith(caller.config)?.state;
  const server = named ?? (local && `https://127.0.0.1:${local.port}`);
  // The file is made first: a kubeconfig that cannot be kept would be good for whoever finds it.
  if (output !== undefined) claim(output);
  try {
    const body = { ...wanted, forMs, server };
    const { kubeconfig } = await callCluster<{ kubeconfig: string }>(caller, 'POST', path, body);
    if (output === undefined) stdout.write(kubeconfig);
    else writeFileSync(output, kubeconfig);
  } catch (error) {
    if (output !== undefined) rmSync(output, { force: true });
    throw error;
  }
}

function claim(file: string): void {
  try {
    writeFileSync(file, '', { flag: 'wx', mode: 0o600 });
  } catch (error) {
    if (errorCode(error) !== 'EEXIST') throw error;
    throw new CliError('Usage', `${file} exists: name a new file`, {}, error);
  }
}

async function revoke(who: string, { yes, ...caller }: Caller & { yes?: boolean }): Promise<void> {
  stdout.write(revocationText(who, await listed(caller), Date.now()));
  if (!(await confirmed(yes, 'Continue?', stdin.isTTY && stdout.isTTY))) return void stdout.write('Nothing was changed.\n');
  const { certificates, bindings } = await callCluster<Revocation>(caller, 'POST', '/access/revoke', { who });
  stdout.write(`certificates revoked: ${certificates}; bindings of roles removed: ${bindings}\n`);
}

const listed = (caller: Caller) => callCluster<AccessView[]>(caller, 'GET', '/access');
