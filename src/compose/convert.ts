/** Converts Compose files to manifests. Pure, except for the files that `sources` reads. */

import { isDeepStrictEqual } from 'node:util';
import type { KubeObject } from '../machinery/kinds/types.ts';
import { ComposeError } from './errors.ts';
import { hostName, networkAnnotation, projectLabel, serviceLabel } from './names.ts';
import { Naming } from './naming.ts';
import { podObjects } from './pod.ts';
import { type Project, type ProjectOptions, readProject } from './reading/project.ts';
import { type ResolvedFile, resolvedFile } from './resolved.ts';
import { type HealthTiming, healthTimingOf } from './sections/health.ts';
import { contextImagesOf, type ServiceImage, serviceImageOf } from './sections/image.ts';
import { aliasesOf, reportNetworks } from './sections/networks.ts';
import { isAwaited } from './sections/restart.ts';
import type { ImageFacts, Scope } from './sections/scope.ts';
import type { Note, ReportNote, Sources } from './sources.ts';
import { hasRouting, projectMiddlewaresOf, routingOf } from './traefik/routes.ts';

export interface ConvertOptions extends ProjectOptions {
  /** Default size for volumes that specify none. */
  volumeSize: string;
  /** Takes a selected service's container name. If omitted, images have no `VOLUME` and an unknown `HEALTHCHECK`. */
  imageFactsOf?: ((name: string) => ImageFacts) | undefined;
  /** Converts despite undeployable settings, so that `down` works with any file. */
  isLenient?: boolean;
  /** The objects of all projects in the namespace. If omitted, all names are plain and the project is not isolated. */
  deployed?: readonly KubeObject[];
  /** Writes the values of variables into the pod templates, for users who may not create Secrets. */
  hasPlainValues?: boolean;
  /** References by digest, by container name. */
  pinnedImages?: ReadonlyMap<string, string>;
}

export interface Converted {
  project: string;
  directory: string;
  /** Object names of services that are not selected or whose profiles are inactive. */
  inactiveServices: string[];
  /** Object names of services whose exit other services wait for. */
  awaitedServices: string[];
  images: ServiceImage[];
  /** Of services that are not selected, but that a build needs. */
  contextImages: ServiceImage[];
  /** By container name. */
  healthTimings: Map<string, HealthTiming>;
  resolved: ResolvedFile;
  /** In apply order. */
  objects: KubeObject[];
  /** Where the cluster deviates from the files. */
  notes: Note[];
}

/** Pod dependencies are applied first. */
const kinds = ['ConfigMap', 'Secret', 'PersistentVolumeClaim', 'NetworkPolicy', 'Service', 'Middleware'];
const order = (kind: string) => (kinds.includes(kind) ? kinds.indexOf(kind) : kinds.length);

/** Throws ComposeError for invalid files, or a setting that would lose data here. */
export function convert(options: ConvertOptions, sources: Sources): Converted {
  const notesByKey = new Map<string, Note>();
  const report: ReportNote = (note) =>
    notesByKey.set(`${note.location.file}:${note.location.line}:${note.of}:${note.text}`, note);
  const project = readProject(options, sources, report);
  reportNetworks(project, report);
  const scopes = scopesOf(project, options, sources, report);
  const selected = scopes.filter(({ service }) => project.selected.has(service));
  const aliases = aliasesOf(scopes);
  const objects = new Map<string, KubeObject>();
  const firstRouted = selected.find(hasRouting);
  for (const host of selected.filter(({ name, pod }) => name === pod)) {
    const guests = selected.filter((scope) => scope !== host && scope.pod === host.name);
    const members = [host, ...guests];
    const middlewares = firstRouted?.pod === host.name ? projectMiddlewaresOf(host) : [];
    for (const { object, of } of [...podObjects(members, aliases), ...middlewares, ...members.flatMap(routingOf)]) {
      const { kind, metadata } = object;
      const labels = { ...metadata.labels, [projectLabel]: project.name, ...(of && { [serviceLabel]: of }) };
      const key = `${kind}/${metadata.name}`;
      const labelled = { ...object, metadata: { ...metadata, labels } };
      if (host.isIsolated) labelled.metadata.annotations = { ...metadata.annotations, [networkAnnotation]: 'isolated' };
      if (objects.has(key) && !isDeepStrictEqual(objects.get(key), labelled)) {
        const text = `two different things would both become ${key}; rename one of them`;
        report({ location: host.location, of: `services.${host.service}`, text, isError: true });
      }
      objects.set(key, labelled);
    }
  }
  const images = selected.map(serviceImageOf);
  const contextImages = contextImagesOf(images, scopes);

  const healthTimings = new Map<string, HealthTiming>();
  for (const scope of selected) {
    const timing = healthTimingOf(scope);
    if (timing) healthTimings.set(scope.name, timing);
  }

  const notes = [...notesByKey.values()].sort(
    (a, b) => a.location.file.localeCompare(b.location.file) || a.location.line - b.location.line,
  );
  const error = notes.find(({ isError }) => isError);
  if (error && !options.isLenient) throw new ComposeError(error.location, `${error.of}: ${error.text}`);
  const unselected = [...project.services.keys()].filter((service) => !project.selected.has(service));
  return {
    project: project.name,
    directory: project.directory,
    inactiveServices: [...project.inactiveServices, ...unselected].map(hostName),
    awaitedServices: selected.filter(isAwaited).map(({ name }) => name),
    images,
    contextImages,
    healthTimings,
    resolved: resolvedFile(selected),
    objects: [...objects.values()].sort((a, b) => order(a.kind) - order(b.kind)),
    notes,
  };
}

function scopesOf(project: Project, options: ConvertOptions, sources: Sources, report: ReportNote): Scope[] {
  const { volumeSize, imageFactsOf, deployed, pinnedImages, hasPlainValues = false } = options;
  const naming = new Naming(project.name, deployed ?? []);
  const isIsolated = deployed !== undefined;

  const scopes = new Map<string, Scope>();
  const scopeOf = (service: string) => scopes.get(service);
  const shared = { project, hasPlainValues, sources, volumeSize, naming, isIsolated, scopeOf, report };
  const services = new Map<string, string>();
  for (const [service, { fields, location }] of project.services) {
    const name = hostName(service);
    const other = services.get(name);
    if (other !== undefined)
      throw new ComposeError(location, `the services ${service} and ${other} both map to the Kubernetes name ${name}`);
    services.set(name, service);
    const imageFacts = (project.selected.has(service) && imageFactsOf?.(name)) || { paths: [], isComplete: true };
    const pod = hostName(project.hosts.get(service) ?? service);
    scopes.set(service, { ...shared, service, name, pod, location, fields, imageFacts, pinnedImage: pinnedImages?.get(name) });
  }
  return [...scopes.values()];
}
