/** The long tests, which belong to neither tier: `npm run test:long -- NAME`. docs/contributing/testing.md describes each. */
import { type Command, install, nodeScript } from './steps.ts';

export interface LongTest {
  setup?: Command[];
  /** Gets the arguments after the name. */
  command: Command;
  /** A directory that holds only this test, and so is no suite of a tier. */
  directory?: string;
  /** Runs the *.test.ts files at the top of its directory. */
  runsTestFiles?: true;
}

const build = nodeScript('scripts/build.ts');
const shell = (name: string): Command => ['bash', `scripts/test-${name}.sh`];
const randomMain = 'test/unit/controllers/random/main.ts';

export const longTests: Record<string, LongTest> = {
  crash: { setup: [install()], command: nodeScript('test/system/agent/crash.ts') },
  'volume-crashes': { command: shell('volume-crashes') },
  cgroup2: { command: shell('cgroup2'), directory: 'test/system/cgroup2' },
  postgres: {
    setup: [install('postgresql-15', 'strace'), build],
    command: nodeScript('test/system/postgres/main.ts'),
    directory: 'test/system/postgres',
  },
  'lost-quorum': { setup: [install('postgresql-15', 'curl'), build], command: nodeScript('test/system/postgres/lost-quorum.ts') },
  undelete: { setup: [install('postgresql-15'), build], command: nodeScript('test/system/postgres/undelete.ts') },
  disaster: {
    setup: [install('postgresql-15'), build],
    command: nodeScript('test/system/disaster/main.ts'),
    directory: 'test/system/disaster',
  },
  applications: {
    setup: [install('debootstrap', 'skopeo', 'wireguard-tools', 'git', 'openssh-client', 'curl', 'openssl'), build],
    command: nodeScript('test/system/applications/main.ts'),
    directory: 'test/system/applications',
  },
  years: {
    setup: [install('debootstrap', 'docker-registry', 'skopeo', 'curl', 'strace'), build],
    command: nodeScript('test/system/years/main.ts'),
  },
  s3: { command: shell('s3'), directory: 'test/system/s3' },
  kernel: { command: shell('kernel'), directory: 'test/system/kernel', runsTestFiles: true },
  'oldest-kernel': { command: shell('oldest-kernel'), directory: 'test/system/oldest-kernel' },
  anywhere: { command: shell('anywhere'), directory: 'test/system/anywhere' },
  arm64: { command: shell('arm64'), directory: 'test/system/arm64' },
  package: { command: shell('package'), directory: 'test/system/package' },
  upgrade: { setup: [install('socat')], command: nodeScript('test/system/released/main.ts') },
  chaos: { setup: [install()], command: nodeScript('test/system/chaos/main.ts') },
  'service-faults': {
    setup: [install('nginx-light')],
    command: nodeScript('test/system/service-faults/main.ts'),
    directory: 'test/system/service-faults',
  },
  'network-faults': { setup: [install('iptables', 'curl'), build], command: nodeScript('test/system/network-probe/main.ts') },
  'network-managers': { command: shell('network-managers'), directory: 'test/system/network-managers' },
  'random-objects': { setup: [build], command: nodeScript(randomMain) },
  'random-workloads': { setup: [build], command: nodeScript(randomMain, 'workloads') },
  'api-compare': { setup: [build], command: nodeScript('scripts/api-compare.ts') },
  differential: { setup: [build], command: nodeScript('test/system/differential/main.ts') },
};

/** The name of the long test whose directory is or contains `path`. */
export function longTestOf(path: string): string | undefined {
  return Object.entries(longTests).find(([, { directory }]) => directory && `${path}/`.startsWith(`${directory}/`))?.[0];
}
