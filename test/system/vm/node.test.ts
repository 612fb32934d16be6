/** The single binary as a service on a minimal Debian 13, which support/vm.ts describes. Each test builds on those before. */
import { renameSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { ownBinary } from '../../support/single-binary.ts';
import { suite } from '../../support/uvu.ts';
import { Vm } from './support/vm.ts';

const test = suite('a node in a VM');
let vm: Vm;

/** A busy host can stall the VM, so requests are repeated. After one has timed out, the later ones are tried only once. */
function eventually(command: string): Promise<string> {
  return vm.check(`until output=$({ ${command}; } 2>/run/errors); do
      [ $SECONDS -lt 780 ] || touch /shared/timed-out
      [ ! -e /shared/timed-out ] || { echo "$output"; cat /run/errors; journalctl --unit kontiki --lines 40 --output cat; exit 1; }
      sleep 3
    done
    echo "$output"`);
}

const words = async (command: string) => (await eventually(command)).split(/\s+/);
const waitFor = (condition: string, objects: string) => eventually(`kubectl wait --timeout=60s --for=${condition} ${objects}`);
const fetchFrom = (pod: string, service = 'web') =>
  eventually(`kubectl exec ${pod} -- busybox timeout 30 busybox wget -q -O - http://${service}`);

test.before(async () => {
  vm = new Vm();
  writeImageArchive(join(vm.shared, 'image.tar'), busyboxImage('docker.io/library/busybox:1'));
  renameSync(await ownBinary(vm.shared), join(vm.shared, 'kontiki'));
});
test.after(() => vm.close());

test('without the memory controller, install names the kernel argument and installs nothing', async () => {
  await vm.boot('cgroup_disable=memory');
  const { status, output } = await vm.run('/shared/kontiki install');
  const files = await vm.check('find /etc/systemd/system /var/lib -name "kontiki*"');
  await vm.shutDown();

  assert.is.not(status, 0);
  assert.match(output, 'cgroup_enable=memory');
  assert.is(files, '');
});

test('the host has cgroup v2, AppArmor, swap, multipathd and fail2ban', async () => {
  await vm.boot();
  const facts = 'stat -f -c %T /sys/fs/cgroup; cat /sys/module/apparmor/parameters/enabled; swapon --noheadings --show=NAME';
  assert.equal(await words(facts), ['cgroup2fs', 'Y', '/dev/ubdb']);
  await eventually('systemctl is-active --quiet multipathd && fail2ban-client status sshd');
});

test('an installed node runs pods', async () => {
  await vm.check('/shared/kontiki install; mkdir -p ~/.kube');
  await eventually('kontiki kubeconfig >~/.kube/config');
  await waitFor('condition=Ready', 'node/vm');
  await eventually('kontiki image import /shared/image.tar');

  await eventually('kubectl apply --server-side --validate=false -f test/system/vm/support/workloads.yaml');
  await waitFor('condition=Ready', 'pod/client pod/node-agent pod/web-0');
});

test('a pod reaches a Service by its name', async () => {
  assert.is(await fetchFrom('client'), 'hello');
});

test("Services change after fail2ban's first ban, which writes a set with a newer nft", async () => {
  await vm.check('fail2ban-client set sshd banip 192.0.2.1');
  await eventually('nft list sets | grep 192.0.2.1');

  await eventually('kubectl get service later || kubectl expose pod web-0 --name later --port 80');
  assert.is(await fetchFrom('client', 'later'), 'hello');
});

test("a container's processes signal each other", async () => {
  assert.is(await eventually(`kubectl exec client -- sh -c 'sleep 1000 >&- 2>&- & kill $! && echo killed'`), 'killed');
});

test('a pod near its memory limit writes a large file to a local volume', async () => {
  const reason = 'jsonpath={.status.containerStatuses[0].state.terminated.reason}';
  assert.is(await eventually(`kubectl get pod writer -o ${reason} | grep .`), 'Completed');
});

test('a container keeps its devices and limits when systemd reloads', async () => {
  await vm.check('systemctl daemon-reload; systemctl daemon-reexec');

  const script = 'head -c 1 /dev/urandom >/dev/null && busybox mknod /dev/disk b 98 0 && ! head -c 1 /dev/disk 2>/dev/null';
  const output = await vm.check(`kubectl exec web-0 -- sh -c '${script} && cat /sys/fs/cgroup/memory.max'`);
  assert.is(Number(output), 64 * 2 ** 20);
});

test('a container has its limits, OOM score and AppArmor profile', async () => {
  const files = '/sys/fs/cgroup/{cpu.max,memory.max} /proc/{1,self}/oom_score_adj /proc/self/attr/current';
  const values = await words(`kubectl exec web-0 -- cat ${files}`);
  assert.equal(values.slice(0, 5), ['50000', '100000', String(64 * 2 ** 20), '-998', '-997']);
  assert.is(values.at(-1), '(enforce)');
});

test('a container above its memory limit is OOM-killed despite swap', async () => {
  const reason = 'jsonpath={.status.containerStatuses[0].state.terminated.reason}';
  assert.is(await eventually(`kubectl get pod greedy -o ${reason} | grep .`), 'OOMKilled');
});

test("an exec, a hook and a probe have their container's OOM score", async () => {
  assert.equal(await words('kubectl exec client -- cat /proc/{1,self}/oom_score_adj /hook /probe'), Array(4).fill('1000'));
});

test("a privileged container sees the host's cgroups, and others only their own", async () => {
  assert.is(await eventually('kubectl exec node-agent -- cat /proc/1/cgroup'), '0::/init.scope');
  assert.is(await eventually('kubectl exec client -- cat /proc/1/cgroup'), '0::/');
});

test("only a privileged container can open the host's console", async () => {
  const script = '[ -c /dev/host ] || busybox mknod /dev/host c 5 1 || exit; (: </dev/host) 2>&1 && echo opened; : </dev/ptmx';
  assert.match(await eventually(`kubectl exec client -- sh -c '${script}'`), 'Operation not permitted');
  assert.is(await eventually(`kubectl exec node-agent -- sh -c '${script}'`), 'opened');
});

test('nothing swaps', async () => {
  const cgroups = 'kontiki.service,kontiki/monitor,kontiki/pods,kontiki/pods/besteffort/*/*';
  assert.equal(await words(`sort -u /sys/fs/cgroup/{${cgroups}}/memory.swap.max`), ['0']);
});

test("the node's own processes go last", async () => {
  for (const program of ['agent[.]js', 'executor[.]pl', 'lease-guard[.]pl', 'dns[.]js']) {
    assert.is(await eventually(`cat /proc/$(pgrep --oldest --full '${program}')/oom_score_adj`), '-999', program);
  }
  assert.is(await vm.check("pgrep --count --full 'lease-guard[.]pl'"), '1');

  const protectedBytes = await words('cat /sys/fs/cgroup/{kontiki.service,kontiki,kontiki/monitor}/memory.low');
  assert.equal(
    protectedBytes.map((bytes) => Number(bytes) / 2 ** 20),
    [512, 256, 256],
  );
});

test('the kernel has the settings of a Kubernetes node', async () => {
  const names = 'vm.overcommit_memory kernel.panic kernel.panic_on_oops net.netfilter.nf_conntrack_max';
  assert.equal(await words(`sysctl --values ${names}`), ['1', '10', '1', '131072']);
});

test('an exec that takes all memory gets no other pod killed', async () => {
  const bystander = "pgrep --full 'busybox dd.*bs=4M'";
  const before = await vm.check(bystander);

  // A lower limit for all pods stands in for a full node.
  await vm.check('echo 96M >/sys/fs/cgroup/kontiki/pods/memory.max');
  await eventually(`kubectl exec client -- busybox dd if=/dev/zero of=/dev/null bs=200M count=1
    grep '^oom_kill [1-9]' /sys/fs/cgroup/kontiki/pods/besteffort/memory.events`);

  assert.is(await vm.check(bystander), before);
});

test('after a reboot the Service answers again', async () => {
  await vm.shutDown();
  await vm.boot();
  await eventually('pgrep --full "^busybox httpd"');
  assert.is(await fetchFrom('web-0'), 'hello');
});

test.run();
