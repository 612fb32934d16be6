/** Reads a node's configuration: validates a YAML file against cluster-config/schema.json, then adds host-specific defaults. */
import { isIPv6 } from 'node:net';
import { normalize, resolve } from 'node:path';
import schema from '../../cluster-config/schema.json' with { type: 'json' };
import type { Retention } from '../backup/retention.ts';
import type { TargetSettings } from '../backup/targets/index.ts';
import type { Files } from '../host/host.ts';
import { errorMessage } from '../lib/errors.ts';
import type { LogLevel } from '../lib/logging/logger.ts';
import type { Family } from '../lib/net/addresses.ts';
import { NodeError } from '../lib/node-error.ts';
import { lookalikeSpaces } from '../lib/text/lookalike-spaces.ts';
import { readYaml, type YamlText } from '../machinery/bodies/yaml-text.ts';
import type { RuntimeName } from '../machinery/pods/runtime-names.ts';
import type { HeartbeatConfig, ReceiverConfig } from '../machinery/settings/alert-receivers.ts';
import { ruleProblems } from '../machinery/settings/cluster-settings.ts';
import type { ConfiguredDevice } from '../machinery/settings/devices.ts';
import { encryptionWarnings } from '../machinery/settings/encrypted-resources.ts';
import type { ManifestsConfig } from '../machinery/settings/repositories.ts';
import { checkSchema, problemText } from '../machinery/settings/schema-check.ts';
import type { SchedulerSettings } from '../scheduler/index.ts';
import { deviceProblems } from './device-settings.ts';
import { type EvictionConfig, evictionProblems } from './eviction-settings.ts';
import { mirrorProblems } from './mirror-settings.ts';
import { familiesOf, type Ranges, rangesFor } from './ranges.ts';
import { valueAt } from './reference.ts';
import { remembered } from './remembered.ts';
import { dropUnusableValues } from './unusable-values.ts';

/** These are in a file of their own, since a witness loads no configuration. */
export { type NodePaths, pathsOf } from './paths.ts';

export interface NodeConfig {
  nodeName: string;
  isNodeNameGiven: boolean;
  nodeIp: string;
  isNodeIpGiven: boolean;
  /** The interface that has `nodeIp`, if the configuration names one. */
  nodeInterface?: string;
  /** The public address that is forwarded to `nodeIp` (1:1 NAT). */
  nodeExternalIp?: string;
  dataDir: string;
  /** Next to the configured data directory path, so it also exists when that is a symlink to a missing disk: see MembershipFile. */
  noteFile: string;
  /** Next to the data directory too: see BackupTargetFile. */
  backupTargetFile: string;
  witness: boolean;
  peer: { port: number };
  api: { address: string; port: number; sharedAddress?: string; extraNames: string[] };
  openId: {
    issuerUrl?: string;
    clientId?: string;
    usernameClaim: string;
    usernamePrefix?: string;
    groupsClaim?: string;
    groupsPrefix: string;
    requiredClaims: Record<string, string>;
    scopes?: string[];
    clientSecret?: string;
    clientSecretFile?: string;
    caFile?: string;
  };
  cluster: { podCidr: string; serviceCidr: string; nodePorts: { from: number; to: number } };
  /** The CIDRs that the configuration names. The others depend on the family of `nodeIp`. */
  givenRanges: Partial<Ranges>;
  agent: {
    runtime: RuntimeName;
    runtimeEndpoint?: string;
    cgroupRoot: string;
    insecureRegistries: string[];
    registriesFile: string;
    registryMirrors: Record<string, string[]>;
    sharedImages: { enabled: boolean; megabytesPerSecond: number };
    systemReserved: { cpu: string; memory: string };
    cpuManager: 'none' | 'static';
    capacity: { cpu?: string; memory?: string };
    /** Both are set, or neither: then they depend on the size of the disk. */
    imageGCHighThresholdPercent?: number;
    imageGCLowThresholdPercent?: number;
    imageMinimumGCAgeSeconds: number;
    imageMaximumGCAgeSeconds: number;
    kubeletPort: number;
    podsMax: number;
    allowedUnsafeSysctls: string[];
    clusterDns: string[];
    dns: { hosts: Record<string, string[]>; forward: Record<string, string[]> };
    ingress: { proxyProtocolFrom: string[]; accessLog: boolean };
    resolvConf: string;
    underlayMtu: number;
    podRoutes: 'auto' | 'tunnel' | 'wireguard';
    allowUnencryptedPodTraffic: boolean;
    servicesBypassFirewall: boolean;
    network: 'builtin' | 'cni';
    cni: { confDir: string; binDirs: string[]; networkPolicies: boolean };
    eviction: EvictionConfig;
    shutdownGracePeriodSeconds: number;
    shutdownGracePeriodCriticalPodsSeconds: number;
    stopAfterLeaseLossSeconds: number;
    lxcfs: { mode: 'off' | 'auto' | 'required'; path: string };
    devices: ConfiguredDevice[];
    staticPodPath?: string;
    labels: Record<string, string>;
  };
  scheduler: SchedulerSettings;
  loadBalancer: { addresses: string[] };
  ingress: { trustedProxies: string[] };
  encryption: { resources: string[] };
  backup: Omit<TargetSettings, 'to'> &
    Retention & { to?: string; every: string; allVolumes?: boolean; verifyEvery?: string; skipImages?: boolean };
  alerts: { receivers: ReceiverConfig[]; heartbeat: HeartbeatConfig };
  manifestsPath: string;
  manifests: ManifestsConfig;
  history: { keep: string; maxSizeMiB: number };
  volumes: { trashRetention: string };
  state: { budgetMiB: number };
  fencing: { enabled: boolean };
  reboots: { window?: string };
  admission: { composePermissions: string[]; denyServiceExternalIPs: boolean; sharedHosts: 'warn' | 'refuse' };
  builtIns: { disable: string[] };
  audit: {
    enabled: boolean;
    policyFile?: string;
    file?: string;
    maxSizeMiB: number;
    maxBackups: number;
    maxAgeDays: number;
  };
  log: { level: LogLevel; format: 'auto' | 'text' | 'json' };
  /** Logged when the daemon starts. */
  warnings: string[];
}

