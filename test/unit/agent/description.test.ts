/** From pod spec to runtime configuration: commands, variables, users, capabilities, resources, links. */

import * as assert from 'uvu/assert';
import { isAgentError } from '../../../src/agent/errors.ts';
import { Ledger } from '../../../src/agent/pod-facts/ledger.ts';
import { containerCgroupLimits, oomScoreAdjust, podCgroupLimits, podRequests } from '../../../src/agent/pod-facts/needs.ts';
import { resolveUser, type UserFiles, type UserRequest } from '../../../src/agent/pod-facts/user.ts';
import { admit } from '../../../src/agent/pods/admission/admission.ts';
import { logTail } from '../../../src/agent/pods/containers/linux/termination-message.ts';
import { pullCredentials } from '../../../src/agent/pods/containers/pull-secrets.ts';
import { hostsText, kernelHostnameOf } from '../../../src/agent/pods/pod-files.ts';
import { serviceLinks } from '../../../src/agent/pods/service-links.ts';
import { signalNumber } from '../../../src/agent/pods/stop.ts';
import { capabilitiesOfMask, containerCapabilities } from '../../../src/agent/runtime/capabilities.ts';
import { containerCommand } from '../../../src/agent/runtime/command.ts';
import { expandVariables } from '../../../src/agent/runtime/expand.ts';
import { parseSyncLine } from '../../../src/agent/runtime/monitors.ts';
import { buildSpec, execProcess, type SpecInput } from '../../../src/agent/runtime/spec.ts';
import { parseReference } from '../../../src/images/reference.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import type { Container, Pod, PodSpec, Secret, Service } from '../../../src/machinery/kinds/types.ts';
import { resolverOf } from '../../../src/network/dns/pod-resolver.ts';
import { HostPorts } from '../../../src/network/ports/host-ports.ts';
import { test } from '../../support/uvu.ts';

const image = { entrypoint: ['entry'], cmd: ['cmd'], env: [], workingDir: '', user: '', stopSignal: '' };
const every = new Set(capabilitiesOfMask('1ffffffffff'));

test('command and args meet entrypoint and cmd in four ways', () => {
  const line = (container: Partial<Container>) => containerCommand(container as Container, image, new Map([['A', 'x']]));
  assert.equal(line({}), ['entry', 'cmd']);
  assert.equal(line({ command: ['c'] }), ['c']);
  assert.equal(line({ args: ['$(A)'] }), ['entry', 'x']);
  assert.equal(line({ command: ['c'], args: ['a'] }), ['c', 'a']);
  assert.throws(() => containerCommand({}, { ...image, entrypoint: [], cmd: [] }, new Map()), /no command specified/);
  assert.equal(containerCommand({}, { ...image, entrypoint: [''], cmd: ['run'] }, new Map()), ['run']);
});

test('variables are expanded, escaped and left alone as documented', () => {
  const known = new Map([['A', '1'], ['B', '$(A)']]); // biome-ignore format: one line reads better
  const expand = (text: string) => expandVariables(text, known);
  assert.is(expand('$(A)-$(B)-$(C)'), '1-$(A)-$(C)');
  assert.is(expand('$$(A) $$$(A)'), '$(A) $1');
  assert.is(expand('$A $ $( $(A'), '$A $ $( $(A');
});

test('users are found by name or number, and root is refused when it must be', () => {
  const request: UserRequest & UserFiles = {
    imageUser: '',
    image: 'i',
    container: 'c',
    podLabel: 'p',
    supplementalGroups: [],
    strictGroups: false,
    passwd: 'root:x:0:0::/:/bin/sh\nweb:x:33:44::/:/bin/sh\n',
    group: 'root:x:0:\nlog:x:5:web\nextra:x:6:\n',
  };
  assert.equal(resolveUser(request), { uid: 0, gid: 0, additionalGids: [0] });
  assert.equal(resolveUser({ ...request, imageUser: 'web' }), { uid: 33, gid: 44, additionalGids: [5, 44] });
  assert.equal(resolveUser({ ...request, imageUser: 'web:extra' }), { uid: 33, gid: 6, additionalGids: [5, 6] });
  assert.equal(resolveUser({ ...request, imageUser: 'web', runAsUser: 1000 }), { uid: 1000, gid: 0, additionalGids: [0] });
  assert.throws(() => resolveUser({ ...request, imageUser: 'nobody' }), /unable to find user nobody/);
  assert.throws(() => resolveUser({ ...request, runAsNonRoot: true }), /image will run as root \(pod: "p", container: c\)/);
  assert.throws(() => resolveUser({ ...request, runAsNonRoot: true, imageUser: 'web' }), /non-numeric user \(web\)/);
  assert.throws(() => resolveUser({ ...request, runAsNonRoot: true, runAsUser: 0 }), /runAsUser breaks non-root policy/);
  assert.is(resolveUser({ ...request, runAsNonRoot: true, imageUser: '33' }).uid, 33);
});

