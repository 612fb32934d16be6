/** Names and messages for images that are imported into a namespace through the API. See docs/adr/0073-imported-images.md. */

/** Their names are `kontiki.internal/NAMESPACE/REPOSITORY`. No node resolves this host. */
export const importedDomain = 'kontiki.internal';
/** Exists only for RBAC: `create` imports, `list` lists, and `delete` removes. */
export const importedImagesResource = { group: 'kontiki.io', resource: 'images' };
/** On a Namespace: the total size of its images, as a quantity. */
export const imageQuotaAnnotation = 'kontiki.io/image-quota';
/** On a Secret or a ConfigMap: the names of imported images that count as used, separated by commas. */
export const keptImagesAnnotation = 'kontiki.io/kept-images';

/** Each takes the parameter `namespace`. */
export const importPaths = {
  list: '/kontiki/images',
  platforms: '/kontiki/images/platforms',
  begin: '/kontiki/images/begin',
  chunk: '/kontiki/images/chunk',
  commit: '/kontiki/images/commit',
  remove: '/kontiki/images/remove',
  prune: '/kontiki/images/prune',
  pruneBuilds: '/kontiki/images/prune-builds',
  /** For agents. */
  content: '/kontiki/images/content',
};
export const agentBlobsPath = '/image-blobs';

/** Before compression. A chunk must arrive within the API's request timeout; a larger one is refused. */
export const chunkBytesMax = 2 * 1024 * 1024;

/** An image config, or a layer's uncompressed tar. */
export interface BlobDescriptor {
  digest: string;
  sizeBytes: number;
}

/** The Compose service for which an image was built. */
export interface BuiltFor {
  project: string;
  service: string;
}

export interface MissingBlob {
  digest: string;
  /** Where the upload continues. */
  offsetBytes: number;
}

export interface ImageVersion {
  namespace: string;
  repository: string;
  digest: string;
  tags: string[];
  platforms: string[];
  sizeBytes: number;
  importedAt: string;
  /** The reachable nodes that store parts of it. */
  nodes: string[];
  /** How many of these store its least replicated blob. */
  replicas: number;
  /** `Kind/name` of the objects that name it. */
  usedBy: string[];
}

/** A node's response about some blobs, by ID. */
export interface BlobInventory {
  complete: string[];
  partialBytes: Record<string, number>;
  freeBytes: number;
}

export const isImportedName = (name: string): boolean => name.startsWith(`${importedDomain}/`);

/** Undefined for the name of any other image. */
export const namespaceOfImage = (name: string): string | undefined => (isImportedName(name) ? name.split('/')[1] : undefined);

export const importedRepository = (namespace: string, repository: string) => `${importedDomain}/${namespace}/${repository}`;

/** A blob's ID is its SHA-256 and a random suffix. So namespaces share no blob, and an old removal cannot hit a new upload. */
export const isBlobId = (text: string): boolean => /^[a-f0-9]{64}-[a-f0-9]{16}$/.test(text);
