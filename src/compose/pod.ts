/** The objects of one pod, which runs a service and those that join it with `network_mode: service:…`. */

import { createHash } from 'node:crypto';
import type { ConfigMap, Container, KubeObject } from '../machinery/kinds/types.ts';
import { anonymousVolumesAnnotation, noCopyAnnotation } from '../machinery/pods/anonymous-volumes.ts';
import { type ComposeOptions, composeOptionsAnnotation, dnsScopeAnnotation } from '../machinery/pods/compose-options.ts';
import { anonymousMountsOf, anonymousVolumesOf } from './sections/anonymous-volumes.ts';
import { commandOf, stopSignalOf } from './sections/command.ts';
import { startOrderOf, withDependencies, withRestarts } from './sections/dependencies.ts';
import { devicesOf, devicesVolume } from './sections/devices.ts';
import { annotationsOf, environmentOf } from './sections/environment.ts';
import { healthOf } from './sections/health.ts';
import { imageOf } from './sections/image.ts';
import { type Aliases, checkNetworkMode, networkLabels, policyOf } from './sections/networks.ts';
import { nameOptions, nodeSelectorOf, placementAndNetworkOf } from './sections/placement.ts';
import { publishedPorts } from './sections/ports.ts';
import { resourcesOf } from './sections/resources.ts';
import { isGlobal, replicasOf, restartsMaxOf } from './sections/restart.ts';
import { type Scope, selectorOf } from './sections/scope.ts';
import { secretValuesOf } from './sections/secret-values.ts';
import { containerSecurity, identityOptions, podSecurity } from './sections/security.ts';
import { nameServicesOf, publishedServicesOf } from './sections/services.ts';
import { reportUnread } from './sections/unread.ts';
import { volumesOf } from './sections/volumes.ts';
import { reportDeploy, type Shape, shapeOf, workloadOf } from './sections/workload.ts';
import { isTrue, wordOf } from './value.ts';

export interface Owned {
  object: KubeObject;
  /** The only service that owns the object. Omitted if it may be shared. */
  of?: string;
}

/** `members`: the pod's services, the owner of its network first. */
export function podObjects(members: readonly Scope[], aliases: ReadonlyMap<string, Aliases>): Owned[] {
  const host = members[0]!;
  const mounted = members.map(mountsOf);
  const shape = shapeOf(host, {
    namedClaim: mounted.some(({ volumes }) => volumes.some(({ persistentVolumeClaim }) => persistentVolumeClaim)),
    anonymousVolumes: mounted[0]!.anonymousMounts !== undefined,
  });
  const parts = members.map((scope, index) => partOf(scope, mounted[index]!, shape, members.length > 1));
  const shared = [...mounted.flatMap(({ objects }) => objects), ...parts.flatMap(({ secret }) => secret ?? [])];
  const volumes = [...new Map(parts.flatMap((part) => part.volumes).map((volume) => [volume.name, volume])).values()];
  const options = parts.flatMap(({ container, options }) => (options ? [[container.name, options]] : []));
  const noCopy = parts.flatMap(({ anonymous }) => anonymous?.noCopy ?? []);
  const content = contentHash(shared);
  const { anonymous } = parts[0]!;
  const hasScopedNames = [...aliases.values()].some(({ scoped }) => scoped.length > 0);
  const annotations = {
    ...Object.fromEntries(parts.flatMap((part) => Object.entries(part.annotations))),
    ...(hasScopedNames && { [dnsScopeAnnotation]: host.naming.dnsScope }),
    ...(content && { 'kontiki.io/compose-content': content }),
    ...(anonymous && { [anonymousVolumesAnnotation]: anonymous.name }),
    ...(noCopy.length > 0 && { [noCopyAnnotation]: noCopy.join(',') }),
    ...(options.length > 0 && { [composeOptionsAnnotation]: JSON.stringify(Object.fromEntries(options)) }),
  };
  const template = withDependencies(members, {
    metadata: {
      labels: { ...selectorOf(host), ...networkLabels(host) },
      ...(Object.keys(annotations).length > 0 && { annotations }),
    },
    spec: {
      // Service link variables such as DB_PORT confuse applications.
      enableServiceLinks: false,
      automountServiceAccountToken: false,
      ...podSecurity(members),
      ...nodeSelectorOf(members),
      ...placementAndNetworkOf(members, shape),
      containers: parts.map(({ container }) => container),
      ...(volumes.length > 0 && { volumes }),
    },
  });
  const keepsData = mounted.some((one) => one.keepsData || one.anonymousMounts);
  // A hostNetwork pod is already reachable on its node.
  const ports = members.map((scope) => (template.spec!.hostNetwork ? [] : publishedPorts(scope)));
  const policy = policyOf(
    host,
    ports.flat().filter(({ isLocal }) => !isLocal),
  );
  const workload = workloadOf(host, shape, template, { keepsData, claimTemplate: anonymous?.claimTemplate });
  return [
    ...shared.map((object) => ({ object })),
    ...members.flatMap((scope, index) => {
      const claims = parts[index]!.anonymous?.claims ?? [];
      const services = [
        ...nameServicesOf(scope, ports[index]!, aliases.get(scope.name)!),
        ...publishedServicesOf(scope, ports[index]!, members.length > 1),
      ];
      return [...claims, ...services].map((object) => ({ object, of: scope.name }));
    }),
    ...(policy ? [{ object: policy, of: host.name }] : []),
    { object: withRestarts(members, workload), of: host.name },
  ];
}