/** The keys that command-line options can set. */
export type NodeKeys = Partial<Pick<NodeConfig, 'nodeName' | 'nodeIp' | 'nodeExternalIp' | 'nodeInterface'>>;

/** The smallest MTU that IPv6 allows. */
const underlayMtuMin = 1_280;

/** What the defaults and checks of a configuration depend on. */
export interface ConfigHost {
  files: Files;
  hostname(): string;
  /** The IP addresses of one interface, or of all. */
  addresses(device?: string): string[];
  defaultAddress(device: string | undefined, families: readonly Family[]): string | undefined;
}

/** Throws NodeError 'InvalidConfig' with every problem and its path. `source` is named in errors. `keys` override the content. */
export function configOn(host: ConfigHost, content: Uint8Array | string, source: string, keys: NodeKeys = {}): NodeConfig {
  const { files } = host;
  let yaml: YamlText;
  try {
    yaml = readYaml(content, { unquoted: true });
  } catch (error) {
    throw new NodeError('InvalidConfig', `${source}: ${errorMessage(error)}${lookalikeSpaces(content)}`, { source }, error);
  }
  const { value, problems: found } = checkSchema(yaml.value ?? {}, schema);
  const problems = [...yaml.duplicates, ...found.map(problemText)];
  const config = value as NodeConfig;
  if (problems.length === 0 && config.cluster.nodePorts.from > config.cluster.nodePorts.to) {
    problems.push('cluster.nodePorts.from must not be greater than cluster.nodePorts.to');
  }
  if (problems.length === 0) problems.push(...ruleProblems(config).map(problemText));
  if (problems.length === 0) completeImageThresholds(config.agent);
  if (problems.length === 0) problems.push(...imageCollectionProblems(config.agent));
  if (problems.length === 0) problems.push(...cgroupProblems(config.agent));
  if (problems.length === 0) problems.push(...mirrorProblems(config.agent));
  if (problems.length === 0) problems.push(...evictionProblems(config.agent.eviction));
  if (problems.length === 0) problems.push(...deviceProblems(config.agent.devices));
  if (problems.length === 0 && config.agent.underlayMtu !== 0 && config.agent.underlayMtu < underlayMtuMin) {
    problems.push(`agent.underlayMtu must be 0 or at least ${underlayMtuMin}`);
  }
  // A Unix socket's path (sun_path) holds 108 bytes; the longest one below dataDir is run/streams.sock.
  if (problems.length === 0 && Buffer.byteLength(config.dataDir) > 80) {
    problems.push('dataDir must be at most 80 bytes long, because it contains Unix sockets');
  }
  if (problems.length === 0) {
    config.noteFile = `${resolve(config.dataDir)}.member.json`;
    config.backupTargetFile = `${resolve(config.dataDir)}.backup.json`;
  }
  // The kernel lists mounts by real path. A search for a pod's mounts by another path finds none, and would delete through them.
  if (problems.length === 0) config.dataDir = files.realPath(config.dataDir);
  if (problems.length > 0) {
    throw new NodeError('InvalidConfig', `${source}: ${problems.join('; ')}${lookalikeSpaces(content)}`, { source, problems });
  }
  config.warnings = yaml.more ? [`${source}: only the first YAML document is used; everything after "---" is ignored`] : [];
  Object.assign(config, keys);
  const known = remembered(files, config.dataDir);
  config.isNodeNameGiven = config.nodeName !== undefined;
  config.nodeName ??= known?.nodeName ?? host.hostname().toLowerCase();
  config.warnings.push(...dropUnusableValues(config), ...encryptionWarnings(config.encryption));
  config.isNodeIpGiven = config.nodeIp !== undefined;
  const rangeKeys = (['podCidr', 'serviceCidr'] as const).filter((key) => valueAt(yaml.value, ['cluster', key]) != null);
  config.givenRanges = Object.fromEntries(rangeKeys.map((key) => [key, config.cluster[key]]));
  const { nodeInterface, givenRanges } = config;
  const kept = () => known?.own.find((address) => host.addresses(nodeInterface).includes(address));
  const usual = () => host.defaultAddress(nodeInterface, givenRanges.podCidr ? familiesOf(givenRanges.podCidr) : []);
  // Without a network only loopback is left; the daemon refuses to start with that.
  setNodeIp(config, config.nodeIp ?? kept() ?? usual() ?? '127.0.0.1');
  return config;
}

