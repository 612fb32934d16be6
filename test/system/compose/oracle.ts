/** Compares the conversion of a project with what the real `docker-compose config` reads in it, setting by setting. */

import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { posix } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { expandVariables } from '../../../src/agent/runtime/expand.ts';
import { sourcesHere } from '../../../src/cli/compose/compose-files.ts';
import { type Converted, convert } from '../../../src/compose/convert.ts';
import { ComposeError } from '../../../src/compose/errors.ts';
import { hostName, networkLabelPrefix, objectName, serviceLabel } from '../../../src/compose/names.ts';
import { projectFiles } from '../../../src/compose/reading/project.ts';
import { templateOf } from '../../../src/compose-engine/project/project-objects.ts';
import type { Job } from '../../../src/machinery/kinds/kind-types.ts';
import type { ConfigMap, Container, Deployment, Pod, Secret, Service } from '../../../src/machinery/kinds/types.ts';
import { composeOptionsOf, dnsAliasesAnnotation, variablesOfCommand } from '../../../src/machinery/pods/compose-options.ts';
import { awaitedBy } from '../../../src/machinery/pods/start-after.ts';
import { durationMs } from '../../../src/machinery/values/duration.ts';
import { formatBytes } from '../../../src/machinery/values/quantity.ts';

// biome-ignore lint/suspicious/noExplicitAny: the JSON of another program
type Json = any;

export interface Difference {
  /** Such as `services.web.environment`. */
  of: string;
  docker: unknown;
  ours: unknown;
  /** A note names this setting. */
  isNoted: boolean;
}

export type Comparison =
  | { outcome: 'invalid'; why: string; isAccepted: boolean }
  | { outcome: 'refused'; why: string }
  | { outcome: 'read'; differences: Difference[]; converted: Converted };

/** `invalid`: Compose rejects the project. `refused`: only Kontiki does. */
export function compare(program: string, directory: string, files: string[], environment: Record<string, string>): Comparison {
  const args = [...files.flatMap((file) => ['-f', file]), 'config', '--format', 'json'];
  const real = spawnSync(program, args, { cwd: directory, env: environment, encoding: 'utf8', maxBuffer: 1 << 26 });
  if (real.error) throw real.error;
  const sources = { find: sourcesHere.find, environment: { PWD: directory, ...environment } };
  let converted: Converted | ComposeError;
  try {
    converted = convert({ ...projectFiles(directory, { files, envFiles: [] }, sources), volumeSize: '1Gi' }, sources);
  } catch (error) {
    if (!(error instanceof ComposeError)) throw error;
    converted = error;
  }
  if (real.status !== 0) return { outcome: 'invalid', why: real.stderr, isAccepted: !(converted instanceof ComposeError) };
  if (converted instanceof ComposeError) return { outcome: 'refused', why: converted.message };
  // Its output is a Compose file again, so dollar signs are doubled.
  const model = JSON.parse(real.stdout.replaceAll('$$', '$'));
  // It may also warn about PWD, which it sets itself.
  const unset = [...real.stderr.matchAll(/The \\"(\w+)\\" variable is not set/g)].map(([, name]) => name!);
  const { notes, objects, project } = converted;
  const pairs: [of: string, docker: unknown, ours: unknown, alsoNotedAs?: string[]][] = [
    ['name', model.name.replace(/[-_]+$/, ''), project],
    ['unset variables', [], unset.filter((name) => name !== 'PWD' && !notes.some(({ of }) => of === name))],
    [
      'services',
      Object.keys(model.services).map(hostName).sort(),
      objects.flatMap((object) => templateOf(object)?.spec?.containers.map(({ name }) => name) ?? []).sort(),
    ],
  ];
  for (const [name, network] of Object.entries<Json>(model.networks ?? {})) {
    const { name: _name, external: _external, internal: _internal, attachable: _attachable, ...others } = network;
    for (const [key, value] of Object.entries<Json>(others)) {
      const isPlain = ['bridge', 'overlay'].includes(value) || isDeepStrictEqual(value, {}) || key.startsWith('x-');
      if (!isPlain) pairs.push([`networks.${name}.${key}`, value, undefined]);
    }
  }
  for (const name of Object.keys(model.services)) {
    for (const [key, docker, ours, also] of settingsOf(model, name, converted))
      pairs.push([`services.${name}.${key}`, docker, ours, also ?? []]);
  }
  const isNoted = (names: string[]) => notes.some(({ of }) => names.some((name) => `${of}.`.startsWith(`${name}.`)));
  const differences = pairs
    .filter(([, docker, ours]) => !isDeepStrictEqual(docker, ours))
    .map(([of, docker, ours, also = []]) => ({ of, docker, ours, isNoted: isNoted([of, ...also]) }));
  return { outcome: 'read', differences, converted };
}

