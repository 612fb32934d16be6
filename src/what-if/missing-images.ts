/** Which images a pod would have to pull on another node. Pure. */
import { formatReference, isImageError, parseReference } from '../images/index.ts';
import type { Node, Pod } from '../machinery/kinds/types.ts';
import { imagesOf, standbyReportOf } from '../machinery/pods/standby-images.ts';

export interface MissingImage {
  reference: string;
  /** Why the node could not fetch it as a standby image. */
  failure?: string;
}

/** A node's report on its standby images also knows whether the pod may use them. Of other images, a Node lists only the largest. */
export function missingImages(pod: Pod, node: Node): MissingImage[] {
  const report = standbyReportOf(node);
  const isListed = (name: string | undefined) =>
    name === undefined || node.status?.images?.some(({ names }) => names?.includes(normalized(name)));

  const missing = imagesOf(pod).flatMap(({ key, reference, requiredDigest, runningDigest }): MissingImage[] => {
    const reported = report[key];
    if (reported?.state === 'failed') return [{ reference, failure: reported.message }];
    const isStored = reported ? reported.state === 'ready' : [reference, requiredDigest, runningDigest].every(isListed);
    return isStored ? [] : [{ reference }];
  });
  return [...new Map(missing.map((image) => [image.reference, image])).values()];
}

/** As a Node lists it: by its digest if it has one. No node has a malformed name. */
function normalized(name: string): string {
  try {
    return formatReference(parseReference(name));
  } catch (error) {
    if (isImageError(error, 'InvalidImageName')) return name;
    throw error;
  }
}
