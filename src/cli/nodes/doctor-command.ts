/** `kontiki doctor`: checks this node, its connections and its cluster, and prints a fix for each problem. */

import { existsSync } from 'node:fs';
import type { Command } from 'commander';
import { type NodeConfig, pathsOf } from '../../config/config.ts';
import { loadConfig, loadSettings } from '../../config/linux/load.ts';
import { remembered } from '../../config/remembered.ts';
import { runningDaemon } from '../../data-dir/cli.ts';
import { examineChecklist } from '../../doctor/checklist.ts';
import { examineProblems } from '../../doctor/cluster-problems.ts';
import { findingCodec } from '../../doctor/codecs.ts';
import { type DnsState, examineDns, examineSearches } from '../../doctor/dns.ts';
import { attempted, type Finding, good, problem, unknown, warning } from '../../doctor/finding.ts';
import { examineNode } from '../../doctor/index.ts';
import { examineLeftVolumes, type StoredVolume } from '../../doctor/left-volumes.ts';
import { examinePeer } from '../../doctor/peers.ts';
import { examinePodTraffic } from '../../doctor/pod-network.ts';
import { examineAccess, examineKubeconfigs, readAccess } from '../../doctor/protection.ts';
import { examineAddressChange, examineQuorum } from '../../doctor/quorum.ts';
import { examineReplication } from '../../doctor/replication.ts';
import { examineNamedFiles, examineRepositories, examineSettings } from '../../doctor/settings.ts';
import { examineTrash } from '../../doctor/volume-trash.ts';
import { linuxFiles } from '../../host/linux/index.ts';
import { ownAddresses } from '../../host/linux/network.ts';
import { errorMessage } from '../../lib/errors.ts';
import { printableLine } from '../../lib/text/printable.ts';
import { LabNetwork } from '../../local-cluster/network.ts';
import { isAlive, type LabPeer, type LabState } from '../../local-cluster/state/state.ts';
import { connectionTestPath } from '../../machinery/network/network-probe.ts';
import type { TrashedVolume } from '../../machinery/volumes/deleted-volumes.ts';
import { agentTrashPath } from '../../machinery/volumes/trash.ts';
import type { MemberView } from '../../rpc/messages/membership.ts';
import type { DaemonStatus } from '../../rpc/messages/status.ts';
import {
  type AccessOptions,
  hasIdentityOption,
  isRemote,
  selectsIdentity,
  sourceOfNode,
  withAccess,
  withApi,
} from '../client/api-access.ts';
import { callDaemon, requestJson } from '../client/control-client.ts';
import { nearbyCluster, peerWith, ranInNetwork } from '../client/local-cluster.ts';
import { isStarting, type LocalState, readLocalState } from '../client/local-state.ts';
import { readProblems } from '../client/problems.ts';
import { hostState, noClusterText } from '../client/this-host.ts';
import { targetOfDaemon } from '../recovery/target-relay.ts';
import { writeSupportBundle } from '../support/support-bundle.ts';
import { CliError, usageError } from '../terminal/errors.ts';
import { print, textTable, wantsJson, withOutput } from '../terminal/output.ts';
import { withProgress } from '../terminal/progress.ts';
import { stdout } from '../terminal/streams.ts';
import { clusterCheckMs, examineRemoteCluster, hostSummary } from './remote-doctor.ts';

interface DoctorOptions extends AccessOptions {
  host?: true;
  output?: string;
  bundle?: string | true;
}

export function addDoctorCommand(program: Command): void {
  const description =
    "check the cluster, its production checklist and, on a node, that host. Prints a fix for each problem; exits with 1 for the host's";
  withOutput(withAccess(program.command('doctor').description(description)))
    .option('--host', 'check this host, and ignore the kubeconfig')
    .option(
      '--bundle [file]',
      'write a support bundle (tar.gz) instead: versions, findings, logs and cluster state, without secrets',
    )
    .topic('Monitoring and troubleshooting', 6)
    .runs({
      text: '--bundle acts on this host.',
      // Root may want the bundle of a host that has failed to become a node.
      of: ({ bundle, host }) => (bundle ? (process.getuid?.() === 0 ? 'host' : 'node') : host ? 'linux' : 'anywhere'),
    })
    .examples('kontiki doctor', 'kontiki doctor --bundle support.tar.gz')
    .action(doctor);
}