function mountsOf(scope: Scope) {
  const found = volumesOf(scope);
  return { ...found, anonymousMounts: anonymousMountsOf(scope, found.unnamed, found) };
}

/** One service's contribution to its pod. */
function partOf(scope: Scope, mounted: ReturnType<typeof mountsOf>, shape: Shape, sharesPod: boolean) {
  const { fields, name, pod, location, service } = scope;
  if (sharesPod && (replicasOf(scope) !== 1 || isGlobal(scope))) {
    const text = `shares the pod ${pod} by network_mode, so it must have exactly one replica`;
    scope.report({ location, of: `services.${service}`, text, isError: true });
  }
  checkNetworkMode(scope);
  reportDeploy(scope);
  reportUnread(scope);
  const { anonymousMounts, unnamed } = mounted;
  // A claim template would name a joining service's PVC after the pod, and so lose it when the service leaves.
  const claimShape: Shape = name === pod ? shape : { kind: 'Deployment', replicas: 1 };
  const anonymous = anonymousMounts && anonymousVolumesOf(scope, unnamed, anonymousMounts, claimShape);
  const volumeMounts = [...mounted.mounts, ...(anonymousMounts ?? [])];
  const secrets = secretValuesOf(scope);
  const [command, health] = [commandOf(scope, secrets), healthOf(scope, secrets)];
  const env = [...environmentOf(scope, secrets), ...secrets.words];
  const workingDir = wordOf(fields.get('working_dir'));
  const container: Container = {
    name,
    ...imageOf(scope),
    ...command,
    ...(workingDir && { workingDir }),
    ...(env.length > 0 && { env }),
    ...resourcesOf(scope),
    ...health,
    ...containerSecurity(scope),
    ...(isTrue(fields.get('tty')) && { tty: true }),
    ...(isTrue(fields.get('stdin_open')) && { stdin: true }),
    ...(volumeMounts.length > 0 && { volumeMounts }),
  };
  const annotations = annotationsOf(scope, secrets);
  const secret = secrets.secret();
  const devices = devicesOf(scope);
  const options: ComposeOptions = {
    restartsMax: shape.kind === 'Job' ? undefined : restartsMaxOf(scope),
    ...identityOptions(scope, sharesPod),
    ...nameOptions(scope),
    stopSignal: stopSignalOf(scope),
    after: startOrderOf(scope),
    devices,
    ...mounted.options,
    anonymousVolumes: name === pod ? undefined : anonymous?.name,
  };
  const set = Object.entries(options).filter(([, value]) => (Array.isArray(value) ? value.length > 0 : value !== undefined));
  const volumes = [...mounted.volumes, ...(anonymous?.volumes ?? [])];
  if (devices.length > 0) volumes.push(devicesVolume);
  return { container, secret, anonymous, volumes, annotations, options: set.length > 0 ? Object.fromEntries(set) : undefined };
}

/** Running pods would not see changed files, so they are replaced. Secrets are excluded: a hash would confirm a guess. */
function contentHash(objects: readonly KubeObject[]): string | undefined {
  const maps = objects.filter((object): object is ConfigMap => object.kind === 'ConfigMap');
  if (maps.length === 0) return undefined;
  const hash = createHash('sha256');
  for (const { data, binaryData } of maps) hash.update(JSON.stringify([data, binaryData]));
  return hash.digest('hex').slice(0, 16);
}
