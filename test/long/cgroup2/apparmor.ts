/** Debian's kernel has AppArmor on: what containers may do under the default profile, and what only without it. */
import { execFileSync } from 'node:child_process';
import * as assert from 'uvu/assert';
import { profileText } from '../../../src/agent/runtime/apparmor.ts';
import type { Container, Pod } from '../../../src/machinery/kinds/types.ts';
import { pods } from '../../../src/machinery/resources/resources.ts';
import { type AgentLab, image, until } from '../../system/agent/support/agent-lab.ts';

const confined = 'kontiki-default (enforce)';
const port = 8080;
/** A server and its parent shell, which stops it on SIGTERM. */
const server = `trap 'kill $! && exit 7' TERM; echo page > /tmp/index.html; httpd -f -p 127.0.0.1:${port} -h /tmp & wait`;

const idle = "trap 'exit 0' TERM; sleep 1000 & wait";

/** A container with an added capability, and a writable directory at the path of the host's settings. */
const container = (name: string, script: string, securityContext: Container['securityContext'] = {}): Container => ({
  name,
  image,
  command: ['sh', '-c', script],
  securityContext: { capabilities: { add: ['SYS_ADMIN'] }, ...securityContext },
  volumeMounts: [{ name: 'settings', mountPath: '/sys/module' }],
});

const attempts = {
  'see the first process': 'readlink /proc/1/exe',
  'make a user namespace': 'busybox unshare -r true',
  'write a setting': 'echo 1 > /sys/module/setting',
  'append to a setting': 'echo 1 >> /sys/module/setting',
  mount: 'mount -t tmpfs none /mnt',
};

export async function confinesContainers(lab: AgentLab): Promise<void> {
  const probes = {
    startupProbe: {
      exec: { command: ['wget', '-q', '-O', '-', `http://127.0.0.1:${port}/`] },
      periodSeconds: 1,
      timeoutSeconds: 60,
      failureThreshold: 300,
    },
    readinessProbe: { httpGet: { host: '127.0.0.1', port }, periodSeconds: 1 },
  };
  // As AppArmor's tools do with unknown profiles. The agent reloads it.
  execFileSync('apparmor_parser', ['--quiet', '--remove'], { input: profileText });
  await lab.createPod('confined', {
    hostNetwork: true,
    initContainers: [
      container('restricted', `grep '${confined}' /proc/self/attr/current`, {
        allowPrivilegeEscalation: false,
        capabilities: {},
      }),
    ],
    containers: [
      { ...container('main', server), ...probes },
      container('open', idle, { appArmorProfile: { type: 'Unconfined' } }),
      container('privileged', idle, { privileged: true, capabilities: {} }),
    ],
    volumes: [{ name: 'settings', emptyDir: {} }],
  });
  await lab.running('confined');
  const script = Object.entries(attempts).map(([name, command]) => `(${command}) > /dev/null 2>&1 && echo '${name}'`);
  const can = (name: string) =>
    lab.shell('confined', ['cat /proc/self/attr/current /proc/1/attr/current', 'mkdir -p /mnt', ...script].join('\n'), name);
  const all = Object.keys(attempts);
  assert.equal((await can('main')).trim().split('\n'), [confined, confined, ...all.slice(0, 2)]);
  assert.equal((await can('open')).trim().split('\n'), ['unconfined', 'unconfined', ...all]);
  assert.equal((await can('privileged')).trim().split('\n'), ['unconfined', 'unconfined', ...all]);
  await lab.deletePod('confined', 300);
  await until('it has ended', async () => (await lab.api.list(pods)).items.every(({ metadata }) => metadata.name !== 'confined'));
  const last = lab.nodeClient.statusWrites.findLast(({ metadata }) => metadata.name === 'confined') as Pod;
  const ended = last.status?.containerStatuses?.find(({ name }) => name === 'main');
  assert.is(ended?.state?.terminated?.exitCode, 7, 'its shell has ended the server');
}
