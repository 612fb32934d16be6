/** The cluster caches tag-to-digest resolutions for when a registry is unreachable. */
import type { Secret } from '../kinds/types.ts';

/** The API path for agents, with the normalized name as `image`. Returns a CachedTag; for a `pod`, a StandIn. */
export const cachedTagPath = '/kontiki/tag-digest';

export interface CachedTag {
  /** `repository@sha256:…`. Omitted if no registry was queried or none responded. */
  digest?: string;
}

/** The API path that lists the nodes with an image, with the normalized name as `image`. Returns an ImageNodes. */
export const imageNodesPath = '/kontiki/image-nodes';

export interface ImageNodes {
  /** The nodes that list it. Nodes list only their largest images. */
  nodes: string[];
}

/** The API path that says whether a workload names an image, with each normalized name as an `image`. Returns a NamedImage. */
export const namedImagePath = '/kontiki/named-image';

export interface NamedImage {
  isNamed: boolean;
}

/** An image that a pod runs by its tag. */
export interface TaggedImage {
  /** The image as in the pod spec. */
  image: string;
  /** What the pod runs: `repository@sha256:…`. */
  digest: string;
  /** The pod's pull secrets. */
  secrets: readonly Secret[];
}
