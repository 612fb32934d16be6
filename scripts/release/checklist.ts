/** The release checklist, in the order in which `npm run release` runs it. docs/contributing/releasing.md explains its use. */

export interface Step {
  name: string;
  /** A command line for bash. `$SEED` is the seed of this release. */
  command: string;
  /** The step fails when it takes longer. Default: `defaultTimeoutHours`. */
  timeoutHours?: number;
  /** Depends on more than the commit, such as files or Debian's archive: every full run repeats it. */
  alwaysRuns?: true;
  /** What only the maintainer has. Such a step runs only on request, so no other step may depend on it. */
  needs?: string;
  /** A manual check that no exit code covers. */
  review?: string;
}

export const defaultTimeoutHours = 4;

const signingKey = "the maintainer's signing key";
const completeMirror = 'a Debian mirror with all source packages';

const long = (words: string) => `npm run test:long -- ${words}`;

/** One step for each independent part of a test. `parts` has their last arguments. */
function inParts(name: string, command: string, parts: Record<string, string>): Step[] {
  return Object.entries(parts).map(([part, words]) => ({ name: `${name}-${part}`, command: `${command} ${words}` }));
}

export const checklist: readonly Step[] = [
  { name: 'lock', command: 'npm run lock -- --check', alwaysRuns: true },
  { name: 'signing-key', command: 'bash scripts/release/sign.sh --check', alwaysRuns: true, needs: signingKey },
  { name: 'workflows', command: 'bash scripts/release/actionlint.sh' },
  // This skips the smoke test on a host that cannot run a cluster, but the next step fails there.
  { name: 'test', command: 'HISTORY_SEED=$SEED npm run test' },
  {
    name: 'system',
    command: `CHAOS_SEED=$SEED COMPOSE_SEED=$SEED POWER_SEED=$SEED RESTORE_SEED=$SEED SOPS_SEED=$SEED ${long('system')}`,
  },
  { name: 'ordinary', command: long('ordinary --strict') },
  { name: 'ordinary-upgrade', command: long('ordinary --strict --from-previous') },
  { name: 'kubectl-versions', command: 'KUBECTL=all npm run test:system -- conformance' },
  { name: 'crash', command: `CRASH_SEED=$SEED ${long('crash')}` },
  { name: 'outside-storage', command: long('outside-storage') },
  { name: 'stream-outage', command: 'OUTAGE_SECONDS=30 npm run test:system -- test/system/lab/stream-outage.test.ts' },
  { name: 'volume-sharing', command: long('volume-sharing') },
  { name: 'volume-crashes', command: `VOLUME_SEED=$SEED ${long('volume-crashes')}` },
  { name: 'guards', command: long('guards') },
  { name: 'sim', command: 'npm run sim -- --seeds 5000' },
  { name: 'sim-cluster', command: 'npm run sim -- --cluster --seed $SEED --seeds 100' },
  { name: 'sim-overload', command: 'npm run sim -- --overload all --seed $SEED' },
  { name: 'sim-overload-upgrade', command: 'npm run sim -- --overload all --upgrade --seed $SEED' },
  { name: 'sim-large', command: 'npm run sim -- --workers 300 --seed $SEED' },
  { name: 'sim-degraded', command: 'npm run sim -- --bad all --minutes 60' },
  { name: 'sim-volumes', command: 'npm run sim:volumes -- --seed $SEED --runs 10000' },
  {
    name: 'power-loss',
    command: 'POWER_SEED=$SEED POWER_ROUNDS=20 npm run test:system -- test/system/replicas/power-loss.test.ts',
  },
  { name: 'undelete', command: long('undelete') },
  { name: 'disaster', command: long('disaster --s3 --rehearse') },
  { name: 'surviving-disks', command: long('surviving-disks') },
  { name: 'backup-year', command: long('backup-year --seed $SEED --seeds 20') },
  { name: 'random-objects', command: long('random-objects --seed $SEED --seeds 100') },
  { name: 'random-workloads', command: long('random-workloads --seed $SEED --seeds 300') },
  {
    name: 'random-namespaces',
    command: 'RESTORE_SEED=$SEED RESTORE_SEEDS=30 npm run test -- test/unit/api/history/random-namespaces.test.ts',
  },
  {
    name: 'malformed-objects',
    command:
      'MALFORMED_SEED=$SEED MALFORMED_RUNS=1000 npm run test -- test/system/network/malformed-routes.test.ts test/system/network/malformed-services.test.ts test/unit/agent/malformed-objects.test.ts',
  },
  {
    name: 'unpack',
    command: 'UNPACK_SEED=$SEED UNPACK_SEEDS=100 npm run test:system -- test/system/images/unpack-oracle.test.ts',
  },
  { name: 'chaos-3', command: long('chaos --minutes 5 --seed $SEED --peers 3') },
  { name: 'chaos-5', command: long('chaos --minutes 5 --seed $SEED --peers 5') },
  { name: 'chaos-degraded', command: long('chaos --bad all --minutes 3') },
  { name: 'rented-servers', command: long('rented-servers') },
  { name: 'maintenance', command: long('maintenance') },
  { name: 'ingress-addresses', command: long('ingress-addresses') },
  { name: 'service-faults', command: long('service-faults --minutes 3 --seed $SEED') },
  { name: 'ingress-oracle', command: long('ingress-oracle --seed $SEED') },
  { name: 'differential-reads', command: long('differential --seed $SEED --stories 0 --reads 900') },
  ...inParts('differential', long('differential --seed $SEED --stories 450 --reads 0 --kinds'), {
    1: "'^[A-I]'",
    2: "'^[J-Q]'",
    3: "'^[R-Z]'",
  }),
  { name: 'controllers', command: long('controllers --seed $SEED') },
  { name: 'kubelet', command: 'KUBELET_SEED=$SEED KUBELET_ROUNDS=30 npm run test:system -- test/system/kubelet' },
  { name: 'network-faults', command: long('network-faults --seed $SEED') },
  { name: 'firewalls', command: long('firewalls') },
  { name: 'network-managers', command: long('network-managers') },
  { name: 'host-programs', command: long('host-programs') },
  { name: 'aging', command: long('aging') },
  { name: 'log-shipper', command: long('log-shipper') },
  {
    name: 'compose',
    command: 'COMPOSE_SEED=$SEED COMPOSE_SEEDS=1000 npm run test:system -- test/system/compose/differential.test.ts',
  },
  { name: 'compose-releases', command: long('compose-releases --seed $SEED') },
  { name: 'sops', command: 'SOPS_SEED=$SEED SOPS_FILES=150 npm run test:system -- test/system/gitops/sops.test.ts' },
  { name: 'postgres', command: long('postgres --minutes 5 --seed $SEED') },
  { name: 'postgres-mirrored', command: long('postgres --minutes 5 --seed $SEED --class mirrored') },
  { name: 'postgres-threads', command: long('postgres --minutes 5 --seed $SEED --class mirrored --no-io-uring') },
  { name: 'moving-in', command: long('moving-in') },
  { name: 'lost-quorum', command: long('lost-quorum') },
  { name: 'lost-quorum-mirrored', command: long('lost-quorum --class mirrored') },
  ...inParts('applications', long('applications'), {
    1: 'redis dnsmasq git files',
    2: 'postgres rabbitmq registry wireguard',
  }),
  { name: 's3', command: long('s3') },
  ...inParts('years', long('years --seed $SEED'), {
    1: 'power-failure full-disk new-addresses reset-by-mistake lost-quorum',
    2: 'backup loose-cable old-image wiped-disk wrong-clock new-host-name',
    3: 'backup dead-node slow-disk swapped-disks removed-node all-lost',
  }),
  ...inParts('upgrade', long('upgrade --only'), { clients: 'clients', replicas: 'replicas' }),
  { name: 'released-tests', command: long('released-tests --strict') },
  { name: 'anywhere', command: long('anywhere') },
  { name: 'arm64', command: long('arm64') },
  ...inParts('install', long('package'), { 12: '--debian 12', 13: '--debian 13' }),
  { name: 'cgroup2', command: long('cgroup2') },
  { name: 'readme', command: long('readme') },
  { name: 'selinux', command: long('selinux') },
  { name: 'kernel', command: long('kernel') },
  ...inParts('vm', long('vm'), { 1: '--part 1/2', 2: '--part 2/2' }),
  { name: 'oldest-kernel', command: long('oldest-kernel') },
  {
    name: 'bench',
    command: 'npm run bench -- consensus',
    review: 'compare the figures in bench.log with docs/contributing/performance.md',
  },
  {
    name: 'packages',
    command: 'bash scripts/release/packages.sh',
    alwaysRuns: true,
    review:
      'run `npm run release -- --only packages` on a second host, and compare packages/SHA256SUMS; read the warnings in packages.log',
  },
  { name: 'sources', command: 'npm run package -- --sources', alwaysRuns: true, needs: completeMirror },
  { name: 'sign', command: 'bash scripts/release/sign.sh', alwaysRuns: true, needs: signingKey },
];

const patchSteps = ['lock', 'signing-key', 'test', 'system', 'upgrade-clients', 'packages', 'sources', 'sign'];

/** For a release with only new bundled programs or a small fix. It must stay within two hours. */
export const patchChecklist: readonly Step[] = checklist.filter(({ name }) => patchSteps.includes(name));
