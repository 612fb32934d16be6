/** Prunes the builds that no release of a project uses. */
import { errorMessage } from '../../lib/errors.ts';
import { importPaths } from '../../machinery/pods/imported-images.ts';
import type { Api } from '../client/api-access.ts';
import { requestImages } from '../images/images-api.ts';
import { stderr } from '../terminal/streams.ts';

/** Reports that this command has finished with `images`, and prunes. A failure is only a warning: the next release prunes again. */
export async function pruneBuiltImages(api: Api, project: string, images: readonly string[]): Promise<void> {
  const released = images.flatMap((image) => image.split('@')[1] ?? []);
  try {
    await requestImages({ api, namespace: api.namespace }, importPaths.pruneBuilds, {}, { project, released });
  } catch (error) {
    // A project that only pulls needs no permission for images.
    if (released.length > 0) stderr.write(`old images were not removed: ${errorMessage(error)}\n`);
  }
}