type Setting = [key: string, docker: unknown, ours: unknown, alsoNotedAs?: string[]];

const sorted = (items: unknown[] = []) => [...new Set(items.map((item) => JSON.stringify(item)))].sort();

/** What a container gets from its spec and its Secret. */
function valuesOf({ name, env = [] }: Container, objects: Converted['objects']) {
  const stored = (secret: string | undefined, key: string) => {
    const { data } = (objects.find(({ kind, metadata }) => kind === 'Secret' && metadata.name === secret) ?? {}) as Secret;
    return data?.[key] && Buffer.from(data[key], 'base64').toString();
  };
  const secretOf = (variable: string) => {
    const reference = env.find((one) => one.name === variable)?.valueFrom?.secretKeyRef;
    return reference && stored(reference.name, reference.key);
  };
  // A reference that would be replaced by mistake is marked.
  const get = (variable: string) => (variable.startsWith('KONTIKI_ARG_') ? secretOf(variable) : `<${variable}>`);
  const received = (text = '') => expandVariables(text, { get } as ReadonlyMap<string, string>);
  return { secretOf, received, secretLabels: JSON.parse(stored(`${name}.env`, 'labels.json') ?? '{}') };
}

const seconds = (text: string | undefined) => text && Math.max(1, Math.ceil(durationMs(text) / 1_000));

/** Every key of Compose's model is compared. One that is not known here counts as missing in the manifests. No note has the
 * name of `argv`, `mounts`, `open ports` or `plain labels`, so a note on another entry of the same list does not excuse a difference there. */
