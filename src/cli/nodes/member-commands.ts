/** Commands for cluster members and join tokens. They work on every node, and elsewhere with a kubeconfig. */

import type { Command } from 'commander';
import type { NodeKeys } from '../../config/config.ts';
import { poll } from '../../lib/async/poll.ts';
import { errorCode } from '../../lib/errors.ts';
import type { KeyCodec } from '../../lib/text/key-codec.ts';
import { systemClock } from '../../lib/time/clock.ts';
import { version } from '../../lib/version.ts';
import { quorumLossText } from '../../machinery/diagnosis/quorum-loss.ts';
import { isReason } from '../../machinery/values/status.ts';
import { parseToken, tokenCodec } from '../../records/cli.ts';
import type { JoinOffer, MemberView, TokenRequest, TokenView } from '../../rpc/messages/membership.ts';
import { type AccessOptions, hasIdentityOption, selectsIdentity, withAccess } from '../client/api-access.ts';
import { callCluster } from '../client/cluster-call.ts';
import { callDaemon } from '../client/control-client.ts';
import { isStarting, readMembers } from '../client/local-state.ts';
import { canBeNode } from '../client/this-host.ts';
import { CliError, usageError } from '../terminal/errors.ts';
import { print, socketOf, textTable, wantsJson, withOutput } from '../terminal/output.ts';
import { withProgress } from '../terminal/progress.ts';
import { stderr, stdout } from '../terminal/streams.ts';
import { versionReportCodec } from './codecs.ts';
import { removeStolen } from './key-rotation.ts';
import { type NodeOptions, nodeArguments, nodeKeysOf, withNodeOptions } from './node-options.ts';
import { pathCells, pathColumns, pathProblems } from './paths-text.ts';
import { warnOfPodNetwork } from './pod-network-warning.ts';
import { addRebootCommand } from './reboot-command.ts';
import { roleText } from './status-text.ts';

/** The daemon times out earlier and reports why. */
const changeTimeoutMs = 100_000;
/** How long `member demote` waits for this node's daemon to return. Then it fails with the lost connection. */
const restartTimeoutMs = 30_000;

interface ShowOptions extends AccessOptions {
  output?: string;
}

interface AddOptions extends ShowOptions, NodeOptions {
  nodes: string;
  file?: string;
  dial?: string;
  witness?: boolean;
  worker?: boolean;
  openPorts?: boolean;
}

interface ChangeOptions extends AccessOptions {
  force?: boolean;
  abandonReplicas?: boolean;
  abandonLocalVolumes?: boolean;
}

interface RemoveOptions extends ChangeOptions {
  evacuate?: boolean;
  yes?: boolean;
  stolen?: boolean;
  since?: string;
}

interface TokenOptions extends ShowOptions {
  ttl: string;
  nodes?: string;
  worker?: boolean;
}

const workerHelp = "join as worker nodes, which never vote or store the cluster's state and keys unless promoted";