test("capabilities are added, dropped, and never exceed the host's", () => {
  const of = (add: string[], drop: string[], privileged = false) => containerCapabilities({ add, drop, privileged }, every);
  assert.ok(of([], []).includes('CAP_CHOWN'));
  assert.not.ok(of([], []).includes('CAP_SYS_ADMIN'));
  assert.equal(of(['NET_ADMIN'], ['ALL']), ['CAP_NET_ADMIN']);
  assert.not.ok(of(['ALL'], ['CAP_SYS_ADMIN']).includes('CAP_SYS_ADMIN'));
  assert.is(of([], [], true).length, 41);
  const poor = new Set([...every].filter((name) => name !== 'CAP_SYS_RESOURCE'));
  assert.not.ok(containerCapabilities({ add: [], drop: [], privileged: true }, poor).includes('CAP_SYS_RESOURCE'));
});

const specInput = (container: Partial<Container>, spec: Partial<PodSpec> = {}): SpecInput => ({
  pod: { metadata: { name: 'p', uid: 'u', namespace: 'n' }, spec: { containers: [], ...spec } } as unknown as Pod,
  container: { name: 'c', ...container } as Container,
  rootfs: '/root',
  args: ['a'],
  env: new Map([['A', '1']]),
  cwd: '',
  user: { uid: 0, gid: 0, additionalGids: [] },
  namespaces: { net: '/ns/net', ipc: '/ns/ipc', uts: '/ns/uts' },
  mounts: [],
  limits: { cpuShares: 512, cpuQuotaMicros: 50_000, memoryLimitBytes: 1024, pidsLimit: 10 },
  cgroupsPath: '/pods/x',
  cgroupVersion: 2,
  hugePages: ['hugepages-2Mi', 'hugepages-1Gi'],
  oomScoreAdj: -997,
  bounding: every,
  hostDevices: [],
  selinux: true,
});

test('in a user namespace, the ping range that the kernel would refuse is left out', () => {
  for (const mapped of [{ firstUserId: 65_536 }, { nodeInUserNamespace: true }]) {
    assert.equal(buildSpec({ ...specInput({}), ...mapped }).linux.sysctl, { 'net.ipv4.ip_unprivileged_port_start': '0' });
  }
});

test('where containerd and Docker differ, only Compose services follow Docker', () => {
  const follows = (labels: Record<string, string>) => {
    const specOf = (securityContext: Container['securityContext']) => {
      const input = specInput({ securityContext });
      input.pod.metadata.labels = labels;
      return buildSpec(input);
    };
    const namespaces = specOf({ privileged: true }).linux.namespaces as { type: string }[];
    const { bounding } = specOf({ capabilities: { add: ['BPF'], drop: ['BPF'] } }).process.capabilities;
    return { hidesCgroups: namespaces.some(({ type }) => type === 'cgroup'), addWins: bounding.includes('CAP_BPF') };
  };

  assert.equal(follows({}), { hidesCgroups: false, addWins: false });
  assert.equal(follows({ 'kontiki.io/compose-service': 'web' }), { hidesCgroups: true, addWins: true });
});