export function setNodeIp(config: NodeConfig, nodeIp: string): void {
  config.nodeIp = nodeIp;
  Object.assign(config.cluster, rangesFor(nodeIp, config.givenRanges));
  if (isIPv6(nodeIp) && config.api.address === '0.0.0.0') config.api.address = '::';
}

/** A file that sets one of the two relies on the kubelet's default for the other. */
function completeImageThresholds(agent: NodeConfig['agent']): void {
  if (agent.imageGCHighThresholdPercent === undefined && agent.imageGCLowThresholdPercent === undefined) return;
  agent.imageGCHighThresholdPercent ??= 85;
  agent.imageGCLowThresholdPercent ??= 80;
}

function imageCollectionProblems(agent: NodeConfig['agent']): string[] {
  const problems: string[] = [];
  if ((agent.imageGCLowThresholdPercent ?? 0) >= (agent.imageGCHighThresholdPercent ?? 100)) {
    problems.push('agent.imageGCLowThresholdPercent must be less than agent.imageGCHighThresholdPercent');
  }
  if (agent.imageMaximumGCAgeSeconds !== 0 && agent.imageMaximumGCAgeSeconds <= agent.imageMinimumGCAgeSeconds) {
    problems.push('agent.imageMaximumGCAgeSeconds must be 0 or greater than agent.imageMinimumGCAgeSeconds');
  }
  return problems;
}

/** `kontiki reset` kills every process below this cgroup. */
function cgroupProblems({ cgroupRoot }: NodeConfig['agent']): string[] {
  const isBelowRoot = !/^\.\.?(\/|$)/.test(normalize(cgroupRoot));
  return isBelowRoot ? [] : [`agent.cgroupRoot must be a cgroup below the root, such as kontiki; got "${cgroupRoot}"`];
}

/** A problem for each missing file without which no daemon starts. Commands that inspect or clean up a node do not need these files. */
export function missingFileProblems(files: Files, { agent }: NodeConfig): string[] {
  return [...lxcfsProblems(files, agent.lxcfs), ...resolverProblems(files, agent)];
}

function resolverProblems(files: Files, { resolvConf }: NodeConfig['agent']): string[] {
  // The default file may be missing: a host can do without DNS.
  if (resolvConf === '/etc/resolv.conf' || files.exists(resolvConf)) return [];
  return [`agent.resolvConf: file ${resolvConf} does not exist`];
}

function lxcfsProblems(files: Files, { mode, path }: NodeConfig['agent']['lxcfs']): string[] {
  if (mode !== 'required' || files.exists(`${path}/proc/meminfo`)) return [];
  return [`agent.lxcfs.mode is "required", but lxcfs is not mounted at ${path}: ${path}/proc/meminfo does not exist`];
}