function settingsOf(model: Json, service: string, { objects }: Converted): Setting[] {
  const name = hostName(service);
  const workload = objects.find((object) => templateOf(object)?.spec?.containers.some((one) => one.name === name));
  if (!workload) return [];
  const pod = templateOf(workload) as Pod;
  const spec = pod.spec!;
  const container = spec.containers.find((one) => one.name === name)!;
  const { secretOf, received, secretLabels } = valuesOf(container, objects);
  // These are compared as words of the command and the health check.
  const variables = (container.env ?? []).filter((one) => !one.name.startsWith('KONTIKI_ARG_'));
  const ourLabels = { ...secretLabels, ...pod.metadata.annotations };
  const security = container.securityContext ?? {};
  const options = composeOptionsOf(pod, name);
  const services = objects.filter(
    (one): one is Service => one.kind === 'Service' && one.metadata.labels?.[serviceLabel] === name,
  );
  const names = (objects as Service[])
    .filter(({ kind, spec }) => kind === 'Service' && spec?.selector?.[serviceLabel] === workload.metadata.name)
    .flatMap(({ metadata }) => [metadata.name, ...(metadata.annotations?.[dnsAliasesAnnotation]?.split(',') ?? [])]);
  const unresolved = (wanted: string[]) => wanted.filter((one) => !names.includes(one.toLowerCase()));
  const read = new Set(['expose', 'attach', 'profiles', 'env_file', 'extends']);
  const docker = new Proxy(model.services[service], { get: (all, key: string) => read.add(key) && all[key] });
  const isGuest = name !== workload.metadata.name;
  const noted = (key: string) => [`services.${service}.${key}`];
  const hostOf = (other: string): string => {
    const [kind, host = ''] = (model.services[other]?.network_mode ?? '').split(':');
    const named = Object.keys(model.services).find((one) => model.services[one].container_name === host);
    return kind === 'service' ? hostOf(host) : kind === 'container' && named ? hostOf(named) : hostName(other);
  };

  const [entrypoint, command] = [docker.entrypoint, docker.command?.length ? docker.command : undefined];
  const isCleared = entrypoint && !entrypoint.join('');
  const check = docker.healthcheck ?? {};
  const [kind, ...words] = check.disable ? ['NONE'] : (check.test ?? []);
  const probe = container.readinessProbe;
  const {
    resources = {},
    replicas = docker.scale ?? 1,
    restart_policy: swarm,
    mode: _mode,
    placement,
    ...deploy
  } = docker.deploy ?? {};
  const { cpus = docker.cpus, memory = docker.mem_limit, ...limits } = resources.limits ?? {};
  const { memory: reserved = docker.mem_reservation, cpus: reservedCpus, ...reservations } = resources.reservations ?? {};
  const restartsMax = workload.kind === 'Job' ? (workload as Job).spec?.backoffLimit : options.restartsMax;
  const policy = swarm
    ? `${swarm.condition ?? 'any'}${swarm.max_attempts ? `:${swarm.max_attempts}` : ''}`
    : docker.restart || 'no';
  const ids = (text = '') =>
    text
      .split(':')
      .filter((part, index) => part || (text && index === 0))
      .map((part) => (part === 'root' || !part ? '0' : part));
  const capabilities = (all: string[] = []) => sorted(all.map((one) => one.toUpperCase().replace(/^CAP_/, '')));
  const conditions = { started: 'service_started', ready: 'service_healthy', completed: 'service_completed_successfully' };
  const waits = [
    ...awaitedBy(pod).map((one) => `${one.name} ${conditions[one.state]}`),
    ...(options.after ?? []).map((one) => `${one.container} ${one.healthy ? conditions.ready : conditions.started}`),
  ];
  const isAwaited = ([other, { condition }]: [string, Json]) =>
    [hostName(other), hostOf(other)].some(
      (one) =>
        waits.includes(`${one} ${condition}`) ||
        (condition === conditions.started && waits.includes(`${one} ${conditions.ready}`)),
    );
  // `links` adds an implicit dependency, which only orders the creation of containers.
  const isLinked = (other: string) => (docker.links ?? []).some((link: string) => link.split(':')[0] === other);
  const labels = { ...docker.labels, ...docker.annotations };
  const networks = Object.entries<Json>(docker.networks ?? {});
  const hosts = (docker.extra_hosts ?? []).map((entry: string) => entry.toLowerCase());
  const withoutPropagation = (mount: string) => JSON.parse(mount).slice(0, -1);
  const plainLabels = Object.keys(labels).filter((key) => /^(?!traefik\.)[\w.]{1,63}$/.test(key) && !labels[key].endsWith('UTC'));
  const ports = (isBound: boolean) =>
    sorted(
      (spec.hostNetwork ? [] : (docker.ports ?? []))
        .filter(({ host_ip = '' }: Json) => isBound || !/^(127\.|::1$)/.test(host_ip))
        .map(({ host_ip, published, target, protocol }: Json) => {
          const address = isBound && !['0.0.0.0', '::'].includes(host_ip) ? host_ip : undefined;
          return [address, Number.parseInt(published, 10) || undefined, target, protocol.toUpperCase()];
        }),
    );
  const ourPorts = sorted(
    services.flatMap(({ spec }) =>
      (spec?.type ? spec.ports! : []).map(({ port, targetPort, protocol }) => [
        undefined,
        spec?.type === 'LoadBalancer' ? port : undefined,
        targetPort,
        protocol,
      ]),
    ),
  );
  const mounts = mountsOf(model, docker, pod, name, objects);

  const settings: Setting[] = [
    ['image', docker.image ?? `${model.name}-${service}`, container.image],
    [
      'pull_policy',
      { always: 'Always', never: 'Never', missing: 'IfNotPresent', if_not_present: 'IfNotPresent' }[
        (docker.pull_policy ?? 'missing') as string
      ],
      container.imagePullPolicy,
    ],
    [
      isCleared && !command ? 'entrypoint' : 'argv',
      isCleared ? [command ?? 'the CMD', undefined] : [entrypoint ?? undefined, command],
      [container.command?.map(received), container.args?.map(received)],
    ],
    [
      'environment',
      Object.fromEntries(Object.entries(docker.environment ?? {}).filter(([, value]) => value !== null)),
      Object.fromEntries(variables.map((one) => [one.name, secretOf(one.name) ?? received(one.value)])),
    ],
    ['stop_signal', docker.stop_signal?.toUpperCase().replace(/^SIG/, ''), options.stopSignal],
    ['working_dir', docker.working_dir, container.workingDir],
    [
      'user',
      ids(docker.user),
      [
        ...(options.user ? ids(options.user) : []),
        ...[security.runAsUser, security.runAsGroup].flatMap((id) => (id === undefined ? [] : String(id))),
      ],
    ],
    [
      'group_add',
      sorted(docker.group_add),
      sorted([...(options.groups ?? []), ...(spec.securityContext?.supplementalGroups ?? []).map(String)]),
    ],
    ['cap_add', capabilities(docker.cap_add), capabilities(security.capabilities?.add)],
    ['cap_drop', capabilities(docker.cap_drop), capabilities(security.capabilities?.drop)],
    ['privileged', docker.privileged, security.privileged],
    ['read_only', docker.read_only, security.readOnlyRootFilesystem],
    ['tty', docker.tty, container.tty],
    ['stdin_open', docker.stdin_open, container.stdin],
    ['init', docker.init || undefined, spec.shareProcessNamespace],
    ['pid', docker.pid, spec.hostPID ? 'host' : undefined],
    ['ipc', docker.ipc, spec.hostIPC ? 'host' : undefined],
    [
      'security_opt',
      sorted(
        (docker.security_opt ?? [])
          .map((one: string) => one.replace('=', ':').replace(/:true$/, ''))
          .filter((one: string) => !one.endsWith(':false')),
      ),
      sorted(
        [
          security.allowPrivilegeEscalation === false && 'no-new-privileges',
          security.seccompProfile && 'seccomp:unconfined',
          security.appArmorProfile && 'apparmor:unconfined',
        ].filter(Boolean),
      ),
    ],
    [
      'sysctls',
      [],
      Object.entries(docker.sysctls ?? {}).filter(
        ([key, value]) => !spec.securityContext?.sysctls?.some((one) => one.name === key && one.value === value),
      ),
    ],
    ['devices', sorted(docker.devices), sorted(options.devices)],
    [
      'restart',
      /^(always|unless-stopped|any)/.test(policy)
        ? undefined
        : policy.startsWith('no')
          ? 0
          : Number(policy.split(':')[1] ?? 0) || 2 ** 31 - 1,
      restartsMax,
    ],
    [
      'healthcheck',
      kind?.startsWith('CMD')
        ? [[...(kind === 'CMD' ? [] : ['/bin/sh', '-c']), ...words], seconds(check.timeout ?? '30s')]
        : kind || !docker.healthcheck
          ? undefined
          : check,
      probe && [
        variablesOfCommand(probe.exec?.command ?? [])?.map(secretOf) ?? probe.exec?.command?.map(received),
        probe.timeoutSeconds,
      ],
    ],
    [
      'depends_on',
      [],
      Object.entries<Json>(docker.depends_on ?? {})
        .filter((one) => !isAwaited(one) && !isLinked(one[0]) && model.services[one[0]])
        .map(([other]) => other),
    ],
    ['open ports', ports(false), ourPorts],
    ['ports', ports(true), ourPorts],
    ['mounts', mounts.docker.map(withoutPropagation), mounts.ours.map(withoutPropagation)],
    ['volumes', mounts.docker, mounts.ours],
    ['tmpfs', [], (docker.tmpfs ?? []).filter((one: string) => /:.*(uid|gid|no|mode=(?!0?1777))/.test(one))],
    [
      'network_mode',
      [hostOf(service), isGuest ? undefined : docker.network_mode === 'host' || undefined],
      [workload.metadata.name, isGuest ? undefined : spec.hostNetwork],
    ],
    ['container_name', [], unresolved([service, ...(docker.container_name ? [docker.container_name] : [])])],
    [
      'hostname',
      docker.hostname && [docker.hostname, []],
      docker.hostname && [
        spec.hostNetwork || isGuest
          ? undefined
          : (spec.hostnameOverride ?? options.hostname ?? (workload.kind === 'StatefulSet' ? undefined : spec.hostname)),
        unresolved([docker.hostname]),
      ],
    ],
    [
      'networks',
      sorted(networks.map(([network]) => `${networkLabelPrefix}${model.networks[network].name}`)),
      docker.network_mode
        ? []
        : sorted(Object.keys(pod.metadata.labels ?? {}).filter((key) => key.startsWith(networkLabelPrefix))),
    ],
    ...networks.map(([network, settings]): Setting => {
      const { aliases = [], priority: _priority, ...others } = settings ?? {};
      return [`networks.${network}`, [[], {}], [unresolved(aliases), others]];
    }),
    [
      'links',
      [],
      (docker.links ?? []).filter((link: string) => !JSON.stringify(objects).includes(link.split(':').at(-1)!.toLowerCase())),
    ],
    [
      'extra_hosts',
      [],
      hosts.filter(
        (entry: string) =>
          !options.nodeAliases?.some((host) => entry === `${host}=host-gateway`) &&
          !spec.hostAliases?.some(({ ip, hostnames }) => hostnames?.some((host) => entry === `${host}=${ip}`)),
      ),
    ],
    ['dns_search', sorted(docker.dns_search), isGuest ? [] : sorted(spec.dnsConfig?.searches)],
    ['stop_grace_period', seconds(docker.stop_grace_period), docker.stop_grace_period && spec.terminationGracePeriodSeconds],
    ['platform', docker.platform?.split('/')[1], docker.platform && spec.nodeSelector?.['kubernetes.io/arch']],
    ['plain labels', plainLabels.map((key) => labels[key]), plainLabels.map((key) => ourLabels[key])],
    ['labels', labels, Object.fromEntries(Object.keys(labels).map((key) => [key, ourLabels[key]])), noted('annotations')],
    [
      'deploy',
      [
        replicas,
        cpus && `${Math.round(cpus * 1_000)}m`,
        memory && formatBytes(Number(memory)),
        reservedCpus && `${Math.round(reservedCpus * 1_000)}m`,
        reserved && formatBytes(Number(reserved)),
        placement?.constraints?.length ?? 0,
        {},
      ],
      [
        (workload as Deployment).spec?.replicas ?? 1,
        container.resources?.limits?.cpu,
        container.resources?.limits?.memory,
        ...['cpu', 'memory'].map((key) =>
          container.resources?.requests?.[key] === '0' ? undefined : container.resources?.requests?.[key],
        ),
        Object.keys(spec.nodeSelector ?? {}).filter((key) => key !== 'kubernetes.io/arch').length,
        { ...deploy, ...limits, ...reservations },
      ],
    ],
  ];
  // On the host network nothing above reads `ports`, and Docker discards them.
  for (const key of ['scale', 'cpus', 'mem_limit', 'mem_reservation', 'restart', 'ports']) read.add(key);
  const unknown = Object.keys(docker).filter((key) => !read.has(key) && !key.startsWith('x-'));
  return [...settings, ...unknown.map((key): Setting => [key, docker[key], undefined])];
}