export function addMemberCommands(program: Command): void {
  const member = program
    .command('member')
    .topic('Cluster management', 1)
    .description('list, add, remove, reboot, promote and demote nodes');
  withOutput(withAccess(member.command('list').description('list the nodes with their roles and health')))
    .runs('anywhere')
    .examples('kontiki member list')
    .action(listMembers);
  withOutput(withAccess(program.command('version').description('show the version of this binary and of each node')))
    .topic('This host', 9)
    .runs('anywhere')
    .examples('kontiki version')
    .action(showVersions);

  const adding =
    'add nodes over SSH, or, without HOSTS, print a join command for the new node. HOSTS are SSH destinations, [user@]host[:port]';
  withNodeOptions(withOutput(withAccess(member.command('add [hosts...]').description(adding))))
    .option('--nodes <number>', 'how many nodes may join with the printed command', '1')
    .option('--witness', 'join as a witness, the tiebreaker for two nodes')
    .option('--worker', workerHelp)
    .option(
      '--dial <address>',
      'host or host:port of the new node, for the cluster to connect to; use it if the cluster is behind NAT',
    )
    .option('--file <file>', 'release binary to install, for hosts of another architecture; default: this binary')
    .option('--open-ports', 'open the ports of this node and of the new ones in ufw or firewalld, to any source, without asking')
    .runs('anywhere')
    .examples('kontiki member add root@10.0.0.2 root@10.0.0.3', 'kontiki member add --worker --nodes 5')
    .action(async (targets: string[], { nodes, file, witness, worker, dial, ...options }: AddOptions) => {
      const isJson = wantsJson(options);
      if (witness && worker) throw usageError('--witness and --worker are mutually exclusive');
      const keys = nodeKeysOf(options);
      const hosts = targets.length || nodesOf(nodes);
      if (hosts > 1 && (keys.nodeName ?? keys.nodeIp ?? keys.nodeExternalIp))
        throw usageError('--node-name, --node-ip and --node-external-ip apply to one node: add the nodes one at a time');
      const body = { nodes: hosts, ...(worker && { forWorkers: true }) };
      if (targets.length > 0 && dial !== undefined)
        throw usageError('--dial is for the printed command; SSH hosts are dialed without it');

      if (!selectsIdentity(options))
        await (await import('./host-ports.ts')).offerToOpenNodePorts(options.config, options.openPorts);
      if (targets.length > 0) {
        const names = await addHosts(targets, body, { ...options, file, witness }, keys);
        if (isJson) print(names);
        else stdout.write(names.map((name) => `${name} is ready\n`).join(''));
        return;
      }
      const offer = await callCluster(options, 'POST /members/add', { ...body, ...(dial && { dial: [dial] }) });
      if (isJson) print({ address: offer.address, token: offer.token });
      else stdout.write(joinCommand(offer, witness, keys, options.openPorts));
    });
  const force = 'proceed even if one more node failure would then lose quorum';
  withAccess(
    member.command('remove <name>').description('remove a node from the cluster. Its pods are rescheduled on other nodes'),
  )
    .option('--evacuate', 'first move its replicas and local volumes to other nodes, and drain it')
    .option('--yes', 'with --evacuate: do not ask for confirmation')
    .option('--force', force)
    .option('--abandon-replicas', 'the node is permanently lost: remove it even if it has the last in-sync replica of a volume')
    .option('--abandon-local-volumes', 'remove a running node even if it has local volumes, which the cluster then loses')
    .option('--stolen', 'the node or its disk is compromised: also rotate all keys that it had')
    .option('--since <time>', 'with --stolen: when it was lost, such as 3h or "yesterday 14:00"; default: its last heartbeat')
    .runs('anywhere')
    .examples('kontiki member remove node-3 --evacuate', 'kontiki member remove node-3 --stolen --since 3h')
    .action(remove);
  const roleCommand = (verb: 'promote' | 'demote' | 'auto', description: string) =>
    withAccess(member.command(`${verb} <name>`).description(description))
      .runs('anywhere')
      .action((name, options) => change(verb, name, options));
  roleCommand('promote', 'promote a node to the control plane').examples('kontiki member promote node-4');
  roleCommand('demote', 'demote a node to a worker. It loses its vote and its copy of the cluster state')
    .examples('kontiki member demote node-2')
    .option('--force', force);
  roleCommand('auto', "let the leader choose a node's role again. Undoes promote or demote").examples(
    'kontiki member auto node-2',
  );

  addRebootCommand(member);

  const token = program.command('token').topic('Cluster management', 3).description('create, list and revoke join tokens');
  withOutput(withAccess(token.command('create').description('create a join token and print it')))
    .option('--ttl <minutes>', 'how long the token is valid', '60')
    .option('--nodes <number>', 'how many nodes may join with it; default: unlimited')
    .option('--worker', workerHelp)
    .runs('anywhere')
    .examples('kontiki token create --ttl 30 --nodes 2')
    .action(async ({ ttl, nodes, worker, ...options }: TokenOptions) => {
      const isJson = wantsJson(options);
      const minutes = Number(ttl);
      if (!(minutes > 0 && minutes <= 525_600)) throw usageError('--ttl must be a number of minutes from 1 to 525600');
      const body = {
        ttlMs: minutes * 60_000,
        ...(nodes !== undefined && { nodes: nodesOf(nodes) }),
        ...(worker && { forWorkers: true }),
      };
      const response = await callCluster(options, 'POST /tokens', body);
      if (isJson) print(response);
      else stdout.write(`${response.token}\n`);
    });
  withOutput(withAccess(token.command('list').description('list join tokens. Their secrets are not stored')))
    .runs('anywhere')
    .examples('kontiki token list')
    .action(async (options: ShowOptions) => {
      const tokens = await callCluster(options, 'GET /tokens');
      show(options, tokens, ['ID', 'EXPIRES', 'STATE', 'USES LEFT'], tokenRow, tokenCodec);
    });
  withAccess(token.command('revoke <id>').description('revoke a join token'))
    .runs('anywhere')
    .examples('kontiki token revoke ID')
    .action(async (id: string, options: AccessOptions) => {
      await callCluster(options, 'POST /tokens/revoke', { id });
      stdout.write(`revoked ${id}\n`);
    });
}

