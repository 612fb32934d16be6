/** Image auto-update: the moved tags that nodes report, and the digests that pods require. */

import { isObject } from '../../lib/collections/json.ts';
import type { KubeObject } from '../kinds/types.ts';
import { jsonIn } from '../objects/annotation-json.ts';

/** A tag that now points to another image than the one that a pod runs. */
export interface MovedTag {
  /** The image as in the pod spec. */
  image: string;
  /** Where it points now: `repository@sha256:…`. */
  digest: string;
}

/** The pod and template annotation with digests by image, as JSON. A node with another image under that name pulls it again. */
export const imageDigestsAnnotation = 'kontiki.io/image-digests';

/** Empty also for a malformed annotation. */
export function requiredDigests(object: Pick<KubeObject, 'metadata'>): Readonly<Record<string, string | undefined>> {
  const value = jsonIn(object, imageDigestsAnnotation);
  const digests = Object.entries(isObject(value) ? value : {}).filter(([, digest]) => typeof digest === 'string');
  return Object.assign(Object.create(null), Object.fromEntries(digests));
}
