/** The single binary on Debian 13 with its SELinux policy in enforcing mode. Each test builds on those before. */
import { copyFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { ownBinary } from '../../support/single-binary.ts';
import { test } from '../../support/uvu.ts';
import { Vm } from '../../system/vm/support/vm.ts';

const vm = new Vm(['selinux-policy-default', 'selinux-utils', 'policycoreutils', 'auditd']);
const attemptsMax = 60;

/** Runs a script in the domain of an administrator who has logged in. */
function asAdministrator(script: string): Promise<string> {
  writeFileSync(join(vm.shared, 'login'), script);
  return vm.check('runcon unconfined_u:unconfined_r:unconfined_t:s0-s0:c0.c1023 bash -e /shared/login');
}

const eventually = (command: string) =>
  asAdministrator(`for attempt in $(seq ${attemptsMax}); do { ${command}; } >/run/output 2>&1 && exec cat /run/output; sleep 3; done
    cat /run/output; kubectl describe pods; grep -a 'denied.*permissive=0' /var/log/audit/audit.log | tail; exit 1`);

const page = () => eventually('kubectl exec web -- busybox timeout 30 wget -q -O - http://web');

/** Returns the pod's phase and message, once it has ended. It writes to the volume. */
async function outcomeOf(name: string, securityContext: object): Promise<string> {
  const volumeMounts = [{ name: 'data', mountPath: '/data' }];
  const containers = [{ name: 'main', image: 'busybox:1', command: ['touch', `/data/${name}`], securityContext, volumeMounts }];
  const spec = { restartPolicy: 'Never', containers, volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] };
  writeFileSync(join(vm.shared, 'pod.json'), JSON.stringify({ apiVersion: 'v1', kind: 'Pod', metadata: { name }, spec }));

  await eventually('kubectl apply -f /shared/pod.json');
  return eventually(`kubectl get pod ${name} -o 'jsonpath={.status.phase} {.status.message}' | grep -E '^(Succeeded|Failed)'`);
}

test.before(async () => {
  writeImageArchive(join(vm.shared, 'image.tar'), busyboxImage('docker.io/library/busybox:1'));
  renameSync(await ownBinary(vm.shared), join(vm.shared, 'kontiki'));
  copyFileSync(join(import.meta.dirname, 'pods.yaml'), join(vm.shared, 'pods.yaml'));

  await vm.boot('lsm=selinux', 'enforcing=0');
  await vm.check('restorecon -RFx /');
  await vm.shutDown();
  await vm.boot('lsm=selinux', 'enforcing=1');
});
test.after(() => vm.close());

test('a binary that was moved from the home directory is installed with the label of a program', async () => {
  await asAdministrator('cp /shared/kontiki ~; mv ~/kontiki /usr/local/bin; kontiki install');

  assert.is(await vm.check('getenforce'), 'Enforcing');
  assert.match(await vm.check('stat -c %C /usr/local/bin/kontiki'), ':bin_t:');
});

test('a pod serves from its volume, through a Service', async () => {
  await eventually('mkdir -p ~/.kube; kontiki kubeconfig >~/.kube/config && kontiki image import /shared/image.tar');
  await eventually('kubectl apply -f /shared/pods.yaml');

  assert.is(await page(), 'hello');
});

test('a pod that asks for a confined label is rejected, with the field', async () => {
  assert.match(await outcomeOf('confined', { seLinuxOptions: { level: 's0:c1,c2' } }), /^Failed .*seLinuxOptions/);
});

test('the containers of node agents run', async () => {
  assert.is(await outcomeOf('privileged', { privileged: true, seLinuxOptions: { level: 's0:c1,c2' } }), 'Succeeded');
  assert.is(await outcomeOf('unconfined', { seLinuxOptions: { type: 'spc_t' } }), 'Succeeded');
});

test('after a reboot the pod has its data', async () => {
  await vm.shutDown();
  await vm.boot('lsm=selinux', 'enforcing=1');

  assert.is(await page(), 'hello\nhello');
});

test.run();