test('the runtime gets limits, namespaces, masks and privileges', () => {
  const spec = buildSpec(specInput({ securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true } }));
  const linux = spec.linux as {
    namespaces: { type: string; path?: string }[];
    resources: Record<string, unknown>;
    maskedPaths?: string[];
  };
  assert.equal(
    linux.namespaces.map(({ type }) => type),
    ['mount', 'cgroup', 'pid', 'network', 'ipc', 'uts'],
  );
  assert.equal(linux.resources.cpu, { shares: 512, quota: 50_000, period: 100_000 });
  assert.equal(linux.resources.memory, { limit: 1024, swap: 1024 });
  assert.equal(linux.resources.pids, { limit: 10 });
  assert.equal(
    spec.linux.sysctl,
    { 'net.ipv4.ip_unprivileged_port_start': '0', 'net.ipv4.ping_group_range': '0 2147483647' },
    'any user may serve port 80 and ping',
  );
  assert.equal(buildSpec(specInput({}, { hostNetwork: true })).linux.sysctl, {}, 'but not of the host');
  assert.equal(linux.resources.unified, { 'memory.oom.group': '1' });
  const paged = buildSpec(specInput({ resources: { limits: { 'hugepages-2Mi': '4Mi' } } })).linux.resources;
  assert.equal((paged as Record<string, unknown>).hugepageLimits, [
    { pageSize: '2MB', limit: 4 * 2 ** 20 },
    { pageSize: '1GB', limit: 0 },
  ]);
  const old = buildSpec({ ...specInput({}), cgroupVersion: 1 }).linux.resources as Record<string, unknown>;
  assert.is(old.unified, undefined, 'runtimes refuse it on version 1');
  assert.ok(linux.maskedPaths?.includes('/proc/kcore'));
  assert.ok(spec.root.readonly && spec.process.noNewPrivileges);
  assert.is(spec.process.oomScoreAdj, -997);
  assert.is(spec.process.cwd, '/');
  const open = buildSpec(specInput({ securityContext: { privileged: true } }, { hostPID: true }));
  assert.is(open.linux.maskedPaths, undefined);
  const unmasked = buildSpec(specInput({ securityContext: { procMount: 'Unmasked' } })).linux;
  assert.equal([unmasked.maskedPaths, unmasked.readonlyPaths], [undefined, undefined]);
  assert.not.ok((open.linux.namespaces as { type: string }[]).some(({ type }) => type === 'pid'));
});

test('containers may use tunnels besides what the runtime allows by itself, and only privileged ones every device', () => {
  const allowed = (privileged: boolean) => {
    const { devices } = buildSpec(specInput({ securityContext: { privileged } })).linux.resources as { devices: object[] };
    return devices;
  };
  const tunnels = { allow: true, type: 'c', major: 10, minor: 200, access: 'rwm' };
  assert.equal(allowed(false), [{ allow: false, access: 'rwm' }, tunnels]);
  assert.equal(allowed(true)[0], { allow: true, access: 'rwm' });
});

test('profiles of the kernel are those of the container, else of the pod', () => {
  const profile = (name: string) => ({ appArmorProfile: { type: 'Localhost', localhostProfile: name } });
  const ofPod = { securityContext: { ...profile('pod'), seLinuxOptions: { level: 's0:c1' } } };
  const labels = (container: Partial<Container>) => {
    const { apparmorProfile, selinuxLabel } = buildSpec(specInput(container, ofPod)).process;
    return [apparmorProfile, selinuxLabel];
  };
  assert.equal(labels({}), ['pod', 'system_u:system_r:container_t:s0:c1']);
  const own = { ...profile('own'), seLinuxOptions: { type: 'own_t' } };
  assert.equal(labels({ securityContext: own }), ['own', 'system_u:system_r:own_t:s0']);
  const off = buildSpec({ ...specInput({ securityContext: own }, ofPod), selinux: false }).process;
  assert.is(off.selinuxLabel, undefined, 'where SELinux is off nobody knows labels');
});

