/** The long tests, which belong to neither tier: `npm run test:long -- NAME`. docs/contributing/long-tests.md describes each. */
import { type Command, install, nodeScript } from './steps.ts';
import { systemTestPackages } from './test-host.ts';

export interface LongTest {
  /** Runs before the build, which every long test gets. */
  setup?: Command[];
  /** Gets the arguments after the name. */
  command: Command;
}

const shell = (name: string): Command => ['bash', `test/long/${name}/run.sh`];
const randomMain = 'test/long/random-objects/main.ts';

export const longTests: Record<string, LongTest> = {
  system: { command: nodeScript('scripts/test.ts', '--system', '--long') },
  crash: { setup: [install()], command: nodeScript('test/long/crash/main.ts') },
  'volume-crashes': { command: shell('volume-crashes') },
  'volume-sharing': { setup: [install()], command: nodeScript('test/long/volume-sharing/main.ts') },
  'outside-storage': { setup: [install()], command: nodeScript('test/long/outside-storage/main.ts') },
  guards: { command: nodeScript('test/long/guards/main.ts') },
  cgroup2: { command: shell('cgroup2') },
  postgres: {
    setup: [install('postgresql-15', 'strace')],
    command: nodeScript('test/long/postgres/main.ts'),
  },
  'lost-quorum': { setup: [install('postgresql-15', 'curl')], command: nodeScript('test/long/postgres/lost-quorum.ts') },
  'compose-releases': {
    setup: [install('postgresql-15', 'nginx-light', 'podman')],
    command: nodeScript('test/long/compose-releases/main.ts'),
  },
  undelete: { setup: [install('postgresql-15')], command: nodeScript('test/long/postgres/undelete.ts') },
  disaster: {
    setup: [install('postgresql-15')],
    command: nodeScript('test/long/disaster/main.ts'),
  },
  'released-tests': { setup: [install(...systemTestPackages)], command: nodeScript('test/long/released-tests/main.ts') },
  'surviving-disks': { command: nodeScript('test/long/disaster/surviving-disks.ts') },
  applications: {
    setup: [install('debootstrap', 'skopeo', 'wireguard-tools', 'git', 'openssh-client', 'curl', 'openssl')],
    command: nodeScript('test/long/applications/main.ts'),
  },
  ordinary: {
    setup: [install('debootstrap', 'docker-registry', 'skopeo', 'curl', 'openssl', 'openssh-client', 'git', 'patchelf')],
    command: nodeScript('test/long/ordinary/main.ts'),
  },
  years: {
    setup: [install('debootstrap', 'docker-registry', 'skopeo', 'curl', 'strace')],
    command: nodeScript('test/long/years/main.ts'),
  },
  aging: { setup: [install()], command: nodeScript('test/long/aging/main.ts') },
  'backup-year': { command: nodeScript('test/simulator/backups/main.ts') },
  s3: { command: nodeScript('test/long/s3/outages.ts') },
  vm: { setup: [install(...systemTestPackages)], command: nodeScript('test/long/vm/main.ts') },
  readme: { command: shell('readme') },
  selinux: { setup: [install(...systemTestPackages)], command: nodeScript('test/long/selinux/main.ts') },
  kernel: { command: shell('kernel') },
  'oldest-kernel': { command: shell('oldest-kernel') },
  anywhere: { command: shell('anywhere') },
  'host-programs': { setup: [install('patchelf')], command: nodeScript('test/long/host-programs/main.ts') },
  arm64: { command: shell('arm64') },
  package: { command: shell('package') },
  upgrade: { command: nodeScript('test/long/upgrade/main.ts') },
  chaos: { setup: [install('strace')], command: nodeScript('test/long/chaos/main.ts') },
  'service-faults': {
    setup: [install('nginx-light')],
    command: nodeScript('test/long/service-faults/main.ts'),
  },
  'ingress-addresses': {
    setup: [install(...systemTestPackages)],
    command: nodeScript('test/long/ingress-addresses/main.ts'),
  },
  'rented-servers': {
    setup: [install('debootstrap', 'docker-registry', 'skopeo', 'openssh-client', 'openssl', 'curl', 'wireguard-go')],
    command: nodeScript('test/long/rented-servers/main.ts'),
  },
  maintenance: {
    setup: [
      install('debootstrap', 'docker-registry', 'skopeo', 'openssh-client', 'openssl', 'curl', 'postgresql-15', 'nginx-light'),
    ],
    command: nodeScript('test/long/maintenance/main.ts'),
  },
  'ingress-oracle': { setup: [install('nginx-light')], command: nodeScript('test/long/ingress-oracle/main.ts') },
  'moving-in': { setup: [install(...systemTestPackages)], command: nodeScript('test/long/moving-in/main.ts') },
  'network-faults': { setup: [install('iptables', 'curl')], command: nodeScript('test/long/network-faults/main.ts') },
  firewalls: { setup: [install(...systemTestPackages)], command: nodeScript('test/long/firewalls/main.ts') },
  'network-managers': { command: shell('network-managers') },
  'log-shipper': { command: shell('log-shipper') },
  'random-objects': { command: nodeScript(randomMain) },
  'random-workloads': { command: nodeScript(randomMain, 'workloads') },
  'api-compare': { command: nodeScript('scripts/api-compare.ts') },
  differential: { setup: [install()], command: nodeScript('test/long/differential/main.ts') },
  controllers: { command: nodeScript('test/long/controllers/main.ts') },
};

/** The name of the long test whose directory is or contains `path`. */
export function longTestOf(path: string): string | undefined {
  return Object.keys(longTests).find((name) => `${path}/`.startsWith(`test/long/${name}/`));
}
