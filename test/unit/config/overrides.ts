/** Every default that the local cluster or a test with real nodes overrides, and the tests that run with the installed value. */

interface Override {
  /** Who overrides it, and why. */
  why: string;
  /** Keys or whole sections of the node configuration and of ClusterSettings. */
  config?: string[];
  /** Fields of AgentOptions that AgentLab or its tests change or leave out. */
  agent?: string[];
  variables?: string[];
  /** Test files, or directories of long tests. */
  installedIn: [string, ...string[]];
}

/** Installs the single binary without a configuration file or a variable. */
const vm = 'test/system/vm/node.test.ts';
const ordinary = 'test/long/ordinary';

export const overrides: Override[] = [
  {
    why: "The local cluster, AgentLab and other hosts share a developer's disk, which may be nearly full: no disk eviction",
    config: ['nodefs.available', 'nodefs.inodesFree', 'imagefs.available', 'imagefs.inodesFree'].map(
      (signal) => `agent.eviction.hard.${signal}`,
    ),
    installedIn: [ordinary, 'test/system/lab/volume-trash.test.ts', 'test/unit/agent/eviction/eviction.test.ts'],
  },
  {
    why: "The single binary's script reads thresholds, and its test gives it every kind",
    config: ['agent.eviction.soft', 'agent.eviction.softGracePeriodSeconds', 'agent.eviction.minimumReclaim'],
    installedIn: [ordinary],
  },
  {
    why: 'One test has a proxy in front of the Ingress',
    config: ['ingress.trustedProxies'],
    installedIn: ['test/system/network/ingress.test.ts'],
  },
  {
    why: 'On a shared disk they collect no images. Two tests do, without the minimum age',
    config: ['agent.imageGCHighThresholdPercent', 'agent.imageMinimumGCAgeSeconds'],
    agent: ['imageGarbage'],
    installedIn: ['test/system/images/image-retention.test.ts', 'test/unit/images/image-collector.test.ts'],
  },
  {
    why: 'AgentLab has no thresholds. Its test of memory pressure polls faster, and has no transition period',
    agent: ['eviction'],
    installedIn: ['test/simulator/cluster/tests/agent.test.ts', 'test/unit/agent/eviction/eviction.test.ts'],
  },
  {
    why: 'The local cluster, SoloNode and AgentLab put several nodes on one host',
    config: ['nodeName', 'nodeIp', 'dataDir', 'api.address', 'cluster.podCidr', 'cluster.serviceCidr', 'agent.cgroupRoot'],
    agent: ['nodeName', 'nodeIp', 'secondNodeIp', 'dataDir', 'apiSocket', 'agentSocket', 'cgroupRoot'],
    installedIn: [vm],
  },
  {
    why: "The local cluster and single tests must leave the host's own directories alone",
    config: [
      'manifestsPath',
      'agent.registriesFile',
      'agent.cni.confDir',
      'agent.cni.binDirs',
      'agent.lxcfs.path',
      'agent.resolvConf',
    ],
    agent: ['registriesFile', 'cni', 'cdiDirs', 'hostDirs', 'resolvConf'],
    installedIn: ['test/system/joining/standard-paths.test.ts'],
  },
  {
    why: 'AgentLab has no daemon, no other nodes and no pod network',
    agent: [
      ...[
        'streamsSocket',
        'controlSocket',
        'leaseSocket',
        'awayFile',
        'aloneFile',
        'stopAfterLeaseLossMs',
        'daemonPorts',
        'podCidrs',
      ],
      ...['kubelet', 'sharedImages', 'clusterDns', 'dns', 'ingress', 'podRoutes', 'logLevel'],
    ],
    installedIn: ['test/system/cluster/cluster.test.ts', 'test/system/protection/cluster.test.ts'],
  },
  {
    why: 'AgentLab has the same size on every host, and single tests need a small node',
    config: ['agent.capacity', 'agent.podsMax'],
    agent: ['capacity', 'systemReserved', 'podsMax'],
    installedIn: [vm],
  },
  {
    why: "AgentLab's shutdown takes seconds. The VM masks systemd-logind, and units that only slow its boot",
    agent: ['switchOffGrace'],
    installedIn: [ordinary, 'test/simulator/cluster/tests/shutdown.test.ts'],
  },
  {
    why: 'Most test registries have no certificate, and some stand in for public ones',
    config: ['agent.insecureRegistries', 'agent.registryMirrors'],
    installedIn: [ordinary, 'test/system/images/registries-file.test.ts'],
  },
  {
    why: 'Most backups go to a temporary directory',
    config: ['backup.onRootDisk'],
    installedIn: [ordinary, 'test/unit/backup/targets/targets.test.ts'],
  },
  {
    why: 'Single tests change what is backed up, when, and for how long',
    config: ['every', 'keep', 'keepDaily', 'keepMonthly', 'allVolumes', 'skipImages'].map((key) => `backup.${key}`),
    installedIn: ['test/system/recovery/full-restore.test.ts'],
  },
  {
    why: 'Single tests empty the volume trash at once',
    config: ['volumes.trashRetention'],
    installedIn: [ordinary, 'test/system/lab/volume-trash.test.ts'],
  },
  {
    why: 'The aging test must fill the audit log',
    config: ['audit.maxSizeMiB', 'audit.maxBackups', 'audit.maxAgeDays'],
    installedIn: ['test/unit/daemon/linux/audit-log.test.ts'],
  },
  {
    why: 'The aging test must fill the history and the state. Tests with the installed limits stay below them',
    config: ['history.maxSizeMiB', 'state.budgetMiB'],
    installedIn: ['test/system/cluster/cluster.test.ts'],
  },
  {
    why: 'Tests of the pod network choose their routes',
    config: ['agent.podRoutes', 'agent.underlayMtu'],
    installedIn: ['test/system/network/direct-routes.test.ts', 'test/system/cluster/cluster.test.ts'],
  },
  {
    why: 'Optional features and other modes, which only their own tests choose',
    config: [
      ...['nodeInterface', 'nodeExternalIp', 'witness', 'api.extraNames', 'api.sharedAddress', 'openId', 'loadBalancer'],
      ...['agent.cpuManager', 'agent.clusterDns', 'agent.dns', 'agent.ingress', 'agent.servicesBypassFirewall', 'agent.network'],
      ...['agent.staticPodPath', 'agent.lxcfs.mode', 'agent.devices', 'encryption', 'backup.to', 'backup.s3', 'alerts'],
      ...['manifests.repositories', 'builtIns', 'audit.enabled'],
    ],
    agent: ['runtime', 'cpuManager', 'devices', 'lxcfs', 'staticPodPath', 'labels', 'disabled'],
    variables: ['KONTIKI_TOKEN', 'KONTIKI_SERVER', 'KONTIKI_RECOVERY_KEY', 'NODE_EXTRA_CA_CERTS'],
    installedIn: [vm],
  },
  {
    why: 'Tests stand in for the single binary, its service or its container, and keep out of the installed paths',
    variables: [
      'KONTIKI_FILE',
      'KONTIKI_TOOLS',
      'KONTIKI_BUILD',
      'KONTIKI_SERVICE',
      'KONTIKI_CONTAINER',
      'KONTIKI_CACHE',
      'KONTIKI_CONFIG',
    ],
    installedIn: [vm, ordinary, 'test/system/released/package.test.ts'],
  },
  {
    why: "The trace names the error's type, so that a test need not read its message",
    variables: ['KONTIKI_TRACE'],
    installedIn: [vm],
  },
  {
    why: 'These save CPU time in the tiers',
    variables: ['KONTIKI_BUILT', 'NODE_COMPILE_CACHE', 'NODE_OPTIONS', 'GOGC', 'GOMAXPROCS'],
    installedIn: [vm],
  },
];