async function listMembers(options: ShowOptions): Promise<void> {
  const members = await readMembers(options);
  const loss = members.find(({ noQuorum }) => noQuorum)?.noQuorum;
  // Scripts read the table from standard output.
  if (loss && !wantsJson(options)) stderr.write(quorumLossText(loss, Date.now()));

  const header = ['NAME', 'ROLE', 'HEALTH', 'LAG', 'STARTS', 'DESIRED', 'ADDRESSES', 'ID', ...pathColumns];
  show(options, members, header, (member) => {
    const { name, verdict, lag, incarnation, wanted, addresses, id } = member;
    const counts = [lag, incarnation].map((count) => String(count ?? '-'));
    return [name, memberRole(member), verdict, ...counts, roleText(wanted), addresses.join(','), id, ...pathCells(member)];
  });
  if (!wantsJson(options)) stderr.write(pathProblems(members));
}

async function showVersions(options: ShowOptions): Promise<void> {
  const isJson = wantsJson(options);
  const members = await membersIfRunning(options);
  const nodes = members.map(({ name, version: runs }) => ({ name, version: runs }));
  if (isJson) return print(versionReportCodec.encode({ command: version, nodes }));
  const rows = members.map((one) => [one.name, one.version ?? 'unknown']);
  stdout.write(textTable([['NODE', 'VERSION'], ['(this command)', version], ...rows]));
}

async function addHosts(
  targets: readonly string[],
  request: TokenRequest,
  { file, witness, openPorts, ...access }: AccessOptions & Pick<AddOptions, 'file' | 'witness' | 'openPorts'>,
  keys: NodeKeys,
): Promise<string[]> {
  const { addBySsh } = await import('./by-ssh.ts');
  const { reachableHosts } = await import('./reachability.ts');
  const members = await callCluster(access, 'GET /members');
  const reachable = await reachableHosts(targets);
  // If the cluster is behind NAT, the hosts cannot connect to it.
  const dial = [...reachable.values()].map((address) => (address.includes(':') ? `[${address}]` : address));
  const offer = await callCluster(access, 'POST /members/add', { ...request, dial });
  try {
    const names = await addBySsh(targets, file, { ...offer, witness, openPorts, keys, members, reachable }, access);
    if (!witness) await warnOfPodNetwork(names, () => callCluster(access, 'GET /members'));
    return names;
  } catch (error) {
    // If this fails too, the token expires by itself, and the first error matters more.
    await callCluster(access, 'POST /tokens/revoke', { id: parseToken(offer.token).id }).catch(() => undefined);
    throw error;
  }
}

/**
 * The join command as one line for any shell. The token stays out of the process list: it goes through standard input, from a
 * shell builtin.
 */