async function doctor(options: DoctorOptions): Promise<void> {
  const isJson = wantsJson(options);
  const isRoot = process.getuid?.() === 0;
  const isAboutHost = options.host || options.bundle !== undefined;
  if (isAboutHost && hasIdentityOption(options))
    throw usageError('--host and --bundle act on this host: run them on a node, without the options of a kubeconfig');

  if (!isAboutHost && isRemote(options)) {
    if (isRoot && !selectsIdentity(options)) return checkHostAndCluster(options, isJson);
    return report(await withProgress('checking the cluster', examineRemoteCluster(options)), isJson);
  }
  if (!isRoot) {
    const lacking = !isAboutHost && options.config === undefined && noClusterText();
    if (lacking) throw new CliError('NotRoot', `${lacking}; to check this host, run doctor as root`);

    const instead = isAboutHost ? '' : ', or check only the cluster with --kubeconfig';
    throw new CliError('NotRoot', `doctor tests kernel features that pods need: run it as root${instead}`);
  }
  return checkNode(options, isJson);
}

function report(findings: Finding[], isJson: boolean): void {
  if (isJson) print(findingCodec.encode(findings));
  else stdout.write(findingsText(findings));
  if (findings.some(({ state }) => state === 'problem')) process.exitCode = 1;
}

/** Root with a kubeconfig may be on a workstation, or on a future node. The exit code and the JSON stay those of the host. */
async function checkHostAndCluster(options: AccessOptions, isJson: boolean): Promise<void> {
  const ofHost = await withProgress('checking this host', examineNode(loadConfig()));
  const remote = await withProgress(
    'checking the cluster',
    attempted('cluster', () => examineRemoteCluster(options)),
  );
  const ofCluster = remote.map((one): Finding => (one.state === 'problem' ? { ...one, state: 'warning' } : one));

  const hasResponded = remote.some(({ state }) => state !== 'unknown');
  const isBrief = !isJson && hasResponded && hostState() === 'empty';
  const nearby = nearbyCluster();
  report([...(isBrief ? [hostSummary(ofHost)] : ofHost), ...(nearby ? [localCluster(nearby)] : []), ...ofCluster], isJson);
}

async function checkNode({ config, bundle }: DoctorOptions, isJson: boolean): Promise<void> {
  const settings = loadConfig(config);
  const daemon = runningDaemon(pathsOf(settings.dataDir));
  const local = peerWith(config);
  const network = local ? networkOf(local) : daemon && `/proc/${daemon}/ns/net`;
  // Outside that network, the peers' addresses belong to unrelated hosts.
  if (network && ranInNetwork(network)) return;
  const checkHost = async () => {
    const found = await examineNode(settings, (place) => targetOfDaemon(settings, place));
    return local && daemon === undefined ? [...found.filter(({ about }) => about !== 'daemon'), peerDown(local.peer)] : found;
  };
  if (bundle !== undefined) {
    const checkCluster = async () => {
      if (daemon === undefined) throw new CliError('DaemonNotRunning', 'the daemon is not running');
      const found = await examineCluster(settings);
      const problems = await problemsOf(settings);
      // Errors in manifests may quote their content.
      const items = problems.items.map((one) => (one.name.startsWith('Manifest') ? { ...one, cause: one.name } : one));
      return [...found, ...examineProblems({ ...problems, items })];
    };
    return writeSupportBundle({
      file: bundle === true ? undefined : bundle,
      config: settings,
      settings: loadSettings(config),
      log: { pid: daemon, file: local?.peer.logFile },
      checks: { 'doctor-host.json': checkHost, 'doctor-cluster.json': checkCluster },
      isJson,
    });
  }
  const ofHost = await withProgress('checking this host', checkHost());
  const ofCluster = await withProgress('checking the connections to the other nodes', examineCluster(settings));
  const findings = ofCluster[0]?.about === 'quorum' ? [...ofCluster, ...ofHost] : [...ofHost, ...ofCluster];
  if (daemon !== undefined) findings.push(...examineProblems(await withProgress('checking the cluster', problemsOf(settings))));
  const nearby = local ? undefined : nearbyCluster();
  if (nearby) findings.push(localCluster(nearby));
  if (daemon !== undefined) findings.push(...(await withProgress('checking the production checklist', checklistOf(settings))));
  report(findings, isJson);
}

