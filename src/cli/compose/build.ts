/** Builds a project's images, and finds those that the namespace has imported. */

import { createHash } from 'node:crypto';
import type { Converted } from '../../compose/convert.ts';
import { objectName } from '../../compose/names.ts';
import type { ServiceImage } from '../../compose/sections/image.ts';
import { inspectImages, specOfService } from '../../compose-engine/project/image-inspection.ts';
import { labelled, templateOf, workloadKinds } from '../../compose-engine/project/project-objects.ts';
import { parseReference, platformOf } from '../../images/index.ts';
import { errorMessage } from '../../lib/errors.ts';
import { namespaceOfImage } from '../../machinery/pods/imported-images.ts';
import { isReason } from '../../machinery/values/status.ts';
import {
  clusterPlatforms,
  type ImageSource,
  type ImportRequest,
  importToCluster,
  resolveImported,
  runnableOn,
  withTag,
} from '../images/cluster-import.ts';
import { withProgress } from '../terminal/progress.ts';
import { stderr } from '../terminal/streams.ts';
import { type BuildStep, planBuilds } from './build-plan.ts';
import { buildFilesOf, buildImage, type Engine, findEngine } from './builder.ts';
import type { CliSession } from './session.ts';

export interface BuildOptions {
  /** True: all services with `build`. False: none. Default: those whose image is missing. */
  build?: boolean;
  engine?: Engine;
}

const say = (text: string) => stderr.write(`${text}\n`);

/** Returns references by digest, by service. Like Docker's local images, imported ones come before a registry's. */
export async function importedImages(api: CliSession, { project, images }: Converted): Promise<Map<string, string>> {
  const imported = new Map<string, string>();
  try {
    for (const { service, image, pullPolicy, build } of images) {
      if (image.includes('@') || (pullPolicy === 'always' && !build)) continue;
      const reference = await resolveImported(api, api.namespace, image);
      if (reference) imported.set(service, reference);
    }
  } catch (error) {
    // A user or a cluster that cannot import still deploys from registries, but never in place of an imported image.
    if (!isUnavailable(error)) throw error;
    if ((await deployedImages(api, project)).some((image) => namespaceOfImage(image))) throw error;
  }
  return imported;
}

function isUnavailable(error: unknown): boolean {
  const cause = error instanceof Error ? error.cause : undefined;
  return isReason(error, 'Forbidden') || isReason(error, 'NotFound') || (cause !== undefined && isUnavailable(cause));
}

async function deployedImages(api: CliSession, project: string): Promise<string[]> {
  const workloads = await labelled(api, project, workloadKinds);
  const containers = workloads.flatMap(({ object }) => templateOf(object)?.spec?.containers ?? []);
  return containers.flatMap(({ image }) => image ?? []);
}

/** Builds and imports. Returns references by digest, by service, also for earlier imports. */
export async function provideImages(
  api: CliSession,
  found: Converted,
  options: BuildOptions,
  limitMs: number,
): Promise<Map<string, string>> {
  const pinned = await importedImages(api, found);
  const wanted = new Map<string, ServiceImage>();
  for (const one of found.images.filter(({ build }) => build && options.build !== false)) {
    const isForced = options.build || one.pullPolicy === 'build';
    if (isForced || (!pinned.has(one.service) && (await isMissing(api, found, one, limitMs)))) wanted.set(one.image, one);
  }
  if (wanted.size === 0) return pinned;

  // All are built before one is imported, so that a failed build changes nothing for the next `up`.
  const services = [...wanted.values()].map(({ service }) => service);
  const built = await buildServices(api, found, services, options.engine);

  for (const one of wanted.values()) {
    const request = { sources: built.get(one.service)!, builtFor: { project: found.project, service: one.service } };
    for (const name of namesOf(one, found.images)) {
      const reference = await importBuild(api, { ...request, namespace: api.namespace, name });
      for (const { service } of found.images.filter(({ image }) => withTag(image) === name)) pinned.set(service, reference);
    }
  }
  return pinned;
}

