/** Keeps the imported images of a project's releases, and prunes its other builds. */
import { errorMessage } from '../../lib/errors.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { importPaths, isImportedName, keptImagesAnnotation } from '../../machinery/pods/imported-images.ts';
import type { Api } from '../client/api-access.ts';
import { askImages, statusOf } from '../images/images-api.ts';
import { stderr } from '../terminal/streams.ts';
import { templateOf } from './project-objects.ts';

/** For a release's record. The images of the objects count as used for as long as it exists. */
export function imageAnnotations(objects: readonly KubeObject[]): Record<string, string> {
  const images = importedImagesIn(objects);
  return images.length > 0 ? { [keptImagesAnnotation]: images.join(',') } : {};
}

/** `objects` are those of the release that has just ended, well or not. */
export function pruneBuiltImages(api: Api, project: string, objects: readonly KubeObject[]): Promise<void> {
  return releaseBuilds(api, project, importedImagesIn(objects));
}

/** Reports that this command has finished with `images`, and prunes. A failure is only a warning: the next release prunes again. */
export async function releaseBuilds(api: Api, project: string, images: readonly string[]): Promise<void> {
  const released = images.flatMap((image) => image.split('@')[1] ?? []);
  try {
    await askImages({ api, namespace: api.namespace }, importPaths.pruneBuilds, {}, { project, released });
  } catch (error) {
    // A project that only pulls needs no permission for images. A server of an earlier release has marked no builds.
    const isEarlierServer = error instanceof Error && statusOf(error.cause) !== undefined;
    if (released.length > 0 && !isEarlierServer) stderr.write(`old images were not removed: ${errorMessage(error)}\n`);
  }
}

function importedImagesIn(objects: readonly KubeObject[]): string[] {
  const specs = objects.flatMap((object) => templateOf(object)?.spec ?? []);
  const containers = specs.flatMap(({ containers, initContainers = [] }) => [...containers, ...initContainers]);
  return [...new Set(containers.flatMap(({ image }) => image ?? []).filter(isImportedName))];
}