test('containers get the default AppArmor profile, unless they are privileged or override it', () => {
  const profile = (own: Container['securityContext'], ofPod: PodSpec['securityContext'] = {}) => {
    const input = specInput({ securityContext: own }, { securityContext: ofPod });
    return buildSpec({ ...input, defaultAppArmorProfile: 'default' }).process.apparmorProfile;
  };
  const appArmorProfile = (type: string) => ({
    appArmorProfile: { type, ...(type === 'Localhost' && { localhostProfile: 'own' }) },
  });
  assert.equal([profile({}), profile(appArmorProfile('RuntimeDefault'), appArmorProfile('Unconfined'))], ['default', 'default']);
  assert.equal([profile(appArmorProfile('Unconfined')), profile({}, appArmorProfile('Unconfined'))], [undefined, undefined]);
  assert.equal(
    [profile({ privileged: true }), profile({ privileged: true, ...appArmorProfile('RuntimeDefault') })],
    [undefined, undefined],
  );
  assert.is(profile({ privileged: true, ...appArmorProfile('Localhost') }), 'own', 'as containerd does');
  const annotated = (value: string) => {
    const input = { ...specInput({ name: 'c' }), defaultAppArmorProfile: 'default' };
    const annotations = { 'container.apparmor.security.beta.kubernetes.io/c': value };
    const pod = { ...input.pod, metadata: { ...input.pod.metadata, annotations } };
    return buildSpec({ ...input, pod }).process.apparmorProfile;
  };
  assert.equal(['unconfined', 'runtime/default', 'localhost/own'].map(annotated), [undefined, 'default', 'own']);

  // Pod Security admits all of these as Localhost profiles.
  assert.is(annotated('localhost/mostly-unconfined'), 'mostly-unconfined');
  for (const name of ['', 'unconfined', 'unconfined\0x', ':root:unconfined']) {
    assert.throws(() => annotated(`localhost/${name}`), /names no AppArmor profile/, name);
    assert.throws(() => profile({ appArmorProfile: { type: 'Localhost', localhostProfile: name } }), /names no AppArmor profile/);
  }
});

test('a container that asks for the default AppArmor profile does not run without it', () => {
  const confined = { appArmorProfile: { type: 'RuntimeDefault' } };
  const profile = (own: Container['securityContext'], ofPod: PodSpec['securityContext'] = {}) =>
    buildSpec(specInput({ securityContext: own }, { securityContext: ofPod })).process.apparmorProfile;
  const isRefusal = (error: unknown) => isAgentError(error, 'ContainerConfig');

  assert.throws(() => profile(confined), isRefusal);
  assert.throws(() => profile({}, confined), isRefusal);
  assert.equal([profile({}), profile({ privileged: true }, confined)], [undefined, undefined]);
});

test('a command with a TTY gets a default terminal type, unless the container sets one', () => {
  const env = (own: [string, string][]) =>
    execProcess(buildSpec({ ...specInput({}), env: new Map(own) }), ['sh'], true).env.filter((line) => line.startsWith('TERM'));
  assert.equal([env([]), env([['TERM', 'vt100']])], [['TERM=xterm'], ['TERM=vt100']]);
});

test('a host name is as long as the kernel takes it, and one that may not be cut is refused', () => {
  const named = (name: string, spec: Partial<PodSpec> = {}) =>
    kernelHostnameOf({ metadata: { name, namespace: 'ns' }, spec: { containers: [], ...spec } } as unknown as Pod, 'node-1');
  assert.is(named(`${'x'.repeat(61)}--${'y'.repeat(9)}`), 'x'.repeat(61));
  assert.is(named('web', { hostNetwork: true }), 'node-1');
  assert.is(named('web', { subdomain: 'sub', setHostnameAsFQDN: true }), 'web.sub.ns.svc.cluster.local');
  assert.is(named('web', { hostname: 'other', subdomain: 'sub', hostnameOverride: 'db.example.com' }), 'db.example.com');
  const name = 'x'.repeat(50);
  assert.throws(
    () => named(name, { subdomain: 'sub', setHostnameAsFQDN: true }),
    new RegExp(
      `FQDN ${name}\\.sub\\.ns\\.svc\\.cluster\\.local is too long \\(64 characters is the max, 75 characters requested\\)`,
    ),
  );
});

test('what this node is not permitted to do is skipped, without failing', () => {
  const input = { ...specInput({}), bounding: new Set(['CAP_CHOWN']) };
  const { process } = buildSpec(input);
  assert.is(process.oomScoreAdj, undefined);
  assert.equal(process.capabilities.bounding, ['CAP_CHOWN']);
});

