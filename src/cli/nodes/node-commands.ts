/** Commands about this node: its daemon, tokens and cluster status. */

import { readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { type Command, Option } from 'commander';
import { replacedCode } from '../../cluster/upgrade/cli.ts';
import { type NodeConfig, pathsOf } from '../../config/config.ts';
import { configHelp, isContainer, loadConfig, loadDaemonConfig } from '../../config/linux/load.ts';
import { readIdentity, removedMessage } from '../../data-dir/cli.ts';
import { linuxFiles } from '../../host/linux/index.ts';
import { isHostShuttingDown, keepStopOrder } from '../../host/linux/shutdown.ts';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import { bypassProxy, serviceDomains } from '../../lib/http/bypass.ts';
import { formatVariable } from '../../lib/logging/log-format.ts';
import { readYaml } from '../../machinery/bodies/yaml-text.ts';
import { textAtRevision } from '../../machinery/commands/kubeconfig/point-in-time.ts';
import { loadAhead } from '../../peer/cli.ts';
import { tokenVariable } from '../../records/cli.ts';
import { decodeCallResponse } from '../../rpc/codecs.ts';
import type { MemberView } from '../../rpc/messages/membership.ts';
import type { DaemonStatus } from '../../rpc/messages/status.ts';
import type { ResponseOf } from '../../rpc/table.ts';
import {
  type AccessOptions,
  type Api,
  contextHelp,
  selectsIdentity,
  sourceHere,
  sourceOfUser,
  withAccess,
} from '../client/api-access.ts';
import { type ClusterCall, callApi, callCluster, callClusterAt } from '../client/cluster-call.ts';
import { callDaemon } from '../client/control-client.ts';
import { peerWith } from '../client/local-cluster.ts';
import { isStarting, type LocalState, readLocalState } from '../client/local-state.ts';
import { problemsTimeoutMs, readProblems } from '../client/problems.ts';
import { apiUnless, isNode, readStatus } from '../client/remote-node.ts';
import { CliError, usageError } from '../terminal/errors.ts';
import { print, serverOption, wantsJson, withConfig, withOutput } from '../terminal/output.ts';
import { withProgress } from '../terminal/progress.ts';
import { writeSecretFile } from '../terminal/secret-file.ts';
import { stderr, stdout } from '../terminal/streams.ts';
import { nodeStatusCodec } from './codecs.ts';
import { recordingFailure, untilDaemonResponds } from './daemon-start.ts';
import { type GivenToken, joiningOf } from './joining.ts';
import { replaceAllKeys } from './key-rotation.ts';
import { type NodeOptions, nodeKeysOf, withNodeOptions } from './node-options.ts';
import { takeNotifySocket } from './service-manager.ts';
import { type NodeStatus, statusText } from './status-text.ts';

/** The daemon's stop timeout, excluding the pods. */
const stopMs = 60_000;
/** How long `status` waits for the failure impact analysis. */
const lossesMsMax = 2_000;
/** `kubeconfig` in the container waits this long for the daemon, and then fails. */
const containerStartMs = 120_000;

export function addNodeCommands(program: Command): void {
  withNodeOptions(program.command('up'))
    .description('run the daemon in the foreground. Without --join, the first start bootstraps a new cluster')
    .option('--config <file>', configHelp)
    .option(
      '--join <address>',
      'host:port of any node of the cluster; after joining, needed only if all other nodes have changed their IP addresses',
    )
    .option(
      '--token-file <file>',
      `file with the join token (kontiki token create), for the first start; - is standard input; default: $${tokenVariable}`,
    )
    .option('--token <token>', 'the join token itself; other users of this host can see it in the process list')
    .option(
      '--witness',
      'run as a witness, the tiebreaker for two nodes: it votes and stores the Raft log, but runs no pods and no API server',
    )
    .option(
      '--new-cluster',
      'bootstrap a new cluster even if this host appears to belong to an earlier one; ignored on a node that has joined',
    )
    .topic('This host', 3)
    .runs('linux')
    .examples('kontiki up', 'kontiki up --join 10.0.0.1:7420 --token-file token.txt')
    .action((options: UpOptions) => recordingFailure(() => up(options)));

  withAccess(
    program
      .command('status')
      .description('show the status of the cluster, and of this node or the one that responds. Prints JSON when piped'),
  )
    .option('-o, --output <format>', 'text or json; default: text on a terminal, else json')
    .topic('This host', 5)
    .runs('anywhere')
    .examples('kontiki status', 'kontiki status -o json')
    .action(async ({ output = process.stdout.isTTY ? 'text' : 'json', ...options }: AccessOptions & { output?: string }) => {
      if (output !== 'text' && output !== 'json') throw usageError('-o must be text or json');
      const config = loadConfig(options.config);
      const api = apiUnless(() => isNode(config), options);
      const response = await (api ? remoteStatus(api) : status(config));
      if (output === 'json') print(nodeStatusCodec.encode(response));
      else stdout.write(statusText(response));
      // Scripts repeat this command until the daemon serves.
      if (response.starting) process.exitCode = 1;
    });
  withOutput(withConfig(program.command('kubeconfig').description('print a new administrator kubeconfig')))
    .addOption(serverOption('user'))
    .option('--file <file>', 'write it to this file instead, which only you can read')
    .option('--at <time>', 'read-only access to the cluster at a point in time: 1h, "yesterday 14:00", or a revision')
    .option('--kubeconfig <file>', 'kubeconfig to use; with --at, the new one keeps its user')
    .addOption(new Option('--context <name>', contextHelp).conflicts('at'))
    .topic('This host', 8)
    .runs('anywhere')
    .examples('kontiki kubeconfig --file admin.kubeconfig', 'kontiki kubeconfig --at 1h > past.kubeconfig')
    .action(async ({ config, server: named, at, kubeconfig, context, file, ...output }) => {
      const isJson = wantsJson(output);
      if (file !== undefined && isJson) throw usageError('--file writes YAML: leave out -o json');
      if (/\s/.test(named ?? ''))
        throw usageError(`--server must be a URL such as https://10.0.0.1:6443; got ${JSON.stringify(named)}`);
      const revision = at === undefined ? undefined : await revisionAt({ config, kubeconfig }, at);
      const show = (text: string, dir?: string) => {
        const shown = revision === undefined ? text : textAtRevision(text, revision, dir);
        if (file !== undefined) writeSecretFile(file, shown);
        else if (isJson) print(readYaml(shown).value);
        else stdout.write(shown);
      };
      if (kubeconfig !== undefined && at !== undefined) return show(readFileSync(kubeconfig, 'utf8'), dirname(kubeconfig));
      // Scripts call this right after `docker run`.
      if (!selectsIdentity({ kubeconfig, context }) && isContainer())
        await untilDaemonResponds(pathsOf(loadConfig(config).dataDir), containerStartMs);
      const local = peerWith(config)?.state;
      const server = named ?? (local && `https://127.0.0.1:${local.port}`);
      const response = await callClusterAt({ config, kubeconfig, context }, 'POST /kubeconfig', (apiUrl) => [
        { server: server || apiUrl, isCallersUrl: !server },
      ]);
      show(response.kubeconfig);
      if (response.unusedVip) stderr.write(`${unusedVipNote(response.unusedVip)}\n`);
      if (response.only) stderr.write(`${oneNodeNote(response.only)}\n`);
    });
  const key = program.command('key').topic('Cluster management', 6).description("rotate the cluster's keys and CA");
  const rotating = 'rotate the service account signing key. Tokens signed by the last three keys stay valid';
  withAccess(key.command('rotate').description(rotating))
    .option('--secrets', 'instead, re-encrypt all Secrets with a new key and delete the old keys')
    .option('--ca', 'instead, rotate all keys of the cluster, including the CA and cluster.key')
    .runs('anywhere')
    .examples('kontiki key rotate', 'kontiki key rotate --secrets', 'kontiki key rotate --ca')
    .action(async ({ secrets, ca, ...access }) => {
      if (secrets && ca) throw usageError('--ca includes --secrets: pass only one of them');
      if (ca) return replaceAllKeys(access);
      const rotated = callCluster(access, secrets ? 'POST /sealing-keys' : 'POST /service-account-keys');
      print(await withProgress('rotating the key', rotated));
    });
}

/** A note for the user, printed in addition to the file. */
const oneNodeNote = (node: string) =>
  `This kubeconfig works only while ${node} is up. For failover, run kontiki setup addresses --api with a DNS name for all nodes, a load balancer or, on a LAN, a virtual IP. Then get a new kubeconfig.`;

const unusedVipNote = (address: string) =>
  `This kubeconfig names this node, because the virtual IP ${address} cannot be served from here. If the cluster has moved, change api.sharedAddress (kubectl edit clustersettings), then get a new kubeconfig.`;

interface UpOptions extends GivenToken, NodeOptions {
  config?: string;
  join?: string;
  newCluster?: boolean;
  witness?: boolean;
}

async function up(options: UpOptions): Promise<void> {
  if (process.getuid?.() !== 0) throw new CliError('NotRoot', 'the daemon creates namespaces and cgroups: run it as root');
  const joining = joiningOf(options, process.env);
  // The daemon's child processes do not need the token.
  delete process.env[tokenVariable];
  const config = loadDaemonConfig(options.config, nodeKeysOf(options));
  if (config.log.format !== 'auto') process.env[formatVariable] = config.log.format;
  if (options.witness || config.witness || readIdentity(linuxFiles, pathsOf(config.dataDir))?.witness) {
    if (options.newCluster)
      throw usageError('--witness and --new-cluster are mutually exclusive: a witness cannot bootstrap a cluster');
    return (await import('../../daemon/witness/linux/enter.ts')).startWitness({ ...config, witness: true }, joining);
  }
  const manager = takeNotifySocket();
  bypassProxy(serviceDomains);
  // After the changes to the environment, since a thread gets a copy of it.
  const peerThread = loadAhead();
  const { createLogger, setDaemonOptions, startDaemon } = await import('../../daemon/linux/daemon.ts');
  setDaemonOptions();
  const logger = createLogger('node', config.log.level);
  if (options.token !== undefined) {
    const fix = `use --token-file or ${tokenVariable}; a node that has joined needs no token`;
    logger.warn({}, `--token is visible to other users in the process list: ${fix}`);
  }
  const starting = startDaemon({
    config,
    peerThread,
    join: joining,
    newCluster: options.newCluster,
    onFatal(message) {
      logger.error({ reason: message }, 'fatal error: the daemon is exiting; containers keep running');
      process.exit(70);
    },
    onRemoved(message) {
      logger.error({ reason: message }, 'this node was removed: the daemon is exiting and its containers are stopped');
      process.exit(0);
    },
    onReplaced() {
      const end = () => process.exit(replacedCode);
      setTimeout(end, stopMs).unref();
      const stopped = () => starting.then((running) => running.stop()).then(end, end);
      // The restart stops this process in the usual way.
      void manager.restart().catch(stopped);
    },
  });
  const daemon = await starting;
  const graceMs = config.agent.shutdownGracePeriodSeconds * 1_000;
  const stopOrder = graceMs > 0 ? keepStopOrder(logger) : undefined;
  const end = async () => {
    await stopOrder?.stop();
    if (await isHostShuttingDown()) {
      await manager.extendStopTimeout(graceMs + stopMs).catch((error: unknown) => {
        logger.warn({ error }, "failed to extend systemd's stop timeout; it may not wait for all pods");
      });
      await daemon.beginHostShutdown();
    }
    await daemon.stop();
  };
  const stop = () => {
    end().then(
      () => process.exit(0),
      (error: unknown) => {
        logger.error({ error }, 'failed to stop the daemon');
        process.exit(1);
      },
    );
  };
  process.once('SIGTERM', stop);
  process.once('SIGINT', stop);
  await manager.notifyReady(pathsOf(config.dataDir));
}

/** `kubeconfig` selects the cluster. Default: this node's. */
async function revisionAt({ config, kubeconfig }: { config?: string; kubeconfig?: string }, at: string): Promise<number> {
  const { momentAt } = await import('../history/history-commands.ts');
  return (await momentAt(kubeconfig === undefined ? sourceHere(config) : sourceOfUser({ kubeconfig }), at)).revision;
}

/** The nodes that the cluster cannot afford to lose. Undefined on a worker, or on a timeout, as without a quorum. */
async function lossesOf(response: Promise<ResponseOf<'POST /why'>>): Promise<NodeStatus['losses']> {
  try {
    const { failures = [] } = await response;
    return failures.filter(({ harm }) => harm !== 'none');
  } catch (error) {
    if (error instanceof CliError) return undefined;
    throw error;
  }
}

/** In a two-node cluster without a witness, the node whose failure would block all writes. Pure. */
export function neededOfTwo(members: readonly Pick<MemberView, 'name' | 'role' | 'witness' | 'wanted'>[]): string[] {
  const staying = members.filter(({ wanted }) => wanted !== 'gone');
  if (staying.length !== 2 || staying.some(({ witness }) => witness)) return [];
  return staying.filter(({ role }) => role === 'leader' || role === 'voter').map(({ name }) => name);
}

/** Adds what the daemon's status lacks. */
async function completed(
  known: DaemonStatus,
  call: ClusterCall,
  failures: () => Promise<ResponseOf<'POST /why'>>,
  local?: LocalState,
): Promise<NodeStatus> {
  const problems = readProblems(local, () => call('GET /problems', undefined, problemsTimeoutMs));
  if (known.noQuorum) return { ...known, problems: await problems, needed: [] };

  const [losses, members] = await Promise.all([lossesOf(failures()), call('GET /members').catch(() => [])]);
  return { ...known, problems: await problems, ...(losses && { losses }), needed: neededOfTwo(members) };
}

/** The status of the control-plane node that responds. */
async function remoteStatus(api: Api): Promise<NodeStatus> {
  const failures = async () =>
    decodeCallResponse('POST /why', await api.request('GET', '/kontiki/why?of=failures', undefined, lossesMsMax));
  return completed(await readStatus(api), (name, ...rest) => callApi(api, name, rest), failures);
}

/** The daemon's status. For a removed node, and while the daemon is starting, it is read from the data directory. */
async function status(config: NodeConfig): Promise<NodeStatus> {
  const paths = pathsOf(config.dataDir);
  try {
    const known = await callDaemon(paths.controlSocket, 'GET /status');
    const call: ClusterCall = (name, ...rest) => callDaemon(paths.controlSocket, name, ...rest);
    const failures = () => call('POST /why', { of: 'failures' }, lossesMsMax);
    return await completed(known, call, failures, known.noQuorum && readLocalState(config));
  } catch (error) {
    if (errorCode(error) !== 'DaemonNotRunning' && !isStarting(error)) throw error;
    const identity = readIdentity(linuxFiles, paths);
    if (identity?.removed) return { nodeName: identity.nodeName, removed: true, message: removedMessage(identity.nodeName) };

    const local = readLocalState(config);
    if (!local) throw error;
    return { noQuorum: local.noQuorum, nodeName: config.nodeName, pid: local.pid, starting: true, message: errorMessage(error) };
  }
}