/** Undefined when the cluster has no network, as after a host reboot. */
function networkOf({ state, peer }: { state: LabState; peer: LabPeer }): string | undefined {
  const network = new LabNetwork(state.id);
  return network.exists() ? network.peer(peer.number).netnsFile : undefined;
}

const peerDown = ({ name, number }: LabPeer) =>
  problem('daemon', `node ${name} of the local cluster is not running`, `kontiki dev start ${number}`);

function localCluster({ dir, peers }: LabState): Finding {
  const [about, example] = ['local cluster', `kontiki doctor --config ${peers[0]?.configFile}`];
  const down = peers.filter((peer) => !isAlive(peer)).map(({ name }) => name);
  if (down.length === 0) return good(about, `all nodes in ${dir} are running; to check one: ${example}`);
  return warning(about, `in ${dir}, ${down.join(' and ')} ${down.length === 1 ? 'is' : 'are'} not running`, 'kontiki dev up');
}

function problemsOf(config: NodeConfig) {
  const { controlSocket } = pathsOf(config.dataDir);
  return readProblems(readLocalState(config), () => callDaemon(controlSocket, 'GET /problems', undefined, clusterCheckMs));
}

async function checklistOf(config: NodeConfig): Promise<Finding[]> {
  // An outage is no time for advice.
  if (readLocalState(config)?.noQuorum) return [];

  const { controlSocket } = pathsOf(config.dataDir);
  return attempted('checklist', async () =>
    examineChecklist(await callDaemon(controlSocket, 'GET /checklist', undefined, clusterCheckMs)),
  );
}

const accessMs = 5_000;
const otherRange =
  "move that network to another subnet (Docker: default-address-pools); a cluster's pod and Service CIDRs cannot be changed";

async function examineCluster(config: NodeConfig): Promise<Finding[]> {
  const local = readLocalState(config);
  if (!local) return [];

  try {
    const status = await callDaemon(pathsOf(config.dataDir).controlSocket, 'GET /status');
    const { noQuorum } = status;
    return await (noQuorum ? examineOutage(config, { ...local, noQuorum }) : examineServing(config, status));
  } catch (error) {
    if (!isStarting(error)) throw error;
    return [...(await examineOutage(config, local)), problem('startup', errorMessage(error), 'kontiki logs')];
  }
}

/** The checks that need neither the API nor the agent. */
async function examineOutage(config: NodeConfig, { noQuorum, members }: LocalState): Promise<Finding[]> {
  const others = members.filter(({ name }) => name !== config.nodeName);
  const recorded = remembered(linuxFiles, config.dataDir)?.own ?? [];
  const missing = others.filter(({ role, verdict }) => role !== 'client' && verdict !== 'alive');
  const connections = await Promise.all(missing.map((member) => examinePeer(member)));
  return [
    ...(noQuorum ? [examineQuorum(noQuorum, Date.now())] : []),
    ...examineAddressChange({ recorded, current: ownAddresses(), peerPort: config.peer.port }, others),
    ...connections.flat(),
    unknown('other checks', 'settings, DNS, pod traffic, volumes and access need the API or the agent'),
  ];
}

