/** Images whose tags are followed: what machines tell of them, and what pods say about the ones that they need. */
import { jsonIn } from '../annotation-json.ts';
import type { KubeObject } from '../types.ts';

/** A tag that points to another image than the one that a pod runs. */
export interface MovedTag {
  /** The image as the pod's spec has it. */
  image: string;
  /** Where it points now: `repository@sha256:…`. */
  digest: string;
}

/** The annotation of pods and templates that has JSON with digests by image. Machines with another image under the name pull it again. */
export const followedImagesAnnotation = 'kontiki.io/image-digests';

/** Empty also for what somebody else has written there. */
export function followedDigests(object: Pick<KubeObject, 'metadata'>): Readonly<Record<string, string | undefined>> {
  const value = jsonIn(object, followedImagesAnnotation);
  const isMap = typeof value === 'object' && value !== null && !Array.isArray(value);
  return Object.assign(Object.create(null), isMap ? value : {});
}