test('a user other than root holds no capability of its own', () => {
  const { process } = buildSpec({ ...specInput({}), user: { uid: 7, gid: 0, additionalGids: [] } });
  assert.equal(process.capabilities.effective, []);
  assert.ok(process.capabilities.bounding.length > 0);
});

test('a pod needs the larger of its init containers and the sum of the others', () => {
  const container = (cpu: string, memory: string, more = {}) => ({
    name: 'x',
    resources: { requests: { cpu, memory } },
    ...more,
  });
  const spec = {
    initContainers: [container('3', '10Mi'), container('100m', '5Mi', { restartPolicy: 'Always' })],
    containers: [container('1', '30Mi'), container('500m', '40Mi')],
  } as PodSpec;
  assert.equal(podRequests(spec), { cpuMilli: 3000, memoryBytes: 75 * 1024 ** 2, ephemeralStorageBytes: 0 });
  assert.is(podCgroupLimits(spec, 100).memoryLimitBytes, undefined);
  const limited = { name: 'x', resources: { limits: { cpu: '250m', memory: '1Mi' } } } as unknown as Container;
  assert.equal(containerCgroupLimits(limited, { containers: [] }), {
    cpuShares: 256,
    cpuQuotaMicros: 25_000,
    memoryLimitBytes: 1024 ** 2,
  });
});

test('the kernel kills those first that asked for the least memory, and no sidecar before those it serves', () => {
  const asks = (memory: string, more: object = {}) => ({ name: 'c', resources: { requests: { memory } }, ...more }) as Container;
  const score = (qos: string, container: Container, more: Partial<PodSpec> = {}) =>
    oomScoreAdjust(qos, { containers: [asks('2Gi'), asks('1Gi')], ...more } as PodSpec, container, 4 * 2 ** 30);
  assert.equal([score('Guaranteed', asks('1')), score('BestEffort', asks('0'))], [-997, 1000]);
  assert.equal(
    ['0', '1Gi', '4Gi'].map((memory) => score('Burstable', asks(memory))),
    [999, 750, 3],
  );
  const sidecar = asks('1Mi', { name: 'side', restartPolicy: 'Always' });
  assert.is(score('Burstable', sidecar, { initContainers: [sidecar] }), 750);
  assert.is(score('Burstable', asks('0'), { priorityClassName: 'system-node-critical' }), -997);
});

test('the ledger holds reservations until they are released', () => {
  const ledger = new Ledger({ cpuMilli: 1000, memoryBytes: 100, ephemeralStorageBytes: 100, pods: 2 });
  const pod = (uid: string, cpu: string) =>
    ({ metadata: { name: uid, uid }, spec: { containers: [{ name: 'c', resources: { requests: { cpu } } }] } }) as unknown as Pod;
  const node = { metadata: { name: 'n' } };
  const hostPorts = new HostPorts({ setHostPorts: async () => {} }, systemClock);
  const host = { node, ledger, hostPorts };
  assert.is(admit(pod('a', '600m'), host), undefined);
  assert.is(admit(pod('a', '600m'), host), undefined);
  assert.equal(admit(pod('b', '500m'), host), {
    reason: 'OutOfcpu',
    message: "Node didn't have enough resource: cpu, requested: 500, used: 600, capacity: 1000",
    shortage: { resource: 'cpu', requested: 500, used: 600, capacity: 1000 },
  });
  assert.is(admit(pod('c', '400m'), host), undefined);
  assert.is(admit(pod('d', '0'), host)?.reason, 'OutOfpods');
  ledger.release('a');
  assert.is(admit(pod('d', '0'), host), undefined);
});

