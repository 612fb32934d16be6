/** Which images a pod would have to pull on another node. Pure. */

import type { Node, Pod } from '../machinery/kinds/types.ts';
import { type ImageState, imagesOf, standbyReportOf } from '../machinery/pods/standby-images.ts';
import { listed } from '../machinery/values/words.ts';
import { isImageError } from './errors.ts';
import { formatReference, parseReference } from './reference.ts';

/** Further images are only counted. */
const namedMax = 4;

export interface MissingImage {
  reference: string;
  /** Why the node lacks it. Follows "NODE, which". */
  why: string;
  /** Its pull policy is Never, so the pod cannot start there. */
  blocksStart: boolean;
}

/** A node's report on its standby images also knows whether the pod may use them. Of other images, a Node lists only the largest. */
export function missingImages(pod: Pod, node: Node): MissingImage[] {
  const report = standbyReportOf(node);
  const isListed = (name: string | undefined) =>
    name === undefined || node.status?.images?.some(({ names }) => names?.includes(normalized(name)));

  const missing = imagesOf(pod).flatMap(({ key, reference, policy, requiredDigest, runningDigest }): MissingImage[] => {
    const reported = report[key];
    const isStored = reported ? reported.state === 'ready' : [reference, requiredDigest, runningDigest].every(isListed);
    return isStored ? [] : [{ reference, why: whyMissing(reported), blocksStart: policy === 'Never' }];
  });
  // Of two containers with one image, the one that cannot pull decides.
  missing.sort((a, b) => Number(a.blocksStart) - Number(b.blocksStart));
  return [...new Map(missing.map((image) => [image.reference, image])).values()];
}

/** Why the pod would not start on that node. */
export function whyNeverStarts(pod: Pod, node: Node): string | undefined {
  const images = missingImages(pod, node).flatMap(({ reference, blocksStart }) => (blocksStart ? reference : []));
  if (images.length === 0) return undefined;
  return `${node.metadata.name} does not report the image ${listed(images, 'or', namedMax)}, and imagePullPolicy is Never`;
}

function whyMissing(reported: ImageState | undefined): string {
  if (!reported) return 'keeps standby images only for running pods with a volume replica there';
  return reported.state === 'failed' ? `could not keep a standby image: ${reported.message}` : 'is still fetching standby images';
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