/** Each mount as its target, what is mounted there, and how. A read-only copy with the same bytes counts as the file. */
function mountsOf(model: Json, docker: Json, pod: Pod, name: string, objects: Converted['objects']) {
  const absolute = (path: string) => posix.resolve('/', path);
  const contentOf = (kind: string, object: string | undefined) => {
    const { data, binaryData } = (objects.find((one) => one.kind === kind && one.metadata.name === object) ?? {}) as ConfigMap &
      Secret;
    const text = binaryData?.content ?? data?.content;
    return text === undefined
      ? 'external'
      : Buffer.from(text, kind === 'Secret' || binaryData ? 'base64' : 'utf8').toString('base64');
  };
  const container = pod.spec!.containers.find((one) => one.name === name)!;
  const ours = (container.volumeMounts ?? []).map(({ name: volume, mountPath, readOnly = false, mountPropagation }) => {
    const { hostPath, persistentVolumeClaim, nfs, emptyDir, configMap, secret } =
      pod.spec!.volumes?.find((one) => one.name === volume) ?? {};
    const copy = configMap ? contentOf('ConfigMap', configMap.name) : secret && contentOf('Secret', secret.secretName);
    const mode = (configMap ?? secret)?.items?.[0]?.mode;
    const source = volume.startsWith('anonymous-')
      ? 'anonymous'
      : (hostPath?.path ?? persistentVolumeClaim?.claimName ?? (nfs && 'nfs') ?? (emptyDir && 'tmpfs'));
    return [absolute(mountPath), source ?? [copy, mode], readOnly, mountPropagation];
  });
  const isCopied = (target: string) => ours.some(([path, source]) => path === absolute(target) && Array.isArray(source));
  const volumes = (docker.volumes ?? []).map(({ type, source, target, read_only = false, bind }: Json) => {
    const { name: full, external, driver_opts: { type: fileSystem, device } = {} as Json } = model.volumes?.[source] ?? {};
    const claim = () => objectName(external || full !== `${model.name}_${source}` ? full : source);
    const named = () =>
      /^nfs/.test(fileSystem) ? 'nfs' : fileSystem === 'tmpfs' ? 'tmpfs' : device ? absolute(device) : claim();
    const file = () => [readFileSync(source).toString('base64'), sourcesHere.find(source)?.mode];
    const bound = () => (read_only && isCopied(target) ? file() : absolute(source));
    const propagation = /shared/.test(bind?.propagation)
      ? 'Bidirectional'
      : /slave/.test(bind?.propagation)
        ? 'HostToContainer'
        : undefined;
    return [
      absolute(target),
      type === 'bind' ? bound() : type === 'volume' ? (source ? named() : 'anonymous') : type,
      read_only,
      propagation,
    ];
  });
  const files = ['configs', 'secrets'].flatMap((kind) =>
    (docker[kind] ?? []).map(({ source, target = source, mode = '0444' }: Json) => {
      const { file, content, external } = model[kind][source];
      const bytes = external ? 'external' : (file ? readFileSync(file) : Buffer.from(content ?? '')).toString('base64');
      return [
        posix.resolve(kind === 'secrets' ? '/run/secrets' : '/', target),
        [bytes, Number.parseInt(mode, 8)],
        true,
        undefined,
      ];
    }),
  );
  const memory = [...(docker.tmpfs ?? []), ...(docker.shm_size ? ['/dev/shm'] : [])].map((one) => [
    absolute(one.split(':')[0]),
    'tmpfs',
    false,
    undefined,
  ]);
  return { docker: sorted([...volumes, ...files, ...memory]), ours: sorted(ours) };
}
