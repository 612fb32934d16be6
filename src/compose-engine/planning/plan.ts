/** Converts a project with what the cluster knows. Changes no object of the project. */
import type { Converted, ConvertOptions } from '../../compose/convert.ts';
import { hostName, networkAnnotation, projectLabel } from '../../compose/names.ts';
import { type Note, noteText } from '../../compose/sources.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import { ifFound } from '../../machinery/values/status.ts';
import { ifAllowed } from '../project/allowance.ts';
import { containersIn, podsOf } from '../project/containers.ts';
import { movedImages } from '../project/image-inspection.ts';
import { keyOf, ofAllProjects, resourceOf, serviceOf, servicesIn, templateOf, usedContent } from '../project/project-objects.ts';
import { type Api, failed, type Session } from '../session.ts';
import { withVersions } from './versions.ts';
import { planVolumes, type VolumePlan } from './volume-plan.ts';

export interface PlanOptions {
  convert(options?: Partial<ConvertOptions>): Converted;
  /** Those that the user has named. */
  services: readonly string[];
  forceRecreate?: boolean;
  isolate?: boolean;
}

export interface Plan extends VolumePlan {
  found: Converted;
  /** The services whose pods are replaced even if nothing has changed. */
  forced: string[];
  /** As `KIND/NAME`: the workloads that keep their template, and the content that something outside the project uses. */
  unchanged: string[];
  shared: ReadonlySet<string>;
  /** As `KIND/NAME`: the workloads whose containers stay or only start again, and so keep their files. */
  continued: string[];
}

/** `pinnedImages`: the built and imported ones, by service. */
export async function planDeployment(
  api: Session,
  options: PlanOptions,
  pinnedImages: Map<string, string>,
  limitMs: number,
): Promise<Plan> {
  const deployed = await ofAllProjects(api);
  const convert: PlanOptions['convert'] = (more) => options.convert({ deployed, pinnedImages, ...more });
  const offline = convert();
  if (!options.isolate) refuseOpenNetwork(offline.project, deployed);

  const named = options.services.length > 0 ? options.services.map(hostName) : offline.objects.flatMap(servicesIn);
  const forced = options.forceRecreate ? named : [];
  const plan = await api.reporter.during('pulling images', planVolumes(api, offline, forced, limitMs));
  const imageFactsOf = (name: string) => {
    const facts = plan.imageFacts.get(name);
    if (facts) return facts;
    throw failed('nothing was changed: the files were edited in the meantime; run the command again');
  };

  const latest = convert({ imageFactsOf });
  const pods = await podsOf(api, latest.project);
  const exposed = convert({ imageFactsOf, hasPlainValues: true });
  const { found, warnings, unchanged, continued } = await withVersions(api, latest, {
    exposed,
    deployed,
    isOutdated: (workload) =>
      servicesIn(workload).some((name) => forced.includes(name)) ||
      Object.keys(movedImages(templateOf(workload)!.spec!, pods, plan.inspections)).length > 0,
    pinsOf: (present) => currentPins(present, plan),
    shellOf: (name) => imageFactsOf(name).healthcheck?.shell,
    hasExited: (workload) => {
      const containers = pods.filter((pod) => serviceOf(pod) === serviceOf(workload)).flatMap(containersIn);
      return containers.length > 0 && containers.every(({ exitCode }) => exitCode !== undefined);
    },
  });
  for (const note of latest.notes) if (await isOpen(api, note)) api.reporter.warn(noteText(note));
  for (const warning of [...plan.warnings, ...warnings]) api.reporter.warn(warning);

  // Versions of content have random names, so what a CronJob mounts by its plain name is written too.
  const shared = (await ifAllowed(usedContent(api, found.project))) ?? new Set<string>();
  const isWritten = (object: KubeObject) => found.objects.some((one) => keyOf(one) === keyOf(object));
  for (const plain of exposed.objects.filter((one) => shared.has(keyOf(one)) && !isWritten(one))) {
    const isOwn = deployed.some((one) => keyOf(one) === keyOf(plain));
    if (isOwn || !(await ifFound(api.client.get(resourceOf(plain), plain.metadata.name, { namespace: api.namespace }))))
      found.objects.unshift(plain);
  }
  return { ...plan, found, forced, unchanged, continued, shared };
}

/** Isolation may cut off its clients, and the routes of its labels may bypass the access rules of an Ingress. */
function refuseOpenNetwork(project: string, deployed: readonly KubeObject[]): void {
  const own = deployed.filter(({ metadata }) => metadata.labels?.[projectLabel] === project && !metadata.deletionTimestamp);
  if (!own.some(templateOf) || own.some(({ metadata }) => metadata.annotations?.[networkAnnotation] === 'isolated')) return;

  const effect = 'other pods could then reach only its published ports, and its Traefik labels would be served';
  throw failed(
    `nothing was changed: ${project} runs without its own network; ${effect}. To accept that: kontiki compose up --isolate`,
  );
}

function currentPins(present: KubeObject, { inspections }: VolumePlan): Record<string, string> {
  const digestOf = (image: string) => /sha256:\w+$/.exec(image)?.[0];
  const pinned = templateOf(present)!.spec!.containers.filter(({ name, image = '' }) => {
    const inspection = inspections.get(name);
    return digestOf(image) && inspection && 'paths' in inspection && inspection.ids?.map(digestOf).includes(digestOf(image));
  });
  return Object.fromEntries(pinned.map(({ name, image }) => [name, image!]));
}

/** A note about a missing Secret is done once the namespace has it. */
export const isOpen = async ({ client, namespace }: Api, { neededSecret }: Note): Promise<boolean> =>
  !neededSecret || !(await ifAllowed(ifFound(client.get(r.secrets, neededSecret, { namespace }))));
