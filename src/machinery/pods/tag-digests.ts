/** The cluster keeps what registries have said that tags mean, for the time when they are away. */
import type { Secret } from '../types.ts';

/** Where agents ask the API for it, with the normalized name as `image`. The answer is a KeptTag. */
export const keptTagPath = '/kontiki/tag-digest';

export interface KeptTag {
  /** `repository@sha256:…`. Left out: no registry was asked, or none has answered. */
  digest?: string;
}

/** Where agents ask which machines have an image, with the normalized name as `image`. The answer is an ImageNodes. */
export const imageNodesPath = '/kontiki/image-nodes';

export interface ImageNodes {
  /** Those that list it. Nodes list only their largest images. */
  nodes: string[];
}

/** An image that a pod runs by its tag. */
export interface TaggedImage {
  /** The image as the pod's spec has it. */
  image: string;
  /** What the pod runs: `repository@sha256:…`. */
  digest: string;
  /** The pod's pull secrets. */
  secrets: readonly Secret[];
}