test('pull secrets are chosen by registry and path', () => {
  const secret = (auths: unknown) =>
    ({ data: { '.dockerconfigjson': Buffer.from(JSON.stringify({ auths })).toString('base64') } }) as unknown as Secret;
  const hub = secret({ 'https://index.docker.io/v1/': { auth: Buffer.from('me:p:w').toString('base64') } });
  const own = secret({ 'r.example:5000': { username: 'u', password: 'v' } });
  const later = secret({
    'r.example:5000': { username: 'late', password: 'x' },
    'r.example:5000/team': { username: 'team', password: 'x' },
    '*.wild.example': { username: 'wild', password: 'x' },
    'empty.example': {},
  });
  const found = (image: string) => Object.fromEntries(pullCredentials([undefined, own, hub, later], parseReference(image)));
  const ofHub = [{ username: 'me', password: 'p:w' }];
  const users = (image: string) => found(image)[parseReference(image).domain]?.map(({ username }) => username);
  assert.equal(found('nginx')['docker.io'], ofHub);
  assert.equal(users('r.example:5000/app'), ['u', 'late']);
  assert.equal(users('r.example:5000/team/app'), ['team', 'u', 'late'], 'the nearest first');
  assert.equal(users('r.example:5000/teams/app'), ['u', 'late']);
  assert.equal(users('eu.wild.example/app'), ['wild']);
  assert.equal([users('wild.example/app'), users('a.b.wild.example/app')], [undefined, undefined]);
});

test('in pull secrets, legacy ones too, auth overrides user and password; all empty means anonymous', () => {
  const base64 = (text: string) => Buffer.from(text).toString('base64');
  const entries = {
    'written.example': { username: '', password: '', auth: base64('me:secret') },
    'older.example': { username: 'before', password: 'x', auth: base64('me:secret') },
    'nobody.example': { username: '', password: '' },
    'empty.example': { auth: base64(':') },
    'null.example': null,
  };
  const current = { data: { '.dockerconfigjson': base64(JSON.stringify({ auths: entries })) } };
  const old = { data: { '.dockercfg': base64(JSON.stringify(entries)) } };
  for (const secret of [current, old] as unknown as Secret[]) {
    const found = Object.fromEntries(pullCredentials([secret], parseReference('written.example/app')));
    const me = [{ username: 'me', password: 'secret' }];
    assert.equal(found, { 'written.example': me, 'older.example': me });
  }
});

test('service links name the services of the namespace and the API', () => {
  const service = (namespace: string, name: string, clusterIP: string) =>
    ({
      metadata: { namespace, name },
      spec: { clusterIP, ports: [{ name: 'http', port: 80, protocol: 'TCP' }] },
    }) as unknown as Service;
  const all = [
    service('default', 'kubernetes', '10.0.0.1'),
    service('ns', 'my-web', '10.0.0.2'),
    service('ns', 'headless', 'None'),
    service('other', 'x', '10.0.0.3'),
  ];
  const links = serviceLinks(all, 'ns', true);
  assert.is(links.get('KUBERNETES_SERVICE_HOST'), '10.0.0.1');
  assert.is(links.get('MY_WEB_SERVICE_PORT_HTTP'), '80');
  assert.is(links.get('MY_WEB_PORT_80_TCP'), 'tcp://10.0.0.2:80');
  assert.not.ok([...links.keys()].some((name) => name.startsWith('HEADLESS') || name.startsWith('X_')));
  assert.is(serviceLinks(all, 'ns', false).get('MY_WEB_SERVICE_HOST'), undefined);
});

const podOf = (spec: Partial<PodSpec>) =>
  ({ metadata: { name: 'p', namespace: 'ns', uid: 'u' }, spec: { containers: [], ...spec } }) as unknown as Pod;

const fileWith = (text: string) => ({ path: '/etc/resolv.conf', text });

test("the resolver configuration comes from the host, the cluster or neither, plus the pod's additions", () => {
  const node = 'search old\nnameserver 1.1.1.1\nsearch lan\noptions ndots:1 rotate\n';
  const ofNode = 'nameserver 1.1.1.1\nsearch lan\noptions ndots:1 rotate\n';
  const text = (spec: Partial<PodSpec>, clusterDns: string[] = []) => resolverOf(podOf(spec), fileWith(node), clusterDns).text;
  assert.is(text({ dnsPolicy: 'Default' }, ['10.43.0.10']), ofNode);
  const dnsConfig = {
    nameservers: ['2.2.2.2'],
    searches: ['lan', 'wan'],
    options: [{ name: 'ndots', value: '5' }, { name: 'x' }],
  };
  const added = 'nameserver 1.1.1.1\nnameserver 2.2.2.2\nsearch lan wan\noptions ndots:5 rotate x\n';
  assert.is(text({ dnsPolicy: 'Default', dnsConfig }), added);
  assert.is(text({ dnsPolicy: 'None', dnsConfig }), 'nameserver 2.2.2.2\nsearch lan wan\noptions ndots:5 x\n');
  const ofCluster = 'nameserver 10.43.0.10\nsearch ns.svc.cluster.local svc.cluster.local cluster.local lan\noptions ndots:5\n';
  assert.is(text({ dnsPolicy: 'ClusterFirst' }, ['10.43.0.10']), ofCluster);
  assert.is(text({ dnsPolicy: 'ClusterFirstWithHostNet', hostNetwork: true }, ['10.43.0.10']), ofCluster);
  assert.is(text({ dnsPolicy: 'ClusterFirst', hostNetwork: true }, ['10.43.0.10']), ofNode);
});