export function joinCommand({ address, token }: JoinOffer, witness = false, keys: NodeKeys = {}, openPorts = false): string {
  const options = [...(witness ? ['--witness'] : []), ...(openPorts ? ['--open-ports'] : []), ...nodeArguments(keys)];
  return `echo ${token} | kontiki install ${[...options, '--join', address].join(' ')} --token-file -\n`;
}

/** A non-voting witness is on standby. */
const memberRole = ({ role, witness }: MemberView) =>
  witness ? (role === 'learner' || role === 'joining' ? 'spare witness' : 'witness') : roleText(role);

const nodesMax = 1_024;

/** Throws CliError 'Usage'. */
export function nodesOf(text: string): number {
  const nodes = Number(text);
  if (Number.isInteger(nodes) && nodes >= 1 && nodes <= nodesMax) return nodes;
  throw usageError(`--nodes must be a number from 1 to ${nodesMax}, not "${text}"`);
}

export function tokenRow({ id, expiresMs, expired, nodesLeft }: TokenView): string[] {
  const state = expired ? 'expired' : nodesLeft === 0 ? 'used' : 'valid';
  return [id, new Date(expiresMs).toISOString(), state, String(nodesLeft ?? 'any')];
}

/** A kubeconfig is used only if the options name one: the version output must not depend on whichever cluster is configured. */
async function membersIfRunning(options: AccessOptions): Promise<MemberView[]> {
  if (hasIdentityOption(options)) return callCluster(options, 'GET /members');
  if (!canBeNode) return [];

  try {
    return await callDaemon(socketOf(options.config), 'GET /members');
  } catch (error) {
    if (isStarting(error) || (error instanceof CliError && error.code === 'DaemonNotRunning')) return [];
    throw error;
  }
}

async function remove(name: string, { evacuate, yes, ...options }: RemoveOptions): Promise<void> {
  if (options.since !== undefined && !options.stolen) throw usageError('--since requires --stolen');
  if (yes && !evacuate) throw usageError('--yes requires --evacuate');
  if (!evacuate) return options.stolen ? removeStolen(name, options) : change('remove', name, options);

  if (options.stolen || options.abandonReplicas || options.abandonLocalVolumes)
    throw usageError('--evacuate cannot be combined with --stolen, --abandon-replicas or --abandon-local-volumes');
  await (await import('./retire/command.ts')).retire(name, { ...options, yes, timeoutMs: changeTimeoutMs });
}

async function change(
  what: 'remove' | 'promote' | 'demote' | 'auto',
  name: string,
  { force, abandonReplicas, abandonLocalVolumes, ...options }: ChangeOptions,
): Promise<void> {
  const body = { name, force: force === true, abandonReplicas, abandonLocalVolumes };
  const pending = callCluster(options, `POST /members/${what}`, body, changeTimeoutMs);
  const responded = what === 'demote' ? pending.catch((error: unknown) => demotionDespite(error, name, options)) : pending;
  const response = await withProgress(`asking the leader to ${what} ${name}`, responded);
  stdout.write(`${response.message}\n`);
}

/** A node that was told to demote itself may restart before it has responded. Throws `error` unless the demotion is recorded. */
async function demotionDespite(error: unknown, name: string, options: AccessOptions): Promise<{ message: string }> {
  const { cause } = error as Error;
  if (errorCode(cause) !== 'ECONNRESET' && !isReason(cause, 'ServiceUnavailable')) throw error;

  // If the list fails too, the first error matters more.
  const list = () => callCluster(options, 'GET /members').catch((other: unknown) => (isStarting(other) ? undefined : []));
  const members = await poll({ clock: systemClock, intervalMs: 200, timeoutMs: restartTimeoutMs }, list);
  if (!members?.some((member) => member.name === name && member.wanted === 'client')) throw error;
  return { message: `${name} is restarting as a worker node; see: kontiki member list` };
}

function show<T>(
  output: { output?: string },
  items: T[],
  header: string[],
  row: (item: T) => string[],
  codec?: KeyCodec<NoInfer<T>>,
): void {
  if (wantsJson(output)) print(codec?.encode(items) ?? items);
  else stdout.write(textTable([header, ...items.map(row)]));
}
