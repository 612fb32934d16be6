/** `kontiki access`: per-user kubeconfigs, which the daemon issues and revokes. */

import { mkdirSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import type { Command } from 'commander';
import { errorCode } from '../../lib/errors.ts';
import { linesText } from '../../lib/text/printable.ts';
import { type IssuedList, isMadeBy, matchCertificates } from '../../machinery/access/user-access.ts';
import { certificateCodec } from '../../machinery/codecs.ts';
import type { AccessRequest } from '../../rpc/messages/pki.ts';
import { type Caller, withCaller } from '../client/api-access.ts';
import { callCluster, callClusterAt } from '../client/cluster-call.ts';
import { peerWith } from '../client/local-cluster.ts';
import { confirmed } from '../terminal/confirmation.ts';
import { commandFailed, usageError } from '../terminal/errors.ts';
import { failureText, writeFailure } from '../terminal/failure-text.ts';
import { spanOf } from '../terminal/moment.ts';
import { collected, print, serverOption, wantsJson, withOutput } from '../terminal/output.ts';
import { stdout } from '../terminal/streams.ts';
import { accessTable, keptBindingText, revocationText } from './access-text.ts';
import { issuedText } from './issued-text.ts';

interface NewOptions extends Caller {
  for?: string;
  server?: string;
  output?: string;
}

interface AddOptions extends NewOptions {
  role?: string;
  namespace?: string;
  cluster?: boolean;
  group?: string[];
}

const addHelp = `
Anyone who has the file has its permissions. To list roles: kubectl get clusterroles; kubectl get roles -n shop`;

const lockOutWarning =
  'WARNING: the users of these certificates lose access. To replace one first, run as root on a control-plane node: kontiki access renew NAME\n';

export function addAccessCommands(program: Command): void {
  const access = program.command('access').topic('Cluster management', 5).description('issue, list and revoke user kubeconfigs');
  withNew(access.command('add <name>').description('grant a user an RBAC role and print a kubeconfig for them'))
    .option('--role <role>', 'role to grant: view, edit, admin, cluster-admin or a custom role')
    .option('-n, --namespace <name>', 'grant the role in this namespace')
    .option('--cluster', 'grant the role cluster-wide; the default without -n')
    .option('--group <name>', 'add the user to this group; can be repeated', collected)
    .addHelpText('after', addHelp)
    .runs('anywhere')
    .examples(
      'kontiki access add ann --role edit -n shop -o ann.kubeconfig',
      'kontiki access add bob --role view --cluster --for 30d > bob.kubeconfig',
    )
    .action(add);
  withNew(
    access.command('renew <name>').description('issue a new kubeconfig for a user. The current one stays valid until it expires'),
  )
    .runs('anywhere')
    .examples('kontiki access renew ann -o ann.kubeconfig')
    .action((name: string, options: NewOptions) => deliver('POST /access/renew', { name }, options));
  withOutput(
    withCaller(
      access.command('list').description('list client certificates with their roles, and the tokens that users have made'),
    ),
  )
    .option('--issued', 'list only the tokens and certificates that users have made')
    .runs('anywhere')
    .examples('kontiki access list')
    .action(list);
  withCaller(
    access
      .command('revoke <name-or-id>')
      .description('revoke all certificates of a user, or one by its ID. Takes effect immediately on all nodes'),
  )
    .option('--issued', 'also revoke the tokens and certificates that the user has made')
    .option('--yes', 'do not ask')
    .runs('anywhere')
    .examples('kontiki access revoke ann', 'kontiki access revoke ann --issued')
    .action(revoke);
}

function withNew(command: Command): Command {
  return withCaller(command)
    .option('--for <time>', 'how long the kubeconfig is valid, such as 12h or 90d; at most 365d', '365d')
    .addOption(serverOption('person'))
    .option('-o, --output <file>', 'write the kubeconfig to this new file, readable only by you');
}

async function add(name: string, { role, namespace, cluster, group = [], ...options }: AddOptions): Promise<void> {
  if (cluster && namespace !== undefined) throw usageError('--cluster and -n are mutually exclusive');
  if (role === undefined && group.length === 0) {
    throw usageError(`specify a role for ${name}, for example: --role edit -n NAMESPACE, or --role view --cluster`);
  }
  await deliver('POST /access/add', { name, role, namespace, groups: group }, options);
}

/** Requests a kubeconfig and outputs it. */
async function deliver(
  call: `POST /access/${'add' | 'renew'}`,
  wanted: Partial<AccessRequest> & { name: string },
  { for: life, server: named, output, ...caller }: NewOptions,
): Promise<void> {
  const forMs = spanOf(life ?? '');
  if (forMs === undefined) throw usageError(`invalid duration --for ${life}: use a value such as 12h or 90d`);
  const local = peerWith(caller.config)?.state;
  const server = named ?? (local && `https://127.0.0.1:${local.port}`);
  // Create the file first, so that no valid kubeconfig is issued that cannot be saved.
  if (output !== undefined) claim(output);
  try {
    const { kubeconfig } = await callClusterAt(caller, call, (apiUrl) => [
      { ...wanted, forMs, server: server ?? apiUrl, isCallersUrl: server === undefined },
    ]);
    if (output === undefined) stdout.write(kubeconfig);
    else save(output, kubeconfig, wanted.name);
  } catch (error) {
    if (output !== undefined) rmSync(output, { force: true });
    throw error;
  }
}

/** Several times a kubeconfig's size. A larger one takes its space when it is saved. */
const reservedBytes = 16 << 10;

function claim(file: string): void {
  // A new host has no ~/.kube.
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
  try {
    writeFileSync(file, ' '.repeat(reservedBytes), { flag: 'wx', mode: 0o600 });
  } catch (error) {
    if (errorCode(error) === 'EEXIST') throw usageError(`${file} already exists: choose another file name`, error);
    if ((error as NodeJS.ErrnoException).syscall === 'write') rmSync(file, { force: true });
    throw writeFailure(file, error);
  }
}

/** Overwrites the claimed space, which a copy-on-write file system may still refuse. */
function save(file: string, kubeconfig: string, name: string): void {
  try {
    writeFileSync(file, kubeconfig, { flag: 'r+' });
    truncateSync(file, Buffer.byteLength(kubeconfig));
  } catch (error) {
    const fix = `for another one: kontiki access renew ${name} -o FILE; to remove the user: kontiki access revoke ${name}`;
    throw commandFailed(`the kubeconfig was issued, but not saved as ${file}: ${failureText(error)}; ${fix}`, error);
  }
}

async function list({ output, issued, ...caller }: Caller & { output?: string; issued?: boolean }): Promise<void> {
  if (wantsJson({ output })) return print(issued ? await listedIssued(caller) : certificateCodec.encode(await listed(caller)));

  if (!issued) stdout.write(`${accessTable(await listed(caller), Date.now())}\n`);
  await printIssued(caller, issued, (all) => issuedText('Valid credentials that users have made', all, Date.now()));
}

async function revoke(who: string, { yes, issued, ...caller }: Caller & { yes?: boolean; issued?: boolean }): Promise<void> {
  const users = await listed(caller);
  const [{ name = who } = {}] = matchCertificates(who, users);
  stdout.write(`${revocationText(who, users, Date.now())}\n`);
  await printIssued(caller, issued, (all) => {
    const items = all.items.filter((one) => isMadeBy(one, name));
    const fate = issued ? 'will be revoked, and their Secrets deleted' : 'stay valid without --issued';
    const text = issuedText(
      `Credentials that ${name} has made${items.length > 0 ? ` ${fate}` : ''}`,
      { ...all, items },
      Date.now(),
    );
    return issued && items.some(({ type }) => type === 'certificate') ? text + lockOutWarning : text;
  });
  if (!(await confirmed(yes, 'Continue?'))) return stdout.write('Nothing was changed.\n');

  const done = await callCluster(caller, 'POST /access/revoke', { who, ...(issued && { issued }) });
  if (done.isUnknown)
    throw commandFailed(
      `no certificate, session or role binding of ${who} is known: check the spelling. Only unrecorded certificates of this name, if any, are now revoked`,
    );

  const { revoked = 0, left = 0 } = done.issued ?? {};
  const more = issued ? `; issued credentials revoked: ${revoked}` : '';
  stdout.write(`certificates revoked: ${done.certificates}; role bindings removed: ${done.bindings}${more}\n`);
  if (done.keptBindings) stdout.write(linesText(done.keptBindings.map(keptBindingText)));
  if (left === 0) return;
  const rest = `still valid: ${left} that ${name} has made; to revoke them: kontiki access revoke ${name} --issued`;
  if (issued) throw commandFailed(rest);
  stdout.write(linesText([rest]));
}

/** A node of the previous release has no such list. That fails only a command that requests it. */
async function printIssued(caller: Caller, isRequired: boolean | undefined, textOf: (all: IssuedList) => string): Promise<void> {
  try {
    stdout.write(textOf(await listedIssued(caller)));
  } catch (error) {
    // Every release has this list. If it fails too, its error is the reason.
    await listed(caller);
    const why = `cannot list the tokens that users have made, which needs Kontiki 2.0.0 on the node: ${failureText(error)}`;
    if (isRequired) throw commandFailed(why, error);
    stdout.write(linesText([`WARNING: ${why}`]));
  }
}

const listed = (caller: Caller) => callCluster(caller, 'GET /access');
const listedIssued = (caller: Caller) => callCluster(caller, 'GET /access/issued');