/** The image's own name, and those of `build.tags` that can be imported. */
function namesOf({ service, image, build }: ServiceImage, all: readonly ServiceImage[]): Set<string> {
  const tags = build!.tags.filter((tag) => {
    const problem = tagProblem(
      tag,
      all.filter((other) => other.build && other.image !== image),
    );
    if (problem) say(`${service}: build.tags: ${tag} is ignored: ${problem}`);
    return !problem;
  });
  return new Set([image, ...tags].map(withTag));
}

function tagProblem(tag: string, others: readonly ServiceImage[]): string | undefined {
  if (others.some(({ image }) => withTag(image) === withTag(tag))) return 'another service builds that image';
  try {
    return parseReference(tag).digest && 'it has a digest';
  } catch (error) {
    return errorMessage(error);
  }
}

async function importBuild(api: CliSession, request: ImportRequest): Promise<string> {
  let activity = `importing ${request.name}`;
  const progress = (line: string) => {
    activity = line;
  };
  const { reference } = await withProgress(() => activity, importToCluster(api, { ...request, progress }));
  say(`imported ${reference}`);
  return reference;
}

/** An image that is deployed is not missing, even if the node that is queried lacks it. */
async function isMissing(
  api: CliSession,
  found: Converted,
  { service, image, isNamed }: ServiceImage,
  limitMs: number,
): Promise<boolean> {
  if ((await deployedImages(api, found.project)).includes(image)) return false;

  const [result] = await inspectImages(api, [specOfService(found, service, isNamed ? undefined : 'Never')], limitMs);
  return 'failure' in result!;
}

/** Returns each service's images in the engine's store, one for each platform. */
async function buildServices(
  api: CliSession,
  { project, directory, images, contextImages }: Converted,
  services: readonly string[],
  chosen: Engine | undefined,
): Promise<Map<string, ImageSource[]>> {
  const { engine, backend } = await findEngine(chosen);
  const ofNodes = await clusterPlatforms(api, api.namespace);
  const steps = planBuilds({ backend, images: [...images, ...contextImages], filesOf: buildFilesOf, warn: say }, services);

  // The user's own tag keeps its architecture, and another checkout that builds at the same time has other tags.
  const checkout = createHash('sha256').update(directory).digest('hex').slice(0, 8);
  const done = new Set<string>();
  async function buildOnce(step: BuildStep, platform: string): Promise<string> {
    const image = `localhost/kontiki/${objectName(project)}/${step.service}:${objectName(checkout, platform)}`;
    if (done.has(image)) return image;

    const options = [...step.options];
    for (const [name, base] of step.bases)
      options.push(`--build-context=${name}=docker-image://${await buildOnce(base, platform)}`);

    say(`building ${step.service} for ${platform} with ${engine}`);
    await buildImage(engine, { ...step, options }, platform, image);
    done.add(image);
    return image;
  }

  const built = new Map<string, ImageSource[]>();
  for (const step of steps) {
    const sources: ImageSource[] = [];
    for (const platform of platformsToBuild(step.build.platforms, ofNodes))
      sources.push({ image: await buildOnce(step, platform), engine });
    built.set(step.service, sources);
  }
  return built;
}

/** Leaves out what no node would run. If that is all of them, the import says what the nodes need. */
function platformsToBuild(listed: string[], ofNodes: string[]): string[] {
  if (listed.length === 0) return ofNodes;

  const normalized = listed.map((text) => {
    const [os, architecture, variant] = (text.includes('/') ? text : `linux/${text}`).split('/');
    return platformOf({ os, architecture, variant });
  });
  const best = ofNodes.flatMap((node) => runnableOn(node).find((platform) => normalized.includes(platform)) ?? []);
  return best.length > 0 ? best : listed;
}
