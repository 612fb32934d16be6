/** Turns Compose files into manifests. Pure but for the files that `sources` reads. */
import { createHash } from 'node:crypto';
import type { ConfigMap, Container, KubeObject, Service } from '../machinery/types.ts';
import { ComposeError } from './errors.ts';
import { hostName, projectLabel, serviceLabel } from './names.ts';
import { type Asked, readProject } from './reading/project.ts';
import { anonymousMountsOf, anonymousVolumesOf } from './sections/anonymous-volumes.ts';
import { commandOf } from './sections/command.ts';
import { configsOf, secretsOf } from './sections/content.ts';
import { environmentOf } from './sections/environment.ts';
import { healthOf } from './sections/health.ts';
import { imageOf } from './sections/image.ts';
import { aliasesOf, policyOf, tellNetworks } from './sections/networks.ts';
import { nodeSelectorOf, surroundingsOf } from './sections/placing.ts';
import { type Published, publishedPorts, publishing } from './sections/ports.ts';
import { resourcesOf } from './sections/resources.ts';
import type { ImageVolumes, Scope } from './sections/scope.ts';
import { containerSecurity, podSecurity } from './sections/security.ts';
import { tellUnread } from './sections/unread.ts';
import { volumesOf } from './sections/volumes.ts';
import { shapeOf, workloadOf } from './sections/workload.ts';
import type { Note, Sources } from './sources.ts';
import { isTrue, wordOf } from './value.ts';

export interface Wish extends Asked {
  /** The size of volumes whose file names none. */
  volumeSize: string;
  /** Gets the name of a service's workload. Left out: images count as having no `VOLUME`. */
  imageVolumesOf?: ((name: string) => ImageVolumes) | undefined;
}

export interface Converted {
  project: string;
  directory: string;
  /** The object names of the services whose profiles are not chosen. */
  inactiveServices: string[];
  /** The objects in the order in which they are applied. */
  objects: KubeObject[];
  /** What the cluster does otherwise than the files say. */
  notes: Note[];
}

/** ComposeError for a mistake in the files. */
export function convert({ volumeSize, imageVolumesOf, ...asked }: Wish, sources: Sources): Converted {
  const notes = new Map<string, Note>();
  const tell = (note: Note) => notes.set(`${note.place.file}:${note.place.line}:${note.of}:${note.text}`, note);
  const project = readProject(asked, sources, tell);
  tellNetworks(project, tell);
  const scopes = [...project.services].map(([service, { fields, place }]): Scope => {
    const name = hostName(service);
    const imageVolumes = imageVolumesOf?.(name) ?? { paths: [], isComplete: true };
    return { service, name, place, fields, project, sources, volumeSize, imageVolumes, tell };
  });
  const objects = new Map<string, KubeObject>();
  /** `of`: the service that alone has it. */
  const add = (object: KubeObject, of?: string) => {
    const { metadata } = object;
    const labels = { ...metadata.labels, [projectLabel]: project.name, ...(of && { [serviceLabel]: of }) };
    objects.set(`${object.kind}/${metadata.name}`, { ...object, metadata: { ...metadata, labels } });
  };
  const seen = new Map<string, string>();
  for (const scope of scopes) {
    const other = seen.get(scope.name);
    if (other !== undefined)
      throw new ComposeError(
        scope.place,
        `the services ${scope.service} and ${other} both map to the Kubernetes name ${scope.name}`,
      );
    seen.set(scope.name, scope.service);
    const { shared, own } = objectsOf(scope);
    for (const object of shared) add(object);
    for (const object of own) add(object, scope.name);
  }
  for (const [alias, name] of aliasesOf(scopes)) add(nameService(project.name, alias, name), name);
  const order = (kind: string) => (kinds.includes(kind) ? kinds.indexOf(kind) : kinds.length);
  return {
    project: project.name,
    directory: project.directory,
    inactiveServices: project.inactiveServices.map(hostName),
    objects: [...objects.values()].sort((a, b) => order(a.kind) - order(b.kind)),
    notes: [...notes.values()].sort((a, b) => a.place.file.localeCompare(b.place.file) || a.place.line - b.place.line),
  };
}

/** What pods need comes before them. */
const kinds = ['ConfigMap', 'Secret', 'PersistentVolumeClaim', 'NetworkPolicy', 'Service'];