test("pods are warned that they use the host's DNS when the cluster has none, and of entries a resolver would ignore", () => {
  const { text, complaints } = resolverOf(podOf({ dnsPolicy: 'ClusterFirst' }), fileWith('nameserver 1.1.1.1\n'), []);
  assert.is(text, 'nameserver 1.1.1.1\n');
  const missing =
    'pod: "p_ns(u)". kubelet does not have ClusterDNS IP configured and cannot create Pod using "ClusterFirst" policy. Falling back to "Default" policy.';
  assert.equal(complaints, [{ reason: 'MissingClusterDNS', message: missing }]);
  assert.equal(resolverOf(podOf({ dnsPolicy: 'ClusterFirst', hostNetwork: true }), fileWith(''), []).complaints, []);
  const nameservers = ['1', '2', '3', '4'].map((last) => `10.0.0.${last}`);
  const long = Array.from({ length: 12 }, (_, index) => `${index}${'x'.repeat(200)}`);
  const much = resolverOf(podOf({ dnsPolicy: 'None', dnsConfig: { nameservers, searches: long } }), fileWith(''), []);
  assert.is(much.text, `nameserver 10.0.0.1\nnameserver 10.0.0.2\nnameserver 10.0.0.3\nsearch ${long.slice(0, 10).join(' ')}\n`);
  const omitted = 'limits were exceeded, some';
  assert.equal(
    much.complaints.map(({ message }) => message),
    [
      `Nameserver ${omitted} nameservers have been omitted, the applied nameserver line is: 10.0.0.1 10.0.0.2 10.0.0.3`,
      `Search Line ${omitted} search paths have been omitted, the applied search line is: ${long.slice(0, 10).join(' ')}`,
    ],
  );
});

test("a pod's aliases stand in its hosts file below the lines that are managed", () => {
  assert.match(
    hostsText(podOf({ hostAliases: [{ ip: '3.3.3.3', hostnames: ['a', 'b'] }] }), ['p'], ['10.0.0.9'], ''),
    /^# Kubernetes-managed hosts file\.\n127\.0\.0\.1\tlocalhost\n::1\tlocalhost [\s\S]*10\.0\.0\.9\tp\n\n# Entries added by HostAliases\.\n3\.3\.3\.3\ta\tb\n$/,
  );
});

test('small texts of other programs are read right', () => {
  assert.equal(parseSyncLine('{"data": 42}'), { pid: 42, message: 'the runtime gave no reason' });
  assert.is(
    parseSyncLine('{"data": -1, "message": "time=\\"x\\" level=error msg=\\"exec: \\\\\\"nope\\\\\\": not found\\"\\n"}').message,
    'exec: "nope": not found',
  );
  assert.is(parseSyncLine('').pid, -1);
  assert.is(logTail('t1 stdout F one\nt2 stderr P tw\nt3 stderr F o\n'), 'one\ntwo\n');
});

test('a stop signal has a name or a number', () => {
  const numbers = { SIGTERM: 15, QUIT: 3, sigint: 2, '9': 9, 'SIGRTMIN+3': 37, RTMIN: 34, 'SIGRTMAX-2': 62, SIGRTMAX: 64 };
  for (const [text, number] of Object.entries(numbers)) assert.is(signalNumber(text), number, text);
  for (const none of ['nonsense', 'SIGRTMAX+1', 'SIGRTMIN-1', '0', '65', '']) assert.is(signalNumber(none), 15, none);
});

test.run();