async function examineServing(config: NodeConfig, status: DaemonStatus): Promise<Finding[]> {
  const { controlSocket, agentSocket, apiSocket } = pathsOf(config.dataDir);
  const { overlaps = [], consensus, witness } = status;
  const members = await callDaemon(controlSocket, 'GET /members');
  const others = members.filter(({ name }) => name !== config.nodeName);
  const paths = members.find(({ name }) => name === config.nodeName)?.paths ?? [];
  const pathTo = ({ name }: MemberView) => paths.find(({ to }) => to === name);
  if (witness) return (await Promise.all(others.map((member) => examinePeer(member, undefined, pathTo(member))))).flat();
  const { ca } = await callDaemon(controlSocket, 'GET /authority');
  const found = await Promise.all(others.map((member) => examinePeer(member, { ca, apiPort: config.api.port }, pathTo(member))));
  const isWorker = consensus?.role === 'client';

  return [
    ...overlaps.map((message) => warning('addresses', message, otherRange)),
    ...(await attempted('settings', () => examineClusterSettings(controlSocket))),
    ...(await examinePodTraffic(config.agent, () => requestJson(agentSocket, `POST ${connectionTestPath}`, { nodes: 'peers' }))),
    ...(await attempted('names', () => examineNames(config))),
    ...(await attempted('volumes', () => examineVolumes(agentSocket))),
    ...found.flat(),
    ...(await examineReplication(config.nodeName, apiSocket, paths)),
    ...(await attempted('protection', () => examineProtection(config, isWorker))),
  ];
}

async function examineClusterSettings(controlSocket: string): Promise<Finding[]> {
  const { unheeded = [], now } = await callDaemon(controlSocket, 'GET /settings');
  return [
    ...examineSettings(unheeded),
    ...(await examineNamedFiles(now)),
    ...examineRepositories(now.manifests?.repositories ?? []),
  ];
}

async function examineNames(config: NodeConfig): Promise<Finding[]> {
  const dns = () => requestJson<DnsState>(pathsOf(config.dataDir).agentSocket, 'GET /dns');
  const names = await examineDns(dns);
  return names.state === 'good' ? [names, ...(await examineSearches((await dns()).servers, config.agent.resolvConf))] : [names];
}

async function examineVolumes(agentSocket: string): Promise<Finding[]> {
  return [
    ...examineLeftVolumes(await requestJson<StoredVolume[]>(agentSocket, 'GET /volumes')),
    ...examineTrash(await requestJson<TrashedVolume[]>(agentSocket, `GET ${agentTrashPath}`)),
  ];
}

async function examineProtection(config: NodeConfig, isWorker: boolean): Promise<Finding[]> {
  const { controlSocket, kubeconfig } = pathsOf(config.dataDir);
  // These checks are for control-plane nodes, and a worker usually has no kubeconfig.
  if (isWorker && !existsSync(kubeconfig)) return [];

  const signal = AbortSignal.timeout(accessMs);
  const access = await withApi({}, ({ client }) => readAccess(client, signal), sourceOfNode(kubeconfig));
  const certificates = isWorker ? [] : await callDaemon(controlSocket, 'GET /access');
  return [...examineAccess(access, config, isWorker), ...examineKubeconfigs(certificates)];
}

/** The JSON output keeps the released names of checks, which scripts may compare. */
const labelOf = (about: string): string => (about === 'data folder' ? 'data directory' : about.replace(/^way\b/, 'connection'));

/** One line for each finding, with its fix below it. */
export function findingsText(findings: readonly Finding[]): string {
  const rows = findings.map(({ state, about, message }) => [state, labelOf(about), message]);
  const lines = textTable(rows).trimEnd().split('\n');
  return findings.map(({ fix }, index) => `${lines[index]}\n${fix ? `${' '.repeat(10)}→ ${printableLine(fix)}\n` : ''}`).join('');
}