/** `shared`: other services may have the same. */
function objectsOf(scope: Scope): { shared: KubeObject[]; own: KubeObject[] } {
  const { fields, name, project } = scope;
  const isOnHost = wordOf(fields.get('network_mode')) === 'host';
  // What uses the network of its machine is reachable there anyhow.
  const published: Published[] = isOnHost ? [] : publishedPorts(scope);
  const { mounts, volumes, objects, keepsData, unnamed } = volumesOf(scope);
  const files = [...configsOf(scope), ...secretsOf(scope)];
  const others = {
    mounts: [...mounts, ...files.map(({ mount }) => mount)],
    volumes: [...volumes, ...files.map(({ volume }) => volume)],
  };
  const anonymousMounts = anonymousMountsOf(scope, unnamed, others);
  const namedClaim = volumes.some(({ persistentVolumeClaim }) => persistentVolumeClaim);
  const shape = shapeOf(scope, { namedClaim, anonymousVolumes: anonymousMounts !== undefined });
  const anonymous = anonymousMounts && anonymousVolumesOf(scope, unnamed, anonymousMounts, shape);
  const volumeMounts = [...others.mounts, ...(anonymousMounts ?? [])];
  const env = environmentOf(scope);
  const container: Container = {
    name,
    ...imageOf(scope),
    ...commandOf(scope),
    ...(wordOf(fields.get('working_dir')) && { workingDir: wordOf(fields.get('working_dir'))! }),
    ...(env.length > 0 && { env }),
    ...resourcesOf(scope),
    ...healthOf(scope),
    ...containerSecurity(scope),
    ...(isTrue(fields.get('tty')) && { tty: true }),
    ...(isTrue(fields.get('stdin_open')) && { stdin: true }),
    ...(volumeMounts.length > 0 && { volumeMounts }),
  };
  const allVolumes = [...others.volumes, ...(anonymous?.volumes ?? [])];
  const taken = [...objects, ...files.flatMap(({ object }) => object ?? [])];
  const content = contentHash(taken);
  const annotations = { ...(content && { 'kontiki.io/compose-content': content }), ...anonymous?.annotations };
  const template = {
    metadata: {
      labels: { [projectLabel]: project.name, [serviceLabel]: name },
      ...(Object.keys(annotations).length > 0 && { annotations }),
    },
    spec: {
      // Variables such as DB_PORT, which Kubernetes would add for each service, mislead programs.
      enableServiceLinks: false,
      automountServiceAccountToken: false,
      ...podSecurity(scope),
      ...nodeSelectorOf(scope),
      ...surroundingsOf(scope),
      containers: [container],
      ...(allVolumes.length > 0 && { volumes: allVolumes }),
    },
  };
  const policy = policyOf(scope, published);
  tellUnread(scope);
  const own = [
    ...(anonymous?.claims ?? []),
    ...(policy ? [policy] : []),
    nameService(project.name, name, name),
    ...Object.entries(publishing(published)).map(([suffix, spec]) => service(project.name, `${name}-${suffix}`, name, spec)),
    workloadOf(scope, shape, template, { keepsData: keepsData || !!anonymous, claimTemplate: anonymous?.claimTemplate }),
  ];
  return { shared: taken, own };
}

/** New files need new pods: those that run would not see them. Secrets are left out, since a hash tells who guesses that he is right. */
function contentHash(objects: readonly KubeObject[]): string | undefined {
  const maps = objects.filter((object): object is ConfigMap => object.kind === 'ConfigMap');
  if (maps.length === 0) return undefined;
  const hash = createHash('sha256');
  for (const { data, binaryData } of maps) hash.update(JSON.stringify([data, binaryData]));
  return hash.digest('hex').slice(0, 16);
}

type ServiceSpec = NonNullable<Service['spec']>;

/** A name leads to the containers themselves, at all their ports, as soon as they run, as in Compose. */
const nameService = (project: string, alias: string, of: string) =>
  service(project, alias, of, { clusterIP: 'None', publishNotReadyAddresses: true });

function service(project: string, name: string, of: string, spec: ServiceSpec): Service {
  const selector = { [projectLabel]: project, [serviceLabel]: of };
  return { apiVersion: 'v1', kind: 'Service', metadata: { name }, spec: { ...spec, selector } };
}
